//! What `undo` needs the feature `offline` for: a continuous backup as its past, and times.

use ferrod_client::KeyRange;
use ferrod_client::proto::KeyValue;
use ferrod_env::{Clock as _, RealClock};
use ferrod_undo::Past;
use jiff::Zoned;

use super::Moment;
use crate::cli::Undo;
use crate::command::backup::BackupPast;
use crate::{Error, Terminal};

/// Reads a time as people write it, and returns its microseconds since 1970.
pub(super) fn unix_micros(text: &str) -> Result<i64, Error> {
    let now = Zoned::try_from(RealClock::new().wall());
    let now = now.map_err(|error| Error::Failed(format!("read the clock: {error}")))?;
    Ok(ferrod_archive::parse_time(text, &now)?.as_microsecond())
}

/// Replays the backup of a cluster up to the moment of the flags. Blocks.
pub(super) fn open_backup(
    url: &str,
    args: &Undo,
    cluster: u64,
    terminal: &mut Terminal<'_>,
) -> Result<(BackupPast, Moment), Error> {
    let past = BackupPast::open(url, &args.bucket, cluster, &args.moment, terminal)?;
    let writer = past.cluster();
    // Wrong endpoints would give one cluster the keys of another.
    if writer != cluster && args.bucket.cluster_id.is_none() {
        return Err(Error::Failed(format!(
            "this is the backup of cluster {writer:x}, and the endpoints are those of {cluster:x}; \
             if that is intended, add --cluster-id={writer:x}"
        )));
    }
    let moment = Moment {
        revision: past.revision(),
        generation: Some(past.generation()),
        meaning: Some(format!("The past is {}.", past.describe())),
    };
    Ok((past, moment))
}

impl Past for BackupPast {
    fn page(
        &mut self,
        range: KeyRange,
        limit: usize,
    ) -> impl Future<Output = Result<Vec<KeyValue>, ferrod_undo::Error>> + Send {
        let (key, range_end) = range.into_parts();
        let page = BackupPast::page(self, &key, &range_end, limit);
        async {
            // Nothing else may wait while a deleted prefix is compared, and a signal must be noticed.
            tokio::task::yield_now().await;
            page.map_err(|error| ferrod_undo::Error::Past(error.into()))
        }
    }
}
