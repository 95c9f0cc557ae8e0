//! What a request may add to each quota, whichever of its branches run.

use std::collections::BTreeMap;

use bytes::Bytes;
use ferrod_proto::etcdserverpb::request_op::Request;
use ferrod_proto::etcdserverpb::{PutRequest, RequestOp, TxnRequest};

/// Something that has a limit.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Quota {
    /// The rows below a prefix.
    Prefix(Bytes),
    /// All keys and leases in memory.
    Memory,
}

/// A request fits if the usage plus `bytes` is at most `limit_bytes`.
#[derive(Debug, Clone)]
pub struct QuotaNeed {
    /// Whose usage counts.
    pub quota: Quota,
    /// What the request adds.
    pub bytes: u64,
    /// The limit for this request.
    pub limit_bytes: u64,
}

/// What a put does to its key.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Change {
    /// It adds a few bytes at most, as when Kubernetes marks an object for deletion.
    Mark,
    /// It makes the row a little longer, as the last status of a pod does.
    Rewrite,
    Update,
    Create,
}

/// The demand for each quota that a request touches.
#[derive(Default)]
pub(super) struct Demands(BTreeMap<Quota, Demand>);

#[derive(Clone, Copy)]
struct Demand {
    limit: u64,
    /// Of the most expensive path through the request.
    bytes: u64,
    /// Of the most expensive one that creates a key.
    creating_bytes: Option<u64>,
    largest: Change,
}

impl Demands {
    pub(super) fn of_txn(
        txn: &TxnRequest,
        add_put: &impl Fn(&PutRequest, &mut Demands),
    ) -> Demands {
        let success = Demands::of_branch(&txn.success, add_put);
        success.merged(Demands::of_branch(&txn.failure, add_put), Demand::or)
    }

    fn of_branch(ops: &[RequestOp], add_put: &impl Fn(&PutRequest, &mut Demands)) -> Demands {
        let mut demands = Demands::default();
        for op in ops {
            match &op.request {
                Some(Request::RequestPut(put)) => add_put(put, &mut demands),
                Some(Request::RequestTxn(nested)) => {
                    demands = demands.merged(Demands::of_txn(nested, add_put), Demand::and);
                }
                _ => {}
            }
        }
        demands
    }

    pub(super) fn add(&mut self, quota: Quota, limit: u64, bytes: u64, change: Change) {
        let creating_bytes = (change == Change::Create).then_some(bytes);
        self.insert(
            quota,
            Demand {
                limit,
                bytes,
                creating_bytes,
                largest: change,
            },
            Demand::and,
        );
    }

    /// `used_bytes` is called with each quota, its limit, and the largest change.
    pub(super) fn first_exceeded(
        self,
        used_bytes: impl Fn(&Quota, u64, Change) -> u64,
    ) -> Option<Quota> {
        self.0.into_iter().find_map(|(quota, demand)| {
            let (bytes, limit) = demand.tightest();
            (used_bytes(&quota, demand.limit, demand.largest) + bytes > limit).then_some(quota)
        })
    }

    pub(super) fn into_needs(self) -> impl Iterator<Item = QuotaNeed> {
        self.0.into_iter().map(|(quota, demand)| {
            let (bytes, limit_bytes) = demand.tightest();
            QuotaNeed {
                quota,
                bytes,
                limit_bytes,
            }
        })
    }

    /// Moves the smaller into the larger, so that deep nesting does not multiply the work.
    fn merged(mut self, other: Demands, combine: fn(Demand, Demand) -> Demand) -> Demands {
        if self.0.len() < other.0.len() {
            return other.merged(self, combine);
        }
        for (quota, demand) in other.0 {
            self.insert(quota, demand, combine);
        }
        self
    }

    fn insert(&mut self, quota: Quota, demand: Demand, combine: fn(Demand, Demand) -> Demand) {
        let entry = self.0.entry(quota);
        entry
            .and_modify(|known| *known = combine(*known, demand))
            .or_insert(demand);
    }
}

impl Demand {
    fn and(self, other: Demand) -> Demand {
        let creating_here = self.creating_bytes.map(|bytes| bytes + other.bytes);
        let creating_there = other.creating_bytes.map(|bytes| bytes + self.bytes);
        Demand {
            bytes: self.bytes + other.bytes,
            creating_bytes: creating_here.max(creating_there),
            largest: self.largest.max(other.largest),
            ..self
        }
    }

    fn or(self, other: Demand) -> Demand {
        Demand {
            bytes: self.bytes.max(other.bytes),
            creating_bytes: self.creating_bytes.max(other.creating_bytes),
            largest: self.largest.max(other.largest),
            ..self
        }
    }

    /// The bytes and the limit of the path that is refused first. The last tenth is for updates.
    fn tightest(self) -> (u64, u64) {
        let reserve = self.limit / 10;
        match self.creating_bytes {
            Some(bytes) if bytes + reserve >= self.bytes => (bytes, self.limit - reserve),
            _ => (self.bytes, self.limit),
        }
    }
}
