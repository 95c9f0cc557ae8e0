//! What a write takes of the window, and which requests pass it.

use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{RequestOp, TxnRequest, request_op};

/// Applying an operation counts as much as replicating so many bytes.
const OPERATION_COST_BYTES: u64 = 1 << 10;

/// What a write needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct WriteCost {
    /// Its room in the window.
    pub(crate) size: u64,
    /// Its memory in addition to its message.
    pub(crate) decoded_bytes: u64,
    /// The name of its flow, if it has no key. No prefix is equal to it, because those end with a slash.
    pub(crate) flow: Option<&'static str>,
}

impl WriteCost {
    /// `None` for a request that is never queued, because an overloaded cluster may need it.
    pub(crate) fn of(request: &Request, message_bytes: usize) -> Option<WriteCost> {
        let (operations, flow) = match request {
            Request::Compaction(_) | Request::Alarm(_) | Request::DowngradeInfoSet(_) => {
                return None;
            }
            Request::Put(_) | Request::DeleteRange(_) => (1, None),
            Request::Txn(txn) => (operations(txn), None),
            Request::LeaseGrant(_) => (1, Some("grants")),
            Request::LeaseRevoke(_) => (1, Some("revocations")),
            _ => (1, Some("users")),
        };
        Some(WriteCost {
            size: message_bytes as u64 + operations * OPERATION_COST_BYTES,
            // Each may come with a comparison, and with an operation of the other branch.
            decoded_bytes: operations * 3 * size_of::<RequestOp>() as u64,
            flow,
        })
    }
}

/// The operations of the longer branch, with nested ones, or the comparisons if those are more.
fn operations(txn: &TxnRequest) -> u64 {
    let of_one = |op: &RequestOp| match &op.request {
        Some(request_op::Request::RequestTxn(nested)) => operations(nested),
        _ => 1,
    };
    let branches = [&txn.success, &txn.failure].map(|ops| ops.iter().map(of_one).sum());
    let comparisons = txn.compare.len().max(1) as u64;
    branches.into_iter().fold(comparisons, u64::max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transaction_costs_its_bytes_and_its_longer_branch() {
        let nested = TxnRequest {
            success: vec![RequestOp::default(); 2],
            failure: vec![RequestOp::default(); 3],
            ..TxnRequest::default()
        };
        let request = Some(request_op::Request::RequestTxn(nested));
        let txn = TxnRequest {
            success: vec![RequestOp { request }, RequestOp::default()],
            ..TxnRequest::default()
        };
        let cost = WriteCost::of(&Request::Txn(txn), 100).unwrap();
        assert_eq!(cost.size, 100 + 4 * 1024);
    }
}
