//! The history of keys that are written through `/v2` and `/kv`, whose clients cannot compact.
//!
//! When their writes bring the store near its quota, the member that receives them compacts for
//! them (`member/upkeep/http_compaction.rs`). A compaction is for all keys. So it ends before the
//! first revision that supersedes a version of any other key. Rows do not say how they were
//! written, so members keep the names of these keys.

mod names;

use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use ferrod_proto::etcdserverpb::request_op::Request;
use ferrod_proto::etcdserverpb::{AlarmType, DeleteRangeRequest, RequestOp, TxnRequest};
use parking_lot::Mutex;
use tokio::sync::Notify;

use ferrod_engine::{Engine, WrittenKeys};
pub(crate) use names::HttpNames;

/// What the writers share with the task that compacts.
#[derive(Default)]
pub(crate) struct HttpHistory {
    pub(crate) names: Mutex<HttpNames>,
    /// Asks the task for a round, in which it looks whether a compaction is due.
    pub(crate) wanted: Notify,
    /// The largest cost of a write that has asked since the last round.
    pub(crate) needed_bytes: AtomicU64,
    pub(crate) round_ended: Notify,
}

/// How much of the quota is in use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fill {
    /// Less than three quarters.
    Low,
    /// It is time to compact.
    High,
    /// Seven eighths or more. Writers wait for the compaction.
    Urgent,
}

impl Fill {
    pub(crate) fn of(used_bytes: u64, quota_bytes: u64) -> Fill {
        match used_bytes {
            used if used >= quota_bytes / 8 * 7 => Fill::Urgent,
            used if used >= quota_bytes / 4 * 3 => Fill::High,
            _ => Fill::Low,
        }
    }
}

/// A transaction that changes nothing and needs no space, but the right to write this key.
pub(crate) fn probe_of_right(key: Bytes) -> TxnRequest {
    let delete = DeleteRangeRequest {
        key,
        ..DeleteRangeRequest::default()
    };
    TxnRequest {
        failure: vec![RequestOp {
            request: Some(Request::RequestDeleteRange(delete)),
        }],
        ..TxnRequest::default()
    }
}

impl HttpHistory {
    /// Notes that keys are written through HTTP.
    pub(crate) fn note(&self, written: &[WrittenKeys]) {
        let mut names = self.names.lock();
        for written in written {
            match written {
                WrittenKeys::One(key) => names.add_key(key),
                WrittenKeys::Prefix(prefix) => names.add_prefix(prefix),
            }
        }
    }

    /// How full the store is with a write of this cost. Without a cost or a quota, there is room.
    pub(crate) fn fill(engine: &Engine, cost: u64) -> Fill {
        let Some(quota) = engine.limits.quota_bytes.filter(|_| cost > 0) else {
            return Fill::Low;
        };
        if engine.cluster.is_raised(AlarmType::Nospace) {
            return Fill::Urgent;
        }
        let used = engine.backend_sizes().map_or(0, |sizes| sizes.used_bytes);
        Fill::of(used + cost, quota)
    }

    /// Asks for a compaction if a write of this cost brings the store near its quota, and waits for
    /// it if there is little room left. The write is refused later if there is none.
    pub(crate) async fn make_room(&self, engine: &Engine, cost: u64) {
        // The first round that ends may have begun before this write.
        for _ in 0..2 {
            let fill = HttpHistory::fill(engine, cost);
            if fill == Fill::Low {
                return;
            }
            let ended = self.round_ended.notified();
            self.needed_bytes.fetch_max(cost, Ordering::Relaxed);
            self.wanted.notify_one();
            let patience = engine.limits.request_timeout;
            if fill == Fill::High || tokio::time::timeout(patience, ended).await.is_err() {
                return;
            }
        }
    }
}
