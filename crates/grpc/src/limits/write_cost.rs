//! What a write takes of the window, and which requests pass it.

use std::iter::Sum;

use ferrod_mvcc::{KeyRange, Views};
use ferrod_proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{Compare, RangeRequest, RequestOp, TxnRequest, request_op};

use super::connection::ResponseRoom;
use super::unsent::{Headroom, SMALL_BYTES_MAX};

/// Applying an operation counts as much as replicating so many bytes.
const OPERATION_COST_BYTES: u64 = 1 << 10;
/// The same for visiting a key of a range.
const KEY_COST_BYTES: u64 = 128;
/// Reading so many bytes of rows counts as one.
const READ_BYTES_PER_COST: u64 = 8;

/// What a write needs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct WriteCost {
    /// Its room in the window.
    pub(crate) size: u64,
    /// The part of that for visiting ranges.
    pub(crate) of_ranges: u64,
    /// At most the rows of its response.
    pub(crate) row_bytes: u64,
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
        let Reads {
            of_ranges,
            row_bytes,
        } = match request {
            Request::Put(it) => Reads::of(views, &it.key, &[], it.prev_kv),
            Request::DeleteRange(it) => Reads::of(views, &it.key, &it.range_end, it.prev_kv),
            Request::Txn(txn) => Reads::of_txn(views, txn),
            _ => Reads::default(),
        };
        Some(WriteCost {
            // So the window also bounds the responses that do not count as unsent yet.
            size: row_bytes.max(message_bytes as u64)
                + operations * OPERATION_COST_BYTES
                + of_ranges,
            of_ranges,
            row_bytes,
            // Each may come with a comparison, and with an operation of the other branch.
            decoded_bytes: operations * 3 * size_of::<RequestOp>() as u64,
            flow,
        })
    }

    /// Replaces the bound of its rows by what a read has found.
    pub(crate) fn with_rows(self, row_bytes: u64, message_bytes: usize) -> WriteCost {
        let charged = |rows: u64| rows.max(message_bytes as u64);
        WriteCost {
            size: self.size - charged(self.row_bytes) + charged(row_bytes),
            row_bytes,
            ..self
        }
    }

    /// What its response needs.
    pub(crate) fn headroom(self) -> Headroom {
        match self.row_bytes < SMALL_BYTES_MAX as u64 {
            true => Headroom::Little,
            false => Headroom::Much,
        }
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

/// What a write reads when it is applied, as the index tells now. All later writes wait for that,
/// however short its request is.
#[derive(Default)]
struct Reads {
    of_ranges: u64,
    row_bytes: u64,
}

impl Reads {
    fn of(views: &Views, key: &[u8], range_end: &[u8], reads_rows: bool) -> Reads {
        if range_end.is_empty() && !reads_rows {
            return Reads::default();
        }
        let usage = views.load().usage(KeyRange::from_request(key, range_end));
        Reads {
            of_ranges: usage.keys * KEY_COST_BYTES,
            row_bytes: if reads_rows { usage.live_bytes } else { 0 },
        }
    }

    /// The comparisons, and the dearer branch.
    fn of_txn(views: &Views, txn: &TxnRequest) -> Reads {
        use request_op::Request::{RequestDeleteRange, RequestPut, RequestRange, RequestTxn};
        let of_op = |op: &RequestOp| match &op.request {
            Some(RequestRange(it)) if !it.count_only => Reads::of_range(views, it),
            Some(RequestPut(it)) => Reads::of(views, &it.key, &[], it.prev_kv),
            Some(RequestDeleteRange(it)) => Reads::of(views, &it.key, &it.range_end, it.prev_kv),
            Some(RequestTxn(nested)) => Reads::of_txn(views, nested),
            _ => Reads::default(),
        };
        let [success, failure] =
            [&txn.success, &txn.failure].map(|ops| ops.iter().map(of_op).sum::<Reads>());
        let compared: u64 = txn
            .compare
            .iter()
            .map(|it| comparison_cost(views, it))
            .sum();
        Reads {
            of_ranges: compared + success.of_ranges.max(failure.of_ranges),
            row_bytes: success.row_bytes.max(failure.row_bytes),
        }
    }

    fn of_range(views: &Views, range: &RangeRequest) -> Reads {
        let (view, keys) = (
            views.load(),
            KeyRange::from_request(&range.key, &range.range_end),
        );
        let all = view.usage(keys);
        let returned = match range.limit {
            1.. => all.keys.min(range.limit.unsigned_abs()),
            _ => all.keys,
        };
        let filters = [
            range.min_mod_revision,
            range.max_mod_revision,
            range.min_create_revision,
            range.max_create_revision,
        ];
        let ends_at_limit = range.sort_target == 0 && filters == [0; 4];
        let bytes = if range.keys_only {
            view.key_bytes(keys)
        } else if range.revision > 0 {
            all.bytes()
        } else {
            all.live_bytes
        };
        Reads {
            of_ranges: KEY_COST_BYTES * if ends_at_limit { returned } else { all.keys },
            row_bytes: bytes.min(returned.max(1) * ResponseRoom::OneValue.bytes()),
        }
    }
}

impl Sum for Reads {
    fn sum<I: Iterator<Item = Reads>>(all: I) -> Reads {
        all.fold(Reads::default(), |sum, next| Reads {
            of_ranges: sum.of_ranges + next.of_ranges,
            row_bytes: sum.row_bytes + next.row_bytes,
        })
    }
}

fn comparison_cost(views: &Views, it: &Compare) -> u64 {
    match (it.result(), it.target(), &it.target_union) {
        // This asks whether the range is empty, which its first key decides.
        (CompareResult::Equal, CompareTarget::Create, Some(TargetUnion::CreateRevision(0)))
        | (CompareResult::Equal, CompareTarget::Version, Some(TargetUnion::Version(0))) => 0,
        (_, target, _) => {
            let reads_rows = matches!(target, CompareTarget::Value | CompareTarget::Lease);
            let reads = Reads::of(views, &it.key, &it.range_end, reads_rows);
            reads.of_ranges + reads.row_bytes / READ_BYTES_PER_COST
        }
    }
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
    fn a_range_costs_the_keys_up_to_its_limit_unless_it_is_sorted() {
        for (sort_target, keys) in [(0, 2), (2, 100)] {
            let range = RangeRequest {
                key: "a".into(),
                range_end: "b".into(),
                limit: 2,
                sort_target,
                ..RangeRequest::default()
            };
            let request = Some(request_op::Request::RequestRange(range));
            let txn = TxnRequest {
                success: vec![RequestOp { request }],
                ..TxnRequest::default()
            };
            // Any two of the rows may have nearly all of their 1,000 bytes.
            assert_eq!(size_of_txn(txn), 1000 + 1024 + keys * 128);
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
