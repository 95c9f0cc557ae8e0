//! Backups of key spaces that change meanwhile, read back by `bolt`.

use std::collections::BTreeMap;
use std::sync::Arc;

use ferrod_bolt::Database;
use ferrod_mvcc::backend::{Backend, Memory};
use ferrod_mvcc::{EntryId, Flusher, KeyRange, KeySpace, KeySpaceOptions};
use proptest::collection::vec;
use proptest::prelude::*;

use ferrod_checksum::DIGEST_BYTES;

use super::*;

/// Name of a bucket, key and value.
type Rows = BTreeMap<(String, Vec<u8>), Vec<u8>>;

struct Source {
    space: KeySpace,
    flusher: Flusher,
    backend: Arc<Memory>,
    applied: u64,
}

impl Source {
    fn new() -> Source {
        let backend = Arc::new(Memory::new());
        let options = KeySpaceOptions {
            delete_rows_max: 3,
            ..KeySpaceOptions::default()
        };
        let (space, flusher) = KeySpace::open(backend.clone(), options, &mut |_| {}).unwrap();
        Source {
            space,
            flusher,
            backend,
            applied: 0,
        }
    }

    fn change(&mut self, changes: &[u16]) {
        for change in changes {
            let key = (change % 17).to_string();
            let mut txn = self.space.write();
            if change % 5 == 0 {
                let range = KeyRange::Single(key.as_bytes());
                txn.delete_range(range, false).unwrap();
            } else {
                txn.put(key.as_bytes(), &vec![7; usize::from(change % 9000)], 0);
                txn.put(b"another", b"of the same transaction", 0);
            }
            txn.commit();
            let lease = Bytes::from(vec![1; usize::from(change % 30)]);
            self.space
                .put_row(Bucket::Lease, &change.to_be_bytes(), lease);
            if change % 11 == 0 && self.space.revision() > self.space.compacted() {
                self.space.compact(self.space.revision()).unwrap();
            }
            self.applied += 1;
            self.space.publish(EntryId {
                index: self.applied,
                term: 1,
            });
        }
        for _ in 0..20 {
            self.flusher.flush().unwrap();
            self.space.maintain();
        }
    }

    fn rows(&self) -> Rows {
        let read_txn = self.backend.read_txn().unwrap();
        let mut rows = Rows::new();
        for bucket in Bucket::ALL {
            for row in read_txn.rows_from(bucket, b"").unwrap() {
                let (key, value) = row.unwrap();
                rows.insert((bucket.name().to_owned(), key.to_vec()), value.to_vec());
            }
        }
        rows
    }
}

fn read(file: &[u8]) -> Rows {
    let database = Database::from_bytes(Bytes::copy_from_slice(file)).unwrap();
    assert_eq!(database.check().unwrap(), [""; 0]);
    let (mut rows, mut names) = (Rows::new(), Vec::new());
    for bucket in database.buckets() {
        let (name, bucket) = bucket.unwrap();
        let name = String::from_utf8(name.to_vec()).unwrap();
        for row in bucket.entries() {
            let (key, value) = row.unwrap();
            rows.insert((name.clone(), key.to_vec()), value.to_vec());
        }
        names.push(name);
    }
    assert_eq!(names, Bucket::ALL.map(Bucket::name));
    rows
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, failure_persistence: None, ..ProptestConfig::default() })]

    /// covers: P-B-01
    #[test]
    fn a_backup_is_the_state_at_which_it_began(
        before in vec(any::<u16>(), 1..60),
        meanwhile in vec(any::<u16>(), 0..60),
    ) {
        let mut source = Source::new();
        source.change(&before);
        let expected = source.rows();
        let mut backup = Backup::new(source.space.views().export(1_000_000).unwrap()).unwrap();
        let (file_bytes, mut file) = (backup.file_bytes(), Vec::new());
        let mut meanwhile = meanwhile.chunks(3);
        while let Some(piece) = backup.next() {
            let piece = piece.unwrap();
            prop_assert!(piece.len() == PIECE_BYTES || backup.remaining_bytes() == 0);
            file.extend_from_slice(&piece);
            source.change(meanwhile.next().unwrap_or_default());
        }
        prop_assert_eq!(file.len() as u64, file_bytes + DIGEST_BYTES as u64);
        let mut verifier = BackupVerifier::new();
        verifier.feed(&file);
        verifier.finish().unwrap();
        prop_assert_eq!(read(&file), expected);
    }
}

#[test]
fn a_backup_says_which_version_can_read_it() {
    let mut source = Source::new();
    source.change(&[1]);
    let backup = |source: &Source| {
        let backup = Backup::new(source.space.views().export(10).unwrap()).unwrap();
        let version = backup.storage_version().to_owned();
        let file: Vec<u8> = backup.flat_map(Result::unwrap).collect();
        (version, read(&file))
    };
    assert_eq!(backup(&source), (String::new(), source.rows()));
    // The second version is that of a downgrade, with data that came from etcd.
    for version in ["3.7.0", "3.6.0"] {
        let row = Bytes::from_static(version.as_bytes());
        source.space.put_row(Bucket::Cluster, CLUSTER_VERSION, row);
        source.change(&[2]);
        let mut expected = source.rows();
        let row = ("meta".to_owned(), STORAGE_VERSION.to_vec());
        expected.insert(row, version.as_bytes().to_vec());
        assert_eq!(backup(&source), (version.to_owned(), expected));
        let stale = Bytes::from_static(b"3.7.0");
        source.space.put_row(Bucket::Meta, STORAGE_VERSION, stale);
    }
}

#[test]
fn a_snapshot_for_etcd_has_an_auth_revision() {
    let mut source = Source::new();
    let sent = |source: &mut Source| {
        source.change(&[1]);
        let backup = Backup::for_running_etcd(source.space.views().export(10).unwrap()).unwrap();
        let file: Vec<u8> = backup.flat_map(Result::unwrap).collect();
        read(&file)[&("auth".to_owned(), AUTH_REVISION.to_vec())].clone()
    };
    assert_eq!(sent(&mut source), 1_u64.to_be_bytes());
    let stored = Bytes::copy_from_slice(&7_u64.to_be_bytes());
    source.space.put_row(Bucket::Auth, AUTH_REVISION, stored);
    assert_eq!(sent(&mut source), 7_u64.to_be_bytes());
}
