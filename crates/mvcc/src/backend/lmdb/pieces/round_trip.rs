//! The properties of blocks that the fuzz target checks.

use super::block::{BlockBuilder, ENTRY_BYTES, Piece, checksum, pieces};
use super::{Joiner, RowKey};

/// Reads any bytes as a block with a valid checksum. Then splits them into rows at each zero, and
/// packs and joins these.
///
/// # Panics
/// If a row does not come back, or the loss of a block is not noticed.
pub fn check_pieces(input: &[u8]) {
    read_as_block(input);
    let keys = (0_u64..).map(|number| {
        let mut key = RowKey::default();
        key[..8].copy_from_slice(&number.to_be_bytes());
        key
    });
    let rows = input.split(|byte| *byte == 0).filter(|row| !row.is_empty());
    let rows: Vec<_> = keys.zip(rows).collect();
    let (mut builder, mut blocks) = (BlockBuilder::new(256), Vec::new());
    for (row, bytes) in &rows {
        let mut piece = Piece {
            row,
            offset: 0,
            bytes,
        };
        while let Some(rest) = builder.add(piece) {
            blocks.extend(builder.take().map(|(key, block)| (key, block.to_vec())));
            piece = rest;
        }
    }
    blocks.extend(builder.take().map(|(key, block)| (key, block.to_vec())));
    for lost in [None, input.len().checked_rem(blocks.len())] {
        let kept = blocks
            .iter()
            .enumerate()
            .filter(|(idx, _)| Some(*idx) != lost);
        let mut joiner = Joiner::new(kept.map(|(_, (key, block))| Ok((&key[..], &block[..]))));
        let mut joined = Vec::new();
        let read = rows.iter().try_for_each(|(row, bytes)| {
            let read = joiner.join(row, bytes.len(), &mut joined);
            read.map(|()| assert_eq!(joined, *bytes))
        });
        assert_eq!(read.is_ok(), lost.is_none());
    }
}

fn read_as_block(input: &[u8]) -> Option<()> {
    let key = [0xff; 23];
    let (head, rest) = input.split_at_checked(1 + usize::from(*input.first()?) * ENTRY_BYTES)?;
    let block = [head, &checksum(&key, &head[1..]), rest].concat();
    let row = pieces(&key, &block).last()?.row;
    let mut joiner = Joiner::new(std::iter::once(Ok((&key[..], &block[..]))));
    assert!(joiner.join(row, rest.len() + 1, &mut Vec::new()).is_err());
    Some(())
}
