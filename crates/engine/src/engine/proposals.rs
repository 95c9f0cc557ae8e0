//! The way of a request into the log: proposes it, and waits until it is applied.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ferrod_auth::AuthInfo;
use ferrod_metrics::Operation;
use ferrod_node::{DropReason, MemberId, Proposal, ProposalId, Status, Term};
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{InternalRaftRequest, RequestHeader};
use ferrod_replica::{CompletionQueue, Outcome, ProposalError, ResponseMeter, operation_of};
use ferrod_requests::RequestError;
use ferrod_store::Answer;
use futures_util::future::{Either, ready};
use prost::Message;
use tokio::sync::oneshot;

use super::withdrawal::Withdrawal;
use super::{Engine, hazards};

/// Limit of committed entries that wait to be applied. Above it, proposals are refused. It counts for
/// each member, because each may fill its window with small writes before its fair queue takes effect.
const BACKLOG_MAX: u64 = 5000;
/// Pause before a request is proposed again, because there was no leader.
pub(super) const NO_LEADER_PAUSE: Duration = Duration::from_millis(50);

/// How a caller waits for the outcome of its request.
struct Waiter<'w> {
    completions: &'w Arc<CompletionQueue>,
    deadline: Duration,
    meter: Option<&'w Arc<dyn ResponseMeter>>,
}

impl Engine {
    /// Proposes a request of a user, and waits until it is applied. If there is no leader, or the
    /// leader loses the proposal, it is proposed again.
    ///
    /// The request is encoded before the future begins, which would contain it several times
    /// otherwise.
    ///
    /// # Errors
    /// The error of the request itself, or the reason why it was not applied before the timeout.
    pub fn propose_as<'e>(
        &'e self,
        by: &AuthInfo,
        request: Request,
        completions: &'e Arc<CompletionQueue>,
        timeout: Option<Duration>,
    ) -> impl Future<Output = Result<Answer, RequestError>> + Send + use<'e> {
        self.propose_metered(by, request, completions, timeout, None)
    }

    /// As [`Engine::propose_as`], with a meter for the rows of the response.
    pub fn propose_metered<'e>(
        &'e self,
        by: &AuthInfo,
        request: Request,
        completions: &'e Arc<CompletionQueue>,
        timeout: Option<Duration>,
        meter: Option<&'e Arc<dyn ResponseMeter>>,
    ) -> impl Future<Output = Result<Answer, RequestError>> + Send + use<'e> {
        let state = self.node.status();
        if let Err(refused) = self.check_backlog(&state, &request) {
            return Either::Left(ready(Err(refused)));
        }
        let term = state.soft.term;
        let began = self.clock.now();
        let operation = operation_of(Some(&request));
        let longest = self.limits.request_timeout;
        let deadline = began + timeout.map_or(longest, |timeout| timeout.min(longest));
        let waiter = Waiter {
            completions,
            deadline,
            meter,
        };
        let id = self.ids.next();
        let payload = self.to_entry(id, by, request);
        Either::Right(async move {
            let outcome = match payload {
                Ok(payload) => self.propose_until(id, payload, &waiter).await,
                Err(error) => Err(error),
            };
            let outcome = match outcome {
                Err(RequestError::Api(ApiError::Timeout)) => {
                    Err(self.timeout_with_cause(began, term).into())
                }
                outcome => outcome,
            };
            self.note_outcome(operation, began, &outcome);
            outcome
        })
    }

    /// The error of a request that was not applied in time. As in etcd, it names the likely cause:
    /// the leader has changed since the request began in `term`, or a connection was lost.
    #[doc(hidden)]
    pub fn timeout_with_cause(&self, began: Duration, term: Term) -> ApiError {
        let soft = self.node.status().soft;
        let Some(leader) = soft.leader.known() else {
            return ApiError::Timeout;
        };
        let is_connected = |member: MemberId| {
            let since = self.connected_since(member);
            member == self.member || since.is_some_and(|since| since <= began)
        };
        let has_connections = if leader == self.member {
            let cluster = self.cluster.load();
            let members = cluster.members.present.values();
            let voters: Vec<_> = members.filter(|member| !member.is_learner).collect();
            let connected = voters
                .iter()
                .filter(|voter| is_connected(MemberId(voter.id)));
            connected.count() > voters.len() / 2
        } else {
            is_connected(leader)
        };
        match has_connections {
            _ if soft.term != term => ApiError::TimeoutLeaderFailure,
            true => ApiError::Timeout,
            false => ApiError::TimeoutConnectionLost,
        }
    }

    fn note_outcome(
        &self,
        operation: Operation,
        began: Duration,
        outcome: &Result<Answer, RequestError>,
    ) {
        // As in etcd, refused requests count as successful, and only those that never reached the
        // log as failed.
        let success = !matches!(outcome, Err(RequestError::Deadline));
        let took = self.clock.now().saturating_sub(began).as_secs_f64();
        let durations = &self.metrics.server.request_duration_seconds;
        durations.observe(operation, success, took);
    }

    /// As [`Engine::propose_as`], for a request of this member itself.
    pub async fn propose_as_member(
        &self,
        request: Request,
        completions: &Arc<CompletionQueue>,
        timeout: Option<Duration>,
    ) -> Result<Answer, RequestError> {
        let member = AuthInfo::of_member();
        self.propose_as(&member, request, completions, timeout)
            .await
    }

    /// Proposes a request of this member that only the leader of `term` may make, such as the end
    /// of a lease. Returns the receiver of its outcome, which the caller may drop: the request is
    /// applied nevertheless.
    ///
    /// # Errors
    /// `too many requests` or `request is too large`. Then the request is not in the log.
    pub fn propose_in_term(
        &self,
        term: Term,
        request: Request,
        completions: &Arc<CompletionQueue>,
    ) -> Result<oneshot::Receiver<Outcome>, RequestError> {
        self.check_backlog(&self.node.status(), &request)?;
        let id = self.ids.next();
        let payload = self.to_entry(id, &AuthInfo::of_member(), request)?;
        let deadline = self.clock.now() + self.limits.request_timeout;
        let proposal = Proposal::in_term(ProposalId(id), payload, term);
        self.offer(
            proposal,
            &Waiter {
                completions,
                deadline,
                meter: None,
            },
        )
    }

    async fn propose_until(
        &self,
        id: u64,
        payload: Bytes,
        waiter: &Waiter<'_>,
    ) -> Result<Answer, RequestError> {
        let withdrawal = Withdrawal {
            node: &self.node,
            id: ProposalId(id),
        };
        loop {
            let proposal = Proposal::normal(withdrawal.id, payload.clone());
            let offered = self.offer(proposal, waiter)?;
            // If the proposal was dropped, the request is not in the log and never will be, so it
            // can be proposed again.
            let reason = match offered.await.map_err(|_| ApiError::Stopped)? {
                Ok(answer) => {
                    withdrawal.cancel();
                    return Ok(answer);
                }
                Err(ProposalError::Dropped(reason)) => reason,
                Err(ProposalError::Refused(ApiError::NoSpace)) => break,
                Err(error) => return Err(request_error(error)),
            };
            match reason {
                DropReason::TermEnded if self.clock.now() >= waiter.deadline => {
                    return Err(ApiError::Timeout.into());
                }
                DropReason::TermEnded => {}
                DropReason::NoLeader => {
                    if self.clock.now() + NO_LEADER_PAUSE >= waiter.deadline {
                        return Err(RequestError::Deadline);
                    }
                    // This is rare, and the future of each put would need space for the timer.
                    Box::pin(tokio::time::sleep(NO_LEADER_PAUSE)).await;
                }
                reason => return Err(reason.into()),
            }
        }
        // As in etcd, a client that is refused finds the alarm, and can clear it. This waits outside
        // of the loop, where it takes no more space in the future of each put.
        self.raise_if_exceeded(waiter.completions).await;
        Err(ApiError::NoSpace.into())
    }

    /// Registers the caller under the id of the request, and hands the proposal to the node.
    fn offer(
        &self,
        proposal: Proposal,
        waiter: &Waiter<'_>,
    ) -> Result<oneshot::Receiver<Outcome>, RequestError> {
        let ProposalId(id) = proposal.id;
        let receiver = self
            .pending_requests
            .insert_metered(
                id,
                waiter.completions.clone(),
                waiter.deadline,
                waiter.meter.cloned(),
            )
            .map_err(request_error)?;
        self.metrics.server.proposals_pending.inc();
        if self.node.propose(proposal).is_err() {
            self.pending_requests.fail(id, ApiError::Stopped.into());
            self.metrics.server.proposals_pending.dec();
            return Err(ApiError::Stopped.into());
        }
        Ok(receiver)
    }

    fn check_backlog(&self, state: &Status, request: &Request) -> Result<(), RequestError> {
        let max = match request {
            Request::LeaseRevoke(_) if self.limits.revokes_first => 2 * BACKLOG_MAX,
            _ => BACKLOG_MAX,
        };
        let backlog = state.committed.0.saturating_sub(state.applied.0);
        if backlog > max && backlog > max * self.cluster.load().members.present.len() as u64 {
            self.metrics.queue.refused_by_backlog.inc();
            return Err(ApiError::TooManyRequests.into());
        }
        Ok(())
    }

    /// Encodes a request as the payload of a log entry.
    ///
    /// # Errors
    /// `request is too large`, or that the entry would do harm.
    fn to_entry(&self, id: u64, by: &AuthInfo, request: Request) -> Result<Bytes, RequestError> {
        hazards::check_request(&request, || self.has_only_ferrods())?;
        self.check_quotas(by, &request)?;
        let header = RequestHeader {
            id,
            username: by.username.clone(),
            auth_revision: by.revision,
        };
        let entry = InternalRaftRequest {
            header: Some(header),
            id: 0,
            request: Some(request),
        };
        let payload = entry.encode_to_vec();
        if payload.len() > self.limits.request_bytes_max {
            return Err(ApiError::RequestTooLarge.into());
        }
        Ok(payload.into())
    }
}

/// The error of a request whose proposal failed.
pub(super) fn request_error(error: ProposalError) -> RequestError {
    match error {
        ProposalError::Refused(error) => error.into(),
        ProposalError::Dropped(reason) => reason.into(),
    }
}
