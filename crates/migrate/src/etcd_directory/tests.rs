mod round_trips;

use bytes::Bytes;
use ferrod_bolt::writer::{FilePlanner, FileWriter};
use ferrod_raftlog::EntryKind;

use super::*;

/// An empty database of etcd that has applied this many entries.
pub(super) fn database(applied: u64) -> EtcdDatabase {
    let (key, row) = (b"consistent_index", applied.to_be_bytes());
    let mut planner = FilePlanner::begin();
    planner.end_bucket(b"key").unwrap();
    planner.row(key, row.len()).unwrap();
    planner.end_bucket(b"meta").unwrap();
    let mut writer = FileWriter::new(planner.finish().unwrap());
    writer.end_bucket(b"key").unwrap();
    writer.row(key, &row).unwrap();
    writer.end_bucket(b"meta").unwrap();
    writer.finish().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("db");
    fs::write(&path, writer.output()).unwrap();
    EtcdDatabase::open(&path).unwrap()
}

fn log(snapshot: (LogIndex, Term), commit: u64) -> EtcdLog {
    let entry = |index| Entry {
        index: LogIndex(index),
        term: Term(1),
        kind: EntryKind::Normal,
        payload: Bytes::new(),
    };
    EtcdLog {
        identity: Some(Identity {
            cluster: 1,
            member: 2,
        }),
        entries: (1..=5).map(entry).collect(),
        hard_state: HardState {
            term: Term(1),
            vote: MemberId::NONE,
            commit: LogIndex(commit),
        },
        snapshot,
    }
}

#[test]
fn a_snapshot_that_etcd_has_not_installed_is_refused() {
    let database = database(3);
    let state =
        |snapshot, commit| State::new(&database, log((LogIndex(snapshot), Term(2)), commit));
    let refused = state(9, 9).map(drop).unwrap_err().to_string();
    assert!(refused.contains("not installed it yet"), "{refused}");
    // A crash came before it counted.
    assert_eq!(state(9, 4).unwrap().entries.len(), 2);
}

#[test]
fn a_log_without_its_committed_entries_is_refused() {
    let state = State::new(&database(3), log((LogIndex::ZERO, Term(0)), 6));
    let refused = state.map(drop).unwrap_err().to_string();
    assert!(refused.contains("6 was committed"), "{refused}");
}
