//! Decides which neighbouring blocks are rewritten together when rows are removed.

use super::block::{BlockKey, ENTRY_BYTES};

/// At most so many blocks are rewritten to save one. So less than one in so many is wasted.
pub(super) const REACH: usize = 8;

/// A block that keeps some of its pieces.
#[derive(Debug, Clone, Copy)]
pub(super) struct Remaining {
    pub(super) key: BlockKey,
    /// After the removal.
    pub(super) unused_bytes: usize,
    pub(super) loses_pieces: bool,
}

/// Returns runs that fit into fewer blocks, and each other block that loses pieces.
pub(super) fn runs(mut blocks: &[Remaining], capacity: usize) -> Vec<&[Remaining]> {
    let mut runs = Vec::new();
    while let Some(first) = blocks.first() {
        let len = shrinking_len(blocks, capacity);
        let (run, rest) = blocks.split_at(len.max(1));
        if len > 0 || first.loses_pieces {
            runs.push(run);
        }
        blocks = rest;
    }
    runs
}

/// Returns how many blocks at the start are worth packing.
fn shrinking_len(blocks: &[Remaining], capacity: usize) -> usize {
    let (mut len, mut gained) = (0, 0);
    for (idx, block) in blocks.iter().enumerate() {
        // Filling a block cuts a piece in two, which takes another entry.
        gained += block.unused_bytes.saturating_sub(ENTRY_BYTES);
        if gained == 0 || idx - len == REACH {
            break;
        }
        if gained >= capacity {
            (len, gained) = (idx + 1, gained - capacity);
        }
    }
    len
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The lengths of the runs, for blocks that have lost so many tenths.
    fn lengths(tenths: &[usize]) -> Vec<usize> {
        let block = |&tenths: &usize| Remaining {
            key: BlockKey::default(),
            unused_bytes: tenths * 400,
            loses_pieces: tenths > 0,
        };
        let blocks: Vec<_> = tenths.iter().map(block).collect();
        runs(&blocks, 4000).iter().map(|run| run.len()).collect()
    }

    #[test]
    fn full_blocks_are_rewritten_only_to_save_a_block_nearby() {
        assert_eq!(lengths(&[0, 4, 0, 4, 0]), [1, 1]);
        assert_eq!(lengths(&[0, 6, 0, 0, 0, 0, 0, 0, 6, 0]), [8]);
        assert_eq!(lengths(&[6, 0, 0, 0, 0, 0, 0, 0, 6]), [1, 1]);
        assert_eq!(lengths(&[9, 9, 0, 4, 1]), [4, 1]);
    }
}
