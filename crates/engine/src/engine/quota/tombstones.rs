//! Refuses a delete whose tombstones do not fit on the disk.
//!
//! A delete writes a row for each key, and a compaction can free the old rows only once these are
//! stored. So one that does not fit would block the way out of a full disk.

use std::ops::ControlFlow;

use ferrod_lease::LeaseId;
use ferrod_mvcc::{KeyRange, View};
use ferrod_proto::Code;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{DeleteRangeRequest, RequestOp, request_op};
use ferrod_requests::RequestError;

use crate::engine::Engine;

/// Bytes of a tombstone in the database, besides its key.
const ROW_BYTES: u64 = 40;
/// So few keys are left to the reserve, unless the disk is full. Such a lease always ends.
const FEW_KEYS: u64 = 1000;
/// What a step of a compaction needs at most.
const COMPACTION_BYTES: u64 = 2 << 20;

const REFUSAL: &str = "etcdserver: mvcc: database space exceeded: the disk is too full to record this delete; \
    compact, then delete fewer keys at a time and compact after each part, or free disk space";

impl Engine {
    /// Checks any request before it is proposed.
    pub(in crate::engine) fn check_tombstones(
        &self,
        request: &Request,
    ) -> Result<(), RequestError> {
        let fits = match request {
            Request::DeleteRange(delete) => self.ranges_fit(&[range_of(delete)])?,
            Request::Txn(txn) => {
                self.ranges_fit(&ranges_of(&txn.success))?
                    && self.ranges_fit(&ranges_of(&txn.failure))?
            }
            Request::LeaseRevoke(revoke) => self.lease_fits(LeaseId(revoke.id))?,
            _ => true,
        };
        match fits {
            true => Ok(()),
            false => Err(RequestError::peer(Code::ResourceExhausted, REFUSAL)),
        }
    }

    fn ranges_fit(&self, ranges: &[KeyRange<'_>]) -> Result<bool, RequestError> {
        if ranges.is_empty() {
            return Ok(true);
        }
        let view = self.views.load();
        let keys: u64 = ranges.iter().map(|range| view.count(*range)).sum();
        if keys == 0 || (keys < FEW_KEYS && !self.is_disk_full()) {
            return Ok(true);
        }
        // Ranges may overlap.
        let all = view.usage(KeyRange::ALL);
        let most = all.live_bytes + all.keys * ROW_BYTES;
        let bytes: u64 = ranges
            .iter()
            .map(|range| tombstone_bytes(&view, *range))
            .sum();
        Ok(bytes.min(most) <= self.room_for_tombstones(&view)?)
    }

    fn lease_fits(&self, id: LeaseId) -> Result<bool, RequestError> {
        let bytes = match self.leases.read().get(id) {
            Some(lease) if lease.key_count() as u64 >= FEW_KEYS => {
                let sample = lease.keys_from(&[]).take(FEW_KEYS as usize);
                let bytes: u64 = sample.map(|key| key.len() as u64 + ROW_BYTES).sum();
                bytes / FEW_KEYS * lease.key_count() as u64
            }
            _ => return Ok(true),
        };
        Ok(bytes <= self.room_for_tombstones(&self.views.load())?)
    }

    /// Half of the space that is left, because pages may be half empty. A compaction keeps its
    /// share only while there is something to compact, so one of the two is always possible.
    fn room_for_tombstones(&self, view: &View) -> Result<u64, RequestError> {
        let spare = self.backend.spare_bytes();
        let spare = spare.map_err(|error| RequestError::backend(&error))?;
        let kept = match view.compacted() < view.revision() {
            true => view
                .usage(KeyRange::ALL)
                .history_bytes
                .min(COMPACTION_BYTES),
            false => 0,
        };
        Ok((spare.saturating_sub(kept) / 2).saturating_sub(self.views.unflushed_bytes() as u64))
    }
}

/// An estimate from the first keys of the range, because this thread serves other clients too.
fn tombstone_bytes(view: &View, range: KeyRange<'_>) -> u64 {
    let (mut keys, mut bytes) = (0, 0);
    view.key_lengths(range, &mut |len| {
        keys += 1;
        bytes += len as u64 + ROW_BYTES;
        match keys < FEW_KEYS {
            true => ControlFlow::Continue(()),
            false => ControlFlow::Break(()),
        }
    });
    bytes / keys.max(1) * view.count(range)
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
