//! The bytes that a request counts against the quota, and whether a transaction only reads.
//!
//! Source: etcd's quota rules. A put counts 256 bytes plus its key and value, a lease 64 bytes, and
//! a transaction as much as its more expensive branch.

use ferrod_proto::etcdserverpb::{PutRequest, RequestOp, TxnRequest, request_op::Request};

const PUT_OVERHEAD_BYTES: u64 = 256;

/// Bytes that a lease counts for.
pub const LEASE_COST_BYTES: u64 = 64;

/// Bytes that a put counts for.
pub fn put_cost(request: &PutRequest) -> u64 {
    PUT_OVERHEAD_BYTES + request.key.len() as u64 + request.value.len() as u64
}

/// Bytes that a transaction counts for: those of its more expensive branch, including nested
/// transactions. Zero if it puts nothing.
pub fn txn_cost(request: &TxnRequest) -> u64 {
    branch_cost(&request.success).max(branch_cost(&request.failure))
}

fn branch_cost(ops: &[RequestOp]) -> u64 {
    ops.iter()
        .map(|op| match &op.request {
            Some(Request::RequestPut(put)) => put_cost(put),
            Some(Request::RequestTxn(nested)) => txn_cost(nested),
            _ => 0,
        })
        .sum()
}

/// How a transaction is executed. Only one that may write goes through the log, so that a user
/// who may only read cannot make all members work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TxnKind {
    /// Through the log.
    Write,
    /// On the local state, after waiting for a read index.
    LinearizableRead,
    /// Immediately, on the local state. A transaction without operations is of this kind.
    SerializableRead,
}

/// Determines how a transaction must be executed.
pub fn txn_kind(request: &TxnRequest) -> TxnKind {
    let mut kind = TxnKind::SerializableRead;
    for op in request.success.iter().chain(&request.failure) {
        match &op.request {
            Some(Request::RequestRange(range)) if range.serializable => {}
            Some(Request::RequestRange(_)) => kind = TxnKind::LinearizableRead,
            // etcd sends it through the log, whatever its ranges ask for.
            Some(Request::RequestTxn(nested)) if txn_kind(nested) != TxnKind::Write => {
                kind = TxnKind::LinearizableRead;
            }
            _ => return TxnKind::Write,
        }
    }
    kind
}
