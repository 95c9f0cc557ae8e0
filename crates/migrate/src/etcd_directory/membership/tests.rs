use std::fs;

use ferrod_raftlog::{ConfChange, SnapshotMeta, Term};
use tempfile::TempDir;

use super::*;
use crate::etcd_directory::etcd_log::tests::{entry, write};
use crate::etcd_directory::snap_file;
use crate::etcd_directory::tests::database;

fn member(id: u64, is_learner: bool) -> Member {
    Member {
        id,
        peer_urls: vec![format!("http://m{id}:2380")],
        is_learner,
        ..Member::default()
    }
}

/// A database that has applied this many entries, with these members.
fn etcd(applied: u64, members: &[Member]) -> EtcdDatabase {
    let mut database = database(applied);
    for member in members {
        let key = Member::row_key(member.id).into();
        database.put(Bucket::Members, key, json(member).unwrap());
    }
    database
}

fn write_snapshot(dir: &Path, index: u64, conf: RaftConf) {
    let ids = |ids: Vec<u64>| ids.into_iter().map(MemberId).collect();
    let snapshot = SnapshotMeta {
        index: LogIndex(index),
        term: Term(1),
        conf: ConfState::new(ids(conf.voters), ids(conf.learners)),
    };
    let (name, bytes) = snap_file::encode(&snapshot, Bytes::new());
    fs::write(dir.join(name), bytes).unwrap();
}

/// Entries that add this member as a voter are promotions.
const PROMOTED: u64 = 3;

/// Writes a log that begins with the entry `first`, and consists of changes.
fn write_changes(dir: &Path, first: u64, changes: &[(ConfChangeKind, u64)]) {
    let entries = (first..).zip(changes).map(|(index, (kind, member))| {
        let change = ConfChange {
            id: 0,
            kind: *kind,
            member: MemberId(*member),
            context: format!(r#"{{"isPromote":{}}}"#, *member == PROMOTED).into(),
        };
        entry(index, 1, Some(&change))
    });
    write(dir, first, &entries.collect::<Vec<_>>());
}

/// The members after the migration.
fn settled(database: &mut EtcdDatabase, dir: &TempDir) -> Result<Vec<Member>, String> {
    let conf = settle(database, dir.path(), dir.path()).map_err(|error| error.to_string())?;
    let members = database.rows(Bucket::Members);
    let members = members.map(|(_, row)| serde_json::from_slice::<Member>(row).unwrap());
    let members: Vec<Member> = members.collect();
    let ids = |is_learner: bool| {
        let of_kind = members.iter().filter(|one| one.is_learner == is_learner);
        of_kind.map(|one| one.id).collect::<Vec<u64>>()
    };
    let stored = StoredConfState::new(ids(false), ids(true));
    let expected = (&Bytes::from_static(CONF_STATE), &json(&stored).unwrap());
    assert!(database.rows(Bucket::Meta).any(|row| row == expected));
    let ids = |is_learner| ids(is_learner).into_iter().map(MemberId).collect();
    assert_eq!(conf, ConfState::new(ids(false), ids(true)));
    Ok(members)
}

#[test]
fn after_a_restore_the_old_configuration_does_not_count() {
    let members = [member(1, false), member(2, true)];
    let mut database = etcd(5, &members);
    let old = StoredConfState::new(vec![7, 8, 9], vec![]);
    let old = json(&old).unwrap();
    database.put(Bucket::Meta, Bytes::from_static(CONF_STATE), old);
    let version = Bytes::from_static(STORAGE_VERSION);
    database.put(Bucket::Meta, version, "3.7.0".into());
    // Neither snapshots nor the log are needed.
    let nothing = tempfile::tempdir().unwrap();
    assert_eq!(settled(&mut database, &nothing), Ok(members.to_vec()));
}

#[test]
fn before_3_7_the_members_are_those_that_raft_counted() {
    let dir = tempfile::tempdir().unwrap();
    let conf = RaftConf {
        voters: vec![1, 2, 6],
        learners: vec![3],
        auto_leave: None,
    };
    write_snapshot(dir.path(), 4, conf);
    fs::write(
        dir.path().join("0000000000000002-0000000000000009.snap"),
        "damaged",
    )
    .unwrap();
    let changes = [
        // The snapshot already has this one.
        (ConfChangeKind::Remove, 8),
        (ConfChangeKind::AddVoter, PROMOTED),
        // Refused, because another member has the same URL.
        (ConfChangeKind::AddVoter, 4),
        (ConfChangeKind::Remove, 2),
        // Not applied yet, although etcd 3.4 can have stored the effect.
        (ConfChangeKind::AddVoter, 5),
        (ConfChangeKind::Remove, 6),
    ];
    write_changes(dir.path(), 4, &changes);
    // Member 9 is from the cluster before a restore.
    let stored = [1, 3, 5, 9].map(|id| member(id, id == 3));
    let mut database = etcd(7, &stored);
    let version = Bytes::from_static(STORAGE_VERSION);
    database.put(Bucket::Meta, version, "3.6.0".into());
    let removed = (Bytes::from(Member::row_key(6)), Bytes::from("removed"));
    database.put(Bucket::MembersRemoved, removed.0.clone(), removed.1.clone());
    let expected = vec![member(1, false), member(3, false)];
    assert_eq!(settled(&mut database, &dir), Ok(expected));
    let rows: Vec<_> = database.rows(Bucket::MembersRemoved).collect();
    assert_eq!(rows, [(&removed.0, &removed.1)]);
}

#[test]
fn without_a_snapshot_the_log_begins_with_the_first_members() {
    let dir = tempfile::tempdir().unwrap();
    write_changes(
        dir.path(),
        1,
        &[1, 2].map(|id| (ConfChangeKind::AddVoter, id)),
    );
    let mut database = etcd(2, &[1, 2, 9].map(|id| member(id, false)));
    let expected = vec![member(1, false), member(2, false)];
    assert_eq!(settled(&mut database, &dir), Ok(expected));

    // etcd 3.4 can have stored members before it noted the first entry.
    let mut database = etcd(0, &[member(1, false)]);
    assert_eq!(settled(&mut database, &dir), Ok(vec![]));
}

#[test]
fn members_that_cannot_be_found_out_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    write_changes(dir.path(), 3, &[(ConfChangeKind::AddVoter, 2)]);
    let mut database = etcd(3, &[member(9, false)]);
    let refused = settled(&mut database, &dir).unwrap_err();
    assert!(refused.contains("an entry is missing"), "{refused}");

    // etcd 3.4 stores the members of a restored cluster only when they start.
    let conf = RaftConf {
        voters: vec![1],
        learners: vec![],
        auto_leave: None,
    };
    write_snapshot(dir.path(), 3, conf);
    let refused = settled(&mut database, &dir).unwrap_err();
    assert!(refused.contains("member 1 has not started"), "{refused}");
}

#[test]
fn of_two_additions_with_one_id_the_refused_one_does_not_count() {
    use ConfChangeKind::{AddLearner, AddVoter};
    for [first, second] in [[AddLearner, AddVoter], [AddVoter, AddLearner]] {
        for is_learner in [false, true] {
            let dir = tempfile::tempdir().unwrap();
            write_changes(dir.path(), 1, &[(AddVoter, 1), (first, 2), (second, 2)]);
            let members = vec![member(1, false), member(2, is_learner)];
            assert_eq!(settled(&mut etcd(3, &members), &dir), Ok(members));
        }
    }
}

#[test]
fn a_damaged_snapshot_file_that_the_log_cannot_replace_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let name = "0000000000000001-0000000000000003.snap";
    fs::write(dir.path().join(name), "damaged").unwrap();
    write_changes(dir.path(), 4, &[]);
    let refused = settled(&mut etcd(3, &[member(1, false)]), &dir).unwrap_err();
    assert!(refused.contains("`.snap` file"), "{refused}");
}
