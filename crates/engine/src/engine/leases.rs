//! Leases in a cluster: only the leader renews them, but clients may send renewals to any member.
//!
//! A follower collects the renewals of its clients, and sends them to the leader
//! together, unless that runs etcd.

mod renewal;

use std::sync::Arc;
use std::time::Duration;

use ferrod_env::steps;
use ferrod_lease::{Checkpoint, CheckpointId, LeaseId, dated};
use ferrod_node::{MemberId, Role, Term};
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{LeaseCheckpoint, LeaseCheckpointRequest};
use ferrod_proto::peer::{
    PeerResponse, RenewRequest, RenewResponse, TimeToLiveRequest, TimeToLiveResponse, peer_request,
    peer_response,
};
use ferrod_proto::{ApiError, Code};
use ferrod_replica::{CompletionQueue, KeepAliveResult, Outcome};
use ferrod_requests::{PeerKind, PendingResponse, RequestError};
use tokio::sync::{mpsc, oneshot};

use super::Engine;
use super::proposals::request_error;

/// Limit of renewals in one request.
const BATCH_MAX: usize = 10_000;
/// Limit of leases whose remaining time is recorded by one entry.
const RECORDS_MAX: usize = 1000;
/// Limit of renewals that wait for the next request.
const WAITING_MAX: usize = 64 << 10;
/// Pause before the next attempt to find the leader.
const PAUSE: Duration = Duration::from_millis(50);
/// How long the renewals of a follower wait for the grant or revocation of one of their leases.
const BATCH_PATIENCE: Duration = Duration::from_millis(20);
/// Listing a lease or one of its keys is as much work as converting so many bytes.
const ITEM_BYTES: usize = 128;
/// Represents a lease for which the follower must ask again, usually because it is about to be revoked.
const EXPIRED: i64 = -1;

/// A renewal for the leader.
pub struct ForwardedRenewal {
    id: LeaseId,
    reply: oneshot::Sender<Result<KeepAliveResult, RequestError>>,
}

/// Collects renewals for the leader.
#[derive(Clone)]
pub struct RenewalQueue(mpsc::Sender<ForwardedRenewal>);

/// The remaining time of a lease.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemainingTtl {
    /// Whole seconds; negative if the lease has expired.
    pub seconds: i64,
    pub granted: i64,
    pub keys: Vec<bytes::Bytes>,
}

impl RenewalQueue {
    /// The sending and the receiving half.
    pub fn new() -> (RenewalQueue, mpsc::Receiver<ForwardedRenewal>) {
        let (sender, receiver) = mpsc::channel(WAITING_MAX);
        (RenewalQueue(sender), receiver)
    }
}

/// The leader, which alone knows the deadlines of leases.
enum LeaseLeader {
    This,
    Peer(MemberId),
    Unknown,
}

impl Engine {
    fn lease_leader(&self) -> LeaseLeader {
        let soft = self.node.status().soft;
        match soft.leader.known() {
            None => LeaseLeader::Unknown,
            Some(leader) if leader == self.member => LeaseLeader::This,
            Some(leader) => LeaseLeader::Peer(leader),
        }
    }

    /// Renews a lease on the leader, and returns its time to live; 0 if the lease does not exist.
    ///
    /// # Errors
    /// `no leader`, `request timed out`, or that this member leads but could not confirm it.
    pub async fn renew(&self, id: LeaseId) -> Result<i64, RequestError> {
        let mut last = RequestError::from(ApiError::Timeout);
        let renewal = async {
            loop {
                let change = self.lessor.change();
                let renewed = match self.lease_leader() {
                    LeaseLeader::This => self
                        .renew_here(&[id], Duration::MAX)
                        .await
                        .map(|renewed| renewed[0]),
                    LeaseLeader::Peer(leader) => self.forward(leader, id).await,
                    LeaseLeader::Unknown => Err(ApiError::NoLeader.into()),
                };
                match renewed {
                    Ok(KeepAliveResult::Renewed(ttl)) => return ttl,
                    Ok(KeepAliveResult::Unknown) => return 0,
                    // The lease is about to be revoked.
                    Ok(KeepAliveResult::Expired) => {
                        let _gone = tokio::time::timeout(PAUSE, change).await;
                        continue;
                    }
                    Ok(KeepAliveResult::NotLeader) => last = RequestError::NotPrimary,
                    Err(error) => last = error,
                }
                tokio::time::sleep(PAUSE).await;
            }
        };
        let renewed = tokio::time::timeout(self.limits.request_timeout, renewal).await;
        renewed.map_err(|_| match last {
            RequestError::Api(ApiError::NoLeader) | RequestError::NotPrimary => last,
            _ => ApiError::Timeout.into(),
        })
    }

    /// Sends a request to the leader. Gives up when this member no longer believes in that leader:
    /// if its machine has vanished, there is no response, and the connection would only end at the
    /// timeout.
    ///
    /// # Errors
    /// `no leader`, or the error of the leader or of the connection.
    pub(super) async fn call_leader(
        &self,
        leader: MemberId,
        request: peer_request::Content,
    ) -> Result<PeerResponse, RequestError> {
        let response = self.peers.call(leader, request);
        self.while_leading(leader, response).await
    }

    /// Waits for the response of the leader, as [`Engine::call_leader`] does.
    pub(super) async fn while_leading(
        &self,
        leader: MemberId,
        response: PendingResponse<'_>,
    ) -> Result<PeerResponse, RequestError> {
        let replaced = async {
            while self.node.status().soft.leader == leader {
                tokio::time::sleep(PAUSE).await;
            }
        };
        tokio::select! {
            response = response => response,
            () = replaced => {
                // The connection may be dead, and this member may lead again.
                self.peers.disconnect(leader);
                Err(ApiError::NoLeader.into())
            }
        }
    }

    async fn forward(
        &self,
        leader: MemberId,
        id: LeaseId,
    ) -> Result<KeepAliveResult, RequestError> {
        if dated::is_dated(id) && self.peers.kind(leader) != Some(PeerKind::Ferrod) {
            Box::pin(self.clear_stamp(id)).await?;
        }
        if self.peers.kind(leader) == Some(PeerKind::Etcd) {
            // It answers for an expired lease only after the revocation, for which a batch would wait.
            return Ok(Box::pin(send_renewals(self, leader, vec![id.0])).await?[0]);
        }
        let (reply, receiver) = oneshot::channel();
        let forwarded = ForwardedRenewal { id, reply };
        let sent = self.renewals.0.send(forwarded).await;
        sent.map_err(|_| ApiError::Stopped)?;
        receiver.await.map_err(|_| ApiError::Stopped)?
    }

    /// Clears the stamp of a dated lease, before an etcd renews it. That would leave the stamp, and
    /// the next ferrod to lead would end the lease early.
    async fn clear_stamp(&self, id: LeaseId) -> Result<(), RequestError> {
        self.barrier(None).await?;
        let stamp = self.leases.read().get(id).and_then(|l| l.checkpoint());
        if stamp.is_some() {
            let checkpoints = vec![LeaseCheckpoint {
                id: id.0,
                remaining_ttl: 0,
            }];
            let request = Request::LeaseCheckpoint(LeaseCheckpointRequest { checkpoints });
            self.propose_as_member(request, &Arc::default(), None)
                .await?;
        }
        Ok(())
    }

    /// Clears the recorded remaining time of renewed leases, so that a new leader gives them their
    /// full time.
    async fn clear_records(
        &self,
        term: Term,
        recorded: &[(LeaseId, CheckpointId)],
    ) -> Result<(), RequestError> {
        let completions = Arc::new(CompletionQueue::default());
        for batch in recorded.chunks(RECORDS_MAX) {
            let full = |(id, _): &(LeaseId, CheckpointId)| (*id, 0);
            let waiting = self.offer_records(term, batch.iter().map(full), &completions)?;
            let outcome = waiting.await.map_err(|_| ApiError::Stopped)?;
            outcome.map_err(request_error)?;
            self.lessor.cleared(term, batch);
        }
        Ok(())
    }

    /// Records the remaining time of long leases, if this member leads.
    pub fn record_remaining(&self, completions: &Arc<CompletionQueue>) {
        loop {
            let offer = |term, due: Vec<Checkpoint>| {
                let due = due.into_iter();
                let seconds = due.map(|due| (due.id, due.remaining.seconds()));
                // After an error, the next call tries again.
                if let Err(error) = self.offer_records(term, seconds, completions) {
                    tracing::warn!(%error, "failed to record what is left of leases");
                }
            };
            let (lessor, now) = (&self.lessor, self.clock.now());
            let count = match self.has_only_ferrods() {
                true => lessor.record(now, RECORDS_MAX, offer),
                false => lessor.record_without_stamps(now, RECORDS_MAX, offer),
            };
            if count < RECORDS_MAX {
                return;
            }
        }
    }

    fn offer_records(
        &self,
        term: Term,
        seconds: impl Iterator<Item = (LeaseId, i64)>,
        completions: &Arc<CompletionQueue>,
    ) -> Result<oneshot::Receiver<Outcome>, RequestError> {
        let checkpoint = |(id, remaining_ttl): (LeaseId, i64)| LeaseCheckpoint {
            id: id.0,
            remaining_ttl,
        };
        let request = Request::LeaseCheckpoint(LeaseCheckpointRequest {
            checkpoints: seconds.map(checkpoint).collect(),
        });
        self.propose_in_term(term, request, completions)
    }

    /// Returns the remaining time of a lease from the leader; `None` if the lease does not exist.
    ///
    /// # Errors
    /// `no leader`, `leader changed`, `request timed out`.
    pub async fn time_to_live(
        &self,
        id: LeaseId,
        keys: bool,
    ) -> Result<Option<RemainingTtl>, RequestError> {
        let mut last = RequestError::from(ApiError::Timeout);
        let lookup = async {
            loop {
                let found = match self.lease_leader() {
                    LeaseLeader::This => self.time_to_live_here(id, keys).await,
                    LeaseLeader::Peer(leader) => {
                        self.time_to_live_of_leader(leader, id, keys).await
                    }
                    LeaseLeader::Unknown => Err(ApiError::NoLeader.into()),
                };
                match found {
                    Ok(found) => return found,
                    Err(error) => last = error,
                }
                tokio::time::sleep(PAUSE).await;
            }
        };
        let found = tokio::time::timeout(self.limits.request_timeout, lookup).await;
        found.map_err(|_| match last {
            RequestError::Api(ApiError::NoLeader | ApiError::LeaderChanged) => last,
            _ => ApiError::Timeout.into(),
        })
    }

    async fn time_to_live_here(
        &self,
        id: LeaseId,
        keys: bool,
    ) -> Result<Option<RemainingTtl>, RequestError> {
        let term = self.lessor.leading().ok_or(ApiError::LeaderChanged)?;
        self.barrier(None).await?;
        let found = self.remaining_ttl(id, keys).await?;
        if found.is_none() {
            // A lease disappears when its end is applied, and its keys a moment later, when the
            // batch is published. A caller that learns of the end must not find the keys any more.
            self.read_index.see_all().await;
        }
        if self.lessor.leading() == Some(term) {
            Ok(found)
        } else {
            Err(ApiError::LeaderChanged.into())
        }
    }

    /// The applied state of a lease, with its remaining time if this member leads.
    async fn remaining_ttl(
        &self,
        id: LeaseId,
        keys: bool,
    ) -> Result<Option<RemainingTtl>, RequestError> {
        let (lessor, leases, clock) =
            (self.lessor.clone(), self.leases.clone(), self.clock.clone());
        let work = if keys { self.work_of_keys(id) } else { 0 };
        let found = steps::compute(work, move || {
            let seconds = lessor.remaining(id, clock.now())?;
            // Copying the packed keys holds the lock much shorter than listing them.
            let (ttl, copy) = leases
                .read()
                .get(id)
                .map(|lease| (lease.ttl(), keys.then(|| lease.clone())))?;
            Some(RemainingTtl {
                seconds,
                granted: lessor.ttl_of(id, ttl).seconds(),
                keys: copy.iter().flat_map(|lease| lease.keys_from(b"")).collect(),
            })
        });
        Ok(found.await.ok_or(ApiError::Stopped)?)
    }

    /// Estimates the work of listing the keys of a lease, in bytes, from the first few.
    #[doc(hidden)]
    pub fn work_of_keys(&self, id: LeaseId) -> usize {
        self.leases.read().get(id).map_or(0, |lease| {
            let longest = lease.keys_from(b"").take(4).map(|key| key.len()).max();
            lease
                .key_count()
                .saturating_mul(ITEM_BYTES + longest.unwrap_or(0))
        })
    }

    /// The same for a list of all leases.
    #[doc(hidden)]
    pub fn work_of_leases(&self) -> usize {
        self.leases.read().len().saturating_mul(ITEM_BYTES)
    }

    async fn time_to_live_of_leader(
        &self,
        leader: MemberId,
        id: LeaseId,
        keys: bool,
    ) -> Result<Option<RemainingTtl>, RequestError> {
        let request = peer_request::Content::TimeToLive(TimeToLiveRequest { id: id.0, keys });
        match self.call_leader(leader, request).await?.content {
            Some(peer_response::Content::TimeToLive(found)) if found.known => {
                Ok(Some(RemainingTtl {
                    seconds: found.seconds,
                    granted: found.granted,
                    keys: found.keys,
                }))
            }
            Some(peer_response::Content::TimeToLive(_)) => Ok(None),
            _ => Err(mismatched()),
        }
    }

    /// Answers the renewals of another member.
    pub async fn answer_renewals(
        &self,
        wanted: RenewRequest,
    ) -> Result<PeerResponse, RequestError> {
        let ids: Vec<_> = wanted.leases.into_iter().map(LeaseId).collect();
        let mut ttls = Vec::with_capacity(ids.len());
        for renewed in self.renew_here(&ids, BATCH_PATIENCE).await? {
            ttls.push(match renewed {
                KeepAliveResult::Renewed(ttl) => ttl,
                KeepAliveResult::Unknown => 0,
                KeepAliveResult::Expired => EXPIRED,
                KeepAliveResult::NotLeader => return Err(RequestError::NotPrimary),
            });
        }
        Ok(PeerResponse {
            content: Some(peer_response::Content::Renew(RenewResponse { ttls })),
        })
    }

    /// Answers a request of another member for the remaining time of a lease.
    pub async fn answer_time_to_live(
        &self,
        wanted: TimeToLiveRequest,
    ) -> Result<PeerResponse, RequestError> {
        let found = self
            .time_to_live_here(LeaseId(wanted.id), wanted.keys)
            .await?;
        let remaining =
            found.map_or_else(TimeToLiveResponse::default, |found| TimeToLiveResponse {
                known: true,
                seconds: found.seconds,
                granted: found.granted,
                keys: found.keys,
            });
        Ok(PeerResponse {
            content: Some(peer_response::Content::TimeToLive(remaining)),
        })
    }
}

fn mismatched() -> RequestError {
    RequestError::peer(Code::Unavailable, "the response belongs to another request")
}

/// Forwards renewals to the leader. All that were collected during one request are sent with the
/// next. Never returns.
pub async fn forward_renewals(engine: Arc<Engine>, mut waiting: mpsc::Receiver<ForwardedRenewal>) {
    let mut batch = Vec::new();
    while waiting.recv_many(&mut batch, BATCH_MAX).await > 0 {
        let results = send_to_leader(&engine, &batch).await;
        for (at, forwarded) in batch.drain(..).enumerate() {
            let result = match &results {
                Ok(renewed) => Ok(renewed[at]),
                Err(error) => Err(error.clone()),
            };
            // The caller may not wait any more.
            let _gone = forwarded.reply.send(result);
        }
    }
}

/// Sends renewals to the leader, and returns one result for each.
async fn send_to_leader(
    engine: &Engine,
    batch: &[ForwardedRenewal],
) -> Result<Vec<KeepAliveResult>, RequestError> {
    let soft = engine.node.status().soft;
    let leader = soft.leader.known().filter(|_| soft.role != Role::Leader);
    // If an etcd has taken over meanwhile, each caller tries again by itself.
    let leader = leader.filter(|leader| engine.peers.kind(*leader) != Some(PeerKind::Etcd));
    let leader = leader.ok_or(ApiError::NoLeader)?;
    let leases = batch.iter().map(|forwarded| forwarded.id.0).collect();
    send_renewals(engine, leader, leases).await
}

async fn send_renewals(
    engine: &Engine,
    leader: MemberId,
    leases: Vec<i64>,
) -> Result<Vec<KeepAliveResult>, RequestError> {
    let count = leases.len();
    let request = peer_request::Content::Renew(RenewRequest { leases });
    let answer = engine.call_leader(leader, request).await?;
    let Some(peer_response::Content::Renew(RenewResponse { ttls })) = answer.content else {
        return Err(mismatched());
    };
    if ttls.len() != count {
        return Err(mismatched());
    }
    let result = |ttl: i64| match ttl {
        EXPIRED => KeepAliveResult::Expired,
        0 => KeepAliveResult::Unknown,
        ttl => KeepAliveResult::Renewed(ttl),
    };
    Ok(ttls.into_iter().map(result).collect())
}
