//! Transactions with ranges, in a cluster of version 3.5 or 3.6.
//!
//! In these versions of etcd, only the member whose client waits looks at the ranges on the top level
//! of a transaction. If one of them is forbidden, or its revision is compacted or in the future, that
//! member refuses the transaction, and all others write. A ferrod always does what the others do.

use ferrod_auth::AuthInfo;
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{RequestOp, TxnRequest, request_op};

use super::Store;
use crate::{ApplyResult, Error, Recipient};

impl Store {
    /// Returns the transaction that the other members apply, if that is not this one.
    pub(super) fn without_ranges(&self, request: &Request) -> Option<Request> {
        let Request::Txn(txn) = request else {
            return None;
        };
        let is_range =
            |op: &RequestOp| matches!(op.request, Some(request_op::Request::RequestRange(_)));
        let differs = self.follows_etcd()
            && self.cluster.ignores_ranges_in_txns()
            && txn.success.iter().chain(&txn.failure).any(is_range);
        let others = |ops: &[RequestOp]| ops.iter().filter(|op| !is_range(op)).cloned().collect();
        differs.then(|| {
            Request::Txn(TxnRequest {
                compare: txn.compare.clone(),
                success: others(&txn.success),
                failure: others(&txn.failure),
            })
        })
    }

    /// Applies the `whole` transaction, or if that is refused, only its `writes`. If they change
    /// anything, neither a response nor the refusal would be true, so the client gets the error that
    /// leaves the outcome open.
    pub(super) fn txn_as_in_3_6(
        &mut self,
        by: &AuthInfo,
        whole: Request,
        writes: Request,
        recipient: Recipient,
    ) -> Result<ApplyResult, Error> {
        let first = self.apply_request(by, whole, recipient)?;
        if first.answer.is_ok() {
            return Ok(first);
        }
        let second = self.apply_request(by, writes, Recipient::Absent)?;
        if second.changes.is_none() {
            return Ok(first);
        }
        Ok(ApplyResult {
            answer: Err(ApiError::Timeout),
            ..second
        })
    }
}
