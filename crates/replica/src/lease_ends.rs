//! Remembers how the last dated leases have ended.
//!
//! The history does not say why a key was deleted. A client that waits at `/v2` is told whether it
//! has expired, and the lease is gone in both cases, because one without keys is revoked at once.

use std::collections::{HashMap, VecDeque};

use ferrod_lease::{LeaseId, dated};
use ferrod_store::{ApplyResult, Effect};

/// Limit of the leases. etcd remembers 1000 events.
const ENDS_MAX: usize = 50_000;

/// The last dated leases that have ended.
#[derive(Default)]
pub(crate) struct LeaseEnds {
    /// The revision that has deleted the keys of each; `None` if it had none.
    revisions: HashMap<LeaseId, Option<i64>>,
    order: VecDeque<LeaseId>,
}

impl LeaseEnds {
    /// The dated lease that an entry has ended, with the revision that has deleted its keys.
    pub(crate) fn end_in(applied: &ApplyResult) -> Option<(LeaseId, Option<i64>)> {
        let Some(Effect::Revoked(id)) = applied.effect else {
            return None;
        };
        let changes = applied.changes.as_ref();
        let changes = changes.filter(|changes| !changes.list.is_empty());
        dated::is_dated(id).then_some((id, changes.map(|changes| changes.revision)))
    }

    pub(crate) fn add(&mut self, id: LeaseId, revision: Option<i64>) {
        if self.order.len() == ENDS_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.revisions.remove(&oldest);
        }
        self.revisions.insert(id, revision);
        self.order.push_back(id);
    }

    /// Whether the end of a lease was the change of this revision; `None` if that is not known.
    pub(crate) fn was_at(&self, id: LeaseId, revision: i64) -> Option<bool> {
        self.revisions.get(&id).map(|end| *end == Some(revision))
    }
}
