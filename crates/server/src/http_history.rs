//! The history of keys that are written through `/v2` and `/kv`, whose clients cannot compact.
//!
//! When their writes bring the store near a quota, the member that receives them compacts for
//! them (`member/upkeep/http_compaction.rs`). A compaction is for all keys. So it ends before the
//! first revision that supersedes a version of any other key. Rows do not say how they were
//! written, so members keep the names of these keys.

mod names;
mod need;

use std::collections::BTreeMap;

use bytes::Bytes;
use ferrod_proto::etcdserverpb::request_op::Request;
use ferrod_proto::etcdserverpb::{DeleteRangeRequest, RequestOp, TxnRequest};
use parking_lot::Mutex;
use tokio::sync::Notify;

use ferrod_engine::internal::Quota;
use ferrod_engine::{Engine, WrittenKeys};
pub(crate) use names::HttpNames;
pub(crate) use need::{Fill, Need};

/// What the writers share with the task that compacts.
#[derive(Default)]
pub(crate) struct HttpHistory {
    pub(crate) names: Mutex<HttpNames>,
    /// Asks the task for a round, in which it looks whether a compaction is due.
    pub(crate) wanted: Notify,
    /// For each quota, the tightest need of the writes that have asked since the last round.
    pub(crate) needs: Mutex<BTreeMap<Option<Quota>, Need>>,
    pub(crate) round_ended: Notify,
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

    fn note_need(&self, need: &Need) {
        let room = |need: &Need| need.limit_bytes.saturating_sub(need.bytes);
        let mut needs = self.needs.lock();
        if needs
            .get(&need.quota)
            .is_none_or(|known| room(need) < room(known))
        {
            needs.insert(need.quota.clone(), need.clone());
        }
    }

    /// Asks for a compaction if a write brings the store near a quota, and waits for
    /// it if there is little room left. The write is refused later if there is none.
    pub(crate) async fn make_room(&self, engine: &Engine, need: &Need) {
        // The first round that ends may have begun before this write.
        for _ in 0..2 {
            let fill = need.urgency(engine);
            if fill == Fill::Low {
                return;
            }
            let ended = self.round_ended.notified();
            self.note_need(need);
            self.wanted.notify_one();
            let patience = engine.limits.request_timeout;
            if fill == Fill::High || tokio::time::timeout(patience, ended).await.is_err() {
                return;
            }
        }
    }
}
