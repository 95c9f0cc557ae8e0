//! Visits the keys of a checkpoint without holding on to a view.
//!
//! Each write copies the leaf that a view still has. So a view that is held for some seconds beside
//! many scattered writes doubles the memory of the index, and the allocator cannot return most of
//! that later. The walk moves on to the current view after every few keys instead, and leaves out
//! the records that are newer than the checkpoint.

use std::io;
use std::sync::Arc;

use crate::backend::Bucket;
use crate::checkpoint::{KeyVisitor, Link};
use crate::index::{KeyRecord, RecordSpan, RowFacts};
use crate::row::KeyValue;
use crate::stored_row::StoredRow;
use crate::view::{SharedState, View};

/// Keys that are read from one view.
const STEP_KEYS: usize = 1024;

/// Visits the keys of `link` as they were at its last revision, whose rows must be durable. `view`
/// has all their records, and so has each view whose compaction is not above `compacted_max`.
///
/// # Errors
/// Those of `visit` and of the backend. [`io::ErrorKind::NotFound`] if a compaction beyond the
/// checkpoint has deleted a row that it needs.
pub(super) fn walk(
    shared: &SharedState,
    view: &mut Arc<View>,
    link: Link,
    compacted_max: i64,
    visit: &mut KeyVisitor<'_>,
) -> io::Result<()> {
    let mut visit_within = |key: &[u8], all: RecordSpan<'_>, facts| {
        let Some(within) = all.cut_after(link.last) else {
            return visit(key, all, facts);
        };
        match within.records().last() {
            None => Ok(()),
            Some(last) => visit(key, within, superseded_facts(shared, key, &last)?),
        }
    };
    let mut next = Some(Vec::new());
    while let Some(from) = next {
        let index = &view.index;
        next = index.changed(link.after, &from, STEP_KEYS, &mut visit_within)?;
        let current = shared.current.load_full();
        if current.compacted <= compacted_max {
            *view = current;
        }
    }
    Ok(())
}

/// Returns the facts of a row that is no longer the newest of its key, so that the index lacks them.
fn superseded_facts(shared: &SharedState, key: &[u8], record: &KeyRecord) -> io::Result<RowFacts> {
    if record.is_tombstone() {
        // Even a compaction below the checkpoint's revision may have deleted this row.
        let mut row = Vec::new();
        let only_key = KeyValue {
            key,
            ..KeyValue::default()
        };
        only_key.encode(&mut row);
        let checksum = crc32c::crc32c(&row);
        return Ok(RowFacts { checksum, lease: 0 });
    }
    let read_txn = shared.backend.read_txn().map_err(io::Error::other)?;
    let stored = read_txn.get(Bucket::Key, &record.key().encode());
    let stored = stored.map_err(io::Error::other)?;
    let row = StoredRow::decode(stored.ok_or(io::ErrorKind::NotFound)?);
    let row = row.map_err(io::Error::other)?;
    Ok(RowFacts {
        checksum: row.checksum(),
        lease: row.head.lease,
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Weak;

    use super::*;
    use crate::backend::Memory;
    use crate::{EntryId, Flusher, KeyRange, KeySpace, KeySpaceOptions};

    const KEYS: usize = 3 * STEP_KEYS;
    const ENTRY: EntryId = EntryId { index: 1, term: 1 };

    type Keys = Vec<(Vec<u8>, Vec<KeyRecord>, RowFacts)>;

    /// Deletes a fifth of the keys and writes the others, some of them compressed. Each round
    /// deletes other keys, has other values and leases, and adds keys.
    fn write_round(space: &mut KeySpace, flusher: &mut Flusher, round: usize) {
        let mut txn = space.write();
        for number in 0..KEYS + round {
            let key = number.to_be_bytes();
            if (number + round).is_multiple_of(5) {
                txn.delete_range(KeyRange::Single(&key), false).unwrap();
            } else {
                let value = vec![round as u8; 1 + number % 2 * 600];
                txn.put(&key, &value, ((number + round) % 3) as i64);
            }
        }
        txn.commit();
        space.publish(ENTRY);
        flusher.flush().unwrap();
    }

    /// Walks a base, and calls `meanwhile` at its first key. Checks that it has the keys of its
    /// revision, and returns whether its first view was still in memory at the last key.
    fn walk_beside(meanwhile: impl Fn(&mut KeySpace, &mut Flusher)) -> io::Result<bool> {
        let loaded = KeySpace::load(Arc::new(Memory::new()), KeySpaceOptions::default());
        let (mut space, mut flusher) = loaded.unwrap();
        let views = space.views();
        views.set_compression(true);
        (0..2).for_each(|round| write_round(&mut space, &mut flusher, round));
        let mut view = views.load();
        let (after, last, compacted) = (0, view.revision, view.compacted);
        let (mut expected, mut visited) = (Keys::new(), Keys::new());
        view.index.changed(0, b"", usize::MAX, |key, of, facts| {
            expected.push((key.to_vec(), of.records().collect(), facts));
            io::Result::Ok(())
        })?;
        let (first, mut is_held) = (Arc::downgrade(&view), true);
        let mut visit = |key: &[u8], span: RecordSpan<'_>, facts| {
            if visited.is_empty() {
                meanwhile(&mut space, &mut flusher);
            }
            is_held = Weak::strong_count(&first) > 0;
            visited.push((key.to_vec(), span.records().collect(), facts));
            Ok(())
        };
        let link = Link { after, last };
        walk(&views.shared, &mut view, link, compacted, &mut visit)?;
        assert!(visited == expected);
        Ok(is_held)
    }

    #[test]
    fn later_writes_neither_change_a_checkpoint_nor_double_the_index() {
        let is_held = walk_beside(|space, flusher| write_round(space, flusher, 2));
        assert!(!is_held.unwrap());
    }

    #[test]
    fn a_compaction_meanwhile_takes_no_record_from_a_checkpoint() {
        let is_held = walk_beside(|space, flusher| {
            write_round(space, flusher, 2);
            space.compact(space.revision()).unwrap();
            for _ in 0..3 {
                space.publish(ENTRY);
                while space.maintain() {}
                flusher.flush().unwrap();
            }
        });
        assert!(is_held.unwrap());
    }
}
