//! The lock and election services.
//!
//! Each call consists of calls that this member makes to itself for the same caller, so the caller
//! needs the same permissions as if it made them. `ferrod-concurrency` contains the algorithms.

use std::future::{pending, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::task::Poll;

use ferrod_concurrency::{Api, Events, LeaderObserver, service};
use ferrod_env::steps::LITTLE_BYTES;
use ferrod_metrics::Rpc;
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::watch_request::RequestUnion;
use ferrod_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseGrantResponse, RangeRequest, RangeResponse, TxnRequest, TxnResponse,
    WatchCreateRequest, WatchRequest, WatchResponse,
};
use ferrod_proto::v3electionpb::{
    CampaignRequest, CampaignResponse, LeaderRequest, LeaderResponse, ProclaimRequest,
    ProclaimResponse, ResignRequest, ResignResponse,
};
use ferrod_proto::v3lockpb::{LockRequest, LockResponse, UnlockRequest, UnlockResponse};
use ferrod_store::quota::txn_cost;
use futures_util::stream;
use http::{HeaderMap, Response};
use prost::Message;
use tokio::sync::oneshot;
use tonic::Status;

use super::dispatch::Call;
use super::in_process::{InProcessClient, ResponseMessages};
use super::leader_check::LeaderCheck;
use super::pieces::Pieces;
use super::reply::{self, ReplyBody};
use super::status;
use ferrod_engine::Engine;

type Outcome<T> = Result<T, service::Error<Status>>;

pub(super) async fn lock(calls: InnerCalls, request: LockRequest) -> Result<LockResponse, Status> {
    let call = calls.outer_call.clone();
    let lock = |canceled| async move { service::lock(&calls, request, canceled).await };
    finish(&call, lock).await
}

pub(super) async fn unlock(
    calls: InnerCalls,
    request: UnlockRequest,
) -> Result<UnlockResponse, Status> {
    to_status(service::unlock(&calls, request).await)
}

pub(super) async fn campaign(
    calls: InnerCalls,
    request: CampaignRequest,
) -> Result<CampaignResponse, Status> {
    let call = calls.outer_call.clone();
    let campaign = |canceled| async move { service::campaign(&calls, request, canceled).await };
    finish(&call, campaign).await
}

pub(super) async fn proclaim(
    calls: InnerCalls,
    request: ProclaimRequest,
) -> Result<ProclaimResponse, Status> {
    to_status(service::proclaim(&calls, request).await)
}

pub(super) async fn leader(
    calls: InnerCalls,
    request: LeaderRequest,
) -> Result<LeaderResponse, Status> {
    to_status(service::leader(&calls, request).await)
}

pub(super) async fn resign(
    calls: InnerCalls,
    request: ResignRequest,
) -> Result<ResignResponse, Status> {
    to_status(service::resign(&calls, request).await)
}

/// Sends each leader and each proposal. Unlike etcd, which then ends the stream successfully,
/// reports an error of the inner calls.
pub(super) fn observe(calls: InnerCalls, request: &LeaderRequest) -> Response<ReplyBody> {
    let Call {
        worker,
        options,
        limits,
        ..
    } = calls.outer_call.clone();
    let stopped = calls.outer_call.end_of_stream();
    let observer = LeaderObserver::new(calls, &request.name);
    let (engine, has_leader) = (worker.engine.clone(), options.has_leader);
    let check = has_leader.then(|| LeaderCheck::new(engine.election_timeout));
    let leaders = stream::try_unfold((observer, check), move |(mut observer, mut check)| {
        let (engine, limits) = (engine.clone(), limits.clone());
        async move {
            let leader = tokio::select! {
                leader = observer.next() => leader?,
                () = no_leader(&engine, check.as_mut()) => return Err(status::of(ApiError::NoLeader)),
            };
            let leader = ferrod_framing::encode_frame(&leader)?;
            // It stays in the account for whose room the inner call has waited.
            let unsent = match leader.len() {
                bytes @ ..=LITTLE_BYTES => limits.unsent_of_others.add(bytes),
                bytes => limits.unsent.add(bytes),
            };
            Ok(Some((
                Pieces::part_of(unsent.as_ref(), leader),
                (observer, check),
            )))
        }
    });
    reply::stream(leaders, stopped)
}

/// Ready when the cluster has had no leader for too long. Never without a check.
async fn no_leader(engine: &Engine, check: Option<&mut LeaderCheck>) {
    let Some(check) = check else {
        return pending().await;
    };
    poll_fn(|cx| match check.is_lost(engine, cx) {
        true => Poll::Ready(()),
        false => Poll::Pending,
    })
    .await;
}

/// Runs a call that waits for others in a task of its own. If the caller goes away, the task
/// continues until it has removed the caller's key.
///
/// `serve` gets a future that is ready with the error when the caller no longer waits.
async fn finish<T, F>(call: &Call, serve: impl FnOnce(Cancellation) -> F) -> Result<T, Status>
where
    T: Send + 'static,
    F: Future<Output = Outcome<T>> + Send + 'static,
{
    // Dropped together with this future, which hyper drops when the client cancels the call.
    let (_caller_waits, caller_is_gone) = oneshot::channel();
    let served = tokio::spawn(serve(cancellation(call, caller_is_gone)));
    let window = &call.worker.services.write_window;
    let served = match call.request_bytes().len() {
        ..=LITTLE_BYTES => served.await,
        // The request stays in memory for as long as it waits.
        _ => window.park(call.turn_request(), served).await?,
    };
    match served {
        Ok(outcome) => to_status(outcome),
        // The runtime ends.
        Err(_) => Err(status::of(ApiError::Stopped)),
    }
}

type Cancellation = Pin<Box<dyn Future<Output = Status> + Send>>;

fn cancellation(call: &Call, caller_is_gone: oneshot::Receiver<()>) -> Cancellation {
    let (timeout, stopped) = (call.options.timeout, call.worker.stopped());
    Box::pin(async move {
        let is_late = async {
            match timeout {
                Some(timeout) => tokio::time::sleep(timeout).await,
                None => pending().await,
            }
        };
        tokio::select! {
            _ = caller_is_gone => Status::cancelled("context canceled"),
            () = is_late => status::deadline_exceeded(),
            () = stopped => status::of(ApiError::Stopped),
        }
    })
}

fn to_status<T>(outcome: Outcome<T>) -> Result<T, Status> {
    outcome.map_err(|error| match error {
        service::Error::Call(status) => status,
        error => Status::unknown(error.to_string()),
    })
}

/// The headers for the inner calls of an RPC; `None` if it has none.
pub(super) fn inner_headers(rpc: Rpc, headers: &HeaderMap) -> Option<Arc<HeaderMap>> {
    let has_inner_calls = matches!(rpc.service(), "v3lockpb.Lock" | "v3electionpb.Election");
    has_inner_calls.then(|| {
        let mut headers = headers.clone();
        // They concern the whole call. When its time is over, the caller's key must still be
        // removed.
        for name in ["grpc-timeout", "hasleader"] {
            headers.remove(name);
        }
        Arc::new(headers)
    })
}

/// Makes the inner calls of one call.
#[derive(Clone)]
pub(super) struct InnerCalls {
    outer_call: Call,
    headers: Arc<HeaderMap>,
}

impl InnerCalls {
    pub(super) fn new(call: &Call) -> InnerCalls {
        InnerCalls {
            outer_call: call.clone(),
            headers: call.inner_headers.clone().unwrap_or_default(),
        }
    }

    async fn unary<Q: Message, A: Message + Default>(
        &self,
        rpc: Rpc,
        request: &Q,
    ) -> Result<A, Status> {
        let client = InProcessClient::of_call(&self.outer_call);
        let response = client.unary(rpc, &self.headers, request).await;
        response.map_err(without_code)
    }

    async fn open_watch(&self, request: &WatchRequest) -> Result<ResponseMessages, Status> {
        let requests = Box::pin(stream::iter([ferrod_framing::encode_frame(request)?]));
        let client = InProcessClient::of_call(&self.outer_call);
        let opened = client.stream(Rpc::Watch, &self.headers, requests).await;
        Ok(opened.map_err(without_code)?.counting_copies(&client))
    }
}

impl Api for InnerCalls {
    type Error = Status;
    type Events = InnerWatch;

    async fn range(&self, request: RangeRequest) -> Result<RangeResponse, Status> {
        self.unary(Rpc::Range, &request).await
    }

    async fn txn(&self, request: TxnRequest) -> Result<TxnResponse, Status> {
        let joins = matches!(self.outer_call.rpc, Rpc::Lock | Rpc::ElectionCampaign);
        if !joins || txn_cost(&request) > 0 {
            return self.unary(Rpc::Txn, &request).await;
        }
        // It removes the key of a caller that has given up. If that were refused, the key would block
        // all others for as long as its lease is renewed.
        let client = InProcessClient::of_call(&self.outer_call).for_cleanup();
        let response = client.unary(Rpc::Txn, &self.headers, &request).await;
        response.map_err(without_code)
    }

    async fn grant_lease(&self, ttl: i64) -> Result<i64, Status> {
        let request = LeaseGrantRequest { ttl, id: 0 };
        let granted: LeaseGrantResponse = self.unary(Rpc::LeaseGrant, &request).await?;
        Ok(granted.id)
    }

    fn watch(&self, mut request: WatchCreateRequest) -> InnerWatch {
        // The key may be a part of a long response, which the watch would keep in memory.
        request.key = request.key.to_vec().into();
        InnerWatch {
            calls: self.clone(),
            request: WatchRequest {
                request_union: Some(RequestUnion::CreateRequest(request)),
            },
            responses: None,
        }
    }
}

/// A watch as a part of another call.
pub(super) struct InnerWatch {
    calls: InnerCalls,
    request: WatchRequest,
    /// `None` before the watch begins.
    responses: Option<ResponseMessages>,
}

impl Events for InnerWatch {
    type Error = Status;

    async fn next(&mut self) -> Result<Option<WatchResponse>, Status> {
        loop {
            let responses = match &mut self.responses {
                Some(responses) => responses,
                None => {
                    let responses = self.calls.open_watch(&self.request).await?;
                    self.responses.insert(responses)
                }
            };
            let response = responses.next().await.map_err(without_code)?;
            let response = response.ok_or_else(|| status::of(ApiError::Stopped))?;
            let response = WatchResponse::decode(response);
            let response = response.map_err(|error| Status::internal(error.to_string()))?;
            if response.compact_revision != 0 {
                return Ok(None);
            }
            if response.canceled {
                // The reason may be a whole status as text.
                let reason = response.cancel_reason.rsplit(" desc = ").next();
                return Err(Status::unknown(reason.unwrap_or_default()));
            }
            if !response.created {
                return Ok(Some(response));
            }
        }
    }
}

/// Source: in etcd, errors of its API lose their code on the way through the inner client. Their
/// texts remain. A refusal by the fair queue keeps its code, as in all other calls.
fn without_code(status: Status) -> Status {
    match ApiError::from_text(status.message()) {
        Some(ApiError::TooManyRequests) | None => status,
        Some(error) => Status::unknown(error.text()),
    }
}
