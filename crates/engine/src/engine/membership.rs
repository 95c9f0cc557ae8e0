//! Changes of the membership, and leadership transfers.

use std::time::Duration;

use ferrod_auth::AuthInfo;
use ferrod_node::internal::Mandate;
use ferrod_node::{DropReason, MemberId, Progress, Proposal, ProposalId, Role};
use ferrod_proto::ApiError;
use ferrod_proto::peer::{PeerResponse, PromoteRequest, PromoteResponse, peer_response};
use ferrod_replica::Reachable;
use ferrod_replica::{ConfChangeOutcome, to_conf_change};
use ferrod_requests::RequestError;
use ferrod_store::MemberChange;
use ferrod_store::authorize::api_error;
use tokio::sync::oneshot;

use super::proposals::NO_LEADER_PAUSE;
use super::withdrawal::Withdrawal;
use super::{Engine, hazards};

/// Limit of waiting until all committed entries are applied.
const CATCH_UP_MAX: Duration = Duration::from_secs(1);
/// A learner can be promoted when it has this part of the leader's log, as numerator and
/// denominator.
const READY_SHARE: (u64, u64) = (9, 10);

impl Engine {
    /// Proposes a membership change, and waits until it is applied. Without `timeout` it waits for
    /// a quorum as long as necessary, as in etcd.
    ///
    /// # Errors
    /// The reason of a refusal. After a timeout or a change of the leader, the change may still be
    /// applied if it had left this member.
    pub async fn change_members(
        &self,
        by: &AuthInfo,
        change: &MemberChange,
        timeout: Option<Duration>,
    ) -> Result<(), RequestError> {
        let proposing = self.propose_change(by, change);
        match timeout {
            None => proposing.await,
            Some(timeout) => tokio::time::timeout(timeout, proposing)
                .await
                .unwrap_or_else(|_| Err(ApiError::Timeout.into())),
        }
    }

    async fn propose_change(
        &self,
        by: &AuthInfo,
        change: &MemberChange,
    ) -> Result<(), RequestError> {
        loop {
            // Rights are not checked when this change is applied. A member without a connection may
            // not know yet that a user has lost the right, or which roles the members have.
            let has_only_ferrods = self.has_only_ferrods();
            if self.cluster.auth_version().0 || !has_only_ferrods {
                self.barrier_across_leaders(None).await?;
            }
            let cluster = self.cluster.load();
            cluster.auth.requester(by).check_root().map_err(api_error)?;
            let change = hazards::check_change(change, &cluster.members, has_only_ferrods)?;
            return match self.propose_change_once(&change, None).await? {
                ConfChangeOutcome::Applied(result) => result.map_err(RequestError::Api),
                // This change is not in the log and never will be, so it can be proposed again.
                ConfChangeOutcome::Dropped(DropReason::TermEnded) => continue,
                ConfChangeOutcome::Dropped(DropReason::NoLeader) => {
                    tokio::time::sleep(NO_LEADER_PAUSE).await;
                    continue;
                }
                ConfChangeOutcome::Dropped(reason) => Err(reason.into()),
                ConfChangeOutcome::Unknown => Err(ApiError::TimeoutLeaderFailure.into()),
            };
        }
    }

    /// Proposes a checked change, and withdraws it if the caller gives up.
    pub(super) async fn propose_change_once(
        &self,
        change: &MemberChange,
        mandate: Option<Mandate>,
    ) -> Result<ConfChangeOutcome, ApiError> {
        let id = self.ids.next();
        let mut wait = self.conf_changes.begin(id);
        let proposal = Proposal::conf_change(ProposalId(id), &to_conf_change(id, change));
        let proposed = match mandate {
            Some(mandate) => self.node.propose_under(mandate, proposal),
            None => self.node.propose(proposal),
        };
        proposed.map_err(|_| ApiError::Stopped)?;
        let withdrawal = Withdrawal {
            node: &self.node,
            id: ProposalId(id),
        };
        let outcome = wait.ending().await;
        withdrawal.cancel();
        outcome.ok_or(ApiError::Stopped)
    }

    /// Runs a strict check of a membership change, if these checks are enabled.
    pub fn check_strictly(
        &self,
        check: impl FnOnce(&Reachable<'_>) -> Result<(), ApiError>,
    ) -> Result<(), RequestError> {
        if !self.limits.strict_reconfig {
            return Ok(());
        }
        let cluster = self.cluster.load();
        let reachable = Reachable {
            members: &cluster.members,
            local: self.member,
            connected_since: &|peer| self.connected_since(peer),
            now: self.clock.now(),
        };
        check(&reachable).map_err(RequestError::Api)
    }

    /// The time since which this member is connected to a peer.
    pub(super) fn connected_since(&self, peer: MemberId) -> Option<Duration> {
        self.peers.active_since(peer)
    }

    /// Checks whether a learner can be promoted. Only the leader knows.
    ///
    /// # Errors
    /// `not leader`, `member not found`, `learner not ready`, or an error of the strict checks.
    pub(crate) async fn check_promotion(&self, id: MemberId) -> Result<(), RequestError> {
        self.catch_up().await?;
        let leads = self.node.status().soft.role == Role::Leader;
        let Some(progress) = self.progress().await.filter(|_| leads) else {
            return Err(ApiError::NotLeader.into());
        };
        let matched = |member: MemberId| {
            let of_member = progress.iter().find(|p| p.member == member);
            of_member.map(|p| p.matched.0)
        };
        let Some(learner) = matched(id) else {
            return Err(ApiError::MemberNotFound.into());
        };
        let leader = matched(self.member).unwrap_or_default();
        let (part, whole) = READY_SHARE;
        if learner.saturating_mul(whole) < leader.saturating_mul(part) {
            return Err(ApiError::LearnerNotReady.into());
        }
        self.check_strictly(|reachable| reachable.check_promote(id))
    }

    /// Promotes a learner to a voter, on the leader.
    ///
    /// # Errors
    /// Those of [`Engine::check_promotion`] and [`Engine::change_members`].
    pub async fn promote(
        &self,
        id: MemberId,
        timeout: Option<Duration>,
    ) -> Result<(), RequestError> {
        self.promote_as(None, id, timeout).await
    }

    /// As [`Engine::promote`], for the client with this token. The caller has checked its rights,
    /// but a leader that is an etcd checks them again.
    ///
    /// # Errors
    /// Also that such a leader has refused the token.
    pub async fn promote_as(
        &self,
        token: Option<&str>,
        id: MemberId,
        timeout: Option<Duration>,
    ) -> Result<(), RequestError> {
        match self.promote_here(id, timeout).await {
            Err(RequestError::Api(ApiError::NotLeader)) => self.promote_on_leader(token, id).await,
            promoted => promoted,
        }
    }

    /// As [`Engine::promote`], if this member leads.
    ///
    /// # Errors
    /// Also `not leader`.
    pub(crate) async fn promote_here(
        &self,
        id: MemberId,
        timeout: Option<Duration>,
    ) -> Result<(), RequestError> {
        let promoted = async {
            self.check_promotion(id).await?;
            let member = AuthInfo::of_member();
            self.change_members(&member, &MemberChange::Promote(id.0), timeout)
                .await
        }
        .await;
        self.count_promotion(&promoted);
        promoted
    }

    /// Sends the request to the leader until it succeeds, the leader refuses the learner, or the
    /// time is up.
    async fn promote_on_leader(
        &self,
        token: Option<&str>,
        id: MemberId,
    ) -> Result<(), RequestError> {
        let (mut last, mut has_asked) = (ApiError::Timeout, false);
        let asking = async {
            loop {
                let leader = self.node.status().soft.leader.known();
                let Some(leader) = leader.filter(|leader| *leader != self.member) else {
                    last = ApiError::NoLeader;
                    tokio::time::sleep(NO_LEADER_PAUSE).await;
                    continue;
                };
                last = ApiError::Timeout;
                let asked = self.peers.promote(leader, id, token);
                match self.while_leading(leader, asked).await {
                    // The response to the client contains the members as this one knows them, so it
                    // must have applied the change.
                    Ok(_) => return self.barrier(None).await,
                    // An earlier request may have succeeded, although its response was lost.
                    Err(RequestError::Api(ApiError::NotLearner)) if has_asked => {
                        return self.barrier(None).await;
                    }
                    Err(RequestError::Api(
                        error @ (ApiError::MemberNotFound
                        | ApiError::LearnerNotReady
                        | ApiError::NotLearner
                        | ApiError::UserNameIsEmpty
                        | ApiError::InvalidAuthToken
                        | ApiError::PermissionDenied),
                    )) => return Err(error.into()),
                    Err(_) => tokio::time::sleep(NO_LEADER_PAUSE).await,
                }
                has_asked = true;
            }
        };
        let asked = tokio::time::timeout(self.limits.request_timeout, asking).await;
        asked.unwrap_or_else(|_| Err(last.into()))
    }

    /// Answers the request of another member to promote a learner.
    pub async fn answer_promotion(
        &self,
        wanted: PromoteRequest,
    ) -> Result<PeerResponse, RequestError> {
        let id = MemberId(wanted.member);
        let timeout = self.limits.request_timeout;
        self.promote_here(id, Some(timeout)).await?;
        Ok(PeerResponse {
            content: Some(peer_response::Content::Promote(PromoteResponse {})),
        })
    }

    /// The progress of all members; `None` if this member does not lead.
    pub async fn progress(&self) -> Option<Vec<Progress>> {
        let (sender, receiver) = oneshot::channel();
        self.node.progress(Box::new(move |progress| {
            // The caller may not wait any more.
            let _gone = sender.send(progress);
        }));
        receiver.await.ok().flatten()
    }

    /// Waits a moment until all committed entries are applied.
    ///
    /// # Errors
    /// `waiting for the applied index took too long`.
    pub(crate) async fn catch_up(&self) -> Result<(), RequestError> {
        let committed = self.node.status().committed;
        let caught_up = async {
            while self.node.status().applied < committed {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        tokio::time::timeout(CATCH_UP_MAX, caught_up)
            .await
            .map_err(|_| ApiError::TimeoutWaitAppliedIndex.into())
    }

    /// Transfers the leadership to a member, and waits until it leads.
    ///
    /// # Errors
    /// `not leader`, `bad leader transferee`, or that the transfer took longer than `timeout`.
    pub async fn move_leader(
        &self,
        target: MemberId,
        timeout: Option<Duration>,
    ) -> Result<(), RequestError> {
        if self.node.status().soft.leader != self.member {
            return Err(ApiError::NotLeader.into());
        }
        let cluster = self.cluster.load();
        if cluster
            .members
            .present
            .get(&target.0)
            .is_none_or(|m| m.is_learner)
        {
            return Err(ApiError::BadLeaderTransferee.into());
        }
        tracing::info!(
            "local-member-id" = %self.member,
            "transferee-member-id" = %target,
            "leadership transfer starting"
        );
        let moving = self.await_leader(target);
        let moved = match timeout {
            None => {
                moving.await;
                Ok(())
            }
            Some(timeout) => tokio::time::timeout(timeout, moving).await,
        };
        moved.map_err(|_| RequestError::TransferTimeout)?;
        tracing::info!(
            "local-member-id" = %self.member,
            "transferee-member-id" = %target,
            "leadership transfer finished"
        );
        Ok(())
    }

    /// Waits until a member leads. While this member still leads, it requests the transfer again
    /// when raft has given up, but only from a member that is connected: no proposal is accepted
    /// during a transfer.
    async fn await_leader(&self, target: MemberId) {
        let mut asked = None;
        loop {
            let soft = self.node.status().soft;
            if soft.leader == target {
                return;
            }
            let now = self.clock.now();
            let given_up = asked.is_none_or(|asked| {
                asked + 2 * self.election_timeout <= now && self.connected_since(target).is_some()
            });
            if soft.role == Role::Leader && given_up {
                self.node.transfer_leader(target);
                asked = Some(now);
            }
            tokio::time::sleep(self.heartbeat_interval).await;
        }
    }
}
