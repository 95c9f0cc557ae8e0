//! Tests of the LMDB backend, beyond those that all backends must pass.

mod crash;
mod damage;
/// These tests simulate a full disk with a limit for the size of files, which Windows does not
/// have.
#[cfg(unix)]
mod full_disk;
mod measure;
mod pieces;
mod prune;
mod torn_meta;

use std::fs;
use std::path::PathBuf;
use std::thread;

use tempfile::TempDir;

use super::*;
use crate::backend::conformance::{Subject, commit, conformance, get, put, rows, try_commit};
use crate::backend::{Bucket, Op};

/// A store in a temporary directory.
struct OnDisk {
    lmdb: Lmdb,
    // Declared after the store, which must be closed before its directory is removed.
    directory: TempDir,
}

impl Subject for OnDisk {
    fn create() -> Self {
        let directory = tempfile::tempdir().unwrap();
        Self {
            lmdb: open(directory.path()),
            directory,
        }
    }

    fn restart(self) -> Self {
        let Self { lmdb, directory } = self;
        drop(lmdb);
        // The checker must accept the state that each test leaves.
        let checked = Lmdb::check(directory.path()).unwrap();
        let recovered = Lmdb::recover(
            directory.path(),
            LmdbOptions::default(),
            CheckDepth::LastCommit,
        );
        let (lmdb, recovered) = recovered.unwrap();
        assert!(matches!(recovered, RecoveredState::Newest), "{recovered:?}");
        assert_eq!(checked.rows, lmdb.verify().unwrap());
        assert!(checked.used_pages > 0);
        lmdb.allow_packed();
        Self { lmdb, directory }
    }

    fn backend(&self) -> &dyn Backend {
        &self.lmdb
    }
}

fn open(path: &Path) -> Lmdb {
    let lmdb = Lmdb::open(path, LmdbOptions::default()).unwrap();
    lmdb.allow_packed();
    lmdb
}

/// Returns names and contents of all files, except for LMDB's lock file, which contains no data.
fn files(directory: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(files(&path));
        } else if !path.ends_with("lock.mdb") {
            found.push((path.clone(), fs::read(&path).unwrap()));
        }
    }
    found.sort();
    found
}

/// Returns the error and its sources, joined by colons.
fn chain(error: &Error) -> String {
    let mut text = error.to_string();
    let mut source = std::error::Error::source(error);
    while let Some(error) = source {
        text = format!("{text}: {error}");
        source = error.source();
    }
    text
}

fn open_error(path: &Path) -> String {
    chain(&Lmdb::open(path, LmdbOptions::default()).unwrap_err())
}

fn directories(path: &Path) -> Vec<String> {
    let entries = fs::read_dir(path).unwrap();
    let mut names: Vec<_> = entries
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    names
}

conformance!(OnDisk);

#[test]
fn a_store_is_open_once() {
    let store = OnDisk::create();
    assert!(open_error(store.directory.path()).contains("already open"));
    commit(&store.lmdb, [put(Bucket::Auth, b"a", b"1")]);
    // The open read transaction also keeps the store open.
    let read_txn = store.lmdb.read_txn().unwrap();
    let OnDisk { lmdb, directory } = store;
    drop(lmdb);
    assert!(open_error(directory.path()).contains("already open"));
    assert_eq!(read_txn.get(Bucket::Auth, b"a").unwrap(), Some(&b"1"[..]));
    drop(read_txn);
    open(directory.path());
}

// covers: L-21
#[test]
fn an_old_generation_is_removed_after_its_last_read_txn() {
    let store = OnDisk::create();
    commit(&store.lmdb, [put(Bucket::Auth, b"a", b"1")]);
    let read_txns = [
        store.lmdb.read_txn().unwrap(),
        store.lmdb.read_txn().unwrap(),
    ];
    store.lmdb.defragment().unwrap();
    assert_eq!(directories(store.directory.path()), ["1", "2"]);
    commit(&store.lmdb, [put(Bucket::Auth, b"a", b"2")]);
    for read_txn in read_txns {
        assert_eq!(directories(store.directory.path()), ["1", "2"]);
        assert_eq!(read_txn.get(Bucket::Auth, b"a").unwrap(), Some(&b"1"[..]));
        drop(read_txn);
    }
    store.lmdb.cleaner.finish();
    assert_eq!(directories(store.directory.path()), ["2"]);
    assert_eq!(get(&store.lmdb, Bucket::Auth, b"a").unwrap(), b"2");
    store.lmdb.defragment().unwrap();
    store.lmdb.cleaner.finish();
    assert_eq!(directories(store.directory.path()), ["3"]);
}

// covers: D-22, P-04
#[test]
fn a_start_takes_the_highest_generation_and_removes_the_rest() {
    let store = OnDisk::create();
    commit(&store.lmdb, [put(Bucket::Auth, b"a", b"1")]);
    store.lmdb.defragment().unwrap();
    let OnDisk { lmdb, directory } = store;
    drop(lmdb);
    let path = directory.path();
    for name in ["1", "3.tmp", "2.tmp"] {
        fs::create_dir(path.join(name)).unwrap();
        fs::write(path.join(name).join("data.mdb"), b"half").unwrap();
    }
    fs::write(path.join("4.tmp"), b"a file").unwrap();
    for name in ["02", "notes", "x.tmp", "-1"] {
        fs::create_dir(path.join(name)).unwrap();
    }
    let lmdb = open(path);
    assert_eq!(directories(path), ["-1", "02", "2", "notes", "x.tmp"]);
    assert_eq!(get(&lmdb, Bucket::Auth, b"a").unwrap(), b"1");
}

// covers: D-22
#[test]
fn an_unfinished_first_generation_does_not_block() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("not").join("there").join("yet");
    drop(open(&path));
    fs::rename(path.join("1"), path.join("1.tmp")).unwrap();
    commit(&open(&path), [put(Bucket::Auth, b"a", b"1")]);
    assert_eq!(directories(&path), ["1"]);
}

#[test]
fn read_txns_are_limited() {
    let directory = tempfile::tempdir().unwrap();
    let options = LmdbOptions {
        readers_max: 4,
        ..LmdbOptions::default()
    };
    let lmdb = Lmdb::open(directory.path(), options).unwrap();
    let read_txns = [(); 4].map(|()| lmdb.read_txn().unwrap());
    assert!(lmdb.read_txn().is_err());
    drop(read_txns);
    lmdb.read_txn().unwrap();
}

/// The addresses of a process have 47 or 48 bits, and its programs take some of them.
#[cfg(all(target_os = "linux", target_pointer_width = "64"))]
#[test]
fn the_map_fits_into_the_address_space() {
    let directory = tempfile::tempdir().unwrap();
    let options = |map_bytes| LmdbOptions {
        map_bytes,
        ..LmdbOptions::default()
    };
    let lmdb = Lmdb::open(directory.path(), options(1 << 48)).unwrap();
    commit(&lmdb, [put(Bucket::Auth, b"a", b"1")]);
    drop(lmdb);
    Lmdb::open(directory.path(), options(1 << 52)).unwrap_err();
}

// covers: L-02
#[test]
fn a_store_with_a_full_map_opens_with_a_larger_one() {
    let directory = tempfile::tempdir().unwrap();
    let options = LmdbOptions {
        map_bytes: 1 << 20,
        ..LmdbOptions::default()
    };
    let lmdb = Lmdb::open(directory.path(), options).unwrap();
    commit(&lmdb, [put(Bucket::Auth, b"a", b"1")]);
    try_commit(&lmdb, put(Bucket::Auth, b"b", &vec![0; 2 << 20])).unwrap_err();
    assert!(matches!(
        try_commit(&lmdb, put(Bucket::Auth, b"b", b"")),
        Err(Error::Poisoned)
    ));
    assert!(matches!(lmdb.defragment(), Err(Error::Poisoned)));
    assert_eq!(directories(directory.path()), ["1"]);
    drop(lmdb);
    let lmdb = open(directory.path());
    assert_eq!(get(&lmdb, Bucket::Auth, b"a").unwrap(), b"1");
    commit(&lmdb, [put(Bucket::Auth, b"b", &vec![0; 2 << 20])]);
}

#[test]
fn progress_counts_rows_and_batches() {
    let store = OnDisk::create();
    assert_eq!(store.lmdb.defrag_progress(), DefragProgress::default());
    commit(&store.lmdb, (0..100).map(|n| put(Bucket::Key, &[n], b"v")));
    store.lmdb.defragment().unwrap();
    let progress = store.lmdb.defrag_progress();
    assert_eq!((progress.rows_copied, progress.finished), (100, 1));
    assert_eq!(
        progress.bytes_copied,
        100 * (1 + 1 + row::TRAILER_BYTES as u64)
    );
    assert!(progress.bytes_total > 0);
}

/// Copies rows in many steps, while a writer changes rows before, at and after the position of the
/// copy.
// covers: L-20, L-21
#[test]
fn a_long_copy_misses_no_change() {
    let store = OnDisk::create();
    let lmdb = &store.lmdb;
    let big = vec![1; 64 << 10];
    let key = |n: u32| n.to_be_bytes();
    for first in (0..1200).step_by(200) {
        commit(
            lmdb,
            (first..first + 200).map(|n| put(Bucket::Key, &key(n), &big)),
        );
    }
    let mut expected: std::collections::BTreeMap<_, _> =
        (0..1200).map(|n| (key(n).to_vec(), big.clone())).collect();
    thread::scope(|scope| {
        let copy = scope.spawn(|| lmdb.defragment().unwrap());
        let mut n = 0_u32;
        while !copy.is_finished() {
            // Some changes are anywhere in the bucket, in a fixed order, and some at its end.
            let place = n.wrapping_mul(7919) % 1200;
            let new = key(2000 + n);
            let value = n.to_be_bytes().to_vec();
            let mut ops = vec![
                Op::Append {
                    bucket: Bucket::Key,
                    key: new.to_vec(),
                    value: value.clone().into(),
                },
                Op::Delete {
                    bucket: Bucket::Key,
                    key: key((place + 600) % 1200).to_vec(),
                },
            ];
            expected.insert(new.to_vec(), value.clone());
            expected.remove(&key((place + 600) % 1200)[..]);
            if n.is_multiple_of(3) {
                ops.push(put(Bucket::Key, &key(place), &value));
                expected.insert(key(place).to_vec(), value);
            }
            commit(lmdb, ops);
            n += 1;
        }
        copy.join().unwrap();
    });
    assert_eq!(directories(store.directory.path()).last().unwrap(), "2");
    let state = |lmdb: &Lmdb| rows(&*lmdb.read_txn().unwrap(), Bucket::Key, b"", None);
    assert!(state(lmdb).into_iter().eq(expected.clone()));
    let store = store.restart();
    assert!(state(&store.lmdb).into_iter().eq(expected));
    assert_eq!(
        store.lmdb.verify().unwrap(),
        state(&store.lmdb).len() as u64
    );
}
