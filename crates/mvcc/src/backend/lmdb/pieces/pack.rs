//! Adds and removes the pieces of rows, and keeps the blocks full.
//!
//! Blocks are taken out in key order, and what remains of them goes into new ones. The last piece of
//! a new block lies before all blocks that are not taken yet, so their keys never collide.

use std::collections::BTreeMap;
use std::ops::Bound;

use heed::types::Bytes;
use heed::{Database, PutFlags, RwTxn};

use super::RowKey;
use super::block::{self, BlockBuilder, BlockKey, ENTRY_BYTES, Piece, pieces};
use super::join::missing;
use super::plan::{self, REACH, Remaining};
use crate::Error;

/// A row that is to be cut into pieces.
pub(crate) struct LongRow<'v> {
    pub(crate) value: &'v [u8],
    pub(crate) trailer: [u8; 4],
}

/// Changes blocks in a write transaction.
pub(crate) struct Packer<'p, 't> {
    txn: &'p mut RwTxn<'t>,
    blocks: Database<Bytes, Bytes>,
    capacity: usize,
    next: BlockBuilder,
}

/// Blocks around those that lose pieces.
#[derive(Default)]
struct Window {
    emptied: Vec<BlockKey>,
    remaining: Vec<Remaining>,
}

impl<'p, 't> Packer<'p, 't> {
    pub(crate) fn new(
        txn: &'p mut RwTxn<'t>,
        blocks: Database<Bytes, Bytes>,
        page_bytes: usize,
    ) -> Self {
        Self {
            txn,
            blocks,
            capacity: block::capacity(page_bytes),
            next: BlockBuilder::new(page_bytes),
        }
    }

    /// Adds rows that have no pieces yet.
    pub(crate) fn add(&mut self, rows: &BTreeMap<RowKey, LongRow<'_>>) -> Result<(), Error> {
        let mut rows = rows.iter().peekable();
        while let Some(&(first, _)) = rows.peek() {
            let above = self.blocks.get_greater_than(self.txn, first);
            let (neighbour, flags) = match above.map_err(failed)? {
                Some(above) => (Some(above), PutFlags::empty()),
                None => (
                    self.blocks.last(self.txn).map_err(failed)?,
                    PutFlags::APPEND,
                ),
            };
            if let Some(key) = neighbour.map(|(key, _)| block_key(key)).transpose()? {
                for piece in pieces(&key, &self.take(&key)?) {
                    while let Some((row, long)) = rows.next_if(|(row, _)| *row < piece.row) {
                        self.push_row(row, long, flags)?;
                    }
                    self.push(piece, flags)?;
                }
            }
            // The first row is also left if its neighbour was damaged.
            let is_end = flags == PutFlags::APPEND;
            while let Some((row, long)) = rows.next_if(|(row, _)| is_end || *row == first) {
                self.push_row(row, long, flags)?;
            }
            self.end_block(flags)?;
        }
        Ok(())
    }

    /// Removes the pieces of these rows, which are sorted. Damaged rows can be removed too.
    pub(crate) fn remove(&mut self, rows: &[RowKey]) -> Result<(), Error> {
        let stays = |piece: &Piece<'_>| rows.binary_search(piece.row).is_err();
        let mut left = rows;
        while !left.is_empty() {
            let window = self.window(&mut left)?;
            for key in &window.emptied {
                self.blocks.delete(self.txn, key).map_err(failed)?;
            }
            for run in plan::runs(&window.remaining, self.capacity) {
                for Remaining { key, .. } in run {
                    for piece in pieces(key, &self.take(key)?).filter(stays) {
                        self.push(piece, PutFlags::empty())?;
                    }
                }
                self.end_block(PutFlags::empty())?;
            }
        }
        Ok(())
    }

    /// Surveys the blocks of the first rows, until no further one is near, and takes these rows off
    /// the list. Other blocks are judged by their keys, so that their pages are not read.
    fn window(&self, rows: &mut &[RowKey]) -> Result<Window, Error> {
        let untouched = |key| Remaining {
            key,
            unused_bytes: block::unused_bytes(&key),
            loses_pieces: false,
        };
        let (mut window, first) = (Window::default(), rows[0]);
        let below = (Bound::Unbounded, Bound::Excluded(&first[..]));
        let below = self.blocks.rev_range(self.txn, &below).map_err(failed)?;
        for block in below.take(REACH - 1) {
            let key = block_key(block.map_err(failed)?.0)?;
            window.remaining.insert(0, untouched(key));
        }
        let (count, mut distance) = (rows.len(), 0);
        let above = (Bound::Included(&first[..]), Bound::Unbounded);
        for block in self.blocks.range(self.txn, &above).map_err(failed)? {
            let (key, block) = block.map_err(failed)?;
            let key = block_key(key)?;
            let last_row = block::last_row(&key);
            if rows.first().is_none_or(|row| &row[..] > last_row) {
                window.remaining.push(untouched(key));
                distance += 1;
                if distance >= REACH && rows.len() < count {
                    return Ok(window);
                }
                continue;
            }
            distance = 0;
            let staying =
                pieces(&key, block).filter(|piece| rows.binary_search(piece.row).is_err());
            let used: usize = staying.map(|piece| ENTRY_BYTES + piece.bytes.len()).sum();
            let unused_bytes = self.capacity.saturating_sub(used);
            match used {
                0 => window.emptied.push(key),
                _ => window.remaining.push(Remaining {
                    key,
                    unused_bytes,
                    loses_pieces: unused_bytes != block::unused_bytes(&key),
                }),
            }
            *rows = &rows[rows.partition_point(|row| &row[..] < last_row)..];
        }
        *rows = &[];
        Ok(window)
    }

    /// Removes a block, and returns it.
    fn take(&mut self, key: &BlockKey) -> Result<Vec<u8>, Error> {
        let block = self.blocks.get(self.txn, key).map_err(failed)?;
        let block = block.ok_or_else(|| missing(block::last_row(key)))?.to_vec();
        self.blocks.delete(self.txn, key).map_err(failed)?;
        Ok(block)
    }

    fn push_row(&mut self, row: &RowKey, long: &LongRow<'_>, flags: PutFlags) -> Result<(), Error> {
        for (offset, bytes) in [(0, long.value), (long.value.len(), &long.trailer[..])] {
            self.push(Piece { row, offset, bytes }, flags)?;
        }
        Ok(())
    }

    fn push(&mut self, mut piece: Piece<'_>, flags: PutFlags) -> Result<(), Error> {
        while let Some(rest) = self.next.add(piece) {
            self.end_block(flags)?;
            piece = rest;
        }
        Ok(())
    }

    fn end_block(&mut self, flags: PutFlags) -> Result<(), Error> {
        let Some((key, block)) = self.next.take() else {
            return Ok(());
        };
        let put = self.blocks.put_with_flags(self.txn, flags, &key, block);
        put.map_err(failed)
    }
}

fn block_key(key: &[u8]) -> Result<BlockKey, Error> {
    key.try_into().map_err(|_| missing(key))
}

fn failed(error: heed::Error) -> Error {
    Error::backend("write pieces of rows", error)
}
