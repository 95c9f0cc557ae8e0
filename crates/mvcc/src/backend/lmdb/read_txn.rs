//! A read transaction as an owned value.

use std::cell::RefCell;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use heed::{RoTxn, WithoutTls};

use super::super::{Bucket, LengthVisitor, ReadTxn, Row, RowsFrom, Visitor};
use super::generation::Generation;
use super::page_cache::{self, ReadAhead};
use super::row;
use crate::Error;

/// Rows of a cold scan that the disk reads at the same time.
const SCAN_AHEAD_ROWS: usize = 64;
/// Longer rows may have several pages.
const PAGE_ROW_BYTES: usize = 4000;

/// The state of one generation at one commit.
pub(super) struct LmdbReadTxn {
    // Fields are dropped in this order: the generation can close its environment only after the
    // last transaction.
    read_ahead: RefCell<ReadAhead>,
    txn: RoTxn<'static, WithoutTls>,
    generation: Arc<Generation>,
}

impl LmdbReadTxn {
    pub(super) fn new(generation: Arc<Generation>) -> Result<Self, Error> {
        Ok(Self {
            read_ahead: RefCell::default(),
            txn: generation.read()?,
            generation,
        })
    }

    /// Visits the rows of a bucket, whose checksums are verified, but not removed from the values.
    pub(super) fn scan_sealed(
        &self,
        bucket: Bucket,
        bounds: (Bound<&[u8]>, Bound<&[u8]>),
        visit: &mut Visitor<'_>,
    ) -> Result<(), Error> {
        let database = self.generation.database(bucket);
        let rows = database.range(&self.txn, &bounds).map_err(read_error)?;
        let (mut ahead, mut lead) = (None, 0);
        for next in rows {
            let (key, sealed) = next.map_err(read_error)?;
            if self.generation.count_row() {
                let rest = (Bound::Included(key), bounds.1);
                let ahead = match &mut ahead {
                    Some(ahead) => ahead,
                    None => ahead.insert(database.range(&self.txn, &rest).map_err(read_error)?),
                };
                // The lead grows by one row at a time, so that a short scan requests little.
                let count = if lead < SCAN_AHEAD_ROWS { 2 } else { 1 };
                lead += count - 1;
                for (key, sealed) in ahead.take(count).flatten() {
                    self.read_ahead.borrow_mut().next_row(key, sealed);
                }
            } else {
                (ahead, lead) = (None, 0);
            }
            row::open(bucket, key, sealed)?;
            if let ControlFlow::Break(()) = visit(key, sealed) {
                break;
            }
        }
        Ok(())
    }
}

impl ReadTxn for LmdbReadTxn {
    fn get(&self, bucket: Bucket, key: &[u8]) -> Result<Option<&[u8]>, Error> {
        // LMDB does not allow empty keys, and returns an error for them.
        if key.is_empty() {
            return Ok(None);
        }
        let is_cold = self.generation.count_row();
        let sealed = self
            .generation
            .database(bucket)
            .get(&self.txn, key)
            .map_err(read_error)?;
        if let Some(sealed) = sealed.filter(|sealed| is_cold && sealed.len() > PAGE_ROW_BYTES) {
            page_cache::request(sealed);
        }
        sealed
            .map(|sealed| row::open(bucket, key, sealed))
            .transpose()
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
        self.scan_sealed(bucket, (low, high), &mut |key, sealed| {
            visit(key, row::value(sealed))
        })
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
        let bounds = (lower_bound(low), high);
        let rows = self.generation.database(bucket).range(&self.txn, &bounds);
        for next in rows.map_err(read_error)? {
            let (key, sealed) = next.map_err(read_error)?;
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
        let bounds = (lower_bound(low), Bound::Unbounded);
        let rows = self.generation.database(bucket).range(&self.txn, &bounds);
        Ok(Box::new(rows.map_err(read_error)?.map(move |next| {
            let (key, sealed) = next.map_err(read_error)?;
            self.generation.count_row();
            Ok((key, row::open(bucket, key, sealed)?))
        })))
    }

    fn is_cold(&self) -> bool {
        self.generation.is_cold()
    }

    fn read_ahead(&self, bucket: Bucket, key: &[u8]) {
        // The read itself reports errors.
        if let Ok(Some(sealed)) = self.generation.database(bucket).get(&self.txn, key) {
            self.read_ahead.borrow_mut().any_row(sealed);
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
        last.map(|(key, sealed)| Ok((key, row::open(bucket, key, sealed)?)))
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
