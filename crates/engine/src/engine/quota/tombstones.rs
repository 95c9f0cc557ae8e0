//! Counts the tombstones of a delete, and refuses one whose tombstones do not fit on the disk.
//!
//! A delete writes a row for each key, and a compaction can free the old rows only once these are
//! stored. So one that does not fit would block the way out of a full disk.

use ferrod_lease::{Lease, LeaseId};
use ferrod_mvcc::{KeyRange, View};
use ferrod_proto::Code;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{
    DeleteRangeRequest, PutRequest, RequestOp, TxnRequest, request_op,
};
use ferrod_requests::RequestError;

use crate::engine::Engine;

/// Bytes of a tombstone in the database, besides its key.
const ROW_BYTES: u64 = 40;
/// So few keys are left to the reserve, unless the disk is full. Such a lease always ends.
const FEW_KEYS: u64 = 1000;
/// The length of the keys of a lease is estimated from its first ones: a sixteenth, and at least so
/// many.
const SAMPLE_KEYS_MIN: u64 = 16;
/// What a step of a compaction needs at most.
const COMPACTION_BYTES: u64 = 2 << 20;

const REFUSAL: &str = "etcdserver: mvcc: database space exceeded: the disk is too full to record this delete; \
    compact, then delete fewer keys at a time and compact after each part, or free disk space";

/// The keys that a request may delete.
#[derive(Clone, Copy, Default)]
pub(super) struct Tombstones {
    pub(super) keys: u64,
    pub(super) key_bytes: u64,
    pub(super) is_of_lease: bool,
}

impl Tombstones {
    fn of_ranges(view: &View, ranges: &[KeyRange<'_>]) -> Tombstones {
        let sum = |of: fn(&View, KeyRange<'_>) -> u64| {
            let sum: u64 = ranges.iter().map(|range| of(view, *range)).sum();
            // Ranges may overlap.
            if ranges.len() > 1 {
                sum.min(of(view, KeyRange::ALL))
            } else {
                sum
            }
        };
        Tombstones {
            keys: sum(View::count),
            key_bytes: sum(View::key_bytes),
            is_of_lease: false,
        }
    }

    fn of_lease(lease: &Lease) -> Tombstones {
        let keys = lease.key_count() as u64;
        let sampled = (keys / 16).clamp(SAMPLE_KEYS_MIN, FEW_KEYS);
        let sample = lease.keys_from(&[]).take(sampled as usize);
        let bytes: u64 = sample.map(|key| key.len() as u64).sum();
        Tombstones {
            keys,
            key_bytes: bytes * keys / keys.clamp(1, sampled),
            is_of_lease: true,
        }
    }
}

impl Engine {
    pub(super) fn tombstones_of(&self, view: &View, request: &Request) -> Tombstones {
        match request {
            Request::DeleteRange(delete) => Tombstones::of_ranges(view, &[range_of(delete)]),
            Request::Txn(txn) => {
                let [success, failure] = [&txn.success, &txn.failure]
                    .map(|ops| Tombstones::of_ranges(view, &ranges_of(ops)));
                Tombstones {
                    keys: success.keys.max(failure.keys),
                    key_bytes: success.key_bytes.max(failure.key_bytes),
                    is_of_lease: false,
                }
            }
            Request::LeaseRevoke(revoke) => {
                let leases = self.leases.read();
                leases
                    .get(LeaseId(revoke.id))
                    .map(Tombstones::of_lease)
                    .unwrap_or_default()
            }
            _ => Tombstones::default(),
        }
    }

    /// Whether a request attaches a key to a lease that could not end with more of them.
    pub(super) fn overfills_lease(&self, view: &View, request: &Request) -> bool {
        let memory = &self.quotas().memory;
        let is_full = |lease: &Lease, key: &[u8]| {
            let keys = lease.key_count() as u64;
            // The length of this key is a cheap first guess.
            !memory.lease_has_room(keys, keys * key.len() as u64)
                && !memory.lease_has_room(keys, Tombstones::of_lease(lease).key_bytes)
        };
        let overfills = |put: &PutRequest| {
            put.lease != 0
                && (self.leases.read().get(LeaseId(put.lease)))
                    .is_some_and(|lease| is_full(lease, &put.key))
                && view.lease(&put.key) != put.lease
        };
        memory.may_have_full_lease(view)
            && match request {
                Request::Put(put) => overfills(put),
                Request::Txn(txn) => has_put(txn, &overfills),
                _ => false,
            }
    }

    pub(super) fn check_disk_for(
        &self,
        view: &View,
        tombstones: Tombstones,
    ) -> Result<(), RequestError> {
        let Tombstones {
            keys,
            key_bytes,
            is_of_lease,
        } = tombstones;
        let fits = keys == 0
            || (keys < FEW_KEYS && (is_of_lease || !self.is_majority_full()))
            || key_bytes + keys * ROW_BYTES <= self.room_for_tombstones(view)?;
        match fits {
            true => Ok(()),
            false => Err(RequestError::peer(Code::ResourceExhausted, REFUSAL)),
        }
    }

    /// Half of a majority's space, because pages may be half empty. A compaction keeps its
    /// share only while there is something to compact, so one of the two is always possible.
    fn room_for_tombstones(&self, view: &View) -> Result<u64, RequestError> {
        let own = self
            .spare_bytes()
            .map_err(|error| RequestError::backend(&error))?;
        let spare = self.state().peer_disks().spare_of_majority(
            own,
            self.is_disk_full(),
            !self.is_learner(),
        );
        let kept = match view.compacted() < view.revision() {
            true => view
                .usage(KeyRange::ALL)
                .history_bytes
                .min(COMPACTION_BYTES),
            false => 0,
        };
        Ok(spare.saturating_sub(kept) / 2)
    }
}

fn has_put(txn: &TxnRequest, matches: &impl Fn(&PutRequest) -> bool) -> bool {
    txn.success
        .iter()
        .chain(&txn.failure)
        .any(|op| match &op.request {
            Some(request_op::Request::RequestPut(put)) => matches(put),
            Some(request_op::Request::RequestTxn(nested)) => has_put(nested, matches),
            _ => false,
        })
}

fn range_of(delete: &DeleteRangeRequest) -> KeyRange<'_> {
    KeyRange::from_request(&delete.key, &delete.range_end)
}

/// The ranges that a branch of a transaction may delete.
fn ranges_of(branch: &[RequestOp]) -> Vec<KeyRange<'_>> {
    let (mut ranges, mut nested, mut next) = (Vec::new(), Vec::new(), Some(branch));
    while let Some(ops) = next {
        for op in ops {
            match &op.request {
                Some(request_op::Request::RequestDeleteRange(delete)) => {
                    ranges.push(range_of(delete))
                }
                Some(request_op::Request::RequestTxn(txn)) => {
                    nested.extend([&txn.success[..], &txn.failure[..]]);
                }
                _ => {}
            }
        }
        next = nested.pop();
    }
    ranges
}
