//! Checks whether the disk of another member was rolled back, and handles the refusal of another
//! member that has found a rollback here. See `incarnation.rs`.

use std::fmt;
use std::sync::Arc;

use ferrod_node::MemberId;
use ferrod_proto::peer::{self, Hello, Refusal, refusal::Reason};
use ferrod_recovery::Origin;
use ferrod_recovery::internal::Accusation;

use super::context::PeerContext;
use super::directory::Peer;
use super::objection::Stage;
use crate::incarnation::{Incarnation, IncarnationCheck, Rollback};

/// The reason why messages of a member are not accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum UnacceptedPeer {
    /// Its disk was rolled back.
    RolledBack(Rollback),
    /// It announces itself as new, but had data before.
    LostData,
    /// Its count of starts is impossible.
    Impossible,
    /// This member cannot store the start of the other one, and stops.
    Stopping,
}

impl fmt::Display for UnacceptedPeer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            UnacceptedPeer::RolledBack(rollback) => {
                write!(f, "its disk was restored from an older copy: {rollback}")
            }
            UnacceptedPeer::LostData => {
                f.write_str("it was a member before, and has lost its data")
            }
            UnacceptedPeer::Impossible => f.write_str("impossible number of starts"),
            UnacceptedPeer::Stopping => f.write_str("this member is stopping"),
        }
    }
}

impl PeerContext {
    /// Whether a member may be one that was left out of a restore: it is an initial member, which has a name
    /// from the beginning, and neither this member nor its log has seen it run.
    pub(crate) fn may_be_unrestored(&self, id: MemberId) -> bool {
        let cluster = self.cluster.load();
        let member = cluster.members.present.get(&id.0);
        self.newcomer.origin() != Origin::Empty
            && member.is_some_and(|member| !member.name.is_empty() && member.client_urls.is_empty())
            && !self.peer_incarnations.members().contains(&id.0)
    }

    /// Notes a refusal that would stop this member. Returns whether to act on it.
    pub(crate) async fn believes(&self, peer: &Peer) -> bool {
        let is_credible = peer.objection.raise() == Stage::Credible;
        // A recovering member has nothing to lose, and needs the refusal to count its starts.
        if self.recovery.is_recovering() {
            return true;
        }
        self.caught_up().await;
        let members = &self.cluster.load().members.present;
        let voters = members.values().filter(|member| !member.is_learner);
        let peers = voters
            .clone()
            .filter_map(|voter| self.directory.get(MemberId(voter.id)));
        let is_restored = matches!(self.newcomer.origin(), Origin::Restored(_));
        let accusation = Accusation {
            is_by_stranger: self.is_stranger(peer.id),
            may_cross_restore: !is_credible && (is_restored || self.may_be_unrestored(peer.id)),
            accusers: peers.filter(|peer| peer.objection.stands()).count(),
            voters: voters.count(),
        };
        accusation.stops()
    }

    /// Whether the stored member list has this member, but not that one.
    pub(crate) fn is_stranger(&self, id: MemberId) -> bool {
        let members = &self.cluster.load().members.present;
        members.contains_key(&self.local.0) && !members.contains_key(&id.0)
    }

    /// Whether a caller continues a start that this member has seen. One from the other side of a
    /// restore may have the same ID, but does not. Members of older versions cannot tell.
    pub(crate) fn has_met(&self, hello: &Hello) -> bool {
        let claimed = hello.incarnation.clone().and_then(Incarnation::from_wire);
        claimed.is_none_or(|claimed| {
            let check = self.peer_incarnations.check(MemberId(hello.from), &claimed);
            self.peer_incarnations.members().contains(&hello.from)
                && !matches!(check, IncarnationCheck::Rollback(_))
        })
    }

    /// Checks the incarnation of a caller, and stores it if it is new.
    ///
    /// # Errors
    /// The refusal to send.
    pub(crate) async fn check_caller(self: &Arc<Self>, hello: &Hello) -> Result<(), Refusal> {
        match self
            .check_incarnation(MemberId(hello.from), hello.incarnation.as_ref())
            .await
        {
            Ok(()) => Ok(()),
            Err(UnacceptedPeer::RolledBack(_)) if hello.newcomer => Err(self.not_a_newcomer()),
            Err(UnacceptedPeer::LostData) => Err(self.not_a_newcomer()),
            Err(UnacceptedPeer::RolledBack(Rollback { claimed, seen })) => Err(Refusal {
                claimed_boot: claimed,
                seen_boot: seen,
                ..self.refusal(
                    Reason::RolledBack,
                    format!(
                        "the caller's disk was restored from an older copy: {}",
                        Rollback { claimed, seen }
                    ),
                )
            }),
            Err(UnacceptedPeer::Impossible) => {
                Err(self.refusal(Reason::Malformed, "impossible number of starts".to_owned()))
            }
            Err(UnacceptedPeer::Stopping) => {
                Err(self.refusal(Reason::Unknown, "the member is stopping".to_owned()))
            }
        }
    }

    /// Checks the incarnation of another member, and stores it if it is new. Members of older
    /// versions send none.
    ///
    /// # Errors
    /// The reason why messages of the member must not be accepted.
    pub(crate) async fn check_incarnation(
        self: &Arc<Self>,
        member: MemberId,
        incarnation: Option<&peer::Incarnation>,
    ) -> Result<(), UnacceptedPeer> {
        let Some(incarnation) = incarnation else {
            return Ok(());
        };
        let incarnation =
            Incarnation::from_wire(incarnation.clone()).ok_or(UnacceptedPeer::Impossible)?;
        let mut check = self.peer_incarnations.check(member, &incarnation);
        if check == IncarnationCheck::New {
            let context = self.clone();
            let recording = tokio::task::spawn_blocking(move || {
                let removed = |id| context.is_removed(id);
                context
                    .peer_incarnations
                    .record(member, &incarnation, removed)
            });
            check = match recording.await {
                Ok(Ok(check)) => check,
                Ok(Err(error)) => {
                    self.recovery
                        .stop(format!("remember the start of another member: {error}"));
                    return Err(UnacceptedPeer::Stopping);
                }
                Err(_) => return Err(UnacceptedPeer::Stopping),
            };
        }
        match check {
            IncarnationCheck::Known | IncarnationCheck::New => Ok(()),
            IncarnationCheck::Rollback(rollback) => Err(UnacceptedPeer::RolledBack(rollback)),
            IncarnationCheck::Impossible => Err(UnacceptedPeer::Impossible),
        }
    }

    /// Handles the refusal of another member that has found a rollback of this one.
    ///
    /// A recovering member only continues its count after the start that the other member has seen.
    /// Any other member has forgotten what it acknowledged, and must recover.
    pub(crate) async fn rolled_back(self: &Arc<Self>, by: MemberId, refusal: &Refusal) {
        if refusal.claimed_boot != self.incarnation.boot() {
            // The refusal concerns an earlier start.
            return;
        }
        if !self.recovery.is_recovering() {
            return self
                .recovery
                .require_or_stop(&format!("member {by} does not listen: {}", refusal.text));
        }
        let (claimed, seen) = (refusal.claimed_boot, refusal.seen_boot);
        let context = self.clone();
        let advancing =
            tokio::task::spawn_blocking(move || context.incarnation.advance(claimed, seen));
        if let Ok(Err(error)) = advancing.await {
            self.recovery
                .stop(format!("count the starts of this member: {error}"));
        }
    }
}
