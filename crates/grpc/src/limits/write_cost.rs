//! What a write takes of the window, and which requests pass it.

use ferrod_mvcc::{KeyRange, Views};
use ferrod_proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{Compare, RequestOp, TxnRequest, request_op};

/// Applying an operation counts as much as replicating so many bytes.
const OPERATION_COST_BYTES: u64 = 1 << 10;
/// The same for visiting a key of a range.
const KEY_COST_BYTES: u64 = 128;
/// Reading so many bytes of rows counts as one.
const READ_BYTES_PER_COST: u64 = 8;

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
    pub(crate) fn of(request: &Request, message_bytes: usize, views: &Views) -> Option<WriteCost> {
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
        let of_ranges = match request {
            Request::DeleteRange(it) => range_cost(views, &it.key, &it.range_end, it.prev_kv),
            Request::Txn(txn) => ranges_cost(views, txn),
            _ => 0,
        };
        Some(WriteCost {
            size: message_bytes as u64 + operations * OPERATION_COST_BYTES + of_ranges,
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

/// The cost of the ranges that a transaction compares, and those of its dearer branch.
fn ranges_cost(views: &Views, txn: &TxnRequest) -> u64 {
    use request_op::Request::{RequestDeleteRange, RequestRange, RequestTxn};
    let of_op = |op: &RequestOp| match &op.request {
        Some(RequestRange(it)) if it.count_only || (it.limit == 1 && it.sort_target == 0) => 0,
        Some(RequestRange(it)) => range_cost(views, &it.key, &it.range_end, !it.keys_only),
        Some(RequestDeleteRange(it)) => range_cost(views, &it.key, &it.range_end, it.prev_kv),
        Some(RequestTxn(nested)) => ranges_cost(views, nested),
        _ => 0,
    };
    let of_compare = |it: &Compare| match (it.result(), it.target(), &it.target_union) {
        // This asks whether the range is empty, which its first key decides.
        (CompareResult::Equal, CompareTarget::Create, Some(TargetUnion::CreateRevision(0)))
        | (CompareResult::Equal, CompareTarget::Version, Some(TargetUnion::Version(0))) => 0,
        (_, target, _) => range_cost(
            views,
            &it.key,
            &it.range_end,
            matches!(target, CompareTarget::Value | CompareTarget::Lease),
        ),
    };
    let [success, failure] =
        [&txn.success, &txn.failure].map(|ops| ops.iter().map(of_op).sum::<u64>());
    txn.compare.iter().map(of_compare).sum::<u64>() + success.max(failure)
}

/// All later writes wait while a range is visited, however short its request is.
fn range_cost(views: &Views, key: &[u8], range_end: &[u8], reads_rows: bool) -> u64 {
    if range_end.is_empty() {
        return 0;
    }
    let usage = views.load().usage(KeyRange::from_request(key, range_end));
    let read_bytes = if reads_rows { usage.live_bytes } else { 0 };
    usage.keys * KEY_COST_BYTES + read_bytes / READ_BYTES_PER_COST
}

#[cfg(test)]
mod tests {
    use ferrod_mvcc::backend::Memory;
    use ferrod_mvcc::{EntryId, KeySpace, KeySpaceOptions};

    use super::*;

    /// In a store with 100 keys.
    fn size_of_txn(txn: TxnRequest) -> u64 {
        let backend = std::sync::Arc::new(Memory::new());
        let mut space = KeySpace::load(backend, KeySpaceOptions::default())
            .unwrap()
            .0;
        let mut write = space.write();
        (0..100).for_each(|number| write.put(&[b'a', number], b"", 0));
        write.commit();
        space.publish(EntryId::default());
        WriteCost::of(&Request::Txn(txn), 100, &space.views())
            .unwrap()
            .size
    }

    #[test]
    fn a_comparison_costs_the_keys_that_it_may_visit() {
        for (version, keys) in [(0, 0), (1, 100)] {
            let compare = vec![Compare {
                key: "a".into(),
                range_end: "b".into(),
                target_union: Some(TargetUnion::Version(version)),
                ..Compare::default()
            }];
            let txn = TxnRequest {
                compare,
                ..TxnRequest::default()
            };
            assert_eq!(size_of_txn(txn), 100 + 1024 + keys * 128);
        }
    }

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
        assert_eq!(size_of_txn(txn), 100 + 4 * 1024);
    }
}
