//! Transactions: chooses the branches, and checks all operations before the first write.
//!
//! All comparisons, including those of nested transactions, are evaluated on the state before the
//! transaction. So the branches are chosen first, and each operation in them is checked on the same
//! state. Only then is anything written. So a transaction that fails has changed nothing, on any
//! member.

pub(crate) mod compare;
pub(crate) mod flat;

use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::{
    PutRequest, RangeRequest, RequestOp, TxnRequest, request_op::Request,
};

use crate::Error;
use crate::convert::query;
use crate::rows::Rows;

/// The chosen branch of a transaction, and of each nested one.
#[derive(Debug)]
pub(crate) struct TxnPath {
    /// Whether the comparisons succeeded.
    pub(crate) succeeded: bool,
    /// The paths through the transactions that are nested in the chosen branch, in order.
    pub(crate) nested: Vec<TxnPath>,
    /// The operations of all chosen branches, if the transaction has the [`flat`] form.
    flat: Option<Vec<RequestOp>>,
}

impl TxnPath {
    /// The operations of the chosen branch.
    pub(crate) fn ops<'r>(&'r self, txn: &'r TxnRequest) -> &'r [RequestOp] {
        match &self.flat {
            Some(ops) => ops,
            None => branch(txn, self.succeeded),
        }
    }
}

fn branch(txn: &TxnRequest, succeeded: bool) -> &[RequestOp] {
    if succeeded {
        &txn.success
    } else {
        &txn.failure
    }
}

/// Evaluates the comparisons and chooses the branches.
pub(crate) fn choose(rows: &mut dyn Rows, txn: &TxnRequest) -> Result<TxnPath, Error> {
    let succeeded = compare::all_hold(rows, &txn.compare)?;
    let mut path = TxnPath {
        succeeded,
        nested: Vec::new(),
        flat: None,
    };
    if flat::is_flat(txn) {
        path.flat = Some(flat::choose(rows, txn)?);
        return Ok(path);
    }
    for op in branch(txn, succeeded) {
        if let Some(Request::RequestTxn(nested)) = &op.request {
            path.nested.push(choose(rows, nested)?);
        }
    }
    Ok(path)
}

/// Checks each operation on the path against the state before the transaction.
///
/// # Errors
/// The error of the first operation that cannot be executed. Branches that are not chosen do not
/// matter.
pub(crate) fn check(rows: &mut dyn Rows, txn: &TxnRequest, path: &TxnPath) -> Result<(), Error> {
    let mut nested_paths = path.nested.iter();
    for op in path.ops(txn) {
        match &op.request {
            Some(Request::RequestRange(range)) => check_range(rows, range)?,
            Some(Request::RequestPut(put)) => check_put(rows, put)?,
            Some(Request::RequestDeleteRange(_)) => {}
            Some(Request::RequestTxn(nested)) => {
                let path = nested_paths
                    .next()
                    .expect("the path was chosen through this branch");
                check(rows, nested, path)?;
            }
            None => return Err(ApiError::KeyNotFound.into()),
        }
    }
    Ok(())
}

/// Repeats the checks of validation, because the entry may come from another version, and an error
/// after a write would leave half of the transaction.
///
/// A negative revision does not mean "latest" here. It is refused as compacted, except for -1
/// before the first compaction.
pub(crate) fn check_range(rows: &mut dyn Rows, range: &RangeRequest) -> Result<(), Error> {
    query(range)?;
    match range.revision {
        0 => Ok(()),
        r if r > rows.revision() => Err(ApiError::FutureRevision.into()),
        r if r < rows.compacted() => Err(ApiError::Compacted.into()),
        _ => Ok(()),
    }
}

/// Ranges that a put counts for in the metrics: one if it needs the previous value.
pub(crate) fn looks_back(put: &PutRequest) -> u64 {
    u64::from(put.ignore_value || put.ignore_lease || put.prev_kv)
}

/// Checks a put against the state before the transaction. The lease comes first, because clients
/// see the order.
pub(crate) fn check_put(rows: &mut dyn Rows, put: &PutRequest) -> Result<(), Error> {
    if put.lease != 0 && !rows.lease_exists(put.lease) {
        return Err(ApiError::LeaseNotFound.into());
    }
    rows.operations().ranges += looks_back(put);
    if (put.ignore_value || put.ignore_lease) && !rows.exists(&put.key)? {
        return Err(ApiError::KeyNotFound.into());
    }
    Ok(())
}
