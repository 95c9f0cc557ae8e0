//! Puts rows together from their pieces. The caller verifies their checksums.

use super::RowKey;
use super::block::pieces;
use crate::Error;
use crate::backend::{Bucket, Row};

/// More memory is only taken for pieces that exist.
const RESERVED_BYTES_MAX: usize = 2 << 20;

/// Reads the rows that it is asked for, in ascending order.
pub(crate) struct Joiner<'b, Blocks> {
    blocks: Blocks,
    /// The block in which the last row has ended, if another one begins there.
    shared: Option<Row<'b>>,
}

impl<'b, Blocks: Iterator<Item = Result<Row<'b>, Error>>> Joiner<'b, Blocks> {
    pub(crate) fn new(blocks: Blocks) -> Self {
        let shared = None;
        Self { blocks, shared }
    }

    /// Replaces the content of `sealed` with a row of `len` bytes.
    pub(crate) fn join(
        &mut self,
        row: &[u8],
        len: usize,
        sealed: &mut Vec<u8>,
    ) -> Result<(), Error> {
        sealed.clear();
        sealed.reserve(len.min(RESERVED_BYTES_MAX));
        while sealed.len() < len {
            let next = self.shared.take().map(Ok).or_else(|| self.blocks.next());
            let (key, block) = next.ok_or_else(|| missing(row))??;
            if key < row {
                continue;
            }
            let piece = pieces(key, block).find(|piece| piece.row == row);
            let piece = piece.filter(|piece| piece.offset == sealed.len());
            sealed.extend_from_slice(piece.ok_or_else(|| missing(row))?.bytes);
            self.shared = (!key.starts_with(row)).then_some((key, block));
        }
        Ok(())
    }
}

pub(crate) fn missing(row: &[u8]) -> Error {
    Error::Corrupt {
        bucket: Bucket::Key.name(),
        key: row.to_vec(),
        reason: "a piece is missing or damaged",
    }
}

/// Finds all rows in the blocks that it is given, for a caller that cannot search.
#[derive(Default)]
pub(crate) struct Collector {
    row: Option<RowKey>,
    sealed: Vec<u8>,
}

impl Collector {
    /// Takes the next block, and visits the rows that are followed by another one.
    pub(crate) fn add<E>(
        &mut self,
        (key, block): Row<'_>,
        visit: &mut impl FnMut(&[u8], &[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        for piece in pieces(key, block) {
            if self.row.as_ref() != Some(piece.row) {
                self.finish(visit)?;
                self.row = Some(*piece.row);
            }
            self.sealed.extend_from_slice(piece.bytes);
        }
        Ok(())
    }

    /// Visits the last row.
    pub(crate) fn finish<E>(
        &mut self,
        visit: &mut impl FnMut(&[u8], &[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        if let Some(row) = self.row.take() {
            visit(&row, &self.sealed)?;
            self.sealed.clear();
        }
        Ok(())
    }
}
