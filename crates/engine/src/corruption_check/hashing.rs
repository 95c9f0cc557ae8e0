//! The thread that computes a hash at each compaction.

use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use ferrod_env::Clock;
use ferrod_mvcc::{CompactionHasher, Views};
use ferrod_node::MemberId;
use ferrod_recovery::RecoveryState;
use ferrod_store::ClusterView;

/// Limit of waiting for a compaction. The thread is woken when there is one.
const WAIT_MAX: Duration = Duration::from_secs(60);

/// A hash reads the whole store. So after each one the thread pauses for this many times as long,
/// and skips compactions meanwhile.
const PAUSE_FACTOR: u32 = 40;
/// There is no pause after a hash that took less time.
const SHORT: Duration = Duration::from_millis(25);
/// Interval of looking whether a large store has become small.
const LARGE_PAUSE: Duration = Duration::from_secs(10);

/// Starts the thread, which ends with the key space. It hashes nothing while the store is so large that
/// members compare digests, unless one of them `is_etcd`.
///
/// # Errors
/// If the thread cannot be created.
pub fn start(
    views: &Views,
    cluster: ClusterView,
    clock: Arc<dyn Clock>,
    recovery: Arc<RecoveryState>,
    is_etcd: impl Fn(MemberId) -> bool + Send + 'static,
) -> io::Result<JoinHandle<()>> {
    let of_thread = views.clone();
    spawn(views, clock, recovery, move || {
        let has_etcd = cluster
            .load()
            .members
            .present
            .keys()
            .any(|id| is_etcd(MemberId(*id)));
        has_etcd || !super::situation::digests_suffice(&of_thread, &cluster)
    })
}

pub(super) fn spawn(
    views: &Views,
    clock: Arc<dyn Clock>,
    recovery: Arc<RecoveryState>,
    is_wanted: impl Fn() -> bool + Send + 'static,
) -> io::Result<JoinHandle<()>> {
    let hasher = views.compaction_hasher();
    std::thread::Builder::new()
        .name("hash".to_owned())
        .spawn(move || run(hasher, &*clock, &recovery, is_wanted))
}

fn run(
    mut hasher: CompactionHasher,
    clock: &dyn Clock,
    recovery: &RecoveryState,
    is_wanted: impl Fn() -> bool,
) {
    while !hasher.is_closed() {
        hasher.wait(WAIT_MAX);
        while !is_wanted() && !hasher.is_closed() {
            hasher.pause(LARGE_PAUSE);
        }
        let began = clock.now();
        match hasher.hash_newest() {
            Ok(Some(hash)) => tracing::info!(
                hash = hash.hash,
                revision = hash.hash_revision,
                "compact-revision" = hash.compact_revision,
                "storing new hash"
            ),
            Ok(None) => {}
            Err(error) => {
                tracing::error!(
                    error = ferrod_logging::error_chain(&error),
                    "a compaction could not be hashed"
                );
                recovery.check_error(&error);
            }
        }
        let worked = clock.now().saturating_sub(began);
        if worked > SHORT {
            hasher.pause(worked * PAUSE_FACTOR);
        }
    }
}
