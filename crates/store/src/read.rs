//! Reads: transactions that only read, which run outside of the apply thread, and the ranges of all
//! transactions.

use ferrod_mvcc::{Error as MvccError, RangeQuery, RangeResult, Reader, RowRef, View};
use ferrod_proto::etcdserverpb::{
    RangeRequest, RangeResponse, ResponseHeader, ResponseOp, TxnRequest, TxnResponse,
    request_op::Request, response_op::Response,
};

use crate::answer::header;
use crate::convert::{query, read_error};
use crate::response::ResponseBudget;
use crate::rows::{RowCallback, Rows};
use crate::txn::{self, TxnPath};
use crate::{ApiError, Error, Operations, Recipient};

/// A view that one thread reads.
pub(crate) struct ReadView<'r> {
    reader: &'r mut Reader,
    view: &'r View,
    operations: Operations,
}

impl<'r> ReadView<'r> {
    pub(crate) fn new(reader: &'r mut Reader, view: &'r View) -> ReadView<'r> {
        ReadView {
            reader,
            view,
            operations: Operations::default(),
        }
    }
}

impl Rows for ReadView<'_> {
    fn revision(&self) -> i64 {
        self.view.revision()
    }

    fn compacted(&self) -> i64 {
        self.view.compacted()
    }

    /// Reads at the current revision use that of the view, so that all parts of a transaction see
    /// the same state.
    fn range(
        &mut self,
        query: &RangeQuery<'_>,
        sink: &mut RowCallback<'_>,
    ) -> Result<RangeResult, MvccError> {
        let revision = if query.revision > 0 {
            query.revision
        } else {
            self.view.revision()
        };
        let result = self
            .reader
            .range(self.view, &RangeQuery { revision, ..*query }, sink)?;
        Ok(RangeResult {
            revision: self.view.revision(),
            ..result
        })
    }

    fn operations(&mut self) -> &mut Operations {
        &mut self.operations
    }

    fn lease_exists(&self, _id: i64) -> bool {
        false
    }
}

/// Executes a read-only transaction on the newest view. Also returns the operations for the
/// metrics.
///
/// If a compaction removes rows of this view in the meantime, it starts again with a newer one.
///
/// # Errors
/// [`Error::Refused`] if a range would be refused by itself; [`Error::TooLong`] if the response is
/// too long to be sent; [`Error::Storage`] if the member's storage fails.
pub fn read_txn(
    reader: &mut Reader,
    request: &TxnRequest,
) -> Result<(TxnResponse, Operations), Error> {
    loop {
        let view = reader.view();
        let compacted = view.compacted();
        let mut rows = ReadView::new(reader, &view);
        let result = read_in(&mut rows, request);
        let operations = rows.operations.end();
        match result {
            Err(Error::Refused(ApiError::Compacted)) if reader.view().compacted() > compacted => {}
            result => return result.map(|answer| (answer, operations)),
        }
    }
}

/// Checks the revisions of the ranges on the top level of a transaction, in the branch that it would
/// take on the newest view.
///
/// # Errors
/// [`Error::Refused`] if one is compacted or in the future; [`Error::Storage`].
pub fn check_ranges(reader: &mut Reader, request: &TxnRequest) -> Result<(), Error> {
    loop {
        let view = reader.view();
        let mut rows = ReadView::new(reader, &view);
        let ops = match txn::compare::all_hold(&mut rows, &request.compare) {
            Ok(true) => &request.success,
            Ok(false) => &request.failure,
            // A compaction has removed rows of this view.
            Err(Error::Refused(_)) if reader.view().compacted() > view.compacted() => continue,
            Err(error) => return Err(error),
        };
        return ops.iter().try_for_each(|op| match &op.request {
            Some(Request::RequestRange(range)) => txn::check_range(&mut rows, range),
            _ => Ok(()),
        });
    }
}

fn read_in(rows: &mut ReadView<'_>, request: &TxnRequest) -> Result<TxnResponse, Error> {
    let path = txn::choose(rows, request)?;
    txn::check(rows, request, &path)?;
    run(
        rows,
        request,
        &path,
        &mut ResponseBudget::new(Recipient::Waiting),
    )
}

fn run(
    rows: &mut ReadView<'_>,
    request: &TxnRequest,
    path: &TxnPath,
    room: &mut ResponseBudget,
) -> Result<TxnResponse, Error> {
    let mut nested_paths = path.nested.iter();
    let mut responses = Vec::new();
    for op in path.ops(request) {
        let response = match &op.request {
            Some(Request::RequestRange(range)) => {
                rows.operations.ranges += 1;
                let response = read_range(range, room, |query, sink| rows.range(query, sink))?;
                Response::ResponseRange(response)
            }
            Some(Request::RequestTxn(nested)) => {
                let path = nested_paths
                    .next()
                    .expect("the path was chosen through here");
                let response = run(rows, nested, path, room)?;
                // The response of a nested transaction has a header, but an empty one.
                let header = Some(ResponseHeader::default());
                Response::ResponseTxn(TxnResponse { header, ..response })
            }
            _ => return Err(ApiError::KeyNotFound.into()),
        };
        if room.is_exceeded() {
            return Err(Error::TooLong(room.bytes()));
        }
        responses.push(ResponseOp {
            response: Some(response),
        });
    }
    let header: Option<ResponseHeader> = header(rows.revision());
    Ok(TxnResponse {
        header,
        succeeded: path.succeeded,
        responses,
    })
}

/// Reads a range with `range`. The header contains the revision of the state that was read.
///
/// Rows beyond the bounds of `room` are left out.
pub(crate) fn read_range(
    request: &RangeRequest,
    room: &mut ResponseBudget,
    range: impl FnOnce(&RangeQuery<'_>, &mut RowCallback<'_>) -> Result<RangeResult, MvccError>,
) -> Result<RangeResponse, Error> {
    let mut kvs = Vec::new();
    let mut push = |row: RowRef<'_>| kvs.extend(room.take(&row));
    let found = range(&query(request)?, &mut push).map_err(read_error)?;
    Ok(RangeResponse {
        header: header(found.revision),
        kvs,
        more: found.more,
        count: found.count,
    })
}
