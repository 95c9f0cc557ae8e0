//! etcd's snapshot files, which have the configuration of raft and the v2 store at one entry.

use std::fs;
use std::path::Path;

use bytes::Bytes;
use ferrod_raftlog::{ConfState, LogIndex, SnapshotMeta};
use prost::Message;

use crate::Error;

/// A snapshot file. It is named after the term and the index of its last entry.
#[derive(Clone, PartialEq, Message)]
struct SnapshotFile {
    /// CRC-32C of `data`.
    #[prost(uint32, tag = "1")]
    checksum: u32,
    /// A [`RaftSnapshot`].
    #[prost(bytes = "bytes", tag = "2")]
    data: Bytes,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct RaftSnapshot {
    /// The v2 store as JSON.
    #[prost(bytes = "bytes", tag = "1")]
    pub(super) store: Bytes,
    #[prost(message, optional, tag = "2")]
    pub(super) metadata: Option<SnapshotMetadata>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct SnapshotMetadata {
    #[prost(message, optional, tag = "1")]
    pub(super) conf: Option<RaftConf>,
    #[prost(uint64, tag = "2")]
    pub(super) index: u64,
    #[prost(uint64, tag = "3")]
    pub(super) term: u64,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct RaftConf {
    #[prost(uint64, repeated, packed = "false", tag = "1")]
    pub(super) voters: Vec<u64>,
    #[prost(uint64, repeated, packed = "false", tag = "2")]
    pub(super) learners: Vec<u64>,
}

/// Reads the last snapshot file up to the applied entry. If there is none, the log begins with the
/// first members.
pub(super) fn last_snapshot(dir: &Path, applied: LogIndex) -> Result<RaftSnapshot, Error> {
    let failed = |error| Error::file("open", dir, error);
    let mut paths = Vec::new();
    for entry in fs::read_dir(dir).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        if path
            .extension()
            .is_some_and(|extension| extension == "snap")
        {
            paths.push(path);
        }
    }
    paths.sort_unstable();
    for path in paths.iter().rev() {
        let file = fs::read(path).map_err(|error| Error::file("read", path, error))?;
        // If a file is damaged, etcd also uses the one before it.
        let is_applied = |metadata: &SnapshotMetadata| metadata.index <= applied.0;
        let found = decode(file.into());
        let found = found.filter(|found| found.metadata.as_ref().is_some_and(is_applied));
        if let Some(found) = found {
            return Ok(found);
        }
    }
    Ok(RaftSnapshot::default())
}

fn decode(file: Bytes) -> Option<RaftSnapshot> {
    let SnapshotFile { checksum, data } = SnapshotFile::decode(file).ok()?;
    if crc32c::crc32c(&data) != checksum {
        return None;
    }
    RaftSnapshot::decode(data).ok()
}

impl From<&ConfState> for RaftConf {
    fn from(conf: &ConfState) -> RaftConf {
        RaftConf {
            voters: conf.voters.iter().map(|id| id.0).collect(),
            learners: conf.learners.iter().map(|id| id.0).collect(),
        }
    }
}

/// The name and the bytes of the file for a snapshot with this v2 store.
pub(super) fn encode(snapshot: &SnapshotMeta, store: Bytes) -> (String, Vec<u8>) {
    let (index, term) = (snapshot.index.0, snapshot.term.0);
    let metadata = Some(SnapshotMetadata {
        conf: Some((&snapshot.conf).into()),
        index,
        term,
    });
    let data = Bytes::from(RaftSnapshot { store, metadata }.encode_to_vec());
    let file = SnapshotFile {
        checksum: crc32c::crc32c(&data),
        data,
    };
    (
        format!("{term:016x}-{index:016x}.snap"),
        file.encode_to_vec(),
    )
}
