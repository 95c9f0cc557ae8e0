//! Reads past changes in revision order, for watchers that catch up.

use std::ops::ControlFlow;

use crate::backend::{Bucket, ReadTxn};
use crate::evaluate::{corrupt, plain};
use crate::revision::encode_revision;
use crate::row::KeyValue;
use crate::{Error, Reader, RecordKey, Revision, View};

/// One past change of a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ChangeRef<'a> {
    /// The revision of the change.
    pub revision: Revision,
    /// Whether the key was deleted.
    pub tombstone: bool,
    /// The key.
    pub key: &'a [u8],
    /// The row as an encoded `mvccpb.KeyValue`. That of a tombstone contains only the key.
    pub encoded: &'a [u8],
}

/// Limits of one read of the history. It ends at the first limit that is reached, but never within
/// a main revision.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Budget {
    /// Number of changes.
    pub rows: usize,
    /// Number of bytes of their rows.
    pub bytes: usize,
}

impl Budget {
    /// No limit.
    pub const ALL: Budget = Budget {
        rows: usize::MAX,
        bytes: usize::MAX,
    };
}

impl Reader {
    /// Visits the changes of the main revisions `first..=last` in order, including superseded ones
    /// and tombstones.
    ///
    /// Returns the main revision with which to continue, which is above `last` at the end. If
    /// `last` is above the current revision, the read ends at the current one.
    ///
    /// # Errors
    /// [`Error::Compacted`] if `first` is below the latest compaction, and nothing was visited;
    /// errors of the backend.
    pub fn changes(
        &mut self,
        view: &View,
        first: i64,
        last: i64,
        budget: Budget,
        visit: &mut dyn FnMut(ChangeRef<'_>),
    ) -> Result<i64, Error> {
        if first < view.compacted {
            return Err(Error::Compacted);
        }
        let last = last.min(view.revision);
        let mut budget = Spending {
            left: budget,
            main: None,
        };
        let stored_last = last.min(view.flushed);
        if first <= stored_last {
            if !self.pin(first)? {
                // Waits until a view with the compaction is published, so that the caller can see
                // the reason for the error.
                self.newer_view();
                return Err(Error::Compacted);
            }
            let read_txn = self.read_txn().expect("pinned just now");
            if let Some(next) = stored(read_txn, first, stored_last, &mut budget, visit)? {
                return Ok(next);
            }
        }
        for main in first.max(view.flushed + 1)..=last {
            let rows = view.overlay.at(main).unwrap_or_default();
            for (sub, row) in (0..).zip(rows) {
                if !budget.take(main, row.encoded.len()) {
                    return Ok(main);
                }
                let revision = Revision { main, sub };
                visit(change_ref(
                    RecordKey {
                        revision,
                        tombstone: row.tombstone,
                    },
                    &row.encoded,
                )?);
            }
        }
        Ok(last.max(first - 1) + 1)
    }
}

/// The part of the budget that is left.
struct Spending {
    left: Budget,
    /// The main revision of the last visited row. All of its rows are visited, regardless of the
    /// budget.
    main: Option<i64>,
}

impl Spending {
    fn take(&mut self, main: i64, row_bytes: usize) -> bool {
        let left = &mut self.left;
        if (left.rows == 0 || left.bytes == 0) && self.main != Some(main) {
            return false;
        }
        left.rows = left.rows.saturating_sub(1);
        left.bytes = left.bytes.saturating_sub(row_bytes);
        self.main = Some(main);
        true
    }
}

/// Visits rows of the backend. Returns the revision at which the budget was used up.
fn stored(
    read_txn: &dyn ReadTxn,
    first: i64,
    last: i64,
    budget: &mut Spending,
    visit: &mut dyn FnMut(ChangeRef<'_>),
) -> Result<Option<i64>, Error> {
    let bound = |main| encode_revision(Revision { main, sub: 0 });
    let mut next = None;
    let mut result = Ok(());
    let mut buffer = Vec::new();
    let mut row = |key: &[u8], stored: &[u8]| {
        let key = RecordKey::decode(key)?;
        let encoded = plain(key.revision, stored, &mut buffer)?;
        if budget.take(key.revision.main, encoded.len()) {
            visit(change_ref(key, encoded)?);
        } else {
            next = Some(key.revision.main);
        }
        Ok(next.is_none())
    };
    read_txn.scan(
        Bucket::Key,
        &bound(first.max(0)),
        Some(&bound(last + 1)),
        &mut |key, encoded| match row(key, encoded) {
            Ok(true) => ControlFlow::Continue(()),
            Ok(false) => ControlFlow::Break(()),
            Err(error) => {
                result = Err(error);
                ControlFlow::Break(())
            }
        },
    )?;
    result.map(|()| next)
}

fn change_ref(key: RecordKey, encoded: &[u8]) -> Result<ChangeRef<'_>, Error> {
    let row =
        KeyValue::decode(encoded).ok_or_else(|| corrupt(key.revision, "row is not a key-value"))?;
    let RecordKey {
        revision,
        tombstone,
    } = key;
    Ok(ChangeRef {
        revision,
        tombstone,
        key: row.key,
        encoded,
    })
}
