//! Writes a batch to a generation, in one transaction.

use std::collections::BTreeMap;

use heed::{PutFlags, RwTxn};

use super::super::{Bucket, Op, Sizes};
use super::generation::Generation;
use super::pieces::{self, LongRow, Packer, RowKey};
use super::{format, page_cache, prune, row};
use crate::Error;

/// How [`Op::Append`] is carried out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Appends {
    /// Only at the end of the bucket; any other place is an error.
    Strict,
    /// Anywhere, for changes that a defragmentation repeats.
    Replayed,
}

/// Commits the changes. If the generation `may_pack`, its first long row raises it to format 3.
pub(super) fn commit(
    generation: &Generation,
    ops: &[Op],
    appends: Appends,
    may_pack: bool,
) -> Result<Sizes, Error> {
    let needs_blocks = may_pack && generation.blocks().is_none() && ops.iter().any(has_long_row);
    // On a full disk the format may not be raised yet. Then the rows stay whole.
    if needs_blocks && generation.raise_format(format::PACKED).is_ok() {
        generation.create_blocks()?;
    }
    let append = match appends {
        Appends::Strict => PutFlags::APPEND,
        Appends::Replayed => PutFlags::empty(),
    };
    let mut txn = LmdbWriteTxn {
        generation,
        txn: generation.write()?,
        removed: Vec::new(),
        added: BTreeMap::new(),
        sealed: Vec::new(),
    };
    for ops in ops.chunk_by(are_sorted_deletes) {
        match &ops[0] {
            Op::Put { bucket, key, value } => txn.put(*bucket, key, value, PutFlags::empty())?,
            Op::Append { bucket, key, value } => txn.put(*bucket, key, value, append)?,
            Op::Delete { bucket, .. } => txn.delete(*bucket, ops)?,
        }
    }
    txn.commit()
}

struct LmdbWriteTxn<'w> {
    generation: &'w Generation,
    txn: RwTxn<'w>,
    /// Pieces change at the end, in key order, so that each block is written once.
    removed: Vec<RowKey>,
    added: BTreeMap<RowKey, LongRow<'w>>,
    sealed: Vec<u8>,
}

impl<'w> LmdbWriteTxn<'w> {
    fn put(
        &mut self,
        bucket: Bucket,
        key: &[u8],
        value: &'w [u8],
        flags: PutFlags,
    ) -> Result<(), Error> {
        if flags != PutFlags::APPEND {
            self.remove_pieces(bucket, key)?;
        }
        match pieces::row_key(bucket, key) {
            Some(row) if pieces::is_long(value) && self.generation.blocks().is_some() => {
                let trailer = row::trailer(bucket, key, value);
                self.added.insert(row, LongRow { value, trailer });
                row::seal_stub(key, value, &mut self.sealed)?;
            }
            _ => row::seal(bucket, key, value, &mut self.sealed),
        }
        self.generation
            .put(&mut self.txn, bucket, key, &self.sealed, flags)
    }

    fn delete(&mut self, bucket: Bucket, sorted: &[Op]) -> Result<(), Error> {
        for delete in sorted {
            self.remove_pieces(bucket, delete.place().1)?;
        }
        if let [only] = sorted {
            return self
                .generation
                .delete(&mut self.txn, bucket, only.place().1);
        }
        prune::read_ahead(self.generation, &self.txn, sorted);
        prune::delete_sorted(self.generation, &mut self.txn, bucket, sorted)
    }

    /// Notes that a row loses its pieces, if it has any.
    fn remove_pieces(&mut self, bucket: Bucket, key: &[u8]) -> Result<(), Error> {
        let (Some(blocks), Some(row)) = (self.generation.blocks(), pieces::row_key(bucket, key))
        else {
            return Ok(());
        };
        let entry = self.generation.database(bucket).get(&self.txn, key);
        let entry = entry.map_err(|error| Error::backend("read row", error))?;
        // The length decides, so that a damaged stub leaves no pieces behind.
        if entry.is_some_and(|entry| entry.len() == row::STUB_BYTES) {
            self.added.remove(&row);
            self.removed.push(row);
            if self.generation.count_row() {
                page_cache::request(pieces::blocks_of(blocks, &self.txn, key));
            }
        }
        Ok(())
    }

    fn commit(mut self) -> Result<Sizes, Error> {
        if let Some(blocks) = self.generation.blocks() {
            self.removed.sort_unstable();
            let mut packer = Packer::new(&mut self.txn, blocks, self.generation.page_bytes());
            packer.remove(&self.removed)?;
            packer.add(&self.added)?;
        }
        self.generation.commit(self.txn)
    }
}

fn has_long_row(op: &Op) -> bool {
    match op {
        Op::Put { bucket, key, value } | Op::Append { bucket, key, value } => {
            pieces::is_long(value) && pieces::row_key(*bucket, key).is_some()
        }
        Op::Delete { .. } => false,
    }
}

/// Returns whether both are deletes in one bucket, in key order.
fn are_sorted_deletes(first: &Op, second: &Op) -> bool {
    let both_delete = matches!((first, second), (Op::Delete { .. }, Op::Delete { .. }));
    both_delete && first.place().0 == second.place().0 && first.place().1 < second.place().1
}
