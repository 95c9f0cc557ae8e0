//! Reads rows one after the other, for a range read.
//!
//! If keys were written in their order, their rows are neighbours in the backend. Then reading the
//! next row takes a fraction of the time of a search in the backend's tree. In any other order,
//! each row is searched for.

use super::ViewRows;
use crate::backend::{Bucket, ReadTxn, RowsFrom};
use crate::revision::encode_revision;
use crate::{Error, Revision};

/// Reads rows one after the other.
pub(super) struct SequentialRows<'a> {
    rows: ViewRows<'a>,
    /// The revision of the row that was last read from the backend.
    last: Option<Revision>,
    /// An iterator over the rows after it, if it was not searched for.
    behind: Option<RowsFrom<'a>>,
}

impl<'a> SequentialRows<'a> {
    pub(super) fn new(rows: ViewRows<'a>) -> SequentialRows<'a> {
        SequentialRows {
            rows,
            last: None,
            behind: None,
        }
    }

    /// [`ViewRows::stored`].
    pub(super) fn get(&mut self, revision: Revision) -> Result<&'a [u8], Error> {
        let Some(read_txn) = self
            .rows
            .read_txn
            .filter(|_| revision.main <= self.rows.flushed)
        else {
            return self.rows.stored(revision);
        };
        let is_next = self.last.is_some_and(|last| follows(last, revision));
        self.last = Some(revision);
        if !is_next {
            self.behind = None;
            return self.rows.stored(revision);
        }
        if let Some(row) = self.read_on(read_txn, revision)? {
            return Ok(row);
        }
        self.behind = None;
        self.rows.stored(revision)
    }

    /// Returns the row, if it directly follows the last one.
    fn read_on(
        &mut self,
        read_txn: &'a dyn ReadTxn,
        revision: Revision,
    ) -> Result<Option<&'a [u8]>, Error> {
        let wanted = encode_revision(revision);
        let behind = match &mut self.behind {
            Some(behind) => behind,
            None => self
                .behind
                .insert(read_txn.rows_from(Bucket::Key, &wanted)?),
        };
        let next = behind.next().transpose()?;
        Ok(next
            .filter(|(key, _)| *key == &wanted[..])
            .map(|(_, row)| row))
    }
}

/// Returns whether there can be no row between the two.
fn follows(last: Revision, next: Revision) -> bool {
    let next_write = next.sub == 0 && last.main.checked_add(1) == Some(next.main);
    let same_write = last.main == next.main && last.sub.checked_add(1) == Some(next.sub);
    next_write || same_write
}
