//! Backups of one cluster id, in the order of their times.

use std::path::Path;

use ferrod_bolt::Database;
use ferrod_mvcc::{Bucket, RecordKey};

use crate::etcd_database::SCHEDULED_COMPACTION;

/// The neighbours between which the revision falls, each with its revision. There the cluster was
/// emptied or set back. Files that cannot be read are passed over.
#[doc(hidden)]
pub fn setbacks<'p>(files: impl Iterator<Item = &'p Path>) -> Vec<[(&'p Path, i64); 2]> {
    let read = Vec::from_iter(files.filter_map(|path| Some((path, revision(path)?))));
    let pairs = read.windows(2).map(|pair| [pair[0], pair[1]]);
    pairs.filter(|[before, after]| after.1 < before.1).collect()
}

fn revision(path: &Path) -> Option<i64> {
    let database = Database::open(path).ok()?;
    let bucket = |bucket: Bucket| database.bucket(bucket.name().as_bytes()).ok().flatten();
    let last = bucket(Bucket::Key)?.last_key().ok()?;
    // A compaction may have removed the last row.
    let compacted = bucket(Bucket::Meta)?
        .entries()
        .flatten()
        .find(|(key, _)| key == SCHEDULED_COMPACTION);
    let keys = last.into_iter().chain(compacted.map(|(_, value)| value));
    Some(
        keys.flat_map(|key| RecordKey::decode(&key))
            .fold(1, |highest, key| key.revision.main.max(highest)),
    )
}
