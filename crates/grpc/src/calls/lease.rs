//! The lease service: grants and revocations go through the log, renewals only to the leader.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use ferrod_auth::KeyAccess;
use ferrod_env::steps;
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
use crate::limits::connection::HeldPermits;
use crate::limits::unsent::Headroom;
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
) -> Result<Response<ReplyBody>, Status> {
    let engine = call.worker.engine.clone();
    let id = LeaseId(request.id);
    let work = if request.keys {
        engine.work_of_keys(id)
    } else {
        0
    };
    let _permit = admit_list(call, work).await;
    let found = engine.time_to_live(id, request.keys).await?;
    let user = match found.is_some() && request.keys {
        true => Some(call.find_user().await?),
        false => None,
    };
    let (ttl, granted_ttl, keys) = found.map_or((-1, 0, Vec::new()), |found| {
        (found.seconds, found.granted, found.keys)
    });
    let responding = steps::compute(work.max(size_of_val(&keys[..])), move || {
        if let Some(user) = &user {
            // The keys are checked as the leader has sent them. As in etcd, root may have any token.
            judge(&engine, user, |user| {
                if user.check_root().is_ok() {
                    return Ok(());
                }
                keys.iter()
                    .try_for_each(|key| user.check_keys(KeyAccess::Read, key, b""))
            })?;
        }
        let header = Some(engine.header(engine.views.load().revision()));
        reply::message(&LeaseTimeToLiveResponse {
            header,
            id: id.0,
            ttl,
            granted_ttl,
            keys,
        })
    });
    responding.await.ok_or_else(status::stopped)?
}

pub(super) async fn leases(
    call: &Call,
    _request: LeaseLeasesRequest,
) -> Result<Response<ReplyBody>, Status> {
    let engine = call.worker.engine.clone();
    let work = engine.work_of_leases();
    let _permit = admit_list(call, work).await;
    let (lessor, leases) = (engine.lessor.clone(), engine.leases.clone());
    let listing = steps::compute(work, move || {
        let by_id = || leases.read().iter().map(|(id, _)| id).collect();
        lessor.by_deadline().unwrap_or_else(by_id)
    });
    let ids = listing.await.ok_or_else(status::stopped)?;
    // The keys of a lease that is gone must be gone, too.
    engine.read_index.see_all().await;
    // Checked after the leases were read, so a right that was revoked before does not count.
    let user = call.find_user().await?;
    let responding = steps::compute(work, move || {
        judge(&engine, &user, |user| {
            // A user who may read everything needs no check of each key.
            let reads_all = user.check_keys(KeyAccess::Read, b"\0", b"\0");
            if user.check_root().or(reads_all).is_ok() {
                return Ok(());
            }
            ids.iter().try_for_each(|id| {
                authorize::attached_keys(user, &engine.leases.read(), *id, KeyAccess::Read)
            })
        })?;
        reply::message(&LeaseLeasesResponse {
            header: Some(engine.header(engine.views.load().revision())),
            leases: ids.into_iter().map(|id| LeaseStatus { id: id.0 }).collect(),
        })
    });
    responding.await.ok_or_else(status::stopped)?
}

/// Waits until a list of leases or keys may be built. Its memory counts only when it is whole, so a
/// long one needs a permit.
async fn admit_list(call: &Call, work: usize) -> Option<HeldPermits> {
    let (limits, unsent) = (&call.limits, &call.limits.unsent_of_others);
    loop {
        unsent.room(Headroom::Little).await;
        if work <= steps::LITTLE_BYTES {
            return None;
        }
        let permit = limits.lease_lists.acquire(1).await;
        if unsent.has_room(Headroom::Little) {
            return Some(permit);
        }
    }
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
    let (has_leader, stopped) = (call.options.has_leader, call.end_of_stream());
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
