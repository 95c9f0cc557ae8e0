//! Backups that etcd has written.

use std::sync::Arc;

use bytes::Bytes;
use ferrod_bolt::Database;
use ferrod_mvcc::backend::{Backend as _, Memory};
use ferrod_mvcc::{Bucket, EntryId, HashKv, KeyRange, KeySpace, KeySpaceOptions, RangeQuery};

use super::EtcdDatabase;
use crate::Error;

/// Written by etcd 3.4.23 with 13 revisions, of which 6 are compacted.
const BACKUP: &[u8] = include_bytes!("../../testdata/etcd-3.4.db");

/// Those of later versions with as many revisions, and the hash that each etcd had.
const NEWER_BACKUPS: [(&[u8], u32); 2] = [
    // etcd 3.5.36
    (include_bytes!("../../testdata/etcd-3.5.db"), 2_802_317_284),
    // etcd 3.7.4
    (include_bytes!("../../testdata/etcd-3.7.db"), 3_280_354_898),
];

/// The last entry whose effect [`BACKUP`] has.
const APPLIED: EntryId = EntryId { index: 22, term: 2 };

fn open(bytes: &'static [u8]) -> Result<EtcdDatabase, Error> {
    EtcdDatabase::new(Database::from_bytes(Bytes::from_static(bytes))?)
}

/// Imports the backup, and opens the result.
fn import(database: &mut EtcdDatabase, applied: EntryId, bump: u64) -> (KeySpace, Arc<Memory>) {
    let backend = Arc::new(Memory::new());
    let imported = database
        .import(&*backend, applied, bump, &mut |_| {})
        .unwrap();
    assert_eq!(imported.revision, 13);
    assert!(imported.missing_leases.is_empty());
    let opened = KeySpace::open(backend.clone(), KeySpaceOptions::default(), &mut |_| {});
    (opened.unwrap().0, backend)
}

fn hash(space: &KeySpace) -> HashKv {
    let view = space.views().load();
    space.views().reader().hash_kv(&view, 0).unwrap()
}

#[test]
fn a_backup_has_the_content_and_the_hash_that_etcd_had() {
    let mut database = open(BACKUP).unwrap();
    assert_eq!(database.applied(), (22, None));
    assert!(!database.is_auth_enabled());
    assert_eq!(database.rows(Bucket::AuthUsers).count(), 1);
    let (space, _) = import(&mut database, APPLIED, 0);
    assert_eq!(
        (space.revision(), space.compacted(), space.applied()),
        (13, 6, APPLIED)
    );
    let expected = HashKv {
        hash: 1_505_379_903,
        compact_revision: 6,
        hash_revision: 13,
    };
    assert_eq!(hash(&space), expected);
    let mut keys = Vec::new();
    let (views, query) = (space.views(), RangeQuery::new(KeyRange::ALL));
    let mut add = |row: ferrod_mvcc::RowRef<'_>| keys.push(row.key.to_vec());
    views
        .reader()
        .range(&views.load(), &query, &mut add)
        .unwrap();
    assert_eq!(keys, [&b"a"[..], b"c", b"leased", b"long", b"t2"]);
}

#[test]
fn newer_versions_store_the_term() {
    for (backup, expected) in NEWER_BACKUPS {
        let mut database = open(backup).unwrap();
        let (index, term) = database.applied();
        assert_eq!(term, Some(2));
        let (space, _) = import(&mut database, EntryId { index, term: 2 }, 0);
        assert_eq!(hash(&space).hash, expected);
    }
}

#[test]
fn the_revision_can_be_raised() {
    let mut database = open(BACKUP).unwrap();
    database.remove_members();
    assert_eq!(database.rows(Bucket::Members).count(), 0);
    let (space, _) = import(&mut database, EntryId::default(), 1000);
    assert_eq!((space.revision(), space.compacted()), (1013, 1013));
    // That of an etcd which was restored with the same flags.
    assert_eq!(hash(&space).hash, 3_946_263_184);
    let mut database = open(BACKUP).unwrap();
    let refused = database.import(&Memory::new(), EntryId::default(), u64::MAX, &mut |_| {});
    assert!(matches!(refused, Err(Error::RevisionTooLarge)));
}

/// Old versions of etcd could lose a lease and keep its keys. The keys stay, with the same hash.
#[test]
fn a_missing_lease_is_granted_again() {
    let mut database = open(BACKUP).unwrap();
    database
        .small_rows
        .retain(|(bucket, _), _| *bucket != Bucket::Lease);
    let backend = Memory::new();
    let imported = database
        .import(&backend, EntryId::default(), 0, &mut |_| {})
        .unwrap();
    assert_eq!(imported.missing_leases.len(), 1);
    let lease = *imported.missing_leases.first().unwrap();
    let rows: Vec<_> = database.rows(Bucket::Lease).collect();
    assert_eq!(rows[0].0[..], lease.to_be_bytes());
    assert!(rows[0].1.ends_with(b"\x10\x80\xb4\xc4\xc3\x21"));
}

#[test]
fn another_database_is_refused() {
    let other = include_bytes!("../../../bolt/testdata/free_list.db");
    assert!(matches!(open(other), Err(Error::UnknownBucket { name }) if name == "inline"));
}

#[test]
fn an_exact_import_refuses_a_missing_lease_and_names_its_keys() {
    let (mut database, backend) = (open(BACKUP).unwrap(), Arc::new(Memory::new()));
    let imported = database.import_exactly(&*backend, APPLIED, &mut |_| {});
    assert_eq!(imported.unwrap(), 13);
    backend.install(APPLIED.index, &mut |_| Ok(())).unwrap();
    let opened = KeySpace::open(backend, KeySpaceOptions::default(), &mut |_| {});
    assert_eq!(hash(&opened.unwrap().0).hash, 1_505_379_903);

    database
        .small_rows
        .retain(|(bucket, _), _| *bucket != Bucket::Lease);
    let backend = Memory::new();
    let refused = database.import_exactly(&backend, APPLIED, &mut |_| {});
    let text = refused.unwrap_err().to_string();
    assert!(text.contains("do not exist: \"leased\" (lease "), "{text}");
    assert!(backend.received().unwrap().is_empty());
}
