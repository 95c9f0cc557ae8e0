//! Damaged files.

use std::io::Write as _;

use super::*;
use crate::backend::conformance::{Model, delete, revision_key};
use crate::revision::encode_revision;
use crate::{KeySpace, KeySpaceOptions, Revision};

/// Returns a closed store with rows, and its data file.
fn closed(rows: u32) -> (TempDir, PathBuf) {
    let OnDisk { lmdb, directory } = OnDisk::create();
    commit(
        &lmdb,
        (0..rows).map(|n| put(Bucket::Key, &n.to_be_bytes(), b"<the value of a row>")),
    );
    drop(lmdb);
    let data = directory.path().join("1").join("data.mdb");
    (directory, data)
}

/// Changes a byte of the last row's value. Pages of earlier commits may contain older copies of the
/// row.
fn flip_in_values(data: &Path) {
    let mut bytes = fs::read(data).unwrap();
    let mut found = 0;
    for at in 0..bytes.len() - 20 {
        if &bytes[at..at + 20] == b"<the value of a row>" {
            bytes[at + 5] ^= 1;
            found += 1;
        }
    }
    assert!(found > 0);
    // Without truncating the file, which may be mapped.
    let mut file = fs::File::options().write(true).open(data).unwrap();
    file.write_all(&bytes).unwrap();
}

/// Receives snapshot 9 with one row, which is damaged before the snapshot is finished.
fn receive_damaged(bucket: Bucket, verifies_received_keys: bool) -> (OnDisk, Result<(), Error>) {
    let directory = tempfile::tempdir().unwrap();
    let options = LmdbOptions {
        verifies_received_keys,
        ..LmdbOptions::default()
    };
    let lmdb = Lmdb::open(directory.path(), options).unwrap();
    let key = encode_revision(Revision { main: 2, sub: 0 });
    let ops = vec![put(bucket, &key, b"<the value of a row>")];
    let mut incoming = lmdb.receive(9).unwrap();
    incoming.write(&WriteBatch { ops }).unwrap();
    flip_in_values(&directory.path().join("9.received.tmp").join("data.mdb"));
    let finished = incoming.finish();
    (OnDisk { lmdb, directory }, finished)
}

fn is_wrong_checksum(error: Option<Error>) -> bool {
    matches!(error, Some(Error::Corrupt { reason, .. }) if reason == "checksum does not match")
}

// covers: D-06
#[test]
fn a_received_snapshot_with_a_damaged_row_is_deleted() {
    for (bucket, verifies_keys) in [(Bucket::Key, true), (Bucket::Lease, false)] {
        let (store, finished) = receive_damaged(bucket, verifies_keys);
        assert!(is_wrong_checksum(finished.err()));
        assert_eq!(directories(store.directory.path()), ["1"]);
    }
}

// covers: D-06
#[test]
fn keys_that_were_received_unverified_are_verified_when_they_are_opened() {
    let (store, finished) = receive_damaged(Bucket::Key, false);
    finished.unwrap();
    store.lmdb.install(9, &mut |_| Ok(())).unwrap();
    let options = KeySpaceOptions::default();
    let opened = KeySpace::open(Arc::new(store.lmdb), options, &mut |_| {});
    assert!(is_wrong_checksum(opened.err()));
}

// covers: D-06
#[test]
fn a_flipped_value_is_an_error_and_never_an_answer() {
    let (directory, data) = closed(10);
    flip_in_values(&data);
    let lmdb = open(directory.path());
    let read_txn = lmdb.read_txn().unwrap();
    assert!(matches!(
        read_txn.get(Bucket::Key, &[0; 4]),
        Err(Error::Corrupt { bucket: "key", .. })
    ));
    assert!(matches!(
        read_txn.last(Bucket::Key),
        Err(Error::Corrupt { .. })
    ));
    let mut visited = 0;
    let mut visit = |_: &[u8], _: &[u8]| {
        visited += 1;
        std::ops::ControlFlow::Continue(())
    };
    assert!(read_txn.scan(Bucket::Key, b"", None, &mut visit).is_err());
    assert_eq!(visited, 0);
    assert!(matches!(lmdb.verify(), Err(Error::Corrupt { .. })));
}

// covers: D-22
#[test]
fn a_rewrite_that_fails_leaves_the_old_generation_in_use() {
    let (directory, data) = closed(10);
    flip_in_values(&data);
    let lmdb = open(directory.path());
    assert!(matches!(lmdb.defragment(), Err(Error::Corrupt { .. })));
    assert_eq!(directories(directory.path()), ["1"]);
    commit(
        &lmdb,
        (0..10).map(|n: u32| put(Bucket::Key, &n.to_be_bytes(), b"good")),
    );
    lmdb.defragment().unwrap();
    assert_eq!(lmdb.verify().unwrap(), 10);
    assert_eq!(lmdb.defrag_progress().batches_replayed, 0);
}

#[test]
fn a_rewrite_that_cannot_begin_leaves_the_old_generation_in_use() {
    let (directory, _) = closed(10);
    let lmdb = open(directory.path());
    // The directory name is taken by a generation that no start has read.
    fs::create_dir(directory.path().join("2")).unwrap();
    fs::write(directory.path().join("2").join("file"), b"").unwrap();
    assert!(lmdb.defragment().is_err());
    assert_eq!(directories(directory.path()), ["1", "2"]);
    commit(&lmdb, [put(Bucket::Key, b"a", b"")]);
    fs::remove_dir_all(directory.path().join("2")).unwrap();
    lmdb.defragment().unwrap();
}

// covers: P-14
#[test]
fn another_format_is_refused_and_nothing_is_written() {
    let (directory, _) = closed(10);
    let format = directory.path().join("1").join("FORMAT");
    fs::create_dir(directory.path().join("2.tmp")).unwrap();
    fs::write(&format, "ferrod-mvcc generation, format 4\n").unwrap();
    let before = files(directory.path());
    let error = open_error(directory.path());
    assert!(
        error.contains("format 4") && error.contains("1/FORMAT"),
        "{error}"
    );
    assert_eq!(files(directory.path()), before);
    fs::remove_file(&format).unwrap();
    assert!(open_error(directory.path()).contains("FORMAT"));
}

// covers: D-07
#[test]
fn a_file_that_is_not_ours_is_refused() {
    let contents: [&[u8]; 4] = [b"", b"text", &[0; 8192], &[0xff; 100_000]];
    for content in contents {
        let (directory, data) = closed(1);
        fs::write(&data, content).unwrap();
        let error = open_error(directory.path());
        assert!(error.contains("data.mdb"), "{error}");
        assert!(fs::read(&data).unwrap() == content);
    }
    let (directory, data) = closed(1);
    fs::remove_file(&data).unwrap();
    assert!(open_error(directory.path()).contains("No such file"));
    fs::create_dir(&data).unwrap();
    open_error(directory.path());
}

#[test]
fn an_environment_without_our_buckets_is_refused() {
    let (directory, _) = closed(1);
    let (other, data) = closed(1);
    let mut bytes = fs::read(&data).unwrap();
    for at in 0..bytes.len() - 9 {
        if &bytes[at..at + 9] == b"authUsers" {
            bytes[at + 8] = b'x';
        }
    }
    fs::write(directory.path().join("1").join("data.mdb"), bytes).unwrap();
    drop(other);
    open_error(directory.path());
}

#[test]
fn a_place_that_cannot_be_a_directory_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("file");
    fs::write(&file, b"").unwrap();
    assert!(open_error(&file).contains("create directory"));
    assert!(open_error(&file.join("below")).contains("create directory"));
    fs::create_dir(directory.path().join("store")).unwrap();
    fs::write(directory.path().join("store").join("7"), b"").unwrap();
    assert!(open_error(&directory.path().join("store")).contains("FORMAT"));
}

/// Returns one of several batches which together create all kinds of pages.
pub(super) fn batch_for_all_kinds_of_pages(n: u8) -> Vec<Op> {
    let mut ops: Vec<_> = Bucket::ALL
        .map(|bucket| put(bucket, &[n], bucket.name().as_bytes()))
        .into();
    ops.push(put(Bucket::Key, &[n, n], &vec![n; 9_000]));
    ops.push(delete(Bucket::Key, &revision_key((n / 2).into())));
    ops.push(put(Bucket::Key, &revision_key(n.into()), &vec![n; 5_000]));
    ops.extend(
        (0..40).map(|row| put(Bucket::Auth, &[&[row, n][..], &[1; 300]].concat(), b"<row>")),
    );
    ops.extend((0..20).map(|row| delete(Bucket::Auth, &[&[row, n / 2][..], &[1; 300]].concat())));
    ops
}

/// Returns a closed store with all kinds of pages (branches, leaves, large values, pieces, a free
/// list), its data file, and the states that a reader may find: the last one and the one before.
fn closed_with_all_kinds_of_pages() -> (TempDir, PathBuf, [Model; 2]) {
    let OnDisk { lmdb, directory } = OnDisk::create();
    let mut model = Model::default();
    let mut before = Model::default();
    for n in 0..4_u8 {
        let ops = batch_for_all_kinds_of_pages(n);
        before = model.clone();
        model.apply(&ops);
        commit(&lmdb, ops);
    }
    drop(lmdb);
    let data = directory.path().join("1").join("data.mdb");
    let checked = Lmdb::check(directory.path()).unwrap();
    assert!(checked.rows > 100 && checked.free_pages > 0, "{checked:?}");
    (directory, data, [model, before])
}

/// Returns whether the damage was detected. If not, all reads must return the right data.
fn is_found_or_harmless(directory: &Path, states: &[Model]) -> bool {
    if Lmdb::check(directory).is_err() {
        return true;
    }
    let lmdb = open(directory);
    lmdb.verify().unwrap();
    let read_txn = lmdb.read_txn().unwrap();
    assert!(states.iter().any(|state| state.is_in(&*read_txn)));
    false
}

fn check_flips(flips: u64) {
    let (directory, data, states) = closed_with_all_kinds_of_pages();
    let sound = fs::read(&data).unwrap();
    let mut found = 0;
    for flip in 0..flips {
        // Any sequence of numbers that reaches all parts of the file.
        let place = flip.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 16;
        let mut bytes = sound.clone();
        let bit = (place % (bytes.len() as u64 * 8)) as usize;
        bytes[bit / 8] ^= 1 << (bit % 8);
        fs::write(&data, &bytes).unwrap();
        // Only shown if the test fails or the process dies.
        println!(
            "flip {flip}: bit {} of byte {} of page {}",
            bit % 8,
            bit / 8 % 4096,
            bit / 8 / 4096
        );
        found += u64::from(is_found_or_harmless(directory.path(), &states));
    }
    // All other changes affected free pages, or gaps between nodes.
    assert!(found > flips / 10, "{found} of {flips}");
}

// covers: D-06, D-07, L-12
#[test]
fn no_flipped_bit_kills_or_gives_a_wrong_answer() {
    check_flips(1_500);
}

// covers: D-06, D-07, L-12
#[test]
#[ignore = "reason: minutes"]
fn no_flipped_bit_kills_or_gives_a_wrong_answer_at_length() {
    check_flips(100_000);
}

/// The checker once accepted a file whose last page number was so high that LMDB could not map it.
// covers: D-07, L-11
#[test]
fn a_flipped_last_page_is_found_or_harmless() {
    const LAST_PAGE_OFFSET: usize = 16 + 24 + 2 * 48;
    let (directory, data, states) = closed_with_all_kinds_of_pages();
    let sound = fs::read(&data).unwrap();
    for bit in 0..2 * 64 {
        let mut bytes = sound.clone();
        bytes[bit / 64 * 4096 + LAST_PAGE_OFFSET + bit / 8 % 8] ^= 1 << (bit % 8);
        fs::write(&data, &bytes).unwrap();
        is_found_or_harmless(directory.path(), &states);
    }
}

// covers: D-08, L-13
#[test]
fn a_cut_file_is_refused_and_does_not_kill() {
    let (directory, data, states) = closed_with_all_kinds_of_pages();
    let sound = fs::read(&data).unwrap();
    let mut refused = 0;
    for len in (0..sound.len()).step_by(1024) {
        fs::write(&data, &sound[..len]).unwrap();
        match Lmdb::open(directory.path(), LmdbOptions::default()) {
            Err(_) => refused += 1,
            Ok(lmdb) => assert!(states[0].is_in(&*lmdb.read_txn().unwrap())),
        }
    }
    assert!(refused > sound.len() / 2048);
}

#[test]
fn an_open_store_is_not_checked() {
    let (directory, _) = closed(1);
    let lmdb = open(directory.path());
    assert!(chain(&Lmdb::check(directory.path()).unwrap_err()).contains("already open"));
    drop(lmdb);
    assert_eq!(Lmdb::check(directory.path()).unwrap().rows, 1);
    assert_eq!(
        Lmdb::check(&directory.path().join("nothing")).unwrap().rows,
        0
    );
}
