//! Decides when an etcd that leads is asked for a hash.
//!
//! It serves nobody while it hashes, which takes long from a cold disk. So it is the last resort: it
//! decides a confirmed difference, or stands in for missing witnesses if the store is not large.

use std::time::Duration;

use super::round::Round;
use super::{Check, Evidence, LARGE_BYTES, Referee, RefereeMutant, Situation};

/// Bytes of rows that an etcd hashes well within an election timeout, even from a cold disk.
const TINY_BYTES: u64 = 1 << 20;
/// Time after a start in which members that run may not be connected yet.
const CONNECTING: Duration = Duration::from_secs(1);
/// The shortest pause after the leader has hashed for a check that stays open.
const REST: Duration = Duration::from_secs(30);

impl Referee {
    /// Whether the next round of a check includes an etcd that leads.
    pub(super) fn needs_leader(&self, check: Check, situation: &Situation) -> bool {
        let inquiry = self.inquiry(check);
        if RefereeMutant::LeadingEtcdAsked.is_on() {
            return true;
        }
        if self.settings.is_fenced {
            // It can neither acquit this member, nor make a majority with a source of a database.
            let is_futile = self.differing.contains(&situation.leader)
                && self.differing.iter().all(|id| situation.is_etcd(*id));
            let is_left = inquiry.attempts > 0 && situation.is_etcd(situation.leader);
            return situation.bytes <= TINY_BYTES || (is_left && !is_futile);
        }
        let is_only_witness = match check {
            Check::Etcd => self.has_only_leader(situation),
            Check::Compaction => situation
                .connected()
                .all(|id| id == self.settings.member || id == situation.leader),
            _ => false,
        };
        inquiry.is_tied || (is_only_witness && situation.bytes <= LARGE_BYTES)
    }

    /// Whether nobody has agreed with this member yet, and the only etcd in reach leads.
    pub(super) fn has_only_leader(&self, situation: &Situation) -> bool {
        self.once_equal.is_empty()
            && situation.following_etcd().is_none()
            && situation.is_etcd(situation.leader)
    }

    /// Whether a witness that spares the leader may connect in a moment.
    pub(super) fn expects_witness(&self, situation: &Situation) -> bool {
        self.has_only_leader(situation)
            && situation.connected().count() < situation.members.len()
            && situation.now < self.admission.started_at + CONNECTING
    }

    /// Whether all other ways to compare a starting member have been tried.
    pub(super) fn has_tried_others(&self, situation: &Situation) -> bool {
        let own = self.inquiry(Check::Start);
        let is_pending = own.is_open && (own.attempts == 0 || own.suspicion.is_some());
        !is_pending && !self.expects_witness(situation)
    }

    /// Delays the next round of an open check if this one has cost the leader a hash.
    pub(super) fn rest_leader(&mut self, check: Check, round: &Round, situation: &Situation) {
        let has_hashed = situation.is_etcd(situation.leader)
            && matches!(
                round.answers.get(&situation.leader),
                Some(Evidence::Hash(_))
            );
        if has_hashed && round.own_evidence().counts() && situation.bytes > TINY_BYTES {
            let inquiry = self.inquiry_mut(check);
            inquiry.not_before = inquiry.not_before.max(situation.now + REST);
        }
    }
}
