//! The lengths from the index are those of the rows, whatever happens meanwhile.

use std::sync::Arc;

use super::*;
use crate::backend::Memory;
use crate::{EntryId, Flusher, KeyRange, KeySpace, KeySpaceOptions};

type Lengths = Vec<(Vec<u8>, usize)>;

/// Writes revisions with several rows each, tombstones among them.
fn write(space: &mut KeySpace, flusher: &mut Flusher) {
    for round in 0..40_u8 {
        let mut txn = space.write();
        txn.put(&[1, round % 7], &vec![7; 2000 + usize::from(round)], 0);
        txn.put(&[0, round % 11], b"short", 0);
        let deleted = [1, (round + 3) % 7];
        txn.delete_range(KeyRange::Single(&deleted), false).unwrap();
        txn.commit();
    }
    let index = space.revision().unsigned_abs();
    space.publish(EntryId { index, term: 1 });
    for _ in 0..3 {
        flusher.flush().unwrap();
        space.maintain();
    }
}

fn exported() -> (KeySpace, Flusher, Export, Lengths) {
    let backend = Arc::new(Memory::new());
    let opened = KeySpace::open(backend, KeySpaceOptions::default(), &mut |_| {});
    let (mut space, mut flusher) = opened.unwrap();
    space.views().set_compression(true);
    write(&mut space, &mut flusher);
    space.compact(20).unwrap();
    write(&mut space, &mut flusher);
    let (mut export, mut lengths) = (space.views().export(usize::MAX).unwrap(), Vec::new());
    let mut visit = |key: &[u8], row: &[u8]| lengths.push((key.to_vec(), row.len()));
    while export.step(usize::MAX, &mut visit).unwrap() {}
    (space, flusher, export, lengths)
}

#[test]
fn no_row_is_read_for_its_length() {
    let (mut space, mut flusher, mut export, expected) = exported();
    write(&mut space, &mut flusher);
    // From now on, each read of the export fails.
    export.shared.pauses.revoke_all();
    for batch_rows in [1, 2, 17, 1000] {
        let mut lengths = Vec::new();
        let mut visit = |key: &[u8], bytes| lengths.push((key.to_vec(), bytes));
        export.lengths_in_batches(batch_rows, &mut visit).unwrap();
        assert_eq!(lengths, expected);
    }
    assert!(export.step(1, &mut |_, _| {}).is_err());
}

#[test]
fn a_compaction_between_two_batches_loses_no_row() {
    let (mut space, mut flusher, mut export, expected) = exported();
    let mut lengths = Vec::new();
    let mut visit = |key: &[u8], bytes| {
        lengths.push((key.to_vec(), bytes));
        if lengths.len() == 30 {
            space.compact(space.revision()).unwrap();
            write(&mut space, &mut flusher);
        }
    };
    export.lengths_in_batches(17, &mut visit).unwrap();
    assert_eq!(lengths, expected);
    assert!(export.batch_after(None, 17).offered < expected.len());
}
