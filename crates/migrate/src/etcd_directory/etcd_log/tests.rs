//! Also writes logs for other tests.

use ferrod_raftlog::ConfChange;

use super::*;

/// Type and data of a record.
pub(in crate::etcd_directory) type Written = (i64, Vec<u8>);

/// An empty entry, or one that changes the membership.
pub(in crate::etcd_directory) fn entry(
    index: u64,
    term: u64,
    change: Option<&ConfChange>,
) -> Written {
    let entry = RaftEntry {
        kind: i32::from(change.is_some()),
        term,
        index,
        data: change.map(ConfChange::encode).unwrap_or_default(),
    };
    (ENTRY, entry.encode_to_vec())
}

/// An entry of the first term with this payload.
pub(in crate::etcd_directory) fn request(index: u64, payload: Vec<u8>) -> Written {
    let entry = RaftEntry {
        kind: 0,
        term: 1,
        index,
        data: payload.into(),
    };
    (ENTRY, entry.encode_to_vec())
}

fn hard_state(term: u64, commit: u64) -> Written {
    let state = RaftState {
        term,
        vote: 1,
        commit,
    };
    (HARD_STATE, state.encode_to_vec())
}

fn snapshot(index: u64, term: u64) -> Written {
    let conf = None;
    (SNAPSHOT, Snapshot { index, term, conf }.encode_to_vec())
}

/// Writes a log that begins with the entry `first`.
pub(in crate::etcd_directory) fn write(dir: &Path, first: u64, records: &[Written]) {
    let (mut file, mut checksum) = (Vec::<u8>::new(), 0);
    for (kind, data) in records {
        checksum = crc32c::crc32c_append(checksum, data);
        let record = Record {
            kind: *kind,
            checksum,
            data: data.clone().into(),
        };
        let record = record.encode_to_vec();
        file.extend((record.len() as u64).to_le_bytes());
        file.extend(record);
    }
    fs::write(dir.join(format!("{:016x}-{first:016x}.wal", 0)), file).unwrap();
}

/// Writes and reads a log. Returns index and term of each entry.
fn terms(records: &[Written]) -> Vec<(u64, u64)> {
    let dir = tempfile::tempdir().unwrap();
    write(dir.path(), 0, records);
    let log = read(dir.path(), LogIndex::ZERO).unwrap();
    let entries = log.entries.iter();
    entries.map(|entry| (entry.index.0, entry.term.0)).collect()
}

#[test]
fn a_leaders_snapshot_replaces_all_earlier_entries() {
    let old = || (1..=4).map(|index| entry(index, 1, None));
    let log = |rest: &[Written]| terms(&old().chain(rest.iter().cloned()).collect::<Vec<_>>());
    let kept = [(1, 1), (2, 1), (3, 1), (4, 1)];
    // The last entry of the snapshot is another one than in the log, or not there at all.
    for index in [3, 9] {
        let received = [snapshot(index, 2), hard_state(2, index)];
        assert!(log(&received).is_empty(), "{index}");
        let next = [received.to_vec(), vec![entry(index + 1, 2, None)]].concat();
        assert_eq!(log(&next), [(index + 1, 2)], "{index}");
        // etcd ignores it if a crash came before the commit index was written.
        assert_eq!(log(&[snapshot(index, 2), hard_state(2, 2)]), kept);
    }
    let late = [
        snapshot(9, 2),
        hard_state(2, 9),
        snapshot(3, 1),
        entry(10, 2, None),
    ];
    assert_eq!(log(&late), [(10, 2)]);
    let own = [snapshot(3, 1), hard_state(1, 4)];
    assert_eq!(log(&own), kept);
}

#[test]
fn a_damaged_length_is_not_taken_for_the_end() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join(format!("{0:016x}-{0:016x}.wal", 0));
    let entries = [1, 2, 3].map(|index| entry(index, 1, None));
    write(dir.path(), 0, &entries[..1]);
    let second = fs::read(&path).unwrap().len();
    write(dir.path(), 0, &entries);
    let mut file = fs::read(&path).unwrap();
    file.resize(4096, 0);
    let count = |file: &[u8]| {
        fs::write(&path, file).unwrap();
        read(dir.path(), LogIndex::ZERO).map(|log| log.entries.len())
    };
    let length = u64::from(file[second]);
    for wrong in (0..56).map(|bit| length ^ (1 << bit)).chain([0]) {
        let mut file = file.clone();
        file[second..second + 8].copy_from_slice(&wrong.to_le_bytes());
        assert!(count(&file).is_err(), "{wrong}");
    }
    // A crash leaves a part of the record.
    assert_eq!(count(&file[..second + 12]).unwrap(), 1);
    assert_eq!(count(&file).unwrap(), 3);
}
