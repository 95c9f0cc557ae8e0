//! Requests to keys that all clients share.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use ferrod_harness::Workload;
use ferrod_harness::check::Request;
use ferrod_proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use ferrod_proto::etcdserverpb::{
    Compare, DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest, request_op,
};

/// Keys that all clients share.
const KEYS: u64 = 24;

/// Reads and writes of one client.
pub(super) struct SharedKeys(pub(super) fastrand::Rng);

impl Workload for SharedKeys {
    fn next(&mut self) -> Request {
        let key = self.key();
        match self.0.u32(0..10) {
            0..4 => Request::Put(put(key)),
            4 => Request::DeleteRange(DeleteRangeRequest {
                key,
                ..Default::default()
            }),
            5 | 6 => Request::Txn(self.put_two_if_one_exists(key)),
            7 => Request::Range(all(true)),
            8 => Request::Range(all(false)),
            _ => Request::Range(RangeRequest {
                key,
                ..Default::default()
            }),
        }
    }

    /// Now and then, so that calls of different clients meet in many ways.
    fn pause(&mut self) -> Duration {
        Duration::from_micros(self.0.u64(0..3000))
    }
}

impl SharedKeys {
    fn key(&mut self) -> Bytes {
        format!("key{:02}", self.0.u64(0..KEYS)).into()
    }

    /// Reads the key if it does not exist.
    fn put_two_if_one_exists(&mut self, key: Bytes) -> TxnRequest {
        let mut other = self.key();
        if other == key {
            other = "other".into();
        }
        let op = |request| RequestOp {
            request: Some(request),
        };
        TxnRequest {
            compare: vec![Compare {
                result: CompareResult::Greater.into(),
                target: CompareTarget::Version.into(),
                key: key.clone(),
                target_union: Some(TargetUnion::Version(0)),
                ..Default::default()
            }],
            success: vec![
                op(request_op::Request::RequestPut(put(key.clone()))),
                op(request_op::Request::RequestPut(put(other))),
            ],
            failure: vec![op(request_op::Request::RequestRange(RangeRequest {
                key,
                ..Default::default()
            }))],
        }
    }
}

/// Puts a unique value, by which an unanswered write can be found in the history.
fn put(key: Bytes) -> PutRequest {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    PutRequest {
        key,
        value: format!("value{}", NEXT.fetch_add(1, Ordering::Relaxed)).into(),
        ..Default::default()
    }
}

/// Reads all shared keys.
pub(super) fn all(serializable: bool) -> RangeRequest {
    RangeRequest {
        key: "k".into(),
        range_end: "l".into(),
        serializable,
        ..Default::default()
    }
}
