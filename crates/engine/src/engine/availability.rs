//! The facts from which the [`Availability`] of this member follows.

use std::sync::atomic::Ordering::Relaxed;

use ferrod_mvcc::KeyRange;

use super::Engine;
use crate::availability::Availability;
use crate::quotas::PeerDisks;

/// More than any flush takes. Applying stops soon afterwards.
const UNFLUSHED_BYTES_MAX: usize = 14 << 20;
/// A full member takes no put that would leave less for deletes and a compaction.
const SPARE_BYTES_MIN: u64 = 6 << 20;

#[doc(hidden)]
impl Engine {
    /// What this member can do for its clients now. It keeps them if no other could do more.
    pub fn availability(&self) -> Availability {
        let (state, is_full) = (self.state(), self.is_disk_full());
        let is_behind = state.is_behind.load(Relaxed);
        // As etcd, it serves on a full disk for as long as its files have room.
        let is_out_of_space = || self.node.is_blocked() || self.has_flush_backlog();
        if self.recovery.reason().is_some() {
            Availability::Recovering
        } else if self.is_starting() {
            Availability::Starting
        } else if is_behind && state.peer_disks().with_room > 0 {
            if is_full {
                Availability::LeftBehind
            } else {
                Availability::Stalled
            }
        } else if is_full && is_out_of_space() && state.peer_disks().suffice() {
            Availability::LeftBehind
        } else if is_full && self.needs_rest_for_deletes() && state.peer_disks().suffice() {
            Availability::Full
        } else {
            Availability::Serving
        }
    }

    fn needs_rest_for_deletes(&self) -> bool {
        let has_much_to_free = self.views.load().usage(KeyRange::ALL).bytes() > SPARE_BYTES_MIN;
        has_much_to_free
            && self
                .spare_bytes()
                .is_ok_and(|spare| spare < SPARE_BYTES_MIN)
    }

    /// Whether this member has not begun to serve.
    pub fn is_starting(&self) -> bool {
        self.state().is_starting.load(Relaxed)
    }

    /// Begins or ends the start.
    pub fn set_starting(&self, is_starting: bool) {
        self.state().is_starting.store(is_starting, Relaxed);
    }

    /// Notes whether its disk keeps this member from applying what the others have committed.
    pub fn set_behind(&self, is_behind: bool) {
        self.state().is_behind.store(is_behind, Relaxed);
    }

    /// Whether the database takes rows much more slowly than they are applied.
    pub fn has_flush_backlog(&self) -> bool {
        self.views.unflushed_bytes() > UNFLUSHED_BYTES_MAX
    }

    /// Whether there was a leader within the last election timeout.
    pub fn had_leader(&self) -> bool {
        self.state().had_leader.load(Relaxed)
    }

    /// Sets [`Engine::had_leader`].
    pub fn set_had_leader(&self, had_leader: bool) {
        self.state().had_leader.store(had_leader, Relaxed);
    }

    /// Notes what the other members have reported.
    pub fn set_peer_disks(&self, disks: PeerDisks) {
        self.state()
            .has_full_peer
            .store(!disks.full.is_empty(), Relaxed);
        *self.state().peer_disks() = disks;
    }

    /// Whether no majority has room for more data.
    pub fn is_majority_full(&self) -> bool {
        let (state, is_full) = (self.state(), self.is_disk_full());
        (is_full || state.has_full_peer.load(Relaxed))
            && state
                .peer_disks()
                .is_majority_full(is_full, !self.is_learner())
    }

    /// What the database has left, in its reserve too, once the applied rows are written.
    pub fn spare_bytes(&self) -> Result<u64, ferrod_mvcc::Error> {
        let unflushed = 2 * self.views.unflushed_bytes() as u64;
        Ok(self.backend.spare_bytes()?.saturating_sub(unflushed))
    }
}
