//! Long rows of bucket `key`, cut into pieces that fill whole pages. This needs format 3.
//!
//! LMDB gives a long value adjacent pages of its own, and wastes the rest of the last one. So the
//! bucket has only a stub of such a row (`row.rs`). The rows themselves, each with its checksum,
//! follow each other in key order in the database `pieces`, in *blocks* of exactly one page
//! ([`block`]). Any free page can take a block. And no piece is in a leaf, so the leaves are few and
//! stay in memory, and the pages of a row can be requested without waiting for the disk.
//!
//! Blocks are found by the keys of their rows, so pieces can move without a change to their stubs.
//! [`join`] reads rows, and [`pack`] adds and removes them.

mod block;
mod join;
mod pack;
mod plan;
mod round_trip;

use std::ops::Bound;

use heed::types::Bytes;
use heed::{Database, RoTxn};

use super::super::Bucket;

pub(super) use self::join::{Collector, Joiner, missing};
pub(super) use self::pack::{LongRow, Packer};
pub use self::round_trip::check_pieces;

/// The name of the database of blocks.
pub(super) const DATABASE: &str = "pieces";

/// The key of a row that may be in pieces: the revision of a put.
pub(super) type RowKey = [u8; 17];

/// Returns the key, if a long row with this key is stored in pieces.
pub(super) fn row_key(bucket: Bucket, key: &[u8]) -> Option<RowKey> {
    key.try_into().ok().filter(|_| bucket == Bucket::Key)
}

/// Returns whether fewer than four such values fit into a leaf of 4 KiB.
pub(super) fn is_long(value: &[u8]) -> bool {
    value.len() > 988
}

/// Returns the blocks that may have pieces of a row, without touching their pages. Errors are left
/// to the read that follows.
pub(super) fn blocks_of<'t>(
    blocks: Database<Bytes, Bytes>,
    txn: &'t RoTxn<'_>,
    row: &'t [u8],
) -> impl Iterator<Item = &'t [u8]> {
    let bounds = (Bound::Included(row), Bound::Unbounded);
    let mut goes_on = true;
    let following = blocks.range(txn, &bounds).into_iter().flatten();
    following.map_while(move |block| {
        let (key, page) = block.ok()?;
        std::mem::replace(&mut goes_on, key.starts_with(row)).then_some(page)
    })
}
