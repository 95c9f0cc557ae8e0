//! Starts from checkpoints of the index, also from damaged ones.

use std::io::Read as _;
use std::sync::Arc;

use crate::backend::{Backend, Memory, Op, WriteBatch};
use crate::revision::encode_revision;
use crate::row::KeyValue;
use crate::{
    Bucket, CheckpointSpacing, Checkpointer, EntryId, Error, Flusher, KeyRange, KeySpace,
    KeySpaceOptions, Revision,
};

struct Store {
    backend: Arc<Memory>,
    space: KeySpace,
    flusher: Flusher,
    checkpointer: Checkpointer,
}

impl Store {
    fn open(backend: Memory) -> Store {
        let backend = Arc::new(backend);
        let opened = KeySpace::open(backend.clone(), KeySpaceOptions::default(), &mut |_| {});
        let (space, flusher) = opened.unwrap();
        let spacing = CheckpointSpacing {
            bytes: u64::MAX,
            revisions: 5,
        };
        Store {
            backend,
            checkpointer: space.views().checkpointer(spacing),
            space,
            flusher,
        }
    }

    /// A base at revision 101, a delta at 106, and one more row.
    fn filled() -> Store {
        let mut store = Store::open(Memory::new());
        for keys in [0..100, 100..105, 105..106] {
            store.put(keys);
            store.checkpointer.step().unwrap();
        }
        assert_eq!(store.files(), ["index-0-101", "index-101-106"]);
        store
    }

    fn put(&mut self, keys: std::ops::Range<u8>) {
        for key in keys {
            let mut txn = self.space.write();
            txn.put(&[key], b"value", key.into());
            txn.commit();
        }
        self.settle();
    }

    fn settle(&mut self) {
        for _ in 0..3 {
            let index = self.space.applied().index + 1;
            self.space.publish(EntryId { index, term: 1 });
            while self.space.maintain() {}
            self.flusher.flush().unwrap();
        }
    }

    fn files(&self) -> Vec<String> {
        let files = self.backend.side_files().unwrap().list().unwrap();
        files.into_iter().map(|(name, _)| name).collect()
    }

    fn restarted(&self) -> Store {
        let store = Store::open(self.backend.restarted());
        assert_eq!(store.space.keys_digest(), self.space.keys_digest());
        store
    }

    fn change_row(&self, main: i64, value: Option<Vec<u8>>) {
        let (bucket, key) = (
            Bucket::Key,
            encode_revision(Revision { main, sub: 0 }).to_vec(),
        );
        let ops = vec![match value.map(Into::into) {
            Some(value) => Op::Put { bucket, key, value },
            None => Op::Delete { bucket, key },
        }];
        self.backend.commit(&WriteBatch { ops }).unwrap();
    }
}

#[test]
fn a_start_reads_no_row_before_the_checkpoint_and_the_scrub_does() {
    let store = Store::filled();
    let mut other = Vec::new();
    let row = KeyValue {
        key: &[7],
        create_revision: 9,
        mod_revision: 9,
        version: 1,
        value: b"other",
        lease: 7,
    };
    row.encode(&mut other);
    store.change_row(9, Some(other));
    let restarted = store.restarted();
    assert!(restarted.space.has_resumed().unwrap());
    let mut reader = restarted.space.views().reader();
    let next = reader.scrub(Revision::default(), 1).unwrap().unwrap();
    assert_eq!(next.main, 3);
    let found = reader.scrub(next, usize::MAX);
    assert!(matches!(found, Err(Error::Corrupt { key, .. }) if key[7] == 9));
}

/// covers: D-06
#[test]
fn any_damage_of_a_checkpoint_is_found_and_mended() {
    let store = Store::filled();
    let files = store.backend.side_files().unwrap();
    for name in store.files() {
        let mut good = Vec::new();
        files.open(&name).unwrap().read_to_end(&mut good).unwrap();
        for at in 0..good.len() {
            let mut flipped = good.clone();
            flipped[at] ^= 1 << (at % 8);
            for bad in [&good[..at], &flipped] {
                files.write(&name, &mut |file| file.write_all(bad)).unwrap();
                let mut restarted = store.restarted();
                assert!(restarted.space.has_resumed().is_err(), "{name} at {at}");
                if at % 100 == 0 {
                    assert!(restarted.checkpointer.step().unwrap());
                    assert_eq!(restarted.files(), ["index-0-107"]);
                }
            }
        }
        files
            .write(&name, &mut |file| file.write_all(&good))
            .unwrap();
    }
}

#[test]
fn checkpoints_that_do_not_add_up_to_the_rows_are_not_used() {
    let store = Store::filled();
    store.change_row(9, None);
    let restarted = Store::open(store.backend.restarted());
    let error = restarted.space.has_resumed().unwrap_err().to_string();
    assert_eq!(error, "the checkpoints lead to 106 rows, and there are 105");
    assert_eq!(restarted.files(), [""; 0]);
}

#[test]
fn a_key_whose_tombstone_was_compacted_after_the_checkpoint_stays_deleted() {
    let mut store = Store::filled();
    let mut txn = store.space.write();
    txn.delete_range(KeyRange::Single(&[3]), false).unwrap();
    txn.commit();
    store.put(200..201);
    store.space.compact(store.space.revision()).unwrap();
    store.settle();
    assert!(!store.restarted().space.has_resumed().unwrap());
    // The delta has the tombstone, although the index no longer does.
    assert!(store.checkpointer.step_without_base().unwrap());
    assert_eq!(store.files()[2..], ["index-106-109"]);
    assert!(store.restarted().space.has_resumed().unwrap());
}

#[test]
fn two_compactions_beyond_the_checkpoints_need_a_base() {
    let mut store = Store::filled();
    for key in [3, 4] {
        let mut txn = store.space.write();
        txn.delete_range(KeyRange::Single(&[key]), false).unwrap();
        txn.commit();
        store.put(200..201);
        store.space.compact(store.space.revision()).unwrap();
        store.settle();
    }
    assert!(!store.checkpointer.step_without_base().unwrap());
    assert!(store.checkpointer.step().unwrap());
    assert_eq!(store.files(), ["index-0-111"]);
    assert!(store.restarted().space.has_resumed().unwrap());
}

#[test]
fn a_checkpoint_waits_until_its_rows_are_durable() {
    let mut store = Store::filled();
    for _ in 0..5 {
        let mut txn = store.space.write();
        txn.put(b"unflushed", b"", 0);
        txn.commit();
    }
    let planned = Arc::downgrade(&store.space.publish(EntryId { index: 99, term: 1 }));
    assert!(!store.checkpointer.step().unwrap());
    store.put(0..3);
    assert_eq!(planned.strong_count(), 0, "it waits without a view");
    assert!(store.checkpointer.step().unwrap());
    assert_eq!(store.files()[2..], ["index-106-112"]);
    assert!(store.restarted().space.has_resumed().unwrap());
}

/// Several threads build the index from a large base, and visit the keys of leases.
#[test]
fn a_large_base_is_read_in_parts() {
    const KEYS: u32 = 20_000;
    let key = |number: u32| [&number.to_be_bytes()[..], &[7; 120]].concat();
    let lease = |number: u32| i64::from(number % 7 + 1);
    let mut store = Store::open(Memory::new());
    let mut txn = store.space.write();
    (0..KEYS).for_each(|number| txn.put(&key(number), b"", lease(number)));
    txn.commit();
    store.settle();
    assert!(store.checkpointer.step().unwrap());
    let files = store.backend.side_files().unwrap().list().unwrap();
    assert!(files[0].1 > 2 << 20, "{files:?}");

    let space = store.restarted().space;
    assert!(space.views().shared.has_resumed);
    let parts = space.attachments(|found: &mut Vec<_>, attachment| {
        found.push((attachment.key.to_vec(), attachment.lease));
    });
    let expected = (0..KEYS).map(|number| (key(number), lease(number)));
    assert!(parts.into_iter().flatten().eq(expected));
    let view = space.views().load();
    assert!((0..KEYS).all(|number| view.lease(&key(number)) == lease(number)));
}

#[test]
fn deltas_go_on_while_no_base_is_wanted() {
    let mut store = Store::open(Memory::new());
    store.put(0..100);
    assert!(!store.checkpointer.step_without_base().unwrap());
    assert!(store.checkpointer.step().unwrap());
    for keys in [100..200, 200..250] {
        store.put(keys);
        assert!(store.checkpointer.step_without_base().unwrap());
    }
    assert_eq!(
        store.files(),
        ["index-0-101", "index-101-201", "index-201-251"]
    );
    // Long deltas are replaced even if nothing more is written.
    assert!(store.checkpointer.step().unwrap());
    assert_eq!(store.files(), ["index-0-251"]);
}

#[test]
fn a_history_that_is_read_in_parts_stays_whole() {
    let mut store = Store::open(Memory::new());
    for rounds in [9000, 4100] {
        for round in 0..rounds {
            let mut txn = store.space.write();
            txn.put(&[1], b"value", round);
            txn.commit();
        }
        store.put(0..5);
        store.checkpointer.step().unwrap();
        let restarted = store.restarted();
        assert!(restarted.space.has_resumed().unwrap());
        assert_eq!(restarted.space.index.totals(), store.space.index.totals());
    }
}
