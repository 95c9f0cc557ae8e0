//! Flushes applied entries, because snapshots contain only what is in the database.

use std::time::Duration;

use ferrod_mvcc::Views;

/// Interval of checking the progress of a flush.
const FLUSH_POLL: Duration = Duration::from_millis(1);

/// Writes everything that is applied now to the database. Returns false if this takes longer than
/// `timeout`, for example because the disk is full.
pub async fn flush_applied(views: &Views, timeout: Duration) -> bool {
    let applied = views.load().applied().index;
    views.request_flush();
    let flushed = async {
        while views.flushed_index() < applied {
            tokio::time::sleep(FLUSH_POLL).await;
        }
    };
    tokio::time::timeout(timeout, flushed).await.is_ok()
}
