//! Strict checks of membership changes: a change must leave a quorum of members that can be
//! reached.
//!
//! Source: etcd's `--strict-reconfig-check`. A member counts as started when it has published its
//! name, and as healthy when it has been connected for a while.

use std::time::Duration;

use ferrod_node::MemberId;
use ferrod_proto::ApiError;
use ferrod_store::{Member, Members};

/// A peer is healthy after it has been connected for this time.
const HEALTHY_AFTER: Duration = Duration::from_secs(5);

/// What this member knows about the others at one moment.
pub struct Reachable<'a> {
    /// The applied membership.
    pub members: &'a Members,
    /// This member.
    pub local: MemberId,
    /// The time since which this member is connected to a peer.
    pub connected_since: &'a dyn Fn(MemberId) -> Option<Duration>,
    /// The time on the clock of `connected_since`.
    pub now: Duration,
}

impl Reachable<'_> {
    /// Checks whether a member may be added.
    ///
    /// # Errors
    /// `not enough started members`, `unhealthy cluster`.
    pub fn check_add(&self, is_learner: bool) -> Result<(), ApiError> {
        let voters = self.voters().count();
        if !is_learner {
            self.check_growth()?;
        }
        // A new member is assumed to be down. As in etcd, this also applies to learners, although
        // they do not change the quorum. So to replace a failed member of three, remove it first.
        if voters == 1 || self.healthy() > voters.div_ceil(2) {
            return Ok(());
        }
        tracing::warn!(
            "local-member-id" = %self.local,
            error = ApiError::UnhealthyCluster.text(),
            "rejecting member add request; local member has not been connected to majority peers, reconfigure breaks active quorum"
        );
        Err(ApiError::UnhealthyCluster)
    }

    /// Checks whether a quorum of the voters has started, with one more voter that has not.
    fn check_growth(&self) -> Result<(), ApiError> {
        let (started, voters) = (self.started(), self.voters().count() + 1);
        // Otherwise a cluster of one member could never grow.
        if started > voters / 2 || (started == 1 && voters == 2) {
            return Ok(());
        }
        self.refuse_for_started("rejecting member add request; not enough healthy members");
        Err(ApiError::NotEnoughStarted)
    }

    /// Checks whether a learner may be promoted. It counts as started.
    ///
    /// Unlike etcd, refuses a learner that is down, and a promotion to a quorum that cannot be
    /// reached: it could not be undone, because that needs a quorum too.
    ///
    /// # Errors
    /// `not enough started members`, `learner not ready`, `unhealthy cluster`.
    pub fn check_promote(&self, learner: MemberId) -> Result<(), ApiError> {
        let voters = self.voters().count() + 1;
        if self.started() < voters / 2 {
            self.refuse_for_started("rejecting member promote request; not enough healthy members");
            return Err(ApiError::NotEnoughStarted);
        }
        let connected = self.voters().filter(|voter| self.is_connected(voter.id));
        let error = if !self.is_connected(learner.0) {
            ApiError::LearnerNotReady
        } else if connected.count() < voters / 2 {
            ApiError::UnhealthyCluster
        } else {
            return Ok(());
        };
        tracing::warn!(
            "local-member-id" = %self.local,
            "requested-member-promote-id" = %learner,
            error = error.text(),
            "rejecting member promote request; the new quorum could not be reached"
        );
        Err(error)
    }

    /// Checks whether a member may be removed.
    ///
    /// # Errors
    /// `not enough started members`, `unhealthy cluster`.
    pub fn check_remove(&self, id: MemberId) -> Result<(), ApiError> {
        if self
            .members
            .present
            .get(&id.0)
            .is_some_and(|m| m.is_learner)
        {
            return Ok(());
        }
        let others = || self.voters().filter(|voter| voter.id != id.0);
        let started = others().filter(|voter| is_started(voter)).count();
        if started <= others().count() / 2 {
            self.refuse_for_started("rejecting member remove request; not enough healthy members");
            return Err(ApiError::NotEnoughStarted);
        }
        // A member that is down does not belong to the working quorum.
        if id != self.local && (self.connected_since)(id).is_none() {
            return Ok(());
        }
        let voters = self.voters().count();
        if self.healthy() > 1 + voters.saturating_sub(1) / 2 {
            return Ok(());
        }
        tracing::warn!(
            "local-member-id" = %self.local,
            "requested-member-remove" = %id,
            "active-peers" = self.healthy(),
            error = ApiError::UnhealthyCluster.text(),
            "rejecting member remove request; local member has not been connected to all peers, reconfigure breaks active quorum"
        );
        Err(ApiError::UnhealthyCluster)
    }

    fn voters(&self) -> impl Iterator<Item = &Member> {
        self.members.present.values().filter(|m| !m.is_learner)
    }

    fn started(&self) -> usize {
        self.voters().filter(|voter| is_started(voter)).count()
    }

    /// Whether a member can be reached now, or is this one.
    fn is_connected(&self, id: u64) -> bool {
        id == self.local.0 || (self.connected_since)(MemberId(id)).is_some()
    }

    /// Number of healthy voters, including this member.
    fn healthy(&self) -> usize {
        let connected = |voter: &&Member| {
            let since = (self.connected_since)(MemberId(voter.id));
            voter.id == self.local.0 || since.is_some_and(|since| since + HEALTHY_AFTER <= self.now)
        };
        self.voters().filter(connected).count()
    }

    fn refuse_for_started(&self, message: &str) {
        tracing::warn!(
            "local-member-id" = %self.local,
            error = ApiError::NotEnoughStarted.text(),
            "{message}"
        );
    }
}

fn is_started(member: &Member) -> bool {
    !member.name.is_empty()
}

#[cfg(test)]
mod tests;
