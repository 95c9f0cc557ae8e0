//! Lease renewal and expiry on the leader.
//!
//! Only the leader has deadlines. When a new leader has applied all entries of earlier terms, it
//! gives each lease its full time again, or the remaining time that was recorded last. When it
//! loses the leadership, it drops all deadlines immediately.

mod unapplied;

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use ferrod_env::{Clock, Mutant, mutated};
use ferrod_lease::{
    Checkpoint, CheckpointId, Deadlines, ExpiryOptions, Grant, LeaseId, Renewal, Ttl, dated,
};
use ferrod_node::{Entry, EntryKind, LogIndex, Role, SoftState, Term};
use ferrod_store::internal::granted_or_revoked;
use ferrod_store::{ApplyResult, Effect, SharedLeases};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use crate::lease_ends::LeaseEnds;
use unapplied::UnappliedEntries;

/// Number of leases that a new leader loads at a time.
const LOAD_SLICE: usize = 10_000;

/// The result of a keep-alive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeepAliveResult {
    /// The lease was renewed, and has this time to live in seconds.
    Renewed(i64),
    /// The lease does not exist.
    Unknown,
    /// The lease has expired, and will be revoked in a moment.
    Expired,
    /// This member does not lead.
    NotLeader,
}

/// Lease renewal and expiry on the leader.
pub struct Lessor {
    leases: SharedLeases,
    /// The election timeout, which a new leader adds to the time of each lease.
    extension: Duration,
    options: ExpiryOptions,
    /// The shortest time to live, in seconds.
    ttl_min: i64,
    phase: Mutex<LeaderPhase>,
    /// Signals that a lease was removed, or the leadership has changed.
    revoked: Notify,
    /// Tells the time of day for dated leases.
    clock: Option<Arc<dyn Clock>>,
    ends: Mutex<LeaseEnds>,
    unapplied: Mutex<UnappliedEntries>,
}

/// Whether this member leads, and has deadlines.
enum LeaderPhase {
    Following,
    /// This member leads, but has not applied all entries of earlier terms.
    Elected(Term),
    Leading {
        term: Term,
        deadlines: Box<Deadlines>,
        load: Load,
    },
}

enum Load {
    From(Option<LeaseId>),
    Complete,
}

impl Lessor {
    /// For a member that does not lead yet. A new leader adds `extension` to the time of each
    /// lease.
    #[must_use]
    pub fn new(leases: SharedLeases, extension: Duration, options: ExpiryOptions) -> Lessor {
        let phase = Mutex::new(LeaderPhase::Following);
        Lessor {
            leases,
            extension,
            options,
            ttl_min: 0,
            phase,
            revoked: Notify::new(),
            clock: None,
            ends: Mutex::default(),
            unapplied: Mutex::default(),
        }
    }

    /// Lets [`dated`](ferrod_lease::dated) leases keep their ends by this clock's time of day.
    #[must_use]
    pub fn with_dates(self, clock: Arc<dyn Clock>) -> Lessor {
        let clock = Some(clock);
        Lessor { clock, ..self }
    }

    /// Gives each lease at least so many seconds. The grants of an etcd contain the time that the
    /// client has asked for, and each member raises it to its own minimum.
    #[must_use]
    pub fn with_ttl_min(self, ttl_min: i64) -> Lessor {
        Lessor { ttl_min, ..self }
    }

    /// The time to live of a lease that is stored with this one.
    pub fn ttl_of(&self, id: LeaseId, stored: Ttl) -> Ttl {
        // Only a ferrod grants these, and all leaders must read their stamps with the same time.
        if dated::is_dated(id) {
            return stored;
        }
        Ttl::new(stored.seconds(), self.ttl_min).unwrap_or(Ttl::MAX)
    }

    fn raised(&self, grant: Grant) -> Grant {
        let ttl = self.ttl_of(grant.id, grant.ttl);
        Grant { ttl, ..grant }
    }

    fn wall(&self) -> Option<Duration> {
        self.clock.as_ref()?.wall().duration_since(UNIX_EPOCH).ok()
    }

    /// Remembers the revision at which an entry has ended a dated lease, if it has.
    pub(crate) fn note_end(&self, applied: &ApplyResult) {
        if let Some((id, revision)) = LeaseEnds::end_in(applied) {
            self.ends.lock().add(id, revision);
        }
    }

    /// Whether the end of a dated lease has deleted keys at this revision. `None` if it has not
    /// ended lately, while this member ran.
    pub fn has_ended_at(&self, id: LeaseId, revision: i64) -> Option<bool> {
        self.ends.lock().was_at(id, revision)
    }

    /// This member leads, and appends these entries to its log.
    pub(crate) fn appending(&self, entries: &[Entry]) {
        for entry in entries
            .iter()
            .filter(|entry| entry.kind == EntryKind::Normal)
        {
            if let Some(id) = granted_or_revoked(&entry.payload) {
                self.unapplied.lock().push(id, entry.index);
            }
        }
    }

    /// The view has all entries up to this one.
    pub(crate) fn published(&self, index: LogIndex) {
        self.unapplied.lock().forget_up_to(index);
    }

    /// The last entry of this leader's term up to `committed` that may grant or revoke a lease, if
    /// it is not published yet.
    #[doc(hidden)]
    pub fn unapplied_entry(&self, id: LeaseId, committed: LogIndex) -> Option<LogIndex> {
        self.unapplied.lock().last(id, committed)
    }

    /// Reports the leader. Call this in order with the entries.
    pub fn role_changed(&self, state: &SoftState) {
        let mut phase = self.phase.lock();
        let leads = matches!(*phase, LeaderPhase::Leading { .. });
        if leads && mutated(Mutant::LeaseRevokedByDeposedLeader) {
            return;
        }
        *phase = match state.role {
            Role::Leader => LeaderPhase::Elected(state.term),
            _ => LeaderPhase::Following,
        };
        drop(phase);
        self.revoked.notify_waiters();
    }

    /// Reports that the first entry of a term was applied, and with it all entries of earlier
    /// terms.
    pub fn term_began(&self, began: Term, now: Duration) {
        let mut phase = self.phase.lock();
        if matches!(*phase, LeaderPhase::Elected(term) if term == began) {
            let count = self.leases.read().len();
            let deadlines = Deadlines::promote(count, now, self.extension, self.options);
            let deadlines = Box::new(match self.wall() {
                Some(wall) => deadlines.with_dates(wall),
                None => deadlines,
            });
            *phase = LeaderPhase::Leading {
                term: began,
                deadlines,
                load: Load::From(None),
            };
        }
    }

    /// An entry with this effect was applied.
    pub fn on_applied(&self, effect: &Effect, now: Duration) {
        if let LeaderPhase::Leading { deadlines, .. } = &mut *self.phase.lock() {
            match effect {
                Effect::Granted(id, ttl) => deadlines.grant(*id, self.ttl_of(*id, *ttl), now),
                Effect::Revoked(id) => deadlines.revoke(*id),
                Effect::Checkpointed(all) => {
                    let cleared = all.iter().filter(|(_, remaining)| remaining.is_none());
                    cleared.for_each(|(id, _)| deadlines.unstamp(*id));
                }
                Effect::AlarmRaised(_)
                | Effect::AlarmCleared(_)
                | Effect::Cluster
                | Effect::Auth(_) => {}
            }
        }
        if matches!(effect, Effect::Revoked(_)) {
            self.revoked.notify_waiters();
        }
    }

    /// The term in which this member leads and has applied all entries of earlier terms; `None` if
    /// it does not.
    pub fn leading(&self) -> Option<Term> {
        match &*self.phase.lock() {
            LeaderPhase::Leading { term, .. } => Some(*term),
            LeaderPhase::Following | LeaderPhase::Elected(_) => None,
        }
    }

    /// Renews a lease. Before the caller answers the client, it must confirm the leadership, and
    /// clear the recorded remaining time through the log, if there is one.
    pub fn renew(&self, id: LeaseId, now: Duration) -> (KeepAliveResult, Option<CheckpointId>) {
        let LeaderPhase::Leading {
            deadlines, load, ..
        } = &mut *self.phase.lock()
        else {
            return (KeepAliveResult::NotLeader, None);
        };
        let renewal = match deadlines.renew(id, now) {
            Renewal::Unknown if !matches!(load, Load::Complete) => {
                self.load_one(deadlines, id);
                deadlines.renew(id, now)
            }
            renewal => renewal,
        };
        match renewal {
            Renewal::Renewed { ttl, checkpoint } => {
                let checkpoint = checkpoint.filter(|_| !mutated(Mutant::LeaseCheckpointKept));
                (KeepAliveResult::Renewed(ttl.seconds()), checkpoint)
            }
            Renewal::Expired => (KeepAliveResult::Expired, None),
            Renewal::Unknown => (KeepAliveResult::Unknown, None),
        }
    }

    /// The recorded remaining time of these leases was cleared by the leader of this term.
    pub fn cleared(&self, in_term: Term, leases: &[(LeaseId, CheckpointId)]) {
        if let LeaderPhase::Leading {
            term, deadlines, ..
        } = &mut *self.phase.lock()
            && *term == in_term
        {
            for (id, recording) in leases {
                deadlines.cleared(*id, *recording);
            }
        }
    }

    /// Passes up to `max` leases whose remaining time should be recorded to `offer`, which proposes
    /// them. No lease is renewed meanwhile, so a renewal can never be followed by an older record.
    /// Returns the number of leases.
    pub fn record(
        &self,
        now: Duration,
        max: usize,
        offer: impl FnOnce(Term, Vec<Checkpoint>),
    ) -> usize {
        self.record_at(now, self.wall(), max, offer)
    }

    /// As [`Lessor::record`], but the stamps of dated leases stay due. An etcd that leads would take
    /// them for the remaining time.
    pub fn record_without_stamps(
        &self,
        now: Duration,
        max: usize,
        offer: impl FnOnce(Term, Vec<Checkpoint>),
    ) -> usize {
        self.record_at(now, None, max, offer)
    }

    fn record_at(
        &self,
        now: Duration,
        wall: Option<Duration>,
        max: usize,
        offer: impl FnOnce(Term, Vec<Checkpoint>),
    ) -> usize {
        let LeaderPhase::Leading {
            term, deadlines, ..
        } = &mut *self.phase.lock()
        else {
            return 0;
        };
        let mut due = deadlines.checkpoints_due(now, max);
        if let Some(wall) = wall {
            due.extend(deadlines.stamps_due(now, wall, max - due.len()));
        }
        let count = due.len();
        if count > 0 {
            offer(*term, due);
        }
        count
    }

    /// The remaining time of a lease in whole seconds; `None` if it does not exist or this member
    /// does not lead.
    pub fn remaining(&self, id: LeaseId, now: Duration) -> Option<i64> {
        let LeaderPhase::Leading {
            deadlines, load, ..
        } = &mut *self.phase.lock()
        else {
            return None;
        };
        // Once all are loaded, an unknown lease is just being granted. Loading it would count its
        // time from the beginning of the leadership.
        if !matches!(load, Load::Complete) {
            self.load_one(deadlines, id);
        }
        deadlines.remaining(id, now)
    }

    /// All leases by their deadline, if this member leads.
    pub fn by_deadline(&self) -> Option<Vec<LeaseId>> {
        let mut phase = self.phase.lock();
        let mut all = loop {
            match &mut *phase {
                LeaderPhase::Leading {
                    deadlines,
                    load: Load::Complete,
                    ..
                } => break deadlines.unsorted(),
                LeaderPhase::Leading {
                    deadlines, load, ..
                } => self.load_slice(deadlines, load),
                LeaderPhase::Following | LeaderPhase::Elected(_) => return None,
            }
            // Renewals need the lock too.
            MutexGuard::bump(&mut phase);
        };
        drop(phase);
        all.sort_unstable();
        Some(all.into_iter().map(|(_, id)| id).collect())
    }

    /// Whether this member leads, and may have leases to load, revoke or record.
    #[doc(hidden)]
    pub fn may_have_work(&self, now: Duration) -> bool {
        match &*self.phase.lock() {
            LeaderPhase::Leading {
                deadlines, load, ..
            } => matches!(load, Load::From(_)) || deadlines.may_be_due(now),
            LeaderPhase::Following | LeaderPhase::Elected(_) => false,
        }
    }

    /// Expired leases, with the term in which this member may revoke them. Loads the next leases
    /// first, if necessary.
    pub fn expired(&self, now: Duration, max: usize) -> Option<(Term, Vec<LeaseId>)> {
        let LeaderPhase::Leading {
            term,
            deadlines,
            load,
        } = &mut *self.phase.lock()
        else {
            return None;
        };
        self.load_slice(deadlines, load);
        Some((*term, deadlines.expired(now, max)))
    }

    /// Waits until a lease may have been removed, or the leadership may have changed. Create this
    /// future before you check the state.
    pub fn change(&self) -> tokio::sync::futures::Notified<'_> {
        self.revoked.notified()
    }

    fn load_slice(&self, deadlines: &mut Deadlines, load: &mut Load) {
        let Load::From(after) = load else { return };
        let leases = self.leases.read();
        let slice: Vec<_> = leases.grants_after(*after).take(LOAD_SLICE).collect();
        drop(leases);
        *load = match slice.last() {
            Some(last) if slice.len() == LOAD_SLICE => Load::From(Some(last.id)),
            _ => Load::Complete,
        };
        deadlines.load(slice.into_iter().map(|grant| self.raised(grant)));
    }

    fn load_one(&self, deadlines: &mut Deadlines, id: LeaseId) {
        let leases = self.leases.read();
        if let Some(lease) = leases.get(id) {
            let grant = Grant {
                id,
                ttl: lease.ttl(),
                checkpoint: lease.checkpoint(),
            };
            deadlines.load([self.raised(grant)]);
        }
    }
}

#[cfg(test)]
mod tests;
