//! A full disk below the backend: nothing is lost, and flushes continue when there is space again.

use std::sync::Arc;
use std::time::Duration;

use crate::backend::{Memory, Room};
use crate::{EntryId, Flusher, KeySpace, KeySpaceOptions, Wake};

fn put(space: &mut KeySpace, index: u64) {
    let mut txn = space.write();
    txn.put(&index.to_be_bytes(), &[7; 100], 0);
    txn.commit();
    space.publish(EntryId { index, term: 1 });
}

fn flush_all(flusher: &mut Flusher) {
    while flusher.wait(Duration::ZERO) != Wake::Timeout {
        assert!(!flusher.flush().unwrap().disk_full);
    }
}

// covers: D-11
#[test]
fn a_full_disk_delays_flushes_and_loses_nothing() {
    let options = KeySpaceOptions {
        overlay_bytes_max: 2000,
        flush_bytes: 300,
        ..KeySpaceOptions::default()
    };
    let backend = Arc::new(Memory::new());
    let (mut space, mut flusher) = KeySpace::open(backend.clone(), options, &mut |_| {}).unwrap();
    (1..=10).for_each(|index| put(&mut space, index));
    flush_all(&mut flusher);
    space.compact(5).unwrap();
    put(&mut space, 11);
    flush_all(&mut flusher);
    while space.maintain() {}

    for round in 0..3 {
        backend.set_room(Room::None);
        let durable = flusher.flush().unwrap();
        assert!(durable.disk_full);
        let mut index = durable.applied_index.max(space.applied().index);
        while !space.overlay_full() {
            index += 1;
            put(&mut space, index);
            // Only the passing of time ends the wait.
            assert_eq!(flusher.wait(Duration::ZERO), Wake::Timeout);
            let progress = flusher.flush().unwrap();
            assert!(progress.disk_full && progress.rows_written == 0);
            assert_eq!(progress.applied_index, durable.applied_index);
        }
        assert_eq!(flusher.wait(Duration::ZERO), Wake::Timeout, "round {round}");
        backend.set_room(Room::Enough);
        let progress = flusher.flush().unwrap();
        assert!(!progress.disk_full && progress.rows_written > 5);
        assert_eq!(progress.applied_index, index);
        space.wait_for_room().unwrap();
        flush_all(&mut flusher);
    }
    while space.maintain() || flusher.has_deletes() {
        flusher.flush().unwrap();
    }
    let (before, revision) = (space.applied(), space.revision());
    let hash = |space: &KeySpace| {
        let mut reader = space.views().reader();
        reader.hash_kv(&reader.view(), 0).unwrap()
    };
    let hashed = hash(&space);
    let restarted = Arc::new(backend.restarted());
    let (space, _flusher) = KeySpace::open(restarted, options, &mut |_| {}).unwrap();
    assert_eq!((space.applied(), space.revision()), (before, revision));
    assert_eq!(hash(&space), hashed);
}

/// The flusher's thread must notice new space in time, no matter how many flushes are requested
/// meanwhile.
///
// covers: D-11
#[test]
fn signals_do_not_extend_the_wait_on_a_full_disk() {
    let backend = Arc::new(Memory::new());
    let options = KeySpaceOptions::default();
    let (mut space, mut flusher) = KeySpace::open(backend.clone(), options, &mut |_| {}).unwrap();
    put(&mut space, 1);
    backend.set_room(Room::None);
    assert!(flusher.flush().unwrap().disk_full);
    let waiting = std::thread::spawn(move || flusher.wait(Duration::from_secs(600)));
    while !waiting.is_finished() {
        space.views().request_flush();
        std::thread::yield_now();
    }
    assert_eq!(waiting.join().unwrap(), Wake::NothingYet);
}

/// When only the reserved space is left, old versions can still be deleted. New data are refused
/// until then.
///
// covers: D-11
#[test]
fn a_compaction_works_on_a_full_disk() {
    let backend = Arc::new(Memory::new());
    let options = KeySpaceOptions::default();
    let (mut space, mut flusher) = KeySpace::open(backend.clone(), options, &mut |_| {}).unwrap();
    (0..20).for_each(|_| put(&mut space, 1));
    backend.set_room(Room::Last);
    space.compact(space.revision()).unwrap();
    space.publish(EntryId { index: 2, term: 1 });
    while space.maintain() || flusher.wait(Duration::ZERO) != Wake::Timeout {
        assert!(flusher.flush().unwrap().disk_full);
    }
    assert_eq!(space.views().compaction_finished(), space.revision());
}

// covers: D-11
#[test]
fn deletes_that_do_not_fit_are_done_in_smaller_steps() {
    let backend = Arc::new(Memory::new());
    let options = KeySpaceOptions::default();
    let (mut space, mut flusher) = KeySpace::open(backend.clone(), options, &mut |_| {}).unwrap();
    (0..100).for_each(|_| put(&mut space, 1));
    flusher.flush().unwrap();
    backend.set_ops_max(10);
    space.compact(space.revision()).unwrap();
    space.publish(EntryId { index: 2, term: 1 });
    for _ in 0..100 {
        space.maintain();
        flusher.flush().unwrap();
    }
    assert_eq!(space.views().compaction_finished(), space.revision());
}
