//! Deletes neighbouring rows together, so that the remaining rows between them are packed.
//!
//! LMDB merges leaves only when they are nearly empty. If rows were overwritten at random, most
//! leaves would stay half full, and the file would be twice as large as necessary. So sorted
//! deletes go through *windows* of neighbouring leaves. If the leaves of a window have become
//! sparse, all rows are removed and the remaining ones are inserted again in order, which fills one
//! leaf after the other. The deletes would change these leaves anyway, so this writes fewer pages,
//! not more.
//!
//! heed does not say on which page a row is, but rows on one page are less than a page apart in
//! memory.

use std::ops::Bound;

use heed::{PutFlags, RwTxn};

use super::super::{Bucket, Op};
use super::generation::Generation;
use super::page_cache;
use crate::Error;

/// The header of a leaf.
const HEADER_BYTES: usize = 16;
/// Bytes that a row takes in a leaf beside its key and its value.
const ROW_OVERHEAD: usize = 8 + 2;
/// Much larger rows are on pages of their own.
const ROW_BYTES_MAX: usize = 1500;
/// A window ends after this many bytes of remaining rows.
const WINDOW_BYTES_MAX: usize = 256 << 10;
/// A window is extended if the last delete was at most this many rows ago.
const NEAR_ROWS: usize = 16;

/// Requests the first pages of long rows, which LMDB reads to delete them.
pub(super) fn read_ahead(generation: &Generation, txn: &RwTxn<'_>, deletes: &[Op]) {
    for (bucket, key) in deletes.iter().map(Op::place) {
        // The delete itself reports errors.
        if generation.count_row()
            && let Ok(Some(sealed)) = generation.database(bucket).get(txn, key)
            && sealed.len() > ROW_BYTES_MAX
        {
            page_cache::request([&sealed[..1]]);
        }
    }
}

/// Carries out deletes in one bucket, in the order of their keys.
pub(super) fn delete_sorted(
    generation: &Generation,
    txn: &mut RwTxn<'_>,
    bucket: Bucket,
    mut deletes: &[Op],
) -> Result<(), Error> {
    let mut window = Window::new(generation.page_bytes());
    while !deletes.is_empty() {
        let count = window.read(generation, txn, bucket, deletes)?;
        let (of_window, rest) = deletes.split_at(count);
        for delete in of_window {
            generation.delete(txn, bucket, delete.place().1)?;
        }
        if window.is_sparse() {
            window.pack(generation, txn, bucket)?;
        }
        deletes = rest;
    }
    Ok(())
}

/// Neighbouring leaves, and the rows that remain there after the deletes.
///
/// The first leaf is only read from the first delete on, so it is neither counted nor packed.
struct Window {
    page_bytes: usize,
    /// Number of leaves after the first.
    leaves: usize,
    /// Lengths of keys and sealed rows in `bytes`.
    rows: Vec<(usize, usize)>,
    bytes: Vec<u8>,
}

impl Window {
    fn new(page_bytes: usize) -> Self {
        Self {
            page_bytes,
            leaves: 0,
            rows: Vec::new(),
            bytes: Vec::new(),
        }
    }

    /// Reads rows from the first delete on, and returns how many deletes the window covers, at
    /// least one.
    fn read(
        &mut self,
        generation: &Generation,
        txn: &RwTxn<'_>,
        bucket: Bucket,
        deletes: &[Op],
    ) -> Result<usize, Error> {
        self.leaves = 0;
        self.rows.clear();
        self.bytes.clear();
        let bounds = (Bound::Included(deletes[0].place().1), Bound::Unbounded);
        let read_error = |error| Error::backend("read row", error);
        let mut deletes = deletes.iter().map(|delete| delete.place().1).peekable();
        let all = deletes.len();
        let mut since_delete = 0;
        let mut page = Page::default();
        let rows = generation.database(bucket).range(txn, &bounds);
        for row in rows.map_err(read_error)? {
            let (key, sealed) = row.map_err(read_error)?;
            if key.len() + sealed.len() > ROW_BYTES_MAX {
                break;
            }
            if page.add(sealed, self.page_bytes) {
                if self.leaves > 0 && self.ends(since_delete) {
                    break;
                }
                self.leaves += 1;
            }
            while deletes.next_if(|delete| *delete < key).is_some() {}
            since_delete += 1;
            if deletes.next_if_eq(&key).is_some() {
                since_delete = 0;
            } else if self.leaves > 0 {
                self.rows.push((key.len(), sealed.len()));
                self.bytes.extend_from_slice(key);
                self.bytes.extend_from_slice(sealed);
            }
        }
        // Rows that do not exist count as deleted.
        Ok((all - deletes.len()).max(1))
    }

    /// Returns whether the window should end before the next leaf.
    fn ends(&self, since_delete: usize) -> bool {
        let goes_on = since_delete <= NEAR_ROWS || self.is_sparse();
        self.bytes.len() >= WINDOW_BYTES_MAX || !goes_on
    }

    /// Returns whether three quarters of the leaves would be enough.
    fn is_sparse(&self) -> bool {
        let bytes = self.bytes.len() + self.rows.len() * ROW_OVERHEAD;
        bytes * 4 <= self.leaves * (self.page_bytes - HEADER_BYTES) * 3
    }

    /// Removes the rows and inserts them again in order, so that each leaf is filled before the
    /// next begins.
    fn pack(
        &self,
        generation: &Generation,
        txn: &mut RwTxn<'_>,
        bucket: Bucket,
    ) -> Result<(), Error> {
        let rows: Vec<(&[u8], &[u8])> = self.rows().collect();
        let (Some((first, _)), Some((last, _))) = (rows.first(), rows.last()) else {
            return Ok(());
        };
        let bounds = (Bound::Included(*first), Bound::Included(*last));
        generation
            .database(bucket)
            .delete_range(txn, &bounds)
            .map_err(|error| Error::backend("take out rows", error))?;
        for (key, sealed) in rows {
            generation.put(txn, bucket, key, sealed, PutFlags::empty())?;
        }
        Ok(())
    }

    fn rows(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        let mut rest = self.bytes.as_slice();
        self.rows.iter().map(move |&(key_len, sealed_len)| {
            let (key, after) = rest.split_at(key_len);
            let (sealed, after) = after.split_at(sealed_len);
            rest = after;
            (key, sealed)
        })
    }
}

/// The range of addresses at which rows of one page were found. It is shorter than a page.
#[derive(Default)]
struct Page(Option<(usize, usize)>);

impl Page {
    /// Adds a row, and returns whether it is on another page than the rows before.
    fn add(&mut self, sealed: &[u8], page_bytes: usize) -> bool {
        let (start, end) = (
            sealed.as_ptr().addr(),
            sealed.as_ptr().addr() + sealed.len(),
        );
        let known = self.0.unwrap_or((start, end));
        let both = (known.0.min(start), known.1.max(end));
        let is_other = both.1 - both.0 > page_bytes;
        self.0 = Some(if is_other { (start, end) } else { both });
        is_other
    }
}
