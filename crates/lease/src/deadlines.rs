//! The deadline of each lease. Only the leader has them, and they are never stored.
//!
//! A [`Deadlines`] exists exactly as long as its member leads. [`Deadlines::promote`] creates it,
//! [`Deadlines::load`] adds the existing leases in bounded slices, and `grant` and `revoke` are
//! called when such entries are applied. It is dropped when the member no longer leads, so a former
//! leader cannot expire leases.
//!
//! Guarantees: [`Deadlines::expired`] never returns a lease before its time to live has passed
//! since its grant, its last renewal or (plus the extension) the promotion. A renewal takes one
//! hash lookup. A lease that was returned and not revoked is returned again after
//! [`ExpiryOptions::retry`]. A [`dated`] lease counts from its stamp instead of the promotion, so
//! for it this holds as far as the clocks of the leaders agree.

mod spread;
#[cfg(test)]
mod tests;
mod timer_queue;

use crate::{Grant, LeaseId, Ttl, dated};
use spread::Spread;
use std::collections::{BTreeSet, HashMap};
use std::time::Duration;
use timer_queue::{Timer, TimerQueue};

/// Limits and intervals of expiry on the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ExpiryOptions {
    /// An expired lease that was not revoked is returned again after this time.
    pub retry: Duration,
    /// With fewer leases than this at promotion, deadlines are not spread.
    pub spread_from: usize,
    /// The maximum number of leases that expire in the same second after a promotion.
    pub per_second_max: u32,
    /// How often the remaining time of a long lease is written to the log; `None` means never.
    pub checkpoint_interval: Option<Duration>,
}

impl Default for ExpiryOptions {
    /// etcd's values: 7 s, 1000 leases, 750 per second, no checkpoints.
    fn default() -> ExpiryOptions {
        ExpiryOptions {
            retry: Duration::from_secs(7),
            spread_from: 1000,
            per_second_max: 750,
            checkpoint_interval: None,
        }
    }
}

/// Result of [`Deadlines::renew`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Renewal {
    /// The lease has its whole time to live again.
    Renewed {
        /// The time to live.
        ttl: Ttl,
        /// A checkpoint of the lease is in the log, or may be soon. Clear it through the log before
        /// the client gets its response, because otherwise the next leader would end the lease too
        /// early. Then pass this value to [`Deadlines::cleared`].
        checkpoint: Option<CheckpointId>,
    },
    /// The lease has expired, but is not revoked yet. Wait for the revocation.
    Expired,
    /// There is no such lease here. If slices are still being loaded, it may exist: load it
    /// separately.
    Unknown,
}

/// Identifies a checkpoint that this leader has written to the log or found there.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CheckpointId(u64);

/// The remaining time of a lease. It is written to the log, so that the next leader continues from
/// it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Checkpoint {
    /// The lease.
    pub id: LeaseId,
    /// The remaining time, rounded up to whole seconds.
    pub remaining: Ttl,
}

/// The deadlines of all leases, on the leader.
///
/// All instants are durations since one fixed start on one monotonic clock.
#[derive(Debug)]
pub struct Deadlines {
    options: ExpiryOptions,
    /// The time from which loaded leases count: the promotion plus the extension.
    loaded_from: Duration,
    spread: Option<Spread>,
    leases: HashMap<LeaseId, Deadline>,
    expiries: TimerQueue,
    checkpoints: TimerQueue,
    /// Number of checkpoint ids that were assigned.
    checkpoint_ids: u64,
    /// The time of the promotion since 1970, if this leader knows dated leases.
    promoted_on: Option<Duration>,
    /// The dated leases whose end is not in the log.
    unstamped: BTreeSet<LeaseId>,
}

#[derive(Debug)]
struct Deadline {
    ttl: Ttl,
    at: Duration,
    /// The newest checkpoint that may be in the log without a later entry that clears it.
    in_log: Option<CheckpointId>,
    /// Fires at the deadline, and after that at each retry.
    expiry: Timer,
    /// Fires when the next checkpoint is due.
    checkpoint: Timer,
}

impl Deadlines {
    /// Maximum number of timers that one call examines, so that a call after a long pause is not
    /// too slow. The timer of a renewed lease is examined once per time to live.
    const TIMERS_PER_CALL: usize = 100_000;

    /// Begins a leadership at `now`: each lease gets its remaining time again, plus `extension`
    /// (one election timeout). `leases` is their number, which decides whether to spread their
    /// deadlines.
    pub fn promote(
        leases: usize,
        now: Duration,
        extension: Duration,
        options: ExpiryOptions,
    ) -> Deadlines {
        Deadlines {
            options,
            loaded_from: now + extension,
            spread: (leases >= options.spread_from).then(|| Spread::new(options.per_second_max)),
            leases: HashMap::with_capacity(leases),
            expiries: TimerQueue::default(),
            checkpoints: TimerQueue::default(),
            checkpoint_ids: 0,
            promoted_on: None,
            unstamped: BTreeSet::new(),
        }
    }

    /// Lets [`dated`] leases keep their ends. `wall` is the time of the promotion since 1970.
    #[must_use]
    pub fn with_dates(self, wall: Duration) -> Deadlines {
        Deadlines {
            promoted_on: Some(wall),
            ..self
        }
    }

    /// Adds existing leases. Those that are already known keep their deadline. Call this with
    /// slices of a few thousand leases until all are loaded.
    pub fn load(&mut self, grants: impl IntoIterator<Item = Grant>) {
        for Grant {
            id,
            ttl,
            checkpoint,
        } in grants
        {
            if self.leases.contains_key(&id) {
                continue;
            }
            let stamped = checkpoint.and_then(|stamp| self.left_by_stamp(id, ttl, stamp));
            if stamped.is_none() {
                self.unstamp(id);
            }
            let mut remaining = stamped.unwrap_or(checkpoint.unwrap_or(ttl).duration());
            if let Some(spread) = &mut self.spread {
                remaining = Duration::from_secs(spread.place(rounded_up(remaining)));
            }
            let at = self.loaded_from + remaining;
            let in_log = checkpoint.map(|_| next_id(&mut self.checkpoint_ids));
            self.set(id, ttl, self.loaded_from, at).in_log = in_log;
        }
    }

    /// Adds a lease, because its grant was applied.
    pub fn grant(&mut self, id: LeaseId, ttl: Ttl, now: Duration) {
        self.set(id, ttl, now, now + ttl.duration());
        self.unstamp(id);
    }

    /// Notes that a lease has no stamp in the log, because its checkpoint was cleared. If it is a
    /// dated one, [`Deadlines::stamps_due`] returns it.
    pub fn unstamp(&mut self, id: LeaseId) {
        if self.promoted_on.is_some() && dated::is_dated(id) {
            self.unstamped.insert(id);
        }
    }

    /// Removes a lease, because its revocation was applied. Unknown ids are ignored.
    pub fn revoke(&mut self, id: LeaseId) {
        let Some(lease) = self.leases.remove(&id) else {
            return;
        };
        self.expiries.discard(&lease.expiry);
        self.checkpoints.discard(&lease.checkpoint);
        self.expiries.sweep(&self.leases, |lease| &lease.expiry);
        self.checkpoints
            .sweep(&self.leases, |lease| &lease.checkpoint);
        if self.leases.capacity() > 1024 + 8 * self.leases.len() {
            self.leases.shrink_to(2 * self.leases.len());
        }
    }

    /// Notes that this checkpoint was cleared, because that entry was applied. A later checkpoint
    /// stays, and an unknown lease is ignored.
    pub fn cleared(&mut self, id: LeaseId, checkpoint: CheckpointId) {
        if let Some(lease) = self.leases.get_mut(&id)
            && lease.in_log == Some(checkpoint)
        {
            lease.in_log = None;
        }
    }

    /// Gives a lease its whole time to live from `now`, unless it has expired. After the request
    /// arrived, the caller must have confirmed with a quorum that this member leads.
    pub fn renew(&mut self, id: LeaseId, now: Duration) -> Renewal {
        let Some(lease) = self.leases.get(&id) else {
            return Renewal::Unknown;
        };
        if lease.at <= now {
            return Renewal::Expired;
        }
        let (ttl, checkpoint) = (lease.ttl, lease.in_log);
        self.set(id, ttl, now, now + ttl.duration());
        Renewal::Renewed { ttl, checkpoint }
    }

    /// Returns the remaining time in whole seconds, truncated toward zero. It is negative if the
    /// lease has expired and is not revoked yet.
    pub fn remaining(&self, id: LeaseId, now: Duration) -> Option<i64> {
        let lease = self.leases.get(&id)?;
        let seconds = |span: Duration| i64::try_from(span.as_secs()).unwrap_or(i64::MAX);
        Some(match lease.at.checked_sub(now) {
            Some(left) => seconds(left),
            None => -seconds(now - lease.at),
        })
    }

    /// Returns false if no expiry, checkpoint or stamp can be due.
    #[doc(hidden)]
    pub fn may_be_due(&self, now: Duration) -> bool {
        let mut first_timers = self
            .expiries
            .first()
            .into_iter()
            .chain(self.checkpoints.first());
        first_timers.any(|at| at <= now) || !self.unstamped.is_empty()
    }

    /// Returns the leases to revoke now, at most `max`, in the order of their deadlines. Each is
    /// returned once, and again after [`ExpiryOptions::retry`] if it still exists.
    pub fn expired(&mut self, now: Duration, max: usize) -> Vec<LeaseId> {
        let mut expired = Vec::new();
        let mut budget = Self::TIMERS_PER_CALL;
        while expired.len() < max {
            let next = self
                .expiries
                .next(now, &mut budget, &mut self.leases, |l| &mut l.expiry);
            let Some((id, lease)) = next else { break };
            let again = now + self.options.retry.max(Duration::from_millis(1));
            self.expiries.set(&mut lease.expiry, id, again);
            expired.push(id);
        }
        expired
    }

    /// Returns the checkpoints to write now, at most `max`: one for each lease that had neither a
    /// checkpoint nor a renewal during a whole checkpoint interval. Empty if checkpoints are
    /// disabled.
    ///
    /// Propose them to the log before calling anything else here: from now on renewals require that
    /// they are cleared, and the entry that clears a checkpoint must come after it in the log.
    pub fn checkpoints_due(&mut self, now: Duration, max: usize) -> Vec<Checkpoint> {
        let mut due = Vec::new();
        let Some(interval) = self.options.checkpoint_interval else {
            return due;
        };
        let mut budget = Self::TIMERS_PER_CALL;
        while due.len() < max {
            let next = self
                .checkpoints
                .next(now, &mut budget, &mut self.leases, |l| &mut l.checkpoint);
            let Some((id, lease)) = next else { break };
            // A stamp says more.
            if self.promoted_on.is_some() && dated::is_dated(id) {
                continue;
            }
            let left = lease.at.saturating_sub(now);
            if left > interval {
                self.checkpoints
                    .set(&mut lease.checkpoint, id, now + interval);
            }
            let left_seconds = rounded_up(left);
            if left_seconds > 0 && left_seconds < lease.ttl.duration().as_secs() {
                let seconds = i64::try_from(left_seconds).expect("below a time to live");
                let remaining = Ttl::new(seconds, 0).expect("below a time to live");
                lease.in_log = Some(next_id(&mut self.checkpoint_ids));
                due.push(Checkpoint { id, remaining });
            }
        }
        due
    }

    /// Returns the stamps to write now, at most `max`. `wall` is the time since 1970. They are
    /// checkpoints, so propose them like those of [`Deadlines::checkpoints_due`].
    pub fn stamps_due(&mut self, now: Duration, wall: Duration, max: usize) -> Vec<Checkpoint> {
        let mut due = Vec::new();
        while due.len() < max
            && let Some(id) = self.unstamped.pop_first()
        {
            let Some(lease) = self.leases.get_mut(&id) else {
                continue;
            };
            let left = lease.at.saturating_sub(now).min(lease.ttl.duration());
            let end = rounded_up(wall + left).cast_signed();
            if let Some(remaining) = dated::stamp(id, lease.ttl, end) {
                lease.in_log = Some(next_id(&mut self.checkpoint_ids));
                due.push(Checkpoint { id, remaining });
            }
        }
        due
    }

    /// The time that a dated lease had left at the promotion; `None` if this is no stamp.
    fn left_by_stamp(&self, id: LeaseId, ttl: Ttl, stamp: Ttl) -> Option<Duration> {
        let wall = self.promoted_on?;
        let left = dated::remaining(id, ttl, stamp, wall.as_secs().cast_signed())?;
        let fraction = Duration::new(0, wall.subsec_nanos());
        Some(match left < ttl {
            true => left.duration().saturating_sub(fraction),
            false => ttl.duration(),
        })
    }

    /// Returns all leases, with the soonest deadline first. This sorts all of them.
    pub fn by_deadline(&self) -> Vec<LeaseId> {
        let mut leases = self.unsorted();
        leases.sort_unstable();
        leases.into_iter().map(|(_, id)| id).collect()
    }

    /// Returns all leases with their deadlines, in no order.
    pub fn unsorted(&self) -> Vec<(Duration, LeaseId)> {
        self.leases
            .iter()
            .map(|(id, lease)| (lease.at, *id))
            .collect()
    }

    /// Returns the number of known leases.
    pub fn len(&self) -> usize {
        self.leases.len()
    }

    /// Returns whether no lease is known.
    pub fn is_empty(&self) -> bool {
        self.leases.is_empty()
    }

    fn set(&mut self, id: LeaseId, ttl: Ttl, now: Duration, at: Duration) -> &mut Deadline {
        let lease = self.leases.entry(id).or_insert_with(|| Deadline {
            ttl,
            at,
            in_log: None,
            expiry: Timer::default(),
            checkpoint: Timer::default(),
        });
        lease.ttl = ttl;
        lease.at = at;
        self.expiries.set(&mut lease.expiry, id, at);
        let interval = self.options.checkpoint_interval;
        if let Some(interval) = interval.filter(|interval| at - now > *interval) {
            self.checkpoints
                .set(&mut lease.checkpoint, id, now + interval);
        }
        lease
    }
}

fn rounded_up(span: Duration) -> u64 {
    span.as_secs() + u64::from(span.subsec_nanos() > 0)
}

fn next_id(ids: &mut u64) -> CheckpointId {
    *ids += 1;
    CheckpointId(*ids)
}
