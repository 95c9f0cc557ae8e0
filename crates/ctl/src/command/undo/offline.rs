//! What `undo` needs the feature `offline` for: a continuous backup as its past, and times.

use ferrod_client::KeyRange;
use ferrod_client::proto::KeyValue;
use ferrod_undo::Past;

use super::Moment;
use crate::cli::Undo;
use crate::command::backup::{BackupPast, parse_time};
use crate::{Error, Terminal};

/// Reads a time as people write it, and returns its microseconds since 1970.
pub(super) fn unix_micros(text: &str) -> Result<i64, Error> {
    Ok(parse_time(text)?.as_microsecond())
}

/// Replays the backup of a cluster up to the moment of the flags. Blocks.
pub(super) fn open_backup(
    url: &str,
    args: &Undo,
    (cluster, writers): (u64, Vec<u64>),
    terminal: &mut Terminal<'_>,
) -> Result<(BackupPast, Moment), Error> {
    let past = BackupPast::open(
        url,
        &args.bucket,
        (cluster, writers),
        &args.moment,
        terminal,
    )?;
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
        is_chosen: writer != cluster
            || args.moment.generation.is_some()
            || args.moment.branch.is_some(),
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
