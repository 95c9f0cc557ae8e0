//! Converts rows from zstd to LZ4, which is faster to read, but longer.
//!
//! A defragmentation must not bring a store nearer to its quota. So it spends only the space that
//! these rows gain by no longer being rounded to pages.

use bytes::Bytes;

use super::super::read_txn::LmdbReadTxn;
use crate::backend::Bucket;
use crate::stored_row::{Codec, recompress};

pub(super) struct Conversion {
    page_bytes: usize,
    /// Negative after rows that had filled their pages.
    gained_bytes: isize,
}

impl Conversion {
    pub(super) fn new(page_bytes: usize) -> Self {
        Self {
            page_bytes,
            gained_bytes: 0,
        }
    }

    /// Returns the new form of a row of bucket `key`, unless it stays as it is.
    pub(super) fn convert(
        &mut self,
        old: &LmdbReadTxn,
        key: &[u8],
        stored: &[u8],
    ) -> Option<Bytes> {
        Codec::of(stored).filter(|codec| *codec == Codec::Zstd)?;
        let entry_bytes = old.entry(Bucket::Key, key).ok()??.len();
        if entry_bytes > self.page_bytes / 2 {
            let pages_bytes = entry_bytes.next_multiple_of(self.page_bytes);
            self.gained_bytes += pages_bytes.cast_signed() - packed_bytes(stored);
        }
        // Not worth an attempt: LZ4 is usually a quarter longer.
        if self.gained_bytes < packed_bytes(stored) / 4 {
            return None;
        }
        let converted = recompress(stored, Codec::Lz4).ok()?;
        let growth = packed_bytes(&converted) - packed_bytes(stored);
        (growth <= self.gained_bytes).then(|| {
            self.gained_bytes -= growth;
            converted
        })
    }
}

/// Returns the space of a row in pieces, with its share of the entries and keys of their blocks.
fn packed_bytes(stored: &[u8]) -> isize {
    (stored.len() + stored.len() / 32 + 32).cast_signed()
}
