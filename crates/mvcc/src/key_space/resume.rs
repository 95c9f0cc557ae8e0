//! Rebuilds the index from its checkpoints and from the rows that were written since.

use std::io;

use super::load::{Loaded, add_rows_from};
use crate::backend::{Bucket, ReadTxn, SideFiles};
use crate::checkpoint::{self, Chain};
use crate::index::Index;
use crate::meta::Marks;
use crate::revision::encode_revision;
use crate::{RecordKey, Revision};

/// Records that are dropped from the index at a time.
const TRIM_RECORDS: usize = 1 << 16;

/// Returns `None` if there are no checkpoints, or none that fit the rows. Those are removed: if the
/// history takes another course from here, they might seem to fit later.
///
/// # Errors
/// If a checkpoint or a row is damaged. All rows must be read then.
pub(super) fn resume_or_forget(
    files: &dyn SideFiles,
    read_txn: &dyn ReadTxn,
    marks: Marks,
) -> io::Result<Option<Loaded>> {
    let resumed = resume(files, read_txn, marks);
    if !matches!(resumed, Ok(Some(_))) {
        for (name, _) in files.list()? {
            files.remove(&name)?;
        }
    }
    resumed
}

fn resume(
    files: &dyn SideFiles,
    read_txn: &dyn ReadTxn,
    marks: Marks,
) -> io::Result<Option<Loaded>> {
    let last = read_txn.last(Bucket::Key).map_err(io::Error::other)?;
    let last = last.map(|(key, _)| RecordKey::decode(key)).transpose();
    let newest = last
        .map_err(io::Error::other)?
        .map_or(0, |key| key.revision.main);
    let Some(chain) = Chain::find(files)? else {
        return Ok(None);
    };
    // A later compaction may have deleted the tombstone of a key that the checkpoints still have.
    let compacted = marks.scheduled.max(marks.finished);
    if !(compacted..=newest).contains(&chain.revision()) {
        return Ok(None);
    }
    let base = checkpoint::read_base(files, chain.base(), chain.base_bytes)?;
    // Rows that the base lacks would never be deleted.
    if base.compacted > marks.finished {
        return Ok(None);
    }
    let (mut index, mut records) = (base.index, base.records);
    for delta in chain.deltas() {
        checkpoint::read(files, *delta, |key, of_key, facts| {
            for record in of_key {
                index.write(key, |_| (*record, facts));
            }
            records += of_key.len() as u64;
        })?;
    }
    let low = encode_revision(Revision {
        main: chain.revision().saturating_add(1),
        sub: 0,
    });
    records += add_rows_from(&low, read_txn, &mut index).map_err(io::Error::other)?;
    records -= trim(&mut index, marks.finished);
    // An unfinished compaction has deleted some of the rows, and is resumed.
    let rows = read_txn.count(Bucket::Key).map_err(io::Error::other)?;
    if records < rows || (records > rows && compacted == marks.finished) {
        let reason = format!("the checkpoints lead to {records} rows, and there are {rows}");
        return Err(io::Error::other(reason));
    }
    Ok(Some(Loaded { index, newest }))
}

/// Drops the records whose rows a finished compaction has deleted, and returns their number.
fn trim(index: &mut Index, compacted: i64) -> u64 {
    let (mut next, mut dropped, mut count) = (Some(Vec::new()), Vec::new(), 0);
    while let Some(from) = next {
        next = index.trim(&from, compacted, TRIM_RECORDS, &mut dropped);
        count += dropped.drain(..).len() as u64;
    }
    count
}
