//! Reads rows one after the other, for a range read.
//!
//! If keys were written in their order, their rows are neighbours in the backend. Then reading the
//! next row takes a fraction of the time of a search in the backend's tree. In any other order,
//! each row is searched for.

use super::ViewRows;
use crate::backend::{Bucket, RowCursor};
use crate::revision::encode_revision;
use crate::{Error, Revision};

/// Reads rows one after the other.
pub(super) struct SequentialRows<'a> {
    rows: ViewRows<'a>,
    /// The revision of the row that was last read from the backend.
    last: Option<Revision>,
    /// A cursor over the rows after it, if it was not searched for.
    behind: Option<Box<dyn RowCursor + 'a>>,
    joined: Vec<u8>,
}

impl<'a> SequentialRows<'a> {
    pub(super) fn new(rows: ViewRows<'a>) -> SequentialRows<'a> {
        SequentialRows {
            rows,
            last: None,
            behind: None,
            joined: Vec::new(),
        }
    }

    /// [`ViewRows::stored`].
    pub(super) fn get(&mut self, revision: Revision) -> Result<&[u8], Error> {
        let Some(read_txn) = self
            .rows
            .read_txn
            .filter(|_| revision.main <= self.rows.flushed)
        else {
            return self.rows.stored(revision, &mut self.joined);
        };
        let is_next = self.last.is_some_and(|last| follows(last, revision));
        self.last = Some(revision);
        if !is_next {
            self.behind = None;
            return self.rows.stored(revision, &mut self.joined);
        }
        let wanted = encode_revision(revision);
        let behind = match self.behind.take() {
            Some(behind) => behind,
            None => read_txn.cursor(Bucket::Key, &wanted)?,
        };
        match self.behind.insert(behind).next_row()? {
            Some((key, row)) if key == wanted => Ok(row),
            _ => {
                self.last = None;
                self.rows.stored(revision, &mut self.joined)
            }
        }
    }
}

/// Returns whether there can be no row between the two.
fn follows(last: Revision, next: Revision) -> bool {
    let next_write = next.sub == 0 && last.main.checked_add(1) == Some(next.main);
    let same_write = last.main == next.main && last.sub.checked_add(1) == Some(next.sub);
    next_write || same_write
}
