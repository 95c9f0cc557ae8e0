//! One page with pieces of neighbouring rows. All numbers are big endian.
//!
//! ```text
//! key:    row and offset of the last piece | unused bytes of the block, 2
//! value:  number of pieces, 1 | an entry for each | CRC-32C of the key and the entries, 4
//!         | the bytes of the pieces | zeros
//! entry:  key of the row, 17 | offset in the row, 4 | length, 2
//! ```
//!
//! The first block at or above the key of a row has its first piece. The bytes of the pieces are
//! covered by the checksums of their rows, which moving them does not renew.

use bytes::{Buf as _, BufMut as _};

use super::RowKey;

const POSITION_BYTES: usize = size_of::<RowKey>() + 4;
pub(super) const ENTRY_BYTES: usize = POSITION_BYTES + 2;
/// The number of pieces, and the checksum.
const HEAD_BYTES: usize = 1 + 4;
/// What LMDB takes of a page.
const PAGE_HEADER_BYTES: usize = 16;

pub(super) type BlockKey = [u8; POSITION_BYTES + 2];

/// Consecutive bytes of a row.
#[derive(Debug, Clone, Copy)]
pub(super) struct Piece<'b> {
    pub(super) row: &'b RowKey,
    pub(super) offset: usize,
    pub(super) bytes: &'b [u8],
}

/// Returns the bytes that a block has for pieces and their entries.
pub(super) fn capacity(page_bytes: usize) -> usize {
    page_bytes - PAGE_HEADER_BYTES - HEAD_BYTES
}

pub(super) fn unused_bytes(key: &BlockKey) -> usize {
    (&key[POSITION_BYTES..]).get_u16().into()
}

pub(super) fn last_row(key: &BlockKey) -> &[u8] {
    &key[..size_of::<RowKey>()]
}

/// Returns the pieces of a block, of which none is empty. A block with a damaged key or entry has
/// none, which is noticed when one of its rows is read.
pub(super) fn pieces<'b>(key: &[u8], block: &'b [u8]) -> impl Iterator<Item = Piece<'b>> + use<'b> {
    let (entries, mut rest) = open(key, block).unwrap_or_default();
    entries.chunks_exact(ENTRY_BYTES).map_while(move |entry| {
        let (row, mut numbers) = entry.split_first_chunk()?;
        let offset = numbers.get_u32() as usize;
        let bytes = rest.split_off(..usize::from(numbers.get_u16()))?;
        (!bytes.is_empty()).then_some(Piece { row, offset, bytes })
    })
}

/// Returns the entries, and what follows their checksum.
fn open<'b>(key: &[u8], block: &'b [u8]) -> Option<(&'b [u8], &'b [u8])> {
    let (&count, rest) = block.split_first()?;
    let (entries, rest) = rest.split_at_checked(usize::from(count) * ENTRY_BYTES)?;
    let (stored, rest) = rest.split_first_chunk()?;
    (*stored == checksum(key, entries)).then_some((entries, rest))
}

pub(super) fn checksum(key: &[u8], entries: &[u8]) -> [u8; 4] {
    crc32c::crc32c_append(crc32c::crc32c(key), entries).to_be_bytes()
}

/// The block that is being filled.
pub(super) struct BlockBuilder {
    capacity: usize,
    /// The row of each piece, and the range of its bytes in that row.
    entries: Vec<(RowKey, std::ops::Range<usize>)>,
    bytes: Vec<u8>,
    encoded: Vec<u8>,
}

impl BlockBuilder {
    pub(super) fn new(page_bytes: usize) -> Self {
        Self {
            capacity: capacity(page_bytes),
            entries: Vec::new(),
            bytes: Vec::new(),
            encoded: Vec::new(),
        }
    }

    /// Adds as much of a piece as fits. Returns the rest, for which the block must be taken first.
    pub(super) fn add<'p>(&mut self, piece: Piece<'p>) -> Option<Piece<'p>> {
        let Piece { row, offset, bytes } = piece;
        let last = self.entries.last();
        if !last.is_some_and(|(last, range)| last == row && range.end == offset) {
            if self.unused() <= ENTRY_BYTES || self.entries.len() == usize::from(u8::MAX) {
                return Some(piece);
            }
            self.entries.push((*row, offset..offset));
        }
        let (taken, bytes) = bytes.split_at(bytes.len().min(self.unused()));
        self.bytes.extend_from_slice(taken);
        let offset = offset + taken.len();
        self.entries.last_mut().expect("it has an entry").1.end = offset;
        (!bytes.is_empty()).then_some(Piece { row, offset, bytes })
    }

    /// Returns the block unless it is empty, and begins the next one.
    pub(super) fn take(&mut self) -> Option<(BlockKey, &[u8])> {
        let (row, range) = self.entries.last()?;
        // LMDB's values are shorter than 4 GiB, and its pages have at most 32 KiB.
        let mut key = BlockKey::default();
        let mut rest = &mut key[..];
        rest.put_slice(row);
        rest.put_u32(range.start as u32);
        rest.put_u16(self.unused() as u16);
        let block = &mut self.encoded;
        block.clear();
        block.put_u8(self.entries.len() as u8);
        for (row, range) in self.entries.drain(..) {
            block.put_slice(&row);
            block.put_u32(range.start as u32);
            block.put_u16(range.len() as u16);
        }
        block.extend(checksum(&key, &block[1..]));
        block.append(&mut self.bytes);
        // LMDB would put a short block into a leaf.
        block.resize(HEAD_BYTES + self.capacity, 0);
        Some((key, block))
    }

    fn unused(&self) -> usize {
        self.capacity - self.entries.len() * ENTRY_BYTES - self.bytes.len()
    }
}
