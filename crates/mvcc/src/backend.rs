//! The storage below the key space: named buckets of rows, with atomic and durable batches.
//!
//! A backend does not know what revisions are. It guarantees that after a crash a [`WriteBatch`] is
//! there completely or not at all, that [`Backend::commit`] returns only when the batch is durable,
//! and that a [`ReadTxn`] never changes. Only one thread commits, and any thread may begin read
//! transactions.

mod compat;
#[cfg(test)]
mod conformance;
#[cfg(feature = "lmdb")]
mod lmdb;
mod memory;

use std::io;
use std::ops::ControlFlow;
use std::sync::Arc;

pub use compat::*;
#[cfg(feature = "lmdb")]
#[doc(hidden)]
pub use lmdb::check_pieces;
#[cfg(feature = "lmdb")]
pub use lmdb::{CheckDepth, Checked, DefragProgress, Lmdb, LmdbOptions, RecoveredState};
pub use memory::{BrokenCommit, Memory};

use crate::Error;

/// Maximum length of the key of a row, as in LMDB. Keys must not be empty.
pub const KEY_BYTES_MAX: usize = 511;

/// The buckets, under the names that etcd gives them, so that a backup in either direction is a
/// copy of buckets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Bucket {
    /// Revision (17 or 18 bytes) to encoded `mvccpb.KeyValue`.
    Key,
    /// Applied index and term, conf state, compaction marks, storage version.
    Meta,
    /// Lease id (8 bytes, big endian) to encoded `leasepb.Lease`.
    Lease,
    /// Encoded `AlarmMember`; the value is empty.
    Alarm,
    /// Cluster version and downgrade state.
    Cluster,
    /// Member id (lower-case hex) to JSON member.
    Members,
    /// Ids (lower-case hex) of removed members, which may never come back.
    MembersRemoved,
    /// Whether authentication is on, and its revision.
    Auth,
    /// User name to encoded `authpb.User`.
    AuthUsers,
    /// Role name to encoded `authpb.Role`.
    AuthRoles,
}

impl Bucket {
    /// All buckets, in the order of copies and hashes.
    pub const ALL: [Bucket; 10] = [
        Bucket::Alarm,
        Bucket::Auth,
        Bucket::AuthRoles,
        Bucket::AuthUsers,
        Bucket::Cluster,
        Bucket::Key,
        Bucket::Lease,
        Bucket::Members,
        Bucket::MembersRemoved,
        Bucket::Meta,
    ];

    /// The bucket's name on disk.
    pub const fn name(self) -> &'static str {
        match self {
            Bucket::Key => "key",
            Bucket::Meta => "meta",
            Bucket::Lease => "lease",
            Bucket::Alarm => "alarm",
            Bucket::Cluster => "cluster",
            Bucket::Members => "members",
            Bucket::MembersRemoved => "members_removed",
            Bucket::Auth => "auth",
            Bucket::AuthUsers => "authUsers",
            Bucket::AuthRoles => "authRoles",
        }
    }
}

/// One change of a batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Op {
    /// Inserts or replaces a row.
    Put {
        /// The bucket of the row.
        bucket: Bucket,
        /// 1 to [`KEY_BYTES_MAX`] bytes.
        key: Vec<u8>,
        /// Any length.
        value: bytes::Bytes,
    },
    /// Inserts a row whose key is above all keys of the bucket. This is faster, and all revisions
    /// are written in this way.
    Append {
        /// The bucket of the row.
        bucket: Bucket,
        /// 1 to [`KEY_BYTES_MAX`] bytes, above the bucket's last key; otherwise the commit fails.
        key: Vec<u8>,
        /// Any length.
        value: bytes::Bytes,
    },
    /// Removes a row; a missing row is no error.
    Delete {
        /// The bucket of the row.
        bucket: Bucket,
        /// The row's key.
        key: Vec<u8>,
    },
}

impl Op {
    /// The bucket and the key of the row that is changed.
    pub fn place(&self) -> (Bucket, &[u8]) {
        match self {
            Op::Put { bucket, key, .. }
            | Op::Append { bucket, key, .. }
            | Op::Delete { bucket, key } => (*bucket, key),
        }
    }
}

/// Changes that take effect together.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WriteBatch {
    /// In order: a later change of a row replaces an earlier one.
    pub ops: Vec<Op>,
}

/// Space that the backend takes on disk.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Sizes {
    /// Bytes of the file.
    pub allocated_bytes: u64,
    /// Bytes of pages in use: `allocated_bytes` without the free pages.
    pub used_bytes: u64,
}

/// Whether the disk has space for a commit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Room {
    /// There is more than enough space.
    #[default]
    Enough,
    /// The disk is full, but the commit fits into the space that is reserved for this case. It is
    /// enough to delete old revisions, which frees space for new ones.
    Last,
    /// There is not enough space.
    None,
}

/// A commit that did not fit on the disk. It has changed nothing, and the backend takes more.
#[derive(Debug, thiserror::Error)]
#[error("rolled back")]
pub(crate) struct RolledBack(#[source] pub(crate) Error);

impl RolledBack {
    pub(crate) fn is_cause_of(error: &Error) -> bool {
        matches!(error, Error::Backend { source, .. } if source.is::<RolledBack>())
    }
}

/// The key and the value of a row.
pub type Row<'s> = (&'s [u8], &'s [u8]);

/// Rows in key order, read one by one.
pub type RowsFrom<'s> = Box<dyn Iterator<Item = Result<Row<'s>, Error>> + 's>;

/// Rows in key order, each of which is valid until the next one is read.
pub trait RowCursor {
    /// Returns the next row.
    ///
    /// # Errors
    /// [`Error::Corrupt`] if the row's checksum does not match.
    fn next_row(&mut self) -> Result<Option<Row<'_>>, Error>;
}

impl RowCursor for RowsFrom<'_> {
    fn next_row(&mut self) -> Result<Option<Row<'_>>, Error> {
        self.next().transpose()
    }
}

/// Called by [`ReadTxn::scan`] with key and value. `Break` ends the scan.
pub type Visitor<'v> = dyn FnMut(&[u8], &[u8]) -> ControlFlow<()> + 'v;

/// Called by [`ReadTxn::scan_lengths`] with key and length of the value. `Break` ends the scan.
pub type LengthVisitor<'v> = dyn FnMut(&[u8], usize) -> ControlFlow<()> + 'v;

/// A store of buckets.
///
/// Values are returned as they were written. The backend may add checksums to them, and verify
/// these when it reads.
pub trait Backend: Send + Sync + std::fmt::Debug + 'static {
    /// Writes a batch durably. Only one thread may call this.
    ///
    /// # Errors
    /// Any error poisons the backend: nothing is known about what is on disk, so the member must
    /// stop. The exception is a commit that a full disk has refused and that was rolled back.
    fn commit(&self, batch: &WriteBatch) -> Result<(), Error>;

    /// Begins a read transaction on the state after the latest commit.
    ///
    /// Its pages cannot be reused while it exists, so keep it for a second at most.
    ///
    /// # Errors
    /// [`Error::Backend`] when no reader slot is free or the file cannot be read.
    fn read_txn(&self) -> Result<Box<dyn ReadTxn>, Error>;

    /// Returns the space that the store takes on disk now.
    ///
    /// # Errors
    /// [`Error::Backend`] when the file cannot be read.
    fn sizes(&self) -> Result<Sizes, Error>;

    /// Returns the number of open read transactions.
    fn open_read_txns(&self) -> usize {
        0
    }

    /// Returns whether the disk has space for a commit that writes this many bytes.
    ///
    /// Call this before a commit, because a commit without enough space may poison the backend,
    /// and takes the last blocks of the disk.
    ///
    /// # Errors
    /// [`Error::Backend`] when the file system does not answer.
    fn room(&self, bytes: u64) -> Result<Room, Error>;

    /// Returns about how many bytes of short rows still fit, in the reserve too.
    ///
    /// # Errors
    /// Like [`Backend::room`].
    #[doc(hidden)]
    fn spare_bytes(&self) -> Result<u64, Error> {
        Ok(u64::MAX)
    }

    /// Rewrites the store into a new, packed file, and continues with that. Commits and read
    /// transactions are possible meanwhile.
    ///
    /// Call this on another thread than the one that commits. Earlier read transactions stay valid.
    ///
    /// # Errors
    /// [`Error::Backend`] when the new file could not be written; the old one is still in use then.
    fn defragment(&self) -> Result<(), Error>;

    /// Begins to receive a snapshot, which does not affect the state in use. Only one can be
    /// received at a time, on any thread.
    ///
    /// The number identifies the snapshot, also after a restart. The caller chooses it.
    ///
    /// # Errors
    /// [`Error::Backend`] if another snapshot is being received, if a snapshot with this number is
    /// already complete, or if writing to the disk fails.
    fn receive(&self, number: u64) -> Result<Box<dyn Incoming>, Error>;

    /// Returns the numbers of the snapshots that are completely received and neither installed nor
    /// discarded, in ascending order.
    ///
    /// # Errors
    /// [`Error::Backend`] when the disk cannot be read.
    fn received(&self) -> Result<Vec<u64>, Error>;

    /// Removes a completely received snapshot. It is no error if there is none with this number.
    ///
    /// # Errors
    /// [`Error::Backend`] when the files cannot be removed.
    fn discard(&self, number: u64) -> Result<(), Error>;

    /// Replaces the state in use by a received snapshot. Commits wait meanwhile, and a
    /// defragmentation is cancelled.
    ///
    /// `prepare` is called with the new state before it is in use. The replacement is durable by
    /// then, and nothing can fail after `prepare`. Earlier read transactions stay valid.
    ///
    /// # Errors
    /// [`Error::Backend`] if there is no such snapshot; then nothing has changed. Any other error,
    /// and any error of `prepare`, poisons the backend: the member must stop, and its next start
    /// may find either state.
    fn install(&self, number: u64, prepare: &mut Prepare<'_>) -> Result<(), Error>;

    /// Records durably that rows may be compressed from now on, so that releases which cannot read
    /// them refuse the store.
    ///
    /// # Errors
    /// [`Error::Backend`] if that cannot be written. The backend can still be used.
    fn allow_compressed(&self) -> Result<(), Error> {
        Ok(())
    }

    /// Returns false if it is certain that [`Backend::allow_compressed`] was never called.
    fn may_have_compressed(&self) -> bool {
        true
    }

    /// Allows format 3, also for the snapshots that are received from now on: long rows are packed
    /// into pages, and values may be compressed with LZ4. The first such row records that durably.
    fn allow_packed(&self) {}

    /// Returns whether the store has format 3, or [may get it](Backend::allow_packed).
    fn may_pack(&self) -> bool {
        false
    }

    /// Returns whether recent reads had to wait for the disk.
    fn is_cold(&self) -> bool {
        false
    }

    /// Returns the side files of the state in use, if the backend has a place for them.
    fn side_files(&self) -> Option<Arc<dyn SideFiles>> {
        None
    }
}

/// Files that are derived from the rows, and may be lost at any time. A defragmentation and an
/// installed snapshot begin without any.
pub trait SideFiles: Send + Sync + std::fmt::Debug {
    /// Returns the names and the lengths of the files.
    ///
    /// # Errors
    /// Those of the disk, as for all methods.
    fn list(&self) -> io::Result<Vec<(String, u64)>>;

    /// Opens a file.
    fn open(&self, name: &str) -> io::Result<Box<dyn io::Read>>;

    /// Creates or replaces a file with what `fill` writes: completely, or not at all. Only one
    /// thread may write.
    fn write(&self, name: &str, fill: &mut Fill<'_>) -> io::Result<()>;

    /// Removes a file.
    fn remove(&self, name: &str) -> io::Result<()>;
}

/// Called by [`SideFiles::write`] with the new file.
pub type Fill<'f> = dyn FnMut(&mut dyn io::Write) -> io::Result<()> + 'f;

/// Called by [`Backend::install`] with the new state, before it is in use.
pub type Prepare<'p> = dyn FnMut(&dyn ReadTxn) -> Result<(), Error> + 'p;

/// A snapshot that is being received. If it is dropped before it is finished, its files are
/// deleted.
pub trait Incoming: Send + std::fmt::Debug {
    /// Writes rows. They need not be durable yet.
    ///
    /// # Errors
    /// [`Error::Backend`] if writing to the disk fails or a row is invalid. Drop the snapshot then;
    /// the state in use is not affected.
    fn write(&mut self, batch: &WriteBatch) -> Result<(), Error>;

    /// Like [`Backend::allow_compressed`], for the snapshot.
    ///
    /// # Errors
    /// [`Error::Backend`].
    fn allow_compressed(&mut self) -> Result<(), Error> {
        Ok(())
    }

    /// Like [`Backend::allow_packed`], for the snapshot.
    fn allow_packed(&mut self) {}

    /// Verifies all rows that were written, and makes the snapshot durable.
    ///
    /// # Errors
    /// [`Error::Backend`] and [`Error::Corrupt`]. The files of the snapshot are deleted then.
    fn finish(self: Box<Self>) -> Result<(), Error>;
}

/// The whole store as of one commit. It never changes.
///
/// A row that is stored in pieces takes memory for as long as it is borrowed. So read many rows of
/// [`Bucket::Key`] with [`ReadTxn::read`], [`ReadTxn::cursor`] or [`ReadTxn::scan`].
pub trait ReadTxn: Send {
    /// Returns the value of a row.
    ///
    /// # Errors
    /// [`Error::Corrupt`] if the row's checksum does not match.
    fn get(&self, bucket: Bucket, key: &[u8]) -> Result<Option<&[u8]>, Error>;

    /// Like [`ReadTxn::get`]. A row that is stored in pieces is put together in the buffer.
    ///
    /// # Errors
    /// Like [`ReadTxn::get`].
    fn read<'b>(
        &'b self,
        bucket: Bucket,
        key: &[u8],
        _buffer: &'b mut Vec<u8>,
    ) -> Result<Option<&'b [u8]>, Error> {
        self.get(bucket, key)
    }

    /// Visits the rows with `low <= key < high` in key order, or all rows from `low` on if there is
    /// no `high`.
    ///
    /// # Errors
    /// [`Error::Corrupt`] at the first row whose checksum does not match.
    fn scan(
        &self,
        bucket: Bucket,
        low: &[u8],
        high: Option<&[u8]>,
        visit: &mut Visitor<'_>,
    ) -> Result<(), Error>;

    /// Visits the same rows as [`ReadTxn::scan`] with the lengths of their values. Long values are
    /// not read from the disk, and no checksum is verified.
    ///
    /// # Errors
    /// [`Error::Backend`], and [`Error::Corrupt`] if a value is too short to contain its checksum.
    fn scan_lengths(
        &self,
        bucket: Bucket,
        low: &[u8],
        high: Option<&[u8]>,
        visit: &mut LengthVisitor<'_>,
    ) -> Result<(), Error>;

    /// Iterates over the rows with `low <= key` in key order. Returns [`Error::Corrupt`] instead of
    /// a row whose checksum does not match.
    ///
    /// # Errors
    /// [`Error::Backend`].
    fn rows_from<'s>(&'s self, bucket: Bucket, low: &[u8]) -> Result<RowsFrom<'s>, Error>;

    /// Like [`ReadTxn::rows_from`], with memory for only one row.
    ///
    /// # Errors
    /// [`Error::Backend`].
    fn cursor<'s>(&'s self, bucket: Bucket, low: &[u8]) -> Result<Box<dyn RowCursor + 's>, Error> {
        Ok(Box::new(self.rows_from(bucket, low)?))
    }

    /// Returns the number of rows in the bucket without reading them.
    ///
    /// # Errors
    /// [`Error::Backend`].
    fn count(&self, bucket: Bucket) -> Result<u64, Error>;

    /// Returns the last row of the bucket, in key order.
    ///
    /// # Errors
    /// [`Error::Corrupt`] if the row's checksum does not match.
    fn last(&self, bucket: Bucket) -> Result<Option<Row<'_>>, Error>;

    /// Like [`Backend::is_cold`].
    fn is_cold(&self) -> bool {
        false
    }

    /// Announces that a row will be read soon, and only once.
    fn read_ahead(&self, _bucket: Bucket, _key: &[u8]) {}
}

/// Refuses the keys that no backend may store, so that all backends agree.
fn check_key(key: &[u8]) -> Result<(), Error> {
    if key.is_empty() || key.len() > KEY_BYTES_MAX {
        return Err(Error::backend(
            "check key",
            "key is empty or longer than 511 bytes",
        ));
    }
    Ok(())
}
