//! The rows of bucket `meta` that the key space writes, under etcd's names and in its encoding.

use bytes::Bytes;

use crate::backend::{Bucket, ReadTxn};
use crate::revision::{decode_revision, encode_revision};
use crate::{EntryId, Error, Revision};

/// Index of the last applied entry: 8 bytes, big endian.
pub(crate) const CONSISTENT_INDEX: &[u8] = b"consistent_index";
/// Term of the last applied entry: 8 bytes, big endian.
pub(crate) const TERM: &[u8] = b"term";
/// Revision of the latest accepted compaction: 17 bytes.
pub(crate) const SCHEDULED_COMPACTION: &[u8] = b"scheduledCompactRev";
/// Revision of the latest compaction whose superseded rows are all deleted: 17 bytes.
pub(crate) const FINISHED_COMPACTION: &[u8] = b"finishedCompactRev";
/// The storage version, which others write. Digests do not include it.
pub(crate) const STORAGE_VERSION: &[u8] = b"storageVersion";
/// The key in bucket `meta` of the level of the cluster, which others write. etcd has no such row,
/// so digests and backups do not include it.
pub const LEVEL_KEY: &[u8] = b"ferrodLevel";

/// The content of bucket `meta` at the start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Marks {
    pub(crate) applied: EntryId,
    /// -1 if there was none.
    pub(crate) scheduled: i64,
    /// -1 if there was none.
    pub(crate) finished: i64,
}

impl Marks {
    pub(crate) fn read(read_txn: &dyn ReadTxn) -> Result<Self, Error> {
        Ok(Self {
            applied: EntryId {
                index: number(read_txn, CONSISTENT_INDEX)?,
                term: number(read_txn, TERM)?,
            },
            scheduled: compaction(read_txn, SCHEDULED_COMPACTION)?,
            finished: compaction(read_txn, FINISHED_COMPACTION)?,
        })
    }
}

pub(crate) fn number_row(number: u64) -> Bytes {
    Bytes::copy_from_slice(&number.to_be_bytes())
}

pub(crate) fn compaction_row(main: i64) -> Bytes {
    Bytes::copy_from_slice(&encode_revision(Revision { main, sub: 0 }))
}

fn number(read_txn: &dyn ReadTxn, key: &[u8]) -> Result<u64, Error> {
    let Some(row) = read_txn.get(Bucket::Meta, key)? else {
        return Ok(0);
    };
    let bytes = row.try_into().map_err(|_| corrupt(key, "not 8 bytes"))?;
    Ok(u64::from_be_bytes(bytes))
}

fn compaction(read_txn: &dyn ReadTxn, key: &[u8]) -> Result<i64, Error> {
    let Some(row) = read_txn.get(Bucket::Meta, key)? else {
        return Ok(-1);
    };
    let revision = decode_revision(row).ok_or_else(|| corrupt(key, "not a revision"))?;
    Ok(revision.main)
}

fn corrupt(key: &[u8], reason: &'static str) -> Error {
    Error::Corrupt {
        bucket: Bucket::Meta.name(),
        key: key.to_vec(),
        reason,
    }
}
