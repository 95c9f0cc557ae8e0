//! Carries out the calls of `ferrod-keys` with the gRPC methods of this process.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use ferrod_http::DrainedBody;
use ferrod_keys::{CallError, HttpBody, MemberState, V3Calls, WatchResponseStream};
use ferrod_lease::{LeaseId, dated};
use ferrod_metrics::Rpc;
use ferrod_proto::Code;
use ferrod_proto::etcdserverpb::watch_request::RequestUnion;
use ferrod_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseGrantResponse, LeaseKeepAliveRequest, LeaseKeepAliveResponse,
    LeaseRevokeRequest, LeaseRevokeResponse, LeaseTimeToLiveRequest, LeaseTimeToLiveResponse,
    MemberAddRequest, MemberAddResponse, MemberListRequest, MemberListResponse,
    MemberRemoveRequest, MemberRemoveResponse, MemberUpdateRequest, MemberUpdateResponse,
    RangeRequest, RangeResponse, TxnRequest, TxnResponse, WatchCreateRequest, WatchRequest,
    WatchResponse,
};
use ferrod_store::quota::LEASE_COST_BYTES;
use futures_util::{StreamExt, stream};
use http::{HeaderMap, Request, Response};
use http_body_util::Full;
use prost::Message;
use tonic::Status;

use super::{HttpState, basic_auth, body, member_routes};
use crate::http_history::{Fill, HttpHistory, Need, probe_of_right};
use ferrod_engine::WrittenKeys;
use ferrod_grpc::internal::InProcessClient;
use ferrod_grpc::internal::reply::{self, ReplyBody};

/// Answers a request to etcd's v2 API.
pub(super) async fn v2(
    client: InProcessClient,
    state: &Arc<HttpState>,
    request: Request<DrainedBody>,
) -> Response<ReplyBody> {
    let engine = client.engine().clone();
    let Some(statistics) = &state.v2 else {
        return reply::page(ferrod_http::reply::not_found());
    };
    let is_for_members = member_routes::contain(request.uri().path());
    let bytes_max = match is_for_members {
        true => member_routes::BODY_BYTES_MAX,
        // In a form, a byte may need three characters.
        false => 3 * engine.limits.message_bytes_max(),
    };
    match body::read(&client, request, bytes_max).await {
        Ok(request) => {
            // The form is also kept decoded, and as the transaction that is tried.
            let form = request.body().len() + request.uri().query().map_or(0, str::len);
            let client = client.holding(3 * form);
            let calls = KeyCalls::new(client, state, request.headers()).await;
            let response = ferrod_keys::v2::answer(&calls, statistics, request).await;
            match is_for_members {
                true => member_routes::with_short_message(response).map(reply_body),
                false => response.map(reply_body),
            }
        }
        Err(refusal) => *refusal,
    }
}

/// Answers a request for a value as it is.
pub(super) async fn kv(
    client: InProcessClient,
    state: &Arc<HttpState>,
    request: Request<DrainedBody>,
) -> Response<ReplyBody> {
    let bytes_max = client.engine().limits.message_bytes_max();
    match body::read(&client, request, bytes_max).await {
        Ok(request) => {
            let client = client.holding(request.body().len());
            let calls = KeyCalls::new(client, state, request.headers()).await;
            let response = ferrod_keys::kv::answer(&calls, request).await;
            response.map(reply_body)
        }
        Err(refusal) => *refusal,
    }
}

fn reply_body(body: HttpBody) -> ReplyBody {
    match body {
        HttpBody::Full(bytes) => ReplyBody::Page(Full::new(bytes)),
        HttpBody::Parts(parts) => ReplyBody::Parts(parts),
    }
}

/// Makes calls for one HTTP request. Its headers say who the client is.
#[derive(Clone)]
struct KeyCalls {
    client: InProcessClient,
    history: Arc<HttpHistory>,
    /// The error if the name and the password in them give no token.
    headers: Result<Arc<HeaderMap>, Status>,
}

impl KeyCalls {
    async fn new(client: InProcessClient, state: &HttpState, headers: &HeaderMap) -> KeyCalls {
        let headers = basic_auth::with_token(&client, &state.basic_tokens, headers).await;
        KeyCalls {
            client,
            history: state.history.clone(),
            headers: headers.map(Arc::new),
        }
    }

    fn headers(&self) -> Result<&HeaderMap, CallError> {
        let headers = self.headers.as_deref();
        headers.map_err(|refused| call_error(refused.clone()))
    }

    /// Refuses a caller who may not write this key, before anything is compacted for it.
    async fn check_right(&self, key: Bytes) -> Result<(), CallError> {
        if self.is_auth_enabled() {
            let _: TxnResponse = self.call(Rpc::Txn, &probe_of_right(key)).await?;
        }
        Ok(())
    }

    async fn call<Q: Message, A: Message + Default + 'static>(
        &self,
        rpc: Rpc,
        request: &Q,
    ) -> Result<A, CallError> {
        // A request may need thousands of calls, none of which waits for anything. This lets other
        // clients have their turn.
        tokio::task::coop::consume_budget().await;
        let request = ferrod_framing::encode_frame(request).map_err(call_error)?;
        let answered = self.client.unary_encoded(rpc, self.headers()?, request);
        let encoded = answered.await.map_err(call_error)?;
        let decoded = self.convert(encoded.len(), move || A::decode(encoded));
        let decoded = decoded.await?;
        decoded.map_err(|error| call_error(Status::internal(error.to_string())))
    }
}

impl V3Calls for KeyCalls {
    fn tentative(&self) -> KeyCalls {
        KeyCalls {
            client: self.client.tentative(),
            history: self.history.clone(),
            headers: self.headers.clone(),
        }
    }

    async fn range(&self, request: RangeRequest) -> Result<RangeResponse, CallError> {
        if request.limit > 1 {
            // A page of a directory can be too small to wait for room, but the whole list is not.
            self.client.room().await;
        }
        self.call(Rpc::Range, &request).await
    }

    async fn txn(&self, request: TxnRequest) -> Result<TxnResponse, CallError> {
        let engine = self.client.engine();
        let (history, written) = (&self.history, WrittenKeys::of(&request));
        let needs = Need::of_txn(engine, &request);
        let fill = needs
            .iter()
            .map(|need| need.urgency(engine))
            .fold(Fill::Low, Fill::max);
        if fill > Fill::Low
            && let Some(WrittenKeys::One(key) | WrittenKeys::Prefix(key)) = written.first()
        {
            self.check_right(key.clone()).await?;
            // After an upgrade the store may be full before any write has succeeded. Where users have
            // rights, only one who has written a key may give up its history.
            if fill == Fill::Urgent && !self.is_auth_enabled() {
                history.note(&written);
            }
            for need in &needs {
                history.make_room(engine, need).await;
            }
        }
        let has_prefix = written
            .iter()
            .any(|keys| matches!(keys, WrittenKeys::Prefix(_)));
        let work = if has_prefix {
            engine.work_of_leases()
        } else {
            0
        };
        let finder = engine.clone();
        let finding = self.convert(work, move || (finder.dated_leases_of(&written), written));
        let (leases, written) = finding.await?;
        let response: TxnResponse = self.call(Rpc::Txn, &request).await?;
        if response.succeeded {
            history.note(&written);
            engine.revoke_unused(leases).await;
        }
        Ok(response)
    }

    async fn watch(&self, request: WatchCreateRequest) -> Result<WatchResponseStream, CallError> {
        let request = WatchRequest {
            request_union: Some(RequestUnion::CreateRequest(request)),
        };
        let first = ferrod_framing::encode_frame(&request).map_err(call_error)?;
        let requests = stream::iter([first]).chain(stream::pending());
        let client = &self.client;
        let responses = client.stream(Rpc::Watch, self.headers()?, Box::pin(requests));
        let responses = responses.await.map_err(call_error)?;
        let responses = stream::unfold(responses, |mut responses| async move {
            // An error ends the watch as well.
            let response = responses.next().await.ok()??;
            let decoded = super::convert(response.len(), || WatchResponse::decode(response));
            let response = decoded.await.ok()?.ok()?;
            Some((response, responses))
        });
        Ok(Box::pin(responses))
    }

    async fn prepare_grant(&self, key: Bytes) {
        let engine = self.client.engine();
        // Without the right, the write is refused later.
        if let Some(need) = Need::of_database(engine, LEASE_COST_BYTES)
            && need.urgency(engine) > Fill::Low
            && self.tentative().check_right(key).await.is_ok()
        {
            self.history.make_room(engine, &need).await;
        }
    }

    async fn grant(&self, request: LeaseGrantRequest) -> Result<LeaseGrantResponse, CallError> {
        self.call(Rpc::LeaseGrant, &request).await
    }

    fn new_lease_id(&self, ttl: i64, is_refresh: bool) -> i64 {
        self.client.engine().new_dated_lease_id(ttl, is_refresh).0
    }

    fn is_of_refresh(&self, lease: i64) -> bool {
        dated::is_flagged(LeaseId(lease))
    }

    async fn seconds_left(&self, leases: Vec<i64>) -> BTreeMap<i64, i64> {
        self.client.engine().seconds_left(&leases).await
    }

    async fn has_expired(&self, lease: i64, revision: i64) -> bool {
        let engine = self.client.engine();
        engine.has_expired_at(LeaseId(lease), revision).await
    }

    fn is_auth_enabled(&self) -> bool {
        self.client.engine().cluster.auth_version().0
    }

    async fn renew(&self, lease: i64) -> Result<i64, CallError> {
        let request = LeaseKeepAliveRequest { id: lease };
        let request = ferrod_framing::encode_frame(&request).map_err(call_error)?;
        let requests = Box::pin(stream::iter([request]));
        let client = &self.client;
        let responses = client.stream(Rpc::LeaseKeepAlive, self.headers()?, requests);
        let mut responses = responses.await.map_err(call_error)?;
        let response = responses.next().await.map_err(call_error)?;
        let response = LeaseKeepAliveResponse::decode(response.unwrap_or_default());
        Ok(response.map_or(0, |response| response.ttl))
    }

    async fn revoke(&self, lease: i64) -> Result<(), CallError> {
        let request = LeaseRevokeRequest { id: lease };
        let _: LeaseRevokeResponse = self.call(Rpc::LeaseRevoke, &request).await?;
        Ok(())
    }

    async fn time_to_live(
        &self,
        request: LeaseTimeToLiveRequest,
    ) -> Result<LeaseTimeToLiveResponse, CallError> {
        self.call(Rpc::LeaseTimeToLive, &request).await
    }

    async fn members(&self) -> Result<MemberListResponse, CallError> {
        let request = MemberListRequest {
            linearizable: false,
        };
        self.call(Rpc::MemberList, &request).await
    }

    async fn add_member(&self, request: MemberAddRequest) -> Result<MemberAddResponse, CallError> {
        self.call(Rpc::MemberAdd, &request).await
    }

    async fn update_member(&self, request: MemberUpdateRequest) -> Result<(), CallError> {
        let _: MemberUpdateResponse = self.call(Rpc::MemberUpdate, &request).await?;
        Ok(())
    }

    async fn remove_member(&self, request: MemberRemoveRequest) -> Result<(), CallError> {
        let _: MemberRemoveResponse = self.call(Rpc::MemberRemove, &request).await?;
        Ok(())
    }

    async fn convert<R: Send + 'static>(
        &self,
        bytes: usize,
        conversion: impl FnOnce() -> R + Send + 'static,
    ) -> Result<R, CallError> {
        let _while_converted = self.client.count_unsent(bytes);
        let converted = super::convert(bytes, conversion).await;
        converted.map_err(call_error)
    }

    fn member(&self) -> MemberState {
        let engine = self.client.engine();
        let (status, view) = (engine.node.status(), engine.views.load());
        MemberState {
            cluster_id: engine.cluster_id.0,
            member_id: engine.member.0,
            leader: status.soft.leader.0,
            raft_index: status.applied.0,
            raft_term: status.soft.term.0,
            revision: view.revision(),
            compacted: view.compacted(),
            now: engine.clock.wall(),
        }
    }
}

fn call_error(status: Status) -> CallError {
    let code = match status.code() {
        // Only errors are converted.
        tonic::Code::Ok | tonic::Code::Unknown => Code::Unknown,
        tonic::Code::Cancelled => Code::Canceled,
        tonic::Code::InvalidArgument => Code::InvalidArgument,
        tonic::Code::DeadlineExceeded => Code::DeadlineExceeded,
        tonic::Code::NotFound => Code::NotFound,
        tonic::Code::AlreadyExists => Code::AlreadyExists,
        tonic::Code::PermissionDenied => Code::PermissionDenied,
        tonic::Code::ResourceExhausted => Code::ResourceExhausted,
        tonic::Code::FailedPrecondition => Code::FailedPrecondition,
        tonic::Code::Aborted => Code::Aborted,
        tonic::Code::OutOfRange => Code::OutOfRange,
        tonic::Code::Unimplemented => Code::Unimplemented,
        tonic::Code::Internal => Code::Internal,
        tonic::Code::Unavailable => Code::Unavailable,
        tonic::Code::DataLoss => Code::DataLoss,
        tonic::Code::Unauthenticated => Code::Unauthenticated,
    };
    CallError {
        code,
        text: status.message().to_owned(),
    }
}
