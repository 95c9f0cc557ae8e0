//! etcd's snapshot files, which have the configuration of raft and the v2 store at one entry.

use std::fs;
use std::path::Path;

use bytes::Bytes;
use ferrod_proto::internal::{RaftConf, RaftMetadata, RaftSnapshot};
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

/// The contents of a snapshot file.
#[derive(Default)]
pub(super) struct StoredSnapshot {
    /// The v2 store as JSON.
    pub(super) store: Bytes,
    pub(super) metadata: RaftMetadata,
}

/// Reads the last snapshot file up to the applied entry. If there is none, the log begins with the
/// first members.
pub(super) fn last_snapshot(dir: &Path, applied: LogIndex) -> Result<StoredSnapshot, Error> {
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
        let found = decode(file.into()).filter(|found| found.metadata.index <= applied.0);
        if let Some(found) = found {
            return Ok(found);
        }
    }
    Ok(StoredSnapshot::default())
}

fn decode(file: Bytes) -> Option<StoredSnapshot> {
    let SnapshotFile { checksum, data } = SnapshotFile::decode(file).ok()?;
    if crc32c::crc32c(&data) != checksum {
        return None;
    }
    let RaftSnapshot { store, metadata } = RaftSnapshot::decode(data).ok()?;
    // An empty file has a valid checksum.
    if metadata.is_empty() {
        return None;
    }
    let metadata = RaftMetadata::decode(metadata).ok()?;
    Some(StoredSnapshot { store, metadata })
}

pub(super) fn raft_conf(conf: &ConfState) -> RaftConf {
    RaftConf {
        voters: conf.voters.iter().map(|id| id.0).collect(),
        learners: conf.learners.iter().map(|id| id.0).collect(),
        auto_leave: None,
    }
}

/// The name and the bytes of the file for a snapshot with this v2 store.
pub(super) fn encode(snapshot: &SnapshotMeta, store: Bytes) -> (String, Vec<u8>) {
    let (index, term) = (snapshot.index.0, snapshot.term.0);
    let conf = raft_conf(&snapshot.conf);
    let metadata = RaftMetadata { conf, index, term }.encode_to_vec().into();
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
