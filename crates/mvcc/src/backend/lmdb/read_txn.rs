//! A read transaction as an owned value.

mod cursor;

use std::cell::RefCell;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use heed::{RoTxn, WithoutTls};

use self::cursor::{Entries, LmdbCursor};
use super::super::{Bucket, LengthVisitor, ReadTxn, Row, RowCursor, RowsFrom, Visitor};
use super::generation::Generation;
use super::page_cache::{self, ReadAhead};
use super::pieces::{self, Joiner};
use super::row;
use crate::Error;

/// Longer rows may have several pages.
const PAGE_ROW_BYTES: usize = 4000;

type Bounds<'k> = (Bound<&'k [u8]>, Bound<&'k [u8]>);

/// The state of one generation at one commit.
pub(super) struct LmdbReadTxn {
    // Fields are dropped in this order: the generation can close its environment only after the
    // last transaction.
    read_ahead: RefCell<ReadAhead>,
    blocks_ahead: RefCell<ReadAhead>,
    txn: RoTxn<'static, WithoutTls>,
    generation: Arc<Generation>,
    /// The rows in pieces that callers have borrowed for the whole transaction.
    lent: boxcar::Vec<Vec<u8>>,
}

impl LmdbReadTxn {
    pub(super) fn new(generation: Arc<Generation>) -> Result<Self, Error> {
        Ok(Self {
            read_ahead: RefCell::default(),
            blocks_ahead: RefCell::default(),
            txn: generation.read()?,
            generation,
            lent: boxcar::Vec::new(),
        })
    }

    /// Like [`ReadTxn::scan`], with any bounds.
    pub(super) fn scan_within(
        &self,
        bucket: Bucket,
        bounds: Bounds<'_>,
        visit: &mut Visitor<'_>,
    ) -> Result<(), Error> {
        let entries = self.entries(bucket, bounds)?;
        let mut rows = LmdbCursor::new(bucket, entries.reading_ahead(&self.read_ahead));
        while let Some((key, value)) = rows.next_row()?
            && visit(key, value).is_continue()
        {}
        Ok(())
    }

    /// Returns what the bucket has for a key: a row with its checksum, or a stub.
    pub(super) fn entry(&self, bucket: Bucket, key: &[u8]) -> Result<Option<&[u8]>, Error> {
        // LMDB does not allow empty keys, and returns an error for them.
        if key.is_empty() {
            return Ok(None);
        }
        let database = self.generation.database(bucket);
        database.get(&self.txn, key).map_err(read_error)
    }

    fn entries(&self, bucket: Bucket, bounds: Bounds<'_>) -> Result<Entries<'_>, Error> {
        Entries::new(self, self.generation.database(bucket), bounds)
    }

    /// Returns the blocks from the first piece of a row on.
    fn blocks_from(&self, row: &[u8]) -> Result<Entries<'_>, Error> {
        let blocks = self
            .generation
            .blocks()
            .ok_or_else(|| pieces::missing(row))?;
        Entries::new(self, blocks, (Bound::Included(row), Bound::Unbounded))
    }

    fn blocks_of<'s>(&'s self, row: &'s [u8]) -> impl Iterator<Item = &'s [u8]> {
        let blocks = self.generation.blocks().into_iter();
        blocks.flat_map(move |blocks| pieces::blocks_of(blocks, &self.txn, row))
    }

    /// Fetches the row of an entry. Returns whether it was in pieces, and is now in `joined`.
    fn fetch(
        &self,
        bucket: Bucket,
        (key, entry): Row<'_>,
        joined: &mut Vec<u8>,
    ) -> Result<bool, Error> {
        let is_cold = self.generation.count_row();
        let Some(len) = row::open_stub(bucket, key, entry) else {
            if is_cold && entry.len() > PAGE_ROW_BYTES {
                page_cache::request([entry]);
            }
            return Ok(false);
        };
        if is_cold {
            page_cache::request(self.blocks_of(key));
        }
        Joiner::new(self.blocks_from(key)?).join(key, len, joined)?;
        Ok(true)
    }

    /// Returns the value of an entry for as long as the transaction exists.
    fn lend<'s>(&'s self, bucket: Bucket, key: &[u8], entry: &'s [u8]) -> Result<&'s [u8], Error> {
        let mut joined = Vec::new();
        match self.fetch(bucket, (key, entry), &mut joined)? {
            true => row::open(bucket, key, &self.lent[self.lent.push(joined)]),
            false => row::open(bucket, key, entry),
        }
    }
}

impl ReadTxn for LmdbReadTxn {
    fn get(&self, bucket: Bucket, key: &[u8]) -> Result<Option<&[u8]>, Error> {
        let entry = self.entry(bucket, key)?;
        entry.map(|entry| self.lend(bucket, key, entry)).transpose()
    }

    fn read<'b>(
        &'b self,
        bucket: Bucket,
        key: &[u8],
        buffer: &'b mut Vec<u8>,
    ) -> Result<Option<&'b [u8]>, Error> {
        let Some(entry) = self.entry(bucket, key)? else {
            return Ok(None);
        };
        let is_joined = self.fetch(bucket, (key, entry), buffer)?;
        row::open(bucket, key, if is_joined { buffer } else { entry }).map(Some)
    }

    fn scan(
        &self,
        bucket: Bucket,
        low: &[u8],
        high: Option<&[u8]>,
        visit: &mut Visitor<'_>,
    ) -> Result<(), Error> {
        if high.is_some_and(|high| high <= low) {
            return Ok(());
        }
        let low = lower_bound(low);
        let high = high.map_or(Bound::Unbounded, Bound::Excluded);
        self.scan_within(bucket, (low, high), visit)
    }

    fn scan_lengths(
        &self,
        bucket: Bucket,
        low: &[u8],
        high: Option<&[u8]>,
        visit: &mut LengthVisitor<'_>,
    ) -> Result<(), Error> {
        if high.is_some_and(|high| high <= low) {
            return Ok(());
        }
        let high = high.map_or(Bound::Unbounded, Bound::Excluded);
        for next in self.entries(bucket, (lower_bound(low), high))? {
            let (key, sealed) = next?;
            if self.generation.count_row() {
                self.read_ahead.borrow_mut().next_row(key, key);
            }
            let value_bytes = row::value_bytes(bucket, key, sealed)?;
            if let ControlFlow::Break(()) = visit(key, value_bytes) {
                break;
            }
        }
        Ok(())
    }

    fn rows_from<'s>(&'s self, bucket: Bucket, low: &[u8]) -> Result<RowsFrom<'s>, Error> {
        let entries = self.entries(bucket, (lower_bound(low), Bound::Unbounded))?;
        Ok(Box::new(entries.map(move |next| {
            let (key, entry) = next?;
            Ok((key, self.lend(bucket, key, entry)?))
        })))
    }

    fn cursor<'s>(&'s self, bucket: Bucket, low: &[u8]) -> Result<Box<dyn RowCursor + 's>, Error> {
        let entries = self.entries(bucket, (lower_bound(low), Bound::Unbounded))?;
        Ok(Box::new(LmdbCursor::new(bucket, entries)))
    }

    fn is_cold(&self) -> bool {
        self.generation.is_cold()
    }

    fn read_ahead(&self, bucket: Bucket, key: &[u8]) {
        // The read itself reports errors.
        if let Ok(Some(entry)) = self.entry(bucket, key) {
            let mut read_ahead = self.read_ahead.borrow_mut();
            match row::open_stub(bucket, key, entry) {
                Some(_) => read_ahead.any_row(self.blocks_of(key)),
                None => read_ahead.any_row([entry]),
            }
        }
    }

    fn count(&self, bucket: Bucket) -> Result<u64, Error> {
        let database = self.generation.database(bucket);
        database.len(&self.txn).map_err(read_error)
    }

    fn last(&self, bucket: Bucket) -> Result<Option<Row<'_>>, Error> {
        let last = self
            .generation
            .database(bucket)
            .last(&self.txn)
            .map_err(read_error)?;
        last.map(|(key, entry)| Ok((key, self.lend(bucket, key, entry)?)))
            .transpose()
    }
}

/// LMDB does not allow empty keys.
fn lower_bound(low: &[u8]) -> Bound<&[u8]> {
    if low.is_empty() {
        Bound::Unbounded
    } else {
        Bound::Included(low)
    }
}

fn read_error(error: heed::Error) -> Error {
    Error::backend("read row", error)
}
