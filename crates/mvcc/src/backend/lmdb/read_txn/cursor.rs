//! Reads rows in key order.

use std::cell::RefCell;
use std::ops::Bound;

use heed::types::Bytes;
use heed::{Database, RoRange};

use super::super::page_cache::ReadAhead;
use super::super::pieces::Joiner;
use super::super::row;
use super::{Bounds, LmdbReadTxn, read_error};
use crate::Error;
use crate::backend::{Bucket, Row, RowCursor};

/// Entries of a cold scan that the disk reads at the same time.
const SCAN_AHEAD_ENTRIES: usize = 64;

/// The verified rows of a bucket.
pub(super) struct LmdbCursor<'t> {
    bucket: Bucket,
    entries: Entries<'t>,
    /// Begins at the first row that is in pieces.
    joiner: Option<Joiner<'t, Entries<'t>>>,
    joined: Vec<u8>,
}

impl<'t> LmdbCursor<'t> {
    pub(super) fn new(bucket: Bucket, entries: Entries<'t>) -> Self {
        Self {
            bucket,
            entries,
            joiner: None,
            joined: Vec::new(),
        }
    }
}

impl RowCursor for LmdbCursor<'_> {
    fn next_row(&mut self) -> Result<Option<Row<'_>>, Error> {
        let read_txn = self.entries.read_txn;
        read_txn.generation.count_row();
        let Some((key, mut sealed)) = self.entries.next().transpose()? else {
            return Ok(None);
        };
        if let Some(len) = row::open_stub(self.bucket, key, sealed) {
            let joiner = match &mut self.joiner {
                Some(joiner) => joiner,
                None => {
                    let mut blocks = read_txn.blocks_from(key)?;
                    if self.entries.read_ahead.is_some() {
                        blocks = blocks.reading_ahead(&read_txn.blocks_ahead);
                    }
                    self.joiner.insert(Joiner::new(blocks))
                }
            };
            joiner.join(key, len, &mut self.joined)?;
            sealed = &self.joined;
        }
        Ok(Some((key, row::open(self.bucket, key, sealed)?)))
    }
}

/// The keys and values of a database, as LMDB has them.
pub(super) struct Entries<'t> {
    read_txn: &'t LmdbReadTxn,
    database: Database<Bytes, Bytes>,
    range: RoRange<'t, Bytes, Bytes>,
    read_ahead: Option<&'t RefCell<ReadAhead>>,
    /// While reads are cold: the entries that are not requested yet, and how far ahead they begin.
    ahead: Option<(RoRange<'t, Bytes, Bytes>, usize)>,
}

impl<'t> Entries<'t> {
    pub(super) fn new(
        read_txn: &'t LmdbReadTxn,
        database: Database<Bytes, Bytes>,
        bounds: Bounds<'_>,
    ) -> Result<Self, Error> {
        Ok(Self {
            read_txn,
            database,
            range: database.range(&read_txn.txn, &bounds).map_err(read_error)?,
            read_ahead: None,
            ahead: None,
        })
    }

    /// Requests the pages of the next entries while reads are cold.
    pub(super) fn reading_ahead(self, read_ahead: &'t RefCell<ReadAhead>) -> Self {
        let read_ahead = Some(read_ahead);
        Self { read_ahead, ..self }
    }

    fn request_from(&mut self, key: &[u8]) -> heed::Result<()> {
        let Some(read_ahead) = self
            .read_ahead
            .filter(|_| self.read_txn.generation.is_cold())
        else {
            self.ahead = None;
            return Ok(());
        };
        let rest = (Bound::Included(key), Bound::Unbounded);
        let (ahead, lead) = match &mut self.ahead {
            Some(ahead) => ahead,
            None => self
                .ahead
                .insert((self.database.range(&self.read_txn.txn, &rest)?, 0)),
        };
        // The lead grows by one entry at a time, so that a short scan requests little.
        let count = if *lead < SCAN_AHEAD_ENTRIES { 2 } else { 1 };
        *lead += count - 1;
        for (key, value) in ahead.take(count).flatten() {
            read_ahead.borrow_mut().next_row(key, value);
        }
        Ok(())
    }
}

impl<'t> Iterator for Entries<'t> {
    type Item = Result<Row<'t>, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        let next = self.range.next()?;
        let next = next.and_then(|entry| self.request_from(entry.0).map(|()| entry));
        Some(next.map_err(read_error))
    }
}
