//! Rows in pieces: their bytes, their space, and their damage.

use rand::rngs::SmallRng;
use rand::{Rng, RngCore, SeedableRng};

use super::*;
use crate::backend::conformance::{Model, append, delete, revision_key as key};
use crate::{EntryId, KeyRange, KeySpace, KeySpaceOptions, RangeQuery, Revision};

fn random(seed: u64, len: usize) -> Vec<u8> {
    let mut bytes = vec![0; len];
    SmallRng::seed_from_u64(seed).fill_bytes(&mut bytes);
    bytes
}

fn remove(lmdb: &Lmdb, rows: impl Iterator<Item = u64>) {
    commit(lmdb, rows.map(|n| delete(Bucket::Key, &key(n))));
}

fn blocks(lmdb: &Lmdb) -> Vec<(Vec<u8>, Vec<u8>)> {
    let generation = lmdb.current();
    let txn = generation.read().unwrap();
    let blocks = generation.blocks().unwrap().iter(&txn).unwrap();
    blocks
        .map(Result::unwrap)
        .map(|(key, block)| (key.to_vec(), block.to_vec()))
        .collect()
}

#[test]
fn the_format_is_fixed() {
    let OnDisk {
        lmdb,
        directory: _directory,
    } = OnDisk::create();
    commit(&lmdb, [append(Bucket::Key, &key(2), &[7; 988])]);
    assert_eq!(lmdb.current().format(), 1);
    commit(&lmdb, [append(Bucket::Key, &key(3), &[7; 1020])]);
    assert_eq!(lmdb.current().format(), 3);
    let row = &key(3)[..];
    let sum = |value: &[u8]| crc32c::crc32c(&[b"key\0\x11\0", row, value].concat());
    let stub = [*b"\xfc\x03\0\0", (!sum(b"\xfc\x03\0\0")).to_le_bytes()].concat();
    let read_txn = LmdbReadTxn::new(lmdb.current()).unwrap();
    assert_eq!(read_txn.entry(Bucket::Key, row).unwrap().unwrap(), stub);
    let unused = lmdb.current().page_bytes() - 16 - 28 - 1024;
    let block_key = [row, &[0; 4], &(unused as u16).to_be_bytes()].concat();
    let entry = [row, &[0; 4], &[4, 0]].concat();
    let checksum = crc32c::crc32c(&[&block_key[..], &entry].concat()).to_be_bytes();
    let trailer = sum(&[7; 1020]).to_le_bytes();
    let block = [
        &[1][..],
        &entry,
        &checksum,
        &[7; 1020],
        &trailer,
        &vec![0; unused],
    ]
    .concat();
    assert!(blocks(&lmdb) == [(block_key, block)]);
}

#[test]
fn any_bytes_are_packed_and_joined() {
    (0..200).for_each(|seed| check_pieces(&random(seed, 30 * seed as usize)));
}

/// Each round replaces a random third of the rows.
#[test]
fn rows_of_all_sizes_take_little_more_than_their_bytes() {
    for len in [
        1000, 1400, 2100, 3000, 4200, 6200, 8200, 12_300, 33_000, 100_000,
    ] {
        let store = OnDisk::create();
        let (lmdb, mut rng) = (&store.lmdb, SmallRng::seed_from_u64(1));
        let count = 500 * lmdb.current().page_bytes() / len;
        let (mut live, mut next, mut worst) = (Vec::new(), 0.., 0);
        for round in 0..8 {
            remove(lmdb, live.extract_if(.., |_| rng.random_ratio(1, 3)));
            let new: Vec<u64> = next.by_ref().take(count - live.len()).collect();
            commit(
                lmdb,
                new.iter()
                    .map(|n| append(Bucket::Key, &key(*n), &vec![1; len])),
            );
            live.extend(new);
            let percent = (lmdb.sizes().unwrap().used_bytes as usize * 100).div_ceil(count * len);
            assert!(
                percent <= if round == 0 { 111 } else { 120 },
                "{percent} % for {len} bytes"
            );
            worst = worst.max(percent);
        }
        println!("{len} bytes: up to {worst} %");
    }
}

#[test]
fn scattered_free_pages_take_long_rows() {
    let store = OnDisk::create();
    let (lmdb, page) = (&store.lmdb, store.lmdb.current().page_bytes());
    commit(
        lmdb,
        (0..400).map(|n| append(Bucket::Key, &key(n), &vec![1; 8 * page])),
    );
    remove(lmdb, (0..400).step_by(2));
    // Pages are used again two commits later.
    (0..2).for_each(|n| commit(lmdb, [put(Bucket::Meta, &[n], b"")]));
    let before = lmdb.sizes().unwrap().allocated_bytes;
    commit(
        lmdb,
        (400..410).map(|n| append(Bucket::Key, &key(n), &vec![1; 100 * page])),
    );
    assert_eq!(lmdb.sizes().unwrap().allocated_bytes, before);
}

// covers: P-KV-11
#[test]
fn whole_rows_and_pieces_agree_with_the_model() {
    for seed in 0..4 {
        let mut rng = SmallRng::seed_from_u64(seed);
        let directory = tempfile::tempdir().unwrap();
        let lmdb = Lmdb::open(directory.path(), LmdbOptions::default()).unwrap();
        let (mut store, mut model) = (OnDisk { lmdb, directory }, Model::default());
        let bytes = random(seed, 50_000);
        for round in 0..12 {
            let mut ops = Vec::new();
            for _ in 0..rng.random_range(1..100) {
                let key = key(rng.random_range(0..100 + 10 * round));
                let len = [4, 1200, 5000, 40_000][rng.random_range(0..4)];
                let value = &bytes[rng.random_range(0..9999)..][..rng.random_range(len / 2..=len)];
                ops.push(match rng.random_ratio(1, 3) {
                    true => delete(Bucket::Key, &key),
                    false => put(Bucket::Key, &key, value),
                });
            }
            model.apply(&ops);
            commit(&store.lmdb, ops);
            if round == 8 {
                store.lmdb.defragment().unwrap();
            }
            // This allows pieces.
            if round >= 2 {
                store = store.restart();
            }
            model.check(&*store.lmdb.read_txn().unwrap());
        }
        remove(&store.lmdb, 0..300);
        assert!(blocks(&store.lmdb).is_empty());
    }
}

fn is_corrupt<T>(result: Result<T, Error>) -> bool {
    matches!(result, Err(Error::Corrupt { bucket: "key", .. }))
}

/// Removes a block, or changes one of its bytes, in a commit of its own.
fn damage_block(lmdb: &Lmdb, block_idx: usize, flipped: Option<usize>) {
    let (key, mut block) = blocks(lmdb).swap_remove(block_idx);
    let generation = lmdb.current();
    let (blocks, mut txn) = (generation.blocks().unwrap(), generation.write().unwrap());
    blocks.delete(&mut txn, &key).unwrap();
    if let Some(at) = flipped {
        block[at] ^= 1;
        blocks.put(&mut txn, &key, &block).unwrap();
    }
    generation.commit(txn).unwrap();
}

/// Damages a store of three rows in five blocks, and checks that its readers notice.
fn damaged_in_use(block_idx: usize, flipped: Option<usize>) -> TempDir {
    let OnDisk { lmdb, directory } = OnDisk::create();
    let lmdb = Arc::new(lmdb);
    let start = || KeySpace::open(lmdb.clone(), KeySpaceOptions::default(), &mut |_| {});
    let (mut space, mut flusher) = start().unwrap();
    for key in 0..3 {
        let mut txn = space.write();
        txn.put(&[key], &vec![key; lmdb.current().page_bytes() * 3 / 2], 0);
        txn.commit();
    }
    space.publish(EntryId { index: 1, term: 1 });
    flusher.flush().unwrap();
    space.maintain();
    damage_block(&lmdb, block_idx, flipped);
    let (mut reader, view) = (space.views().reader(), space.views().load());
    assert!(is_corrupt(reader.range(
        &view,
        &RangeQuery::new(KeyRange::ALL),
        &mut |_| {}
    )));
    assert!((0..3).any(|key| is_corrupt(reader.get(&view, &[key], 0, |_| ()))));
    assert!(is_corrupt(reader.scrub(Revision::default(), usize::MAX)));
    assert!(is_corrupt(start()) && is_corrupt(lmdb.defragment()));
    directory
}

// covers: D-06
#[test]
fn a_missing_or_damaged_piece_is_found_and_its_row_can_be_deleted() {
    for (block_idx, rows) in [1, 2, 1, 2, 1].into_iter().enumerate() {
        // The number of pieces, the key of an entry, and a byte of a row.
        for (flipped, lost) in [
            (None, rows),
            (Some(0), rows),
            (Some(8), rows),
            (Some(60), 1),
        ] {
            let directory = damaged_in_use(block_idx, flipped);
            assert!(Lmdb::is_damage(&Lmdb::check(directory.path()).unwrap_err()));
            let copy = OnDisk::create();
            let reported = copy.lmdb.copy_intact_rows(directory.path()).unwrap();
            assert_eq!(reported, [(Bucket::Key, lost)]);
            assert_eq!(
                copy.lmdb.read_txn().unwrap().count(Bucket::Key).unwrap(),
                3 - lost
            );
            let lmdb = open(directory.path());
            commit(&lmdb, [append(Bucket::Key, &key(5), &[1; 5000])]);
            remove(&lmdb, 2..5);
            OnDisk { lmdb, directory }.restart();
        }
    }
}

// covers: L-11
#[test]
fn a_commit_that_lacks_all_pieces_of_a_row_is_undone() {
    let OnDisk { lmdb, directory } = OnDisk::create();
    commit(&lmdb, [append(Bucket::Key, &key(2), &[1; 2000])]);
    damage_block(&lmdb, 0, None);
    drop(lmdb);
    let options = LmdbOptions::default();
    let (lmdb, state) = Lmdb::recover(directory.path(), options, CheckDepth::Everything).unwrap();
    assert!(matches!(state, RecoveredState::Previous { .. }));
    assert_eq!(get(&lmdb, Bucket::Key, &key(2)).unwrap(), [1; 2000]);
}

/// The first long row takes three durable steps: the format, the database, and the row.
#[test]
fn a_store_opens_after_each_step_towards_its_first_piece() {
    for has_database in [false, true] {
        let store = OnDisk::create();
        store.lmdb.current().raise_format(format::PACKED).unwrap();
        if has_database {
            store.lmdb.current().create_blocks().unwrap();
        }
        let store = store.restart();
        let earlier = store.lmdb.read_txn().unwrap();
        commit(&store.lmdb, [append(Bucket::Key, &key(2), &[1; 2000])]);
        assert_eq!(rows(&*earlier, Bucket::Key, b"", None), []);
        assert_eq!(blocks(&store.lmdb).len(), 1);
    }
}
