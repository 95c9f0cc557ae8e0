//! A write transaction, which changes keys at one main revision.

use std::ops::ControlFlow;

use bytes::Bytes;

use crate::change::{Change, ChangeKind, Changes};
use crate::evaluate::{Evaluation, Output, Sink, ViewRows};
use crate::index::{Direction, IndexWrite, KeyRecord, RowFacts};
use crate::overlay::{OverlayRow, OverlayRows};
use crate::query::RangeQuery;
use crate::row::KeyValue;
use crate::view::resolve;
use crate::{Error, KeyRange, KeySpace, RangeResult, Revision, WorkLimit};

/// Changes of keys at one main revision. It borrows the key space, so there can be no other changes
/// in between.
///
/// A transaction cannot be rolled back. So before the first change, check that all of them will
/// succeed. Only an error of the backend can end a transaction between two changes. The member must
/// stop then, and the next [`KeySpace::publish`] panics.
#[derive(Debug)]
pub struct WriteTxn<'s> {
    space: &'s mut KeySpace,
    changes: Vec<Change>,
    /// The CRC-32C of the row of each change.
    checksums: Vec<u32>,
    /// For each change that has replaced a row with a lease: its place, and that lease.
    replaced_leases: Vec<(usize, i64)>,
    scratch: Vec<u8>,
}

/// The newest state of a key, without its value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KeyMeta {
    /// Main revision at which the key was created.
    pub create_revision: i64,
    /// Main revision of the latest change.
    pub mod_revision: i64,
    /// Number of puts since the key was created.
    pub version: i64,
}

/// The result of [`WriteTxn::delete_range`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Deleted {
    /// Number of deleted keys. Their changes are the last ones in [`WriteTxn::changes`], in key
    /// order.
    pub count: i64,
    /// The encoded rows of the deleted keys, or empty if they were not requested.
    pub previous: Vec<Bytes>,
}

impl<'s> WriteTxn<'s> {
    pub(crate) fn new(space: &'s mut KeySpace) -> Self {
        Self {
            space,
            changes: Vec::new(),
            checksums: Vec::new(),
            replaced_leases: Vec::new(),
            scratch: Vec::new(),
        }
    }

    /// Returns the current main revision as this transaction sees it, which is that of its changes
    /// if there are any.
    pub fn revision(&self) -> i64 {
        self.space.revision + i64::from(!self.changes.is_empty())
    }

    /// Returns the changes made so far.
    pub fn changes(&self) -> &[Change] {
        &self.changes
    }

    /// Returns the newest state of a key, including the transaction's own changes. This only reads
    /// the index.
    pub fn meta(&self, key: &[u8]) -> Option<KeyMeta> {
        let record = self.space.index.get(key, i64::MAX)?;
        Some(KeyMeta {
            create_revision: record.create,
            mod_revision: record.main,
            version: record.version,
        })
    }

    /// Returns the lease of a key, including the transaction's own changes; 0 for none. This only
    /// reads the index.
    pub fn lease(&self, key: &[u8]) -> i64 {
        self.space.index.lease(key)
    }

    /// Returns the keys that had a lease when they were written or deleted, each with that lease,
    /// in the order of the changes since the last call.
    pub fn take_replaced_leases(&mut self) -> impl ExactSizeIterator<Item = (Bytes, i64)> {
        let replaced = self.replaced_leases.drain(..);
        replaced.map(|(place, lease)| (self.changes[place].key(), lease))
    }

    /// Returns the newest row of a key as an encoded `mvccpb.KeyValue`, including the transaction's
    /// own changes.
    ///
    /// # Errors
    /// Errors of the backend.
    pub fn get(&mut self, key: &[u8]) -> Result<Option<Bytes>, Error> {
        match self.space.index.get(key, i64::MAX) {
            Some(record) => self.row(&record).map(Some),
            None => Ok(None),
        }
    }

    /// Reads a range. At revision 0 or less, this includes the transaction's own changes.
    ///
    /// # Errors
    /// [`Error::Future`], [`Error::Compacted`], errors of the backend.
    pub fn range(
        &mut self,
        query: &RangeQuery<'_>,
        sink: &mut Sink<'_>,
    ) -> Result<RangeResult, Error> {
        self.range_within(query, &WorkLimit::unlimited(), sink)
    }

    /// As [`WriteTxn::range`], for a read that no change depends on: all members must finish the
    /// others.
    ///
    /// # Errors
    /// Also [`Error::Interrupted`] beyond the limit. The transaction can continue then.
    pub fn range_within(
        &mut self,
        query: &RangeQuery<'_>,
        work_limit: &WorkLimit,
        sink: &mut Sink<'_>,
    ) -> Result<RangeResult, Error> {
        let revision = self.revision();
        let at = resolve(query.revision, revision, self.space.compacted)?;
        if query.needs_rows() {
            self.space.read_txn()?;
        }
        let mut scratch = std::mem::take(&mut self.scratch);
        let evaluation = Evaluation {
            index: &self.space.index,
            rows: self.rows(),
            query,
            at,
            work_limit,
        };
        let (count, more) = evaluation.run(&mut scratch, &mut Output::Sink(sink))?;
        self.scratch = scratch;
        Ok(RangeResult {
            count,
            more,
            revision,
        })
    }

    /// Writes a key, and attaches it to `lease`, or to none if that is 0.
    pub fn put(&mut self, key: &[u8], value: &[u8], lease: i64) {
        self.change(ChangeKind::Put, key, value, lease);
    }

    /// Deletes the keys of a range in key order. Each is a change of its own.
    ///
    /// # Errors
    /// Errors of the backend, if previous rows were requested. Nothing was deleted then.
    pub fn delete_range(
        &mut self,
        range: KeyRange<'_>,
        want_previous: bool,
    ) -> Result<Deleted, Error> {
        // The clone of the index does not change while keys are deleted.
        let before = self.space.index.clone();
        let mut deleted = Deleted::default();
        if want_previous {
            let mut result = Ok(());
            before.walk(range, i64::MAX, Direction::Up, |_, record| {
                match self.row(&record) {
                    Ok(row) => {
                        deleted.previous.push(row);
                        ControlFlow::Continue(())
                    }
                    Err(error) => {
                        result = Err(error);
                        ControlFlow::Break(())
                    }
                }
            });
            result?;
        }
        let mut buffer = Vec::new();
        before.walk(range, i64::MAX, Direction::Up, |key, _| {
            self.change(ChangeKind::Delete, key.joined(&mut buffer), &[], 0);
            deleted.count += 1;
            ControlFlow::Continue(())
        });
        Ok(deleted)
    }

    /// Ends the transaction. If there are no changes, the revision stays the same.
    pub fn commit(mut self) -> Changes {
        let list = std::mem::take(&mut self.changes);
        if !list.is_empty() {
            let rows: OverlayRows = list.iter().zip(&self.checksums).map(overlay_row).collect();
            self.space
                .add_unflushed_bytes(list.iter().map(|change| change.row.len()).sum());
            self.space.revision += 1;
            self.space.overlay.push(self.space.revision, rows);
        }
        Changes {
            revision: self.space.revision,
            list,
        }
    }

    fn change(&mut self, kind: ChangeKind, key: &[u8], value: &[u8], lease: i64) {
        let revision = self.next_revision();
        let (write, mod_revision) = match kind {
            ChangeKind::Put => (IndexWrite::Put(revision), revision.main),
            // The row of a tombstone has only the key.
            ChangeKind::Delete => (IndexWrite::Delete(revision), 0),
        };
        let mut row = Bytes::new();
        let record = self.space.index.write(key, |newest| {
            let replaced = newest.map(|(_, lease)| (self.changes.len(), lease));
            self.replaced_leases
                .extend(replaced.filter(|(_, lease)| *lease != 0));
            let record = write.record(newest.map(|(record, _)| record));
            row = self.space.arena.encode(&KeyValue {
                key,
                create_revision: record.create,
                mod_revision,
                version: record.version,
                value,
                lease,
            });
            let checksum = crc32c::crc32c(&row);
            self.checksums.push(checksum);
            (record.of_length(row.len()), RowFacts { checksum, lease })
        });
        self.changes.push(Change {
            revision: record.revision(),
            kind,
            create_revision: record.create,
            version: record.version,
            lease,
            row,
        });
    }

    fn next_revision(&self) -> Revision {
        let sub = u32::try_from(self.changes.len()).expect("a request has fewer than 2^32 changes");
        Revision {
            main: self.space.revision + 1,
            sub,
        }
    }

    fn row(&mut self, record: &KeyRecord) -> Result<Bytes, Error> {
        let revision = record.revision();
        if revision.main > self.space.revision {
            return Ok(self.changes[revision.sub as usize].row.clone());
        }
        if revision.main > self.space.flushed
            && let Some(row) = self.space.overlay.overlay().get(revision)
        {
            return Ok(row.encoded.clone());
        }
        self.space.read_txn()?;
        let (mut joined, mut buffer) = (Vec::new(), Vec::new());
        let row = self.rows().get(revision, &mut joined, &mut buffer)?;
        Ok(Bytes::copy_from_slice(row))
    }

    fn rows(&self) -> ViewRows<'_> {
        ViewRows {
            own: &self.changes,
            overlay: self.space.overlay.overlay(),
            flushed: self.space.flushed,
            read_txn: self.space.opened_read_txn(),
        }
    }
}

impl Drop for WriteTxn<'_> {
    fn drop(&mut self) {
        self.space.torn |= !self.changes.is_empty();
    }
}

fn overlay_row((change, &checksum): (&Change, &u32)) -> OverlayRow {
    OverlayRow {
        tombstone: change.kind == ChangeKind::Delete,
        encoded: change.row.clone(),
        checksum,
    }
}

impl KeySpace {
    /// Begins a write transaction.
    pub fn write(&mut self) -> WriteTxn<'_> {
        WriteTxn::new(self)
    }
}
