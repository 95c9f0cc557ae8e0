//! Compressed rows in LMDB, in exports and in imports; and reads that must not wait for a disk.

use std::path::Path;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};

use crate::backend::{Backend, Lmdb, LmdbOptions, Memory};
use crate::stored_row::Codec;
use crate::{
    Bucket, EntryId, Error, Import, KeyRange, KeySpace, KeySpaceOptions, RangeQuery, RowBuffer,
    WorkLimit,
};

const APPLIED: EntryId = EntryId { index: 1, term: 1 };

fn lmdb(directory: &Path) -> Arc<Lmdb> {
    Arc::new(Lmdb::open(directory, LmdbOptions::default()).unwrap())
}

fn filled(backend: Arc<dyn Backend>, compresses: bool) -> KeySpace {
    filled_with(backend, compresses, |key| vec![key; 10_000])
}

fn filled_with(
    backend: Arc<dyn Backend>,
    compresses: bool,
    value: impl Fn(u8) -> Vec<u8>,
) -> KeySpace {
    let opened = KeySpace::open(backend, KeySpaceOptions::default(), &mut |_| {});
    let (mut space, mut flusher) = opened.unwrap();
    space.views().set_compression(compresses);
    let mut txn = space.write();
    (0..100).for_each(|key| txn.put(&[key], &value(key), 0));
    txn.commit();
    space.publish(APPLIED);
    flusher.flush().unwrap();
    space.maintain();
    space
}

fn format(generation: &Path) -> String {
    let line = std::fs::read_to_string(generation.join("FORMAT")).unwrap();
    line.rsplit(' ').next().unwrap().trim().to_owned()
}

fn exported(space: &KeySpace) -> (Vec<Vec<u8>>, Vec<usize>) {
    let (mut rows, mut lengths) = (Vec::new(), Vec::new());
    let mut export = space.views().export(0).unwrap();
    while export
        .step(1, &mut |_, row| rows.push(row.to_vec()))
        .unwrap()
    {}
    export.seek(None);
    while export
        .step_lengths(7, &mut |_, len| lengths.push(len))
        .unwrap()
    {}
    (rows, lengths)
}

#[test]
fn only_the_size_and_the_format_show_compression() {
    let folder = tempfile::tempdir().unwrap();
    let [plain_dir, small_dir] = ["plain", "small"].map(|name| folder.path().join(name));
    let (plain, small) = (lmdb(&plain_dir), lmdb(&small_dir));
    let spaces = [filled(plain.clone(), false), filled(small.clone(), true)];
    assert!(small.sizes().unwrap().used_bytes * 10 < plain.sizes().unwrap().used_bytes);
    for (quota, expected) in [(Some(1 << 29), 100), (Some(1 << 30), 12), (None, 12)] {
        let sizes = spaces[1].views().sizes_for_quota(quota).unwrap();
        assert_eq!(sizes.used_bytes / 10_000, expected);
    }
    let seen = |space: &KeySpace| {
        let view = space.views().load();
        let hash = space.views().reader().hash_kv(&view, 0).unwrap();
        (hash, exported(space), view.usage(KeyRange::ALL))
    };
    assert!(seen(&spaces[0]) == seen(&spaces[1]));
    for (backend, directory, expected) in [(plain, plain_dir, "1"), (small, small_dir, "2")] {
        assert_eq!(format(&directory.join("1")), expected);
        backend.defragment().unwrap();
        assert_eq!(format(&directory.join("2")), expected);
    }
}

#[test]
fn old_rows_travel_compressed_within_the_limit_of_the_receiver() {
    let space = filled(Arc::new(Memory::new()), false);
    space.views().set_compression(true);
    let folder = tempfile::tempdir().unwrap();
    let target = lmdb(folder.path());
    let send = |limit| {
        let mut import = Import::begin(&*target, APPLIED)?.with_row_limit(limit);
        let mut export = space.views().export(0)?;
        let mut rows = export.head().small_rows.clone();
        let mut add = |key: &[u8], row: &[u8]| {
            assert!(row.len() < 100);
            let [key, row] = [key, row].map(Bytes::copy_from_slice);
            rows.push((Bucket::Key, key, row));
        };
        while export.step_compressed(1000, &mut add)? {}
        rows.into_iter()
            .try_for_each(|(bucket, key, row)| import.add(bucket, key, row))?;
        import.finish()
    };
    assert!(matches!(send(10_000), Err(Error::Corrupt { .. })));
    send(11_000).unwrap();
    target.install(1, &mut |_| Ok(())).unwrap();
    assert_eq!(format(&folder.path().join("2")), "2");
    let (copy, _flusher) = KeySpace::open(target, KeySpaceOptions::default(), &mut |_| {}).unwrap();
    assert!(exported(&copy) == exported(&space));
    assert_eq!(copy.keys_digest(), space.keys_digest());
}

#[test]
fn a_thread_that_must_not_wait_reads_no_cold_row() {
    let memory = Arc::new(Memory::new());
    let space = filled(memory.clone(), true);
    let read = |limit: WorkLimit, keys_only| {
        let query = RangeQuery {
            keys_only,
            ..RangeQuery::new(KeyRange::ALL)
        };
        let mut keys = Vec::new();
        let done = space.views().reader().within(limit, |reader| {
            reader.range(&reader.view(), &query, &mut |row| keys.push(row.key[0]))
        });
        done.is_some() && keys.into_iter().eq(0..100)
    };
    assert!(read(WorkLimit::unlimited().in_memory(), false));
    memory.set_cold(true);
    assert!(!read(WorkLimit::unlimited().in_memory(), false));
    assert!(read(WorkLimit::unlimited().in_memory(), true));
    assert!(read(WorkLimit::of(2 << 20), false));
    assert!(
        !read(WorkLimit::of(2 << 20).urgent(), false),
        "decompressing counts"
    );
}

/// Random letters twice, of which zstd keeps a quarter and LZ4 a half.
fn text(key: u8, len: usize) -> Vec<u8> {
    let mut rng = SmallRng::seed_from_u64(key.into());
    let half: Vec<u8> = (0..len / 2).map(|_| rng.random_range(b'a'..b'q')).collect();
    half.repeat(2)
}

fn lz4_rows(backend: &dyn Backend) -> usize {
    let read_txn = backend.read_txn().unwrap();
    let rows = read_txn
        .rows_from(Bucket::Key, b"")
        .unwrap()
        .map(Result::unwrap);
    rows.filter(|(_, row)| Codec::of(row) == Some(Codec::Lz4))
        .count()
}

impl RowBuffer for Vec<(usize, BytesMut)> {
    fn begin_row(&mut self, _key: &[u8], len: usize) -> Option<&mut BytesMut> {
        self.push((len, BytesMut::new()));
        self.last_mut().map(|(_, row)| row)
    }
}

#[test]
fn a_defragmentation_converts_old_rows_as_far_as_the_store_does_not_grow() {
    let folder = tempfile::tempdir().unwrap();
    let backend = lmdb(folder.path());
    let space = filled_with(backend.clone(), true, |key| {
        text(key, 400 * usize::from(key))
    });
    let (rows, before) = (exported(&space), backend.sizes().unwrap().used_bytes);
    space.views().allow_packed();
    for generation in ["2", "3"] {
        backend.defragment().unwrap();
        assert_eq!(format(&folder.path().join(generation)), "3");
        assert!((10..90).contains(&lz4_rows(&*backend)));
        assert!(backend.sizes().unwrap().used_bytes <= before);
        assert!(exported(&space) == rows);
    }
    let (mut reader, mut response) = (space.views().reader(), Vec::new());
    let all = RangeQuery::new(KeyRange::ALL);
    reader
        .range_into(&reader.view(), &all, &mut response)
        .unwrap();
    assert!(
        response
            .iter()
            .map(|(len, row)| (row.to_vec(), *len))
            .unzip()
            == rows
    );
    assert_eq!(reader.scrub(Default::default(), usize::MAX).unwrap(), None);
}

/// A restored member has format 3 before its cluster has the level for it.
#[test]
fn other_members_get_lz4_only_when_all_can_read_it() {
    let folder = tempfile::tempdir().unwrap();
    let backend = lmdb(&folder.path().join("source"));
    backend.allow_packed();
    let space = filled(backend.clone(), true);
    assert_eq!(lz4_rows(&*backend), 100);
    assert_eq!(format(&folder.path().join("source/1")), "3");
    for (expected, lz4) in [("2", 0), ("3", 100)] {
        let target = lmdb(&folder.path().join(expected));
        let mut import = Import::begin(&*target, APPLIED).unwrap();
        let mut export = space.views().export(0).unwrap();
        for (bucket, key, row) in export.head().small_rows.clone() {
            import.add(bucket, key, row).unwrap();
        }
        let mut add = |key: &[u8], row: &[u8]| {
            import
                .add(Bucket::Key, key.to_vec().into(), row.to_vec().into())
                .unwrap();
        };
        while export.step_compressed(1000, &mut add).unwrap() {}
        import.finish().unwrap();
        target.install(1, &mut |_| Ok(())).unwrap();
        assert_eq!(format(&folder.path().join(expected).join("2")), expected);
        assert_eq!((lz4_rows(&*target), target.may_pack()), (lz4, lz4 > 0));
        let (copy, _) = KeySpace::open(target, KeySpaceOptions::default(), &mut |_| {}).unwrap();
        assert!(exported(&copy) == exported(&space));
        space.views().allow_packed();
    }
}
