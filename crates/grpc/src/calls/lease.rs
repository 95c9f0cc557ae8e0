//! The lease service: grants and revocations go through the log, renewals only to the leader.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use ferrod_auth::KeyAccess;
use ferrod_lease::LeaseId;
use ferrod_metrics::{StreamApi, StreamFailure};
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseGrantResponse, LeaseKeepAliveRequest, LeaseKeepAliveResponse,
    LeaseLeasesRequest, LeaseLeasesResponse, LeaseRevokeRequest, LeaseRevokeResponse, LeaseStatus,
    LeaseTimeToLiveRequest, LeaseTimeToLiveResponse,
};
use ferrod_replica::KeepAliveResult;
use ferrod_store::authorize;
use ferrod_store::quota::LEASE_COST_BYTES;
use futures_util::stream::FuturesUnordered;
use futures_util::{Stream, StreamExt};
use http::Response;
use tonic::Status;

use super::authorize::judge;
use super::credentials::CallCredentials;
use super::dispatch::Call;
use super::leader_check::LeaderCheck;
use super::messages::Messages;
use super::pieces::Pieces;
use super::reply::{self, ReplyBody};
use super::request_body::RequestBody;
use super::status;
use ferrod_engine::Engine;

pub(super) async fn grant(
    call: &Call,
    mut request: LeaseGrantRequest,
) -> Result<LeaseGrantResponse, Status> {
    let worker = &call.worker;
    let engine = &worker.engine;
    engine
        .make_room(LEASE_COST_BYTES, &worker.completions)
        .await?;
    if request.id == 0 {
        request.id = engine.new_lease_id().0;
    }
    // The minimum may differ between members, so it is applied before the request enters the log.
    request.ttl = request.ttl.max(engine.limits.lease_ttl_min);
    Ok(call.propose(request).await?)
}

pub(super) async fn revoke(
    call: &Call,
    request: LeaseRevokeRequest,
) -> Result<LeaseRevokeResponse, Status> {
    Ok(call.propose(request).await?)
}

pub(super) async fn time_to_live(
    call: &Call,
    request: LeaseTimeToLiveRequest,
) -> Result<LeaseTimeToLiveResponse, Status> {
    let engine = &call.worker.engine;
    let id = LeaseId(request.id);
    let found = engine.time_to_live(id, request.keys).await?;
    if let Some(found) = &found
        && request.keys
    {
        // The keys are checked as the leader has sent them. As in etcd, root may have any token.
        let user = call.find_user().await?;
        judge(engine, &user, |user| {
            if user.check_root().is_ok() {
                return Ok(());
            }
            let mut keys = found.keys.iter();
            keys.try_for_each(|key| user.check_keys(KeyAccess::Read, key, b""))
        })?;
    }
    let header = Some(engine.header(engine.views.load().revision()));
    Ok(match found {
        Some(found) => LeaseTimeToLiveResponse {
            header,
            id: id.0,
            ttl: found.seconds,
            granted_ttl: found.granted,
            keys: found.keys,
        },
        None => LeaseTimeToLiveResponse {
            header,
            id: id.0,
            ttl: -1,
            ..LeaseTimeToLiveResponse::default()
        },
    })
}

pub(super) async fn leases(
    call: &Call,
    _request: LeaseLeasesRequest,
) -> Result<LeaseLeasesResponse, Status> {
    let engine = &call.worker.engine;
    let ids = engine
        .lessor
        .by_deadline()
        .unwrap_or_else(|| engine.leases.read().iter().map(|(id, _)| id).collect());
    // The keys of a lease that is gone must be gone, too.
    engine.read_index.see_all().await;
    // Checked after the leases were read, so a right that was revoked before does not count.
    let user = call.find_user().await?;
    judge(engine, &user, |user| {
        // A user who may read everything needs no check of each key.
        let reads_all = user.check_keys(KeyAccess::Read, b"\0", b"\0");
        if user.check_root().or(reads_all).is_ok() {
            return Ok(());
        }
        let leases = engine.leases.read();
        ids.iter()
            .try_for_each(|id| authorize::attached_keys(user, &leases, *id, KeyAccess::Read))
    })?;
    Ok(LeaseLeasesResponse {
        header: Some(engine.header(engine.views.load().revision())),
        leases: ids.into_iter().map(|id| LeaseStatus { id: id.0 }).collect(),
    })
}

/// Renews leases. One that has to wait does not delay the others of its stream: it may have
/// expired, and wait to be revoked after very many others. So the responses to different leases can
/// come in another order than the requests.
pub(super) async fn keep_alive(
    call: Call,
    body: RequestBody,
) -> Result<Response<ReplyBody>, Status> {
    let requests = call.messages(body);
    let engine = call.worker.engine.clone();
    let (has_leader, stopped) = (call.options.has_leader, call.worker.stopped());
    let leader = has_leader.then(|| LeaderCheck::new(engine.election_timeout));
    let renewals = KeepAliveStream {
        engine,
        credentials: call.credentials,
        requests,
        leader,
        waiting: FuturesUnordered::new(),
        has_ended: false,
    };
    Ok(reply::stream(renewals, stopped))
}

/// Limit of renewals of a stream that wait at the same time.
const WAITING_MAX: usize = 64;

type PendingRenewal = Pin<Box<dyn Future<Output = Result<LeaseKeepAliveResponse, Status>> + Send>>;

/// The responses of a keep-alive stream.
struct KeepAliveStream {
    engine: Arc<Engine>,
    credentials: CallCredentials,
    requests: Messages,
    leader: Option<LeaderCheck>,
    /// Renewals that have to wait.
    waiting: FuturesUnordered<PendingRenewal>,
    /// Whether the client has sent its last request.
    has_ended: bool,
}

impl Stream for KeepAliveStream {
    type Item = Result<Pieces, Status>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        if let Some(check) = &mut this.leader
            && check.is_lost(&this.engine, cx)
        {
            return Poll::Ready(Some(Err(status::of(ApiError::NoLeader))));
        }
        loop {
            match this.waiting.poll_next_unpin(cx) {
                Poll::Ready(Some(answer)) => return Poll::Ready(Some(encode(answer))),
                Poll::Ready(None) if this.has_ended => return Poll::Ready(None),
                Poll::Ready(None) | Poll::Pending => {}
            }
            if this.has_ended || this.waiting.len() >= WAITING_MAX {
                return Poll::Pending;
            }
            match std::task::ready!(this.requests.poll_next::<LeaseKeepAliveRequest>(cx)) {
                None => this.has_ended = true,
                Some(Err(status)) => {
                    if status.code() != tonic::Code::Cancelled {
                        let network = &this.engine.metrics.network;
                        let api = StreamApi::LeaseKeepAlive;
                        network.count_stream_failure(StreamFailure::Receive, api);
                    }
                    return Poll::Ready(Some(Err(status)));
                }
                Some(Ok(request)) => {
                    if let Err(refused) = this.authorize(LeaseId(request.id)) {
                        return Poll::Ready(Some(Err(refused)));
                    }
                    if let Some(answer) = try_renew(&this.engine, LeaseId(request.id)) {
                        return Poll::Ready(Some(encode(answer)));
                    }
                    let engine = this.engine.clone();
                    let renewal = renew_later(engine, LeaseId(request.id));
                    this.waiting.push(Box::pin(renewal));
                }
            }
        }
    }
}

impl KeepAliveStream {
    /// Each renewal needs the rights anew, and keeps the token alive.
    fn authorize(&self, id: LeaseId) -> Result<(), Status> {
        let user = self.credentials.user_now(&self.engine);
        judge(&self.engine, &user.map_err(status::of)?, |user| {
            authorize::attached_keys(user, &self.engine.leases.read(), id, KeyAccess::Write)
        })
    }
}

fn encode(answer: Result<LeaseKeepAliveResponse, Status>) -> Result<Pieces, Status> {
    ferrod_framing::encode_frame(&answer?).map(Pieces::from)
}

/// Renews a lease immediately, if this member is the leader and the only voter. Returns `None` if
/// the renewal has to wait.
fn try_renew(engine: &Engine, id: LeaseId) -> Option<Result<LeaseKeepAliveResponse, Status>> {
    if !engine.node.skips_read_index() {
        return None;
    }
    // The header shows the state before the renewal.
    let header = Some(engine.header(engine.views.load().revision()));
    let answer = |ttl| {
        Some(Ok(LeaseKeepAliveResponse {
            header,
            id: id.0,
            ttl,
        }))
    };
    match engine.lessor.renew(id, engine.clock.now()) {
        (KeepAliveResult::Renewed(ttl), None) => {
            engine.metrics.lease.renewed_total.inc();
            answer(ttl)
        }
        // Its keys may still be visible.
        (KeepAliveResult::Unknown, _) => None,
        // The recorded remaining time must be cleared first.
        (KeepAliveResult::Renewed(_), Some(_)) => None,
        (KeepAliveResult::Expired | KeepAliveResult::NotLeader, _) => None,
    }
}

/// Renews a lease on the leader. If the lease has expired, waits until it is revoked.
async fn renew_later(engine: Arc<Engine>, id: LeaseId) -> Result<LeaseKeepAliveResponse, Status> {
    let header = Some(engine.header(engine.views.load().revision()));
    let ttl = engine.renew(id).await?;
    Ok(LeaseKeepAliveResponse {
        header,
        id: id.0,
        ttl,
    })
}
