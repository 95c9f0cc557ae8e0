//! Backups: the files that `etcdctl snapshot save` writes and `etcdutl snapshot restore` reads.
//!
//! Such a file is a bbolt database with etcd's buckets, followed by its SHA-256. Its length is
//! known before its first byte, because the rows of an export do not change: their lengths give
//! the plan of the file.

mod checksum;
mod verifier;

use std::fmt;

use bytes::Bytes;
use ferrod_bolt::writer::{FilePlan, FilePlanner, FileWriter, WriteError};
use ferrod_mvcc::{Bucket, Export, long_names};

use crate::Error;
use checksum::Checksum;
pub use verifier::BackupVerifier;

/// Length of all pieces except for the last two, as in etcd's stream.
const PIECE_BYTES: usize = 32 << 10;
/// Rows are read in steps, so that no read transaction lasts long.
const STEP_BYTES: usize = 256 << 10;
/// Space for the pages of one step, which are not always full.
const OUTPUT_BYTES: usize = 2 * STEP_BYTES;

const AUTH_REVISION: &[u8] = b"authRevision";
const CLUSTER_VERSION: &[u8] = b"clusterVersion";
const STORAGE_VERSION: &[u8] = b"storageVersion";

/// A row of any bucket but [`Bucket::Key`].
type SmallRow = (Bucket, Bytes, Bytes);

/// An iterator over the pieces of a backup. It ends after an error or the last piece, which is the
/// checksum.
///
/// Nothing is read ahead, so the caller sets the pace. The export is held until the backup is
/// dropped.
pub struct Backup {
    export: Export,
    small_rows: Vec<SmallRow>,
    storage_version: String,
    writer: FileWriter,
    /// Written and hashed, but not returned yet: whole pieces, except at the end.
    pieces: Bytes,
    /// The position in [`Bucket::ALL`] of the bucket that is being written.
    bucket: usize,
    file_bytes: u64,
    remaining_bytes: u64,
    /// The checksum of the pieces so far; `None` once it was returned.
    checksum: Option<Checksum>,
}

impl Backup {
    /// Plans the backup of an export, which takes a moment if it has many rows.
    ///
    /// # Errors
    /// [`Error::Storage`] if the export fails; [`Error::Thread`].
    pub fn new(export: Export) -> Result<Backup, Error> {
        let small_rows = export.head().small_rows.clone();
        Backup::with_rows(export, small_rows)
    }

    /// The same as a snapshot for an etcd member. etcd stores its first auth revision only when it
    /// starts, so without that row it would count one behind the other members.
    #[doc(hidden)]
    pub fn for_running_etcd(export: Export) -> Result<Backup, Error> {
        let mut rows = export.head().small_rows.clone();
        if rows_of(&rows, Bucket::Auth).all(|(_, key, _)| key != AUTH_REVISION) {
            let first = Bytes::copy_from_slice(&1_u64.to_be_bytes());
            insert(
                &mut rows,
                (Bucket::Auth, Bytes::from_static(AUTH_REVISION), first),
            );
        }
        Backup::with_rows(export, rows)
    }

    fn with_rows(mut export: Export, mut small_rows: Vec<SmallRow>) -> Result<Backup, Error> {
        // Every release restores a backup, and the new cluster finds its own level.
        small_rows
            .retain(|(bucket, key, _)| *bucket != Bucket::Meta || key != ferrod_mvcc::LEVEL_KEY);
        restore_long_names(&mut small_rows);
        let storage_version = add_storage_version(&mut small_rows);
        let plan = plan(&mut export, &small_rows)?;
        Ok(Backup {
            export,
            small_rows,
            storage_version,
            writer: FileWriter::new(plan),
            pieces: Bytes::new(),
            bucket: 0,
            file_bytes: plan.file_bytes(),
            remaining_bytes: plan.file_bytes(),
            checksum: Some(Checksum::begin().map_err(Error::Thread)?),
        })
    }

    /// Length of the database, without the checksum.
    pub fn file_bytes(&self) -> u64 {
        self.file_bytes
    }

    /// Bytes of the database that were not returned yet.
    pub fn remaining_bytes(&self) -> u64 {
        self.remaining_bytes
    }

    /// The version of etcd that can read the backup. Empty until the cluster has agreed on a
    /// version.
    pub fn storage_version(&self) -> &str {
        &self.storage_version
    }

    /// The revision of the backup.
    pub fn revision(&self) -> i64 {
        self.export.head().revision
    }

    fn piece(&mut self) -> Result<Option<Bytes>, Error> {
        if self.pieces.is_empty() {
            self.write_pieces()?;
        }
        if !self.pieces.is_empty() {
            let piece = self.pieces.split_to(self.pieces.len().min(PIECE_BYTES));
            self.remaining_bytes -= piece.len() as u64;
            return Ok(Some(piece));
        }
        if self.checksum.is_none() {
            return Ok(None);
        }
        // Only now is it certain that the length at the beginning of the file is right.
        while self.bucket < Bucket::ALL.len() {
            self.write_more()?;
        }
        let checksum = self.checksum.take().map(Checksum::finish);
        Ok(checksum.map(|checksum| Bytes::copy_from_slice(&checksum)))
    }

    /// Writes and hashes the next pieces, if there are more.
    fn write_pieces(&mut self) -> Result<(), Error> {
        let wanted = self.remaining_bytes.min(PIECE_BYTES as u64) as usize;
        while self.writer.output().len() < wanted {
            self.write_more()?;
        }
        let output = self.writer.output();
        let planned = self.remaining_bytes.min(output.len() as u64) as usize;
        let whole = planned - planned % PIECE_BYTES;
        self.pieces = output.split_to(whole.max(wanted)).freeze();
        if let Some(checksum) = &self.checksum {
            // The checksum's thread is woken for many pieces at once.
            checksum.add(self.pieces.clone());
        }
        Ok(())
    }

    /// Writes the next rows, or one of the small buckets.
    fn write_more(&mut self) -> Result<(), Error> {
        let Some(&bucket) = Bucket::ALL.get(self.bucket) else {
            return Err(WriteError::Unplanned.into());
        };
        if bucket == Bucket::Key {
            let (writer, mut written) = (&mut self.writer, Ok(()));
            // A buffer that grows page by page would be copied several times.
            writer.output().reserve(OUTPUT_BYTES);
            let more = self.export.step(STEP_BYTES, &mut |key, value| {
                if written.is_ok() {
                    written = writer.row(key, value);
                }
            })?;
            written?;
            if more {
                return Ok(());
            }
        }
        for (_, key, value) in rows_of(&self.small_rows, bucket) {
            self.writer.row(key, value)?;
        }
        self.writer.end_bucket(bucket.name().as_bytes())?;
        self.bucket += 1;
        if self.bucket == Bucket::ALL.len() {
            self.writer.finish()?;
        }
        Ok(())
    }
}

impl Iterator for Backup {
    type Item = Result<Bytes, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        let piece = self.piece();
        if piece.is_err() {
            self.checksum = None;
            self.remaining_bytes = 0;
        }
        piece.transpose()
    }
}

impl fmt::Debug for Backup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Backup")
            .field("file_bytes", &self.file_bytes)
            .field("remaining_bytes", &self.remaining_bytes)
            .finish_non_exhaustive()
    }
}

fn rows_of(rows: &[SmallRow], bucket: Bucket) -> impl Iterator<Item = &SmallRow> {
    rows.iter().filter(move |(of, ..)| *of == bucket)
}

fn insert(rows: &mut Vec<SmallRow>, row: SmallRow) {
    let place = (row.0.name(), &row.1);
    let position = rows.partition_point(|(bucket, key, _)| (bucket.name(), key) < place);
    rows.insert(position, row);
}

/// Gives the rows of users and roles the keys that they have in etcd.
fn restore_long_names(rows: &mut [SmallRow]) {
    let buckets = rows.chunk_by_mut(|one, other| one.0 == other.0);
    for rows in buckets.filter(|rows| long_names::BUCKETS.contains(&rows[0].0)) {
        for (_, key, value) in rows.iter_mut() {
            *key = Bytes::copy_from_slice(long_names::of_row(key, value));
        }
        rows.sort();
    }
}

/// Sets the row that says which version of etcd can read the file, and returns the version.
///
/// In etcd the storage version follows the version of the cluster, also during a downgrade; ferrod
/// stores only the latter. Data that came from etcd may still have the row.
fn add_storage_version(rows: &mut Vec<SmallRow>) -> String {
    let find = |bucket, key: &[u8]| {
        let row = rows_of(rows, bucket).find(|(_, found, _)| found == key);
        row.map(|(.., version)| version.clone())
    };
    // No etcd reads a file of the version that a cluster has until all first members have started.
    let version = find(Bucket::Cluster, CLUSTER_VERSION).filter(|version| version != "3.0.0");
    let Some(version) = version.or_else(|| find(Bucket::Meta, STORAGE_VERSION)) else {
        return String::new();
    };
    rows.retain(|(bucket, key, _)| (*bucket, &key[..]) != (Bucket::Meta, STORAGE_VERSION));
    let key = Bytes::from_static(STORAGE_VERSION);
    insert(rows, (Bucket::Meta, key, version.clone()));
    String::from_utf8_lossy(&version).into_owned()
}

fn plan(export: &mut Export, small_rows: &[SmallRow]) -> Result<FilePlan, Error> {
    let mut planner = FilePlanner::begin();
    for bucket in Bucket::ALL {
        if bucket == Bucket::Key {
            plan_keys(export, &mut planner)?;
        }
        for (_, key, value) in rows_of(small_rows, bucket) {
            planner.row(key, value.len())?;
        }
        planner.end_bucket(bucket.name().as_bytes())?;
    }
    Ok(planner.finish()?)
}

fn plan_keys(export: &mut Export, planner: &mut FilePlanner) -> Result<(), Error> {
    let mut planned = Ok(());
    let mut add = |key: &[u8], value_bytes| {
        if planned.is_ok() {
            planned = planner.row(key, value_bytes);
        }
    };
    export.lengths(&mut add)?;
    Ok(planned?)
}

#[cfg(test)]
mod tests;
