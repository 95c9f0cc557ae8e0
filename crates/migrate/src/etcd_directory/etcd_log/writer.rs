//! Writes a log for etcd that begins behind a snapshot.

use std::io::{self, Write};

use ferrod_raftlog::{Entry, EntryKind, HardState, Identity, SnapshotMeta};
use prost::Message;

use super::{
    CHECKSUM, ENTRY, HARD_STATE, METADATA, Metadata, RaftEntry, RaftState, Record, SNAPSHOT,
    Snapshot,
};
use crate::etcd_directory::snap_file::raft_conf;

/// The name of the only file.
pub(in crate::etcd_directory) const FILE_NAME: &str = "0000000000000000-0000000000000000.wal";

/// Writes the records that a member has after it has received this snapshot and these entries.
pub(in crate::etcd_directory) fn write(
    file: &mut dyn Write,
    identity: Identity,
    snapshot: &SnapshotMeta,
    entries: &[Entry],
    hard_state: HardState,
) -> io::Result<()> {
    let mut writer = RecordWriter { file, checksum: 0 };
    let Identity { cluster, member } = identity;
    writer.add(CHECKSUM, &())?;
    writer.add(METADATA, &Metadata { member, cluster })?;
    writer.add(SNAPSHOT, &Snapshot::default())?;
    let received = Snapshot {
        index: snapshot.index.0,
        term: snapshot.term.0,
        conf: Some(raft_conf(&snapshot.conf)),
    };
    writer.add(SNAPSHOT, &received)?;
    for entry in entries {
        let entry = RaftEntry {
            kind: i32::from(entry.kind == EntryKind::ConfChange),
            term: entry.term.0,
            index: entry.index.0,
            data: entry.payload.clone(),
        };
        writer.add(ENTRY, &entry)?;
    }
    let state = RaftState {
        term: hard_state.term.0,
        vote: hard_state.vote.0,
        commit: hard_state.commit.0,
    };
    writer.add(HARD_STATE, &state)
}

struct RecordWriter<'f> {
    file: &'f mut dyn Write,
    /// Checksum of all records so far.
    checksum: u32,
}

impl RecordWriter<'_> {
    fn add(&mut self, kind: i64, data: &impl Message) -> io::Result<()> {
        let data = data.encode_to_vec();
        self.checksum = crc32c::crc32c_append(self.checksum, &data);
        let record = Record {
            kind,
            checksum: self.checksum,
            data: data.into(),
        };
        let mut record = record.encode_to_vec();
        let length = record.len() as u64;
        // Each length begins at a multiple of 8, so that no crash can tear it.
        record.resize(record.len().next_multiple_of(8), 0);
        let marked_padding = match record.len() as u64 - length {
            0 => 0,
            padding => (0x80 | padding) << 56,
        };
        self.file
            .write_all(&(length | marked_padding).to_le_bytes())?;
        self.file.write_all(&record)
    }
}
