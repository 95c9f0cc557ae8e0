//! Tries the reads of a transaction that writes, before it is proposed.
//!
//! An entry in the log cannot be taken back: all members apply it, also after a restart, and all
//! later writes wait for it. But a short transaction can compare or read the same large range
//! thousands of times. So the member that receives it first does these reads on its newest view,
//! where they can be limited and given up, and refuses it if they are too much.
//!
//! Both branches are tried, because the state may change until the entry is applied.

use ferrod_mvcc::{KeyRange, RangeQuery, Reader, RowRef};
use ferrod_proto::etcdserverpb::{RequestOp, TxnRequest, request_op::Request};

use crate::convert::{query, read_error};
use crate::read::ReadView;
use crate::response::ResponseBudget;
use crate::rows::{RowCallback, Rows};
use crate::txn::{self, TxnPath, compare};
use crate::{Error, Recipient};

/// Limit for the values that the puts of one transaction keep with `ignore_value`, in bytes. Each
/// is written anew, although the request does not contain it.
pub const KEPT_BYTES_MAX: usize = 64 << 20;

/// A transaction that reads no more single rows than this needs no trial.
const UNTRIED_WEIGHT_MAX: usize = 16;
/// What a read of a range counts for. One of them does not need a trial, since its cost is that of
/// the data that it asks for.
const RANGE_WEIGHT: usize = UNTRIED_WEIGHT_MAX / 2 + 1;

/// The limit that a transaction exceeds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Excess {
    /// Its response would be given up after this many bytes, as in [`Error::TooLong`].
    Response(usize),
    /// Its puts keep more than [`KEPT_BYTES_MAX`].
    KeptValues,
}

/// Whether a transaction reads enough to need a trial. The usual ones do not: they compare
/// revisions of single keys, and read a few.
#[must_use]
pub fn is_needed(txn: &TxnRequest) -> bool {
    weight(txn) > UNTRIED_WEIGHT_MAX
}

fn weight(txn: &TxnRequest) -> usize {
    let of = |range_end: &[u8]| {
        if range_end.is_empty() {
            1
        } else {
            RANGE_WEIGHT
        }
    };
    let compares = txn.compare.iter();
    let compares = compares.filter(|c| compare::needs_rows(c) || !c.range_end.is_empty());
    let ops = txn.success.iter().chain(&txn.failure);
    let ops = ops.map(|op| match &op.request {
        // Locks and elections ask for the first key of a queue, in both branches.
        Some(Request::RequestRange(range)) if range.limit == 1 => of(&range.range_end).div_ceil(2),
        Some(Request::RequestRange(range)) => of(&range.range_end),
        Some(Request::RequestPut(put)) => usize::from(put.prev_kv || put.ignore_value),
        Some(Request::RequestDeleteRange(delete)) if delete.prev_kv => of(&delete.range_end),
        Some(Request::RequestTxn(nested)) => weight(nested),
        Some(Request::RequestDeleteRange(_)) | None => 0,
    });
    compares.map(|c| of(&c.range_end)).chain(ops).sum()
}

/// Does all reads that a transaction may need on the newest view, and keeps none of their rows.
/// Call it within a [`WorkLimit`](ferrod_mvcc::WorkLimit).
///
/// # Errors
/// [`Error::Storage`] if the member's storage fails. Errors of the request are left to the log.
pub fn run(reader: &mut Reader, request: &TxnRequest) -> Result<Option<Excess>, Error> {
    loop {
        let view = reader.view();
        let mut trial = Trial {
            rows: ReadView::new(reader, &view),
            response: ResponseBudget::new(Recipient::Waiting),
            kept_bytes: 0,
        };
        let path = txn::choose(&mut trial.rows, request);
        match path.and_then(|path| trial.txn(request, Some(&path))) {
            Ok(()) => return Ok(trial.excess()),
            // A compaction has removed rows of this view.
            Err(Error::Refused(_)) if reader.view().compacted() > view.compacted() => {}
            Err(error) => return Err(error),
        }
    }
}

/// Reads the rows that the comparisons and the chosen branch of a transaction would read if it were
/// applied now, so that they are in memory when it is. Errors are left to the log.
pub fn fetch_rows(reader: &mut Reader, request: &TxnRequest) {
    response_bytes(reader, request);
}

/// As [`fetch_rows`], and returns the size of those that the response would have.
#[doc(hidden)]
pub fn response_bytes(reader: &mut Reader, request: &TxnRequest) -> usize {
    let view = reader.view();
    let mut trial = Trial {
        rows: ReadView::new(reader, &view),
        response: ResponseBudget::new(Recipient::Waiting),
        kept_bytes: 0,
    };
    let _left_to_the_log = txn::choose(&mut trial.rows, request)
        .and_then(|path| trial.branch(path.ops(request), Some(&path)));
    trial.response.bytes()
}

struct Trial<'r> {
    rows: ReadView<'r>,
    /// Counts the rows of the branches that are chosen now.
    response: ResponseBudget,
    kept_bytes: usize,
}

impl Trial<'_> {
    fn excess(&self) -> Option<Excess> {
        if self.response.is_exceeded() {
            return Some(Excess::Response(self.response.bytes()));
        }
        (self.kept_bytes > KEPT_BYTES_MAX).then_some(Excess::KeptValues)
    }

    /// Tries a transaction. It has no path if it is in a branch that is not chosen.
    fn txn(&mut self, txn: &TxnRequest, path: Option<&TxnPath>) -> Result<(), Error> {
        for compare in &txn.compare {
            let query = RangeQuery {
                keys_only: !compare::needs_rows(compare),
                ..RangeQuery::new(KeyRange::from_request(&compare.key, &compare.range_end))
            };
            read(&mut self.rows, &query, &mut |_| {})?;
        }
        self.branch(&txn.success, path.filter(|path| path.succeeded))?;
        self.branch(&txn.failure, path.filter(|path| !path.succeeded))
    }

    fn branch(&mut self, ops: &[RequestOp], path: Option<&TxnPath>) -> Result<(), Error> {
        let mut nested_paths = path.iter().flat_map(|path| &path.nested);
        let is_chosen = path.is_some();
        for op in ops.iter().filter_map(|op| op.request.as_ref()) {
            if self.excess().is_some() {
                break;
            }
            match op {
                Request::RequestRange(range) => self.respond(&query(range)?, is_chosen)?,
                Request::RequestPut(put) => {
                    let key = RangeQuery::new(KeyRange::Single(&put.key));
                    if put.prev_kv {
                        self.respond(&key, is_chosen)?;
                    }
                    if put.ignore_value {
                        let mut keep = |row: RowRef<'_>| self.kept_bytes += row.encoded.len();
                        read(&mut self.rows, &key, &mut keep)?;
                    }
                }
                Request::RequestDeleteRange(delete) if delete.prev_kv => {
                    let range = KeyRange::from_request(&delete.key, &delete.range_end);
                    self.respond(&RangeQuery::new(range), is_chosen)?;
                }
                Request::RequestDeleteRange(_) => {}
                Request::RequestTxn(nested) => self.txn(nested, nested_paths.next())?,
            }
        }
        Ok(())
    }

    /// Reads rows that the response contains if their branch is chosen.
    fn respond(&mut self, query: &RangeQuery<'_>, is_chosen: bool) -> Result<(), Error> {
        read(&mut self.rows, query, &mut |row| {
            if is_chosen {
                self.response.count(&row);
            }
        })
    }
}

/// Reads a range. One at a revision that this member has not reached is read at its newest, and one
/// at a compacted revision is skipped, because the log refuses it.
fn read(
    rows: &mut ReadView<'_>,
    query: &RangeQuery<'_>,
    sink: &mut RowCallback<'_>,
) -> Result<(), Error> {
    let revision = query.revision.min(rows.revision());
    if (1..rows.compacted()).contains(&revision) {
        return Ok(());
    }
    let read = rows.range(&RangeQuery { revision, ..*query }, sink);
    read.map(drop).map_err(read_error)
}
