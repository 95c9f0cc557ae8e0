//! Reads etcd's own database: that of a backup, or that of a stopped member.
//!
//! Its buckets have the names, keys and values of those in a [`Backend`], so most rows are copied
//! as they are.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::Path;
use std::sync::Arc;

use bytes::{BufMut as _, Bytes, BytesMut};
use ferrod_bolt::{Database, DropBehind};
use ferrod_mvcc::backend::Backend;
use ferrod_mvcc::{Bucket, EntryId, Import, KeyValue, RecordKey, Revision, long_names};

use crate::Error;
use crate::orphaned_keys::{ExactImportError, LeasesByKey, OrphanedKeys};

/// Index of the last applied entry.
pub(crate) const CONSISTENT_INDEX: &[u8] = b"consistent_index";
/// Term of the last applied entry.
pub(crate) const TERM: &[u8] = b"term";
pub(crate) const CONF_STATE: &[u8] = b"confState";
pub(crate) const SCHEDULED_COMPACTION: &[u8] = b"scheduledCompactRev";
const AUTH_ENABLED: &[u8] = b"authEnabled";

/// The longest time to live that a lease may have, in seconds.
const TTL_MAX: u64 = 9_000_000_000;

/// An open database of etcd.
#[derive(Debug)]
pub struct EtcdDatabase {
    database: Database,
    /// The rows of all buckets but [`Bucket::Key`].
    small_rows: BTreeMap<(Bucket, Bytes), Bytes>,
}

/// The result of [`EtcdDatabase::import`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Imported {
    /// The latest revision before it was raised.
    pub revision: i64,
    /// Leases that did not exist, although keys were attached to them. They were granted again, for
    /// 285 years.
    pub missing_leases: BTreeSet<i64>,
}

impl EtcdDatabase {
    /// Opens the file, and reads everything except for the keys. It must not be open in a running
    /// etcd.
    ///
    /// # Errors
    /// [`Error::Database`]; [`Error::UnknownBucket`] if the database is not etcd's.
    pub fn open(path: &Path) -> Result<EtcdDatabase, Error> {
        EtcdDatabase::new(Database::open(path)?)
    }

    fn new(database: Database) -> Result<EtcdDatabase, Error> {
        let mut small_rows = BTreeMap::new();
        let mut has_keys = false;
        for found in database.buckets() {
            let (name, rows) = found?;
            let bucket = Bucket::ALL
                .iter()
                .find(|bucket| bucket.name().as_bytes() == name);
            match bucket {
                Some(Bucket::Key) => has_keys = true,
                Some(bucket) => {
                    for row in rows.entries() {
                        let (key, value) = row?;
                        small_rows.insert((*bucket, key), value);
                    }
                }
                // A later version of etcd may have more buckets. Without their rows the rest could
                // mean something else.
                None if rows.entries().next().is_some() => {
                    return Err(Error::UnknownBucket { name });
                }
                None => {}
            }
        }
        if !has_keys {
            return Err(Error::NoKeys);
        }
        Ok(EtcdDatabase {
            database,
            small_rows,
        })
    }

    /// Makes [`EtcdDatabase::import`] one of the readers of `drop_behind`.
    #[must_use]
    pub fn with_drop_behind(self, drop_behind: Arc<DropBehind>) -> EtcdDatabase {
        let database = self.database.with_drop_behind(drop_behind);
        EtcdDatabase { database, ..self }
    }

    /// Length of the database in bytes.
    pub fn size(&self) -> u64 {
        self.database.size()
    }

    /// Whether the users need passwords.
    pub fn is_auth_enabled(&self) -> bool {
        self.get(Bucket::Auth, AUTH_ENABLED) == Some(&[1][..])
    }

    /// Index and term of the last applied entry. Before version 3.5 etcd stored no term.
    pub fn applied(&self) -> (u64, Option<u64>) {
        let number = |key| {
            let row = self.get(Bucket::Meta, key)?;
            Some(u64::from_be_bytes(row.try_into().ok()?))
        };
        (number(CONSISTENT_INDEX).unwrap_or(0), number(TERM))
    }

    /// The rows of a bucket other than [`Bucket::Key`], in the order of their keys.
    pub fn rows(&self, bucket: Bucket) -> impl Iterator<Item = (&Bytes, &Bytes)> {
        let rows = self.small_rows.range((bucket, Bytes::new())..);
        rows.take_while(move |((of, _), _)| *of == bucket)
            .map(|((_, key), value)| (key, value))
    }

    fn get(&self, bucket: Bucket, key: &'static [u8]) -> Option<&[u8]> {
        let row = self.small_rows.get(&(bucket, Bytes::from_static(key)));
        row.map(|value| &value[..])
    }

    /// Writes a row of a bucket other than [`Bucket::Key`].
    pub fn put(&mut self, bucket: Bucket, key: Bytes, value: Bytes) {
        self.small_rows.insert((bucket, key), value);
    }

    /// Removes the members, so that the data can become those of a new cluster, whose log begins
    /// with its members.
    pub fn remove_members(&mut self) {
        self.small_rows.retain(|(bucket, key), _| match bucket {
            Bucket::Members | Bucket::MembersRemoved => false,
            Bucket::Meta => key != CONF_STATE,
            _ => true,
        });
    }

    /// Copies everything into a backend, as the state after the log entry `applied`.
    ///
    /// If `bump` is not 0, the revision rises by as much, and everything before counts as
    /// compacted, so that clients which have seen later revisions than those of the backup notice
    /// it. `progress` is called with the number of bytes copied so far.
    ///
    /// # Errors
    /// [`Error::Database`], [`Error::Storage`], [`Error::RevisionTooLarge`]. The backend is as it
    /// was.
    pub fn import(
        &mut self,
        backend: &dyn Backend,
        applied: EntryId,
        bump: u64,
        progress: &mut dyn FnMut(u64),
    ) -> Result<Imported, Error> {
        // Otherwise the data of a member that compresses might exceed its quota after a restore.
        let mut import = Import::begin(backend, applied)?.compressing();
        let (revision, orphans) = self.import_keys(&mut import, progress)?;
        if bump > 0 {
            let raised = i64::try_from(bump).ok();
            let raised = raised.and_then(|bump| revision.checked_add(bump));
            self.raise_revision(&mut import, raised.ok_or(Error::RevisionTooLarge)?)?;
        }
        let missing_leases: BTreeSet<i64> = orphans.into_values().collect();
        for lease in &missing_leases {
            let key = Bytes::copy_from_slice(&lease.to_be_bytes());
            self.put(Bucket::Lease, key, lease_row(*lease));
        }
        self.finish(import, applied)?;
        backend.install(applied.index, &mut |_| Ok(()))?;
        Ok(Imported {
            revision,
            missing_leases,
        })
    }

    /// As [`EtcdDatabase::import`], for a member whose cluster goes on, and which must have the same
    /// state as the others. Returns the latest revision.
    ///
    /// The copy is left beside the backend's present state, like a received snapshot.
    /// [`Backend::install`] with the index of `applied` puts it in force.
    ///
    /// # Errors
    /// [`ExactImportError`]. The backend is as it was.
    pub fn import_exactly(
        &mut self,
        backend: &dyn Backend,
        applied: EntryId,
        progress: &mut dyn FnMut(u64),
    ) -> Result<i64, ExactImportError> {
        let import = Import::begin(backend, applied).map_err(Error::from)?;
        let mut import = import.compressing();
        let (revision, orphans) = self.import_keys(&mut import, progress)?;
        OrphanedKeys::refuse(orphans)?;
        self.finish(import, applied)?;
        Ok(revision)
    }

    /// Adds the rows of the small buckets, and completes the copy.
    fn finish(&mut self, mut import: Import, applied: EntryId) -> Result<(), Error> {
        for (key, number) in [(CONSISTENT_INDEX, applied.index), (TERM, applied.term)] {
            let value = Bytes::copy_from_slice(&number.to_be_bytes());
            self.put(Bucket::Meta, Bytes::from_static(key), value);
        }
        let stored_key =
            |(bucket, key): &(Bucket, Bytes)| match long_names::BUCKETS.contains(bucket) {
                true => (*bucket, long_names::to_key(key).into()),
                false => (*bucket, key.clone()),
            };
        let rows = self
            .small_rows
            .iter()
            .map(|(key, value)| (stored_key(key), value));
        for ((bucket, key), value) in rows.collect::<BTreeMap<_, _>>() {
            import.add(bucket, key, value.clone())?;
        }
        import.finish()?;
        Ok(())
    }

    /// Returns the latest revision, and the keys whose leases do not exist.
    fn import_keys(
        &self,
        import: &mut Import,
        progress: &mut dyn FnMut(u64),
    ) -> Result<(i64, LeasesByKey), Error> {
        let leases = self
            .rows(Bucket::Lease)
            .filter_map(|(key, _)| lease_id(key));
        let mut attachments = Attachments {
            leases: leases.collect(),
            missing: HashMap::new(),
        };
        let (mut revision, mut bytes) = (0, 0);
        let rows = self.database.bucket(Bucket::Key.name().as_bytes())?;
        for row in rows.iter().flat_map(|rows| rows.entries()) {
            let (key, value) = row?;
            let record = RecordKey::decode(&key)?;
            if let Some(row) = KeyValue::decode(&value) {
                attachments.add(record, &row);
            }
            revision = record.revision.main;
            bytes += (key.len() + value.len()) as u64;
            progress(bytes);
            import.add(Bucket::Key, key, value)?;
        }
        Ok((revision, attachments.missing))
    }

    /// Adds the row by which etcd raises the revision: an empty one, which no request can read.
    fn raise_revision(&mut self, import: &mut Import, revision: i64) -> Result<(), Error> {
        let key = raising_key(revision);
        import.add(Bucket::Key, key.clone(), Bytes::new())?;
        self.put(Bucket::Meta, Bytes::from_static(SCHEDULED_COMPACTION), key);
        Ok(())
    }
}

/// The key of the row that raises the revision to this one.
pub(crate) fn raising_key(revision: i64) -> Bytes {
    let record = RecordKey {
        revision: Revision {
            main: revision,
            sub: 0,
        },
        tombstone: false,
    };
    record.encode().into()
}

/// The keys that are attached to leases which do not exist.
///
/// Some versions of etcd could leave such keys in the database. A key space does not accept them,
/// because they look like damage.
struct Attachments {
    leases: BTreeSet<i64>,
    missing: LeasesByKey,
}

impl Attachments {
    /// Takes the next change. A later change of a key replaces its attachment.
    fn add(&mut self, record: RecordKey, row: &KeyValue<'_>) {
        let is_missing = !record.tombstone && row.lease != 0 && !self.leases.contains(&row.lease);
        if is_missing {
            self.missing.insert(row.key.into(), row.lease);
        } else if !self.missing.is_empty() {
            self.missing.remove(row.key);
        }
    }
}

fn lease_id(key: &[u8]) -> Option<i64> {
    key.try_into().ok().map(i64::from_be_bytes)
}

/// Encodes a `leasepb.Lease` with the longest time to live.
fn lease_row(id: i64) -> Bytes {
    let mut row = BytesMut::new();
    // An int64 is written as its two's complement.
    for (tag, number) in [(1 << 3, id as u64), (2 << 3, TTL_MAX)] {
        row.put_u8(tag);
        let mut rest = number;
        while rest >= 0x80 {
            row.put_u8(rest as u8 | 0x80);
            rest >>= 7;
        }
        row.put_u8(rest as u8);
    }
    row.freeze()
}

#[cfg(test)]
mod tests;
