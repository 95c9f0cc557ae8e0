//! The table of all RPCs.

use std::collections::VecDeque;
use std::fmt::Display;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use ferrod_auth::AuthInfo;
use ferrod_framing::{Encoding, PREFIX_BYTES};
use ferrod_logging::excerpt;
use ferrod_metrics::Rpc;
use ferrod_proto::ApiError;
use ferrod_proto::nested::decode_txn;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Either, ready};
use http::{HeaderMap, Request, Response};
use hyper::body::Incoming;
use prost::Message;
use tonic::Status;

use super::call::{CallHeaders, CallOptions};
use super::call_record::CallRecord;
use super::concurrency::InnerCalls;
use super::credentials::CallCredentials;
use super::messages::{Messages, undecodable};
use super::reply::{self, ReplyBody};
use super::request_body::RequestBody;
use super::{
    auth, backup, cluster, compression, concurrency, downgrade, health, kv, lease, long_txn,
    maintenance, range_stream, snapshot, status, timeline, usage, watch,
};
use crate::audit::{Audited, AuditedCall};
use crate::callers::is_refusal;
use crate::limits::connection::ConnectionLimits;
use crate::limits::unsent::{Headroom, SMALL_BYTES_MAX};
use crate::worker::Worker;

/// Answers a gRPC call from the network. `common_name` is that of the client's certificate, if
/// certificates name users.
///
/// The future of a call is allocated for each call, so it must be small. Therefore the headers are
/// read before it begins, it borrows what its inner futures need, and those that are rare are
/// boxed. (A future contains each argument of an `async fn` twice.)
pub fn answer(
    worker: Arc<Worker>,
    limits: Arc<ConnectionLimits>,
    common_name: Option<&Arc<str>>,
    request: Request<Incoming>,
) -> impl Future<Output = Response<ReplyBody>> + Send + use<> {
    answer_with(
        worker,
        limits,
        common_name,
        request.map(RequestBody::Network),
    )
}

/// As [`answer`], with the body of any server.
pub(crate) fn answer_with(
    worker: Arc<Worker>,
    limits: Arc<ConnectionLimits>,
    common_name: Option<&Arc<str>>,
    request: Request<RequestBody>,
) -> impl Future<Output = Response<ReplyBody>> + Send + use<> {
    let (parts, body) = request.into_parts();
    let (path, headers) = (parts.uri.path(), &parts.headers);
    let (rpc, kind) = match Rpc::from_path(path) {
        Some(rpc) => (rpc, CallKind::Plain),
        None if path == USAGE_PATH => (Rpc::Status, CallKind::Usage),
        None if path == TIMELINE_PATH => (Rpc::Status, CallKind::Timeline),
        None if path == WRITERS_PATH => (Rpc::Status, CallKind::Writers),
        None if path == WRITE_FULL_PATH => (Rpc::Snapshot, CallKind::WriteFull),
        None => return Either::Left(ready(reply::error(&unknown(path)))),
    };
    let origin = CallOrigin {
        kind,
        held_bytes: 0,
    };
    let answered = call(worker, limits, rpc, common_name, headers, body, origin);
    Either::Right(answered)
}

/// The path of ferrod's own method for sizes and callers.
pub const USAGE_PATH: &str = "/ferrod.usage.v1.Usage/Report";
/// The path of ferrod's own method for the revision at a time.
pub const TIMELINE_PATH: &str = "/ferrod.usage.v1.Timeline/RevisionAt";
/// The path of ferrod's own method for a full backup in the bucket.
pub const WRITE_FULL_PATH: &str = "/ferrod.backup.v1.Backup/WriteFull";
/// The path of ferrod's own method for the writers of that backup.
pub const WRITERS_PATH: &str = "/ferrod.backup.v1.Backup/Writers";

/// What is special about a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CallKind {
    Plain,
    /// See [`AuditedCall::tentative`].
    Tentative,
    /// Undoes a write that has had its turn, and needs none of its own.
    Cleanup,
    /// The method at [`USAGE_PATH`]. It is admitted and recorded as [`Rpc::Status`].
    Usage,
    /// The same for [`TIMELINE_PATH`].
    Timeline,
    /// The same for [`WRITERS_PATH`].
    Writers,
    /// The method at [`WRITE_FULL_PATH`]. It is admitted and recorded as [`Rpc::Snapshot`].
    WriteFull,
}

/// What the maker of a call knows about it, beyond its request.
#[derive(Debug, Clone, Copy)]
pub(super) struct CallOrigin {
    pub(super) kind: CallKind,
    /// The memory of the HTTP request for which the call is made. It counts like headers.
    pub(super) held_bytes: usize,
}

/// Answers a call from the network or from this process.
pub(super) fn call(
    worker: Arc<Worker>,
    limits: Arc<ConnectionLimits>,
    rpc: Rpc,
    common_name: Option<&Arc<str>>,
    headers: &HeaderMap,
    mut body: RequestBody,
    CallOrigin { kind, held_bytes }: CallOrigin,
) -> impl Future<Output = Response<ReplyBody>> + Send + use<> {
    let is_tentative = kind == CallKind::Tentative;
    let record = CallRecord::begin(&worker, &limits, rpc, headers, is_tentative);
    let engine = worker.engine.clone();
    let began = engine.clock.now();
    let mut headers = CallHeaders::new(headers);
    headers.bytes += held_bytes;
    let credentials = CallCredentials::new(&headers, common_name);
    let mut call = match Call::new(worker, limits, rpc, credentials, &headers, began) {
        Ok(call) => call,
        Err(refused) => {
            record.end(Err(&refused), engine.clock.now().saturating_sub(began));
            return Either::Left(ready(reply::error(&refused)));
        }
    };
    call.audited = record.audited();
    call.kind = kind;
    call.is_grpc = matches!(body, RequestBody::Network(_) | RequestBody::Other(_));
    Either::Right(async move {
        if !call.is_served()
            && let Err(refused) = Box::pin(call.wait_until_served()).await
        {
            return finish(&call, record, Err(refused));
        }
        if let Err(refused) = call.check_role() {
            return finish(&call, record, Err(status::of(refused)));
        }
        let answered = match call.authorize().await {
            Ok(()) => {
                call.name_caller();
                let mut answered = pin!(route(&call, &mut body));
                poll_fn(|cx| poll_route(answered.as_mut(), cx)).await
            }
            Err(refused) => Err(refused),
        };
        finish(&call, record, answered)
    })
}

/// Records how a call ended, and returns its response.
fn finish(call: &Call, record: CallRecord, answered: Answered) -> Response<ReplyBody> {
    let took = call.worker.engine.clock.now().saturating_sub(call.began);
    match answered {
        Ok(mut response) => {
            match response.body_mut() {
                // The end of a stream is noted when it ends.
                ReplyBody::Stream {
                    record: slot,
                    deadline,
                    ..
                } => {
                    call.count_for_caller(0, took);
                    *slot = Some(record.counted_for(&call.worker.callers, call.account()));
                    *deadline = call
                        .time_left()
                        .map(|left| Box::pin(tokio::time::sleep(left)));
                }
                ReplyBody::Message { pieces, unsent, .. } => {
                    let bytes: usize = pieces.iter().map(Bytes::len).sum();
                    if unsent.is_none() {
                        *unsent = call.limits.unsent_of_others.add(bytes);
                    }
                    let bytes = bytes.saturating_sub(PREFIX_BYTES);
                    call.count_for_caller(bytes, took);
                    record.count_sent(1, bytes);
                    record.end_with(pieces, took);
                    call.warn_if_slow(took, bytes);
                }
                // This never happens: calls are not answered with HTTP pages.
                ReplyBody::Page(_) | ReplyBody::Parts(_) | ReplyBody::Other(_) => {
                    record.end(Ok(()), took)
                }
            }
            // Calls of this process only inherit the header.
            match call.is_grpc && call.options.encoding == Encoding::Gzip {
                true => compression::compress(response),
                false => response,
            }
        }
        Err(status) => {
            call.count_for_caller(0, took);
            if is_refusal(&status) {
                call.count_refusal();
            }
            record.end(Err(&status), took);
            call.warn_if_slow(took, 0);
            reply::error(&status)
        }
    }
}

/// Polls the future of [`route`]. Only this function does so: each function that polls the future
/// of an `async fn` can get a copy of its code, and this one has the code of all RPCs.
#[inline(never)]
fn poll_route<F: Future>(answered: Pin<&mut F>, cx: &mut Context<'_>) -> Poll<F::Output> {
    answered.poll(cx)
}

/// A call, with the runtime that answers it.
#[derive(Clone)]
pub(crate) struct Call {
    pub(crate) worker: Arc<Worker>,
    pub(super) limits: Arc<ConnectionLimits>,
    pub(crate) options: CallOptions,
    pub(crate) rpc: Rpc,
    pub(super) kind: CallKind,
    /// Whether it comes from a gRPC client, and not from this process.
    pub(super) is_grpc: bool,
    pub(super) credentials: CallCredentials,
    /// The user when the call arrived. There is none while authentication is disabled.
    pub(super) user: AuthInfo,
    /// When the call arrived.
    pub(crate) began: Duration,
    /// The only message of the call, when it has arrived. It is logged if the call is slow.
    pub(super) request: OnceLock<Bytes>,
    /// What the audit log will say about the call, if there is one.
    pub(crate) audited: Option<Arc<AuditedCall>>,
    /// The headers for the calls of which this one consists, if it does.
    pub(super) inner_headers: Option<Arc<HeaderMap>>,
}

type Answered = Result<Response<ReplyBody>, Status>;

impl Call {
    /// Reads the headers of a call.
    fn new(
        worker: Arc<Worker>,
        limits: Arc<ConnectionLimits>,
        rpc: Rpc,
        credentials: CallCredentials,
        headers: &CallHeaders<'_>,
        began: Duration,
    ) -> Result<Call, Status> {
        let options = CallOptions::from_headers(headers)?;
        let version = headers.client_version;
        worker
            .client_versions
            .count(&worker.engine.metrics, rpc, version);
        Ok(Call {
            worker,
            limits,
            options,
            rpc,
            kind: CallKind::Plain,
            is_grpc: false,
            credentials,
            user: AuthInfo::default(),
            began,
            request: OnceLock::new(),
            audited: None,
            inner_headers: concurrency::inner_headers(rpc, headers.all),
        })
    }

    /// etcd's checks before the message is read.
    fn check_role(&self) -> Result<(), ApiError> {
        if self.is_at_learner() && !is_for_learners(self.rpc) {
            return Err(ApiError::NotSupportedForLearner);
        }
        if self.lacks_leader() {
            return Err(ApiError::NoLeader);
        }
        Ok(())
    }

    /// Whether etcd's rules for learners apply. A spare of a members file serves everything, because it
    /// may have been a voter, and clients still have its endpoint.
    pub(super) fn is_at_learner(&self) -> bool {
        self.worker.engine.is_learner() && self.worker.services.listing.lock().is_none()
    }

    /// Responds with an encoded message, which counts as unsent until the client has read it.
    pub(super) fn encoded(&self, pieces: VecDeque<Bytes>) -> Response<ReplyBody> {
        let bytes = pieces.iter().map(Bytes::len).sum();
        let unsent = match bytes {
            ..SMALL_BYTES_MAX => &self.limits.unsent_of_others,
            _ => &self.limits.unsent,
        };
        reply::encoded_message(pieces, unsent.add(bytes))
    }

    /// Decodes the request, calls `serve`, and encodes the response.
    ///
    /// The future is boxed, so that it takes no space in the futures of reads and puts.
    fn unary<'c, Q, A, F>(
        &'c self,
        body: RequestBody,
        serve: impl FnOnce(&'c Call, Q) -> F + Send + 'c,
    ) -> BoxFuture<'c, Answered>
    where
        Q: Message + Default + Audited,
        A: Message,
        F: Future<Output = Result<A, Status>> + Send + 'c,
    {
        // Also boxed, so that its code is not compiled for each method again.
        let message = self.message(body).boxed();
        Box::pin(async move {
            let message = message.await?;
            self.limits
                .unsent_of_others
                .room(Headroom::Little)
                .boxed()
                .await;
            let request = self.decode(message, Q::decode)?;
            reply::message(&serve(self, request).await?)
        })
    }

    /// As [`Call::unary`], for a method that consists of calls of other methods.
    fn composite<'c, Q, A, F>(
        &'c self,
        body: RequestBody,
        serve: impl FnOnce(InnerCalls, Q) -> F + Send + 'c,
    ) -> BoxFuture<'c, Answered>
    where
        Q: Message + Default + Audited,
        A: Message,
        F: Future<Output = Result<A, Status>> + Send + 'c,
    {
        self.unary(body, |call, request| serve(InnerCalls::new(call), request))
    }

    async fn read<Q: Message + Default + Audited>(&self, body: RequestBody) -> Result<Q, Status> {
        self.decode(self.message(body).await?, Q::decode)
    }

    /// Returns the only message of the call, which is not decoded yet.
    async fn message(&self, body: RequestBody) -> Result<Bytes, Status> {
        self.messages(body).only().await
    }

    /// Decodes the message of the call, and notes it for the audit log.
    fn decode<Q: Audited, E: Display>(
        &self,
        message: Bytes,
        decode: impl FnOnce(Bytes) -> Result<Q, E>,
    ) -> Result<Q, Status> {
        // The message may have come long after the headers.
        if self.time_left().is_some_and(|left| left.is_zero()) {
            return Err(status::deadline_exceeded());
        }
        self.request.get_or_init(|| message.clone());
        let request = decode(message).map_err(undecodable)?;
        self.audit(&request);
        Ok(request)
    }

    /// What is left of the client's timeout, if it has one.
    fn time_left(&self) -> Option<Duration> {
        let deadline = self.began + self.options.timeout?;
        Some(deadline.saturating_sub(self.worker.engine.clock.now()))
    }

    /// Notes in the audit log what the request is about.
    fn audit(&self, request: &impl Audited) {
        if let Some(call) = &self.audited {
            call.set_subject(request);
        }
    }

    /// The messages of the client.
    pub(super) fn messages(&self, body: RequestBody) -> Messages {
        let engine = &self.worker.engine;
        let bytes_max = engine.limits.message_bytes_max();
        let method = engine.metrics.grpc.method(self.rpc);
        Messages::new(body, self.options.encoding, bytes_max)
            .counted_by(method.clone())
            .inflated_in(&self.limits)
            .limited_by(
                self.limits.unfinished.request(),
                self.options.held_bytes as usize,
            )
    }
}

/// Whether a learner may answer this call. Of the reads, only serializable ones are allowed, see
/// [`kv::range`].
fn is_for_learners(rpc: Rpc) -> bool {
    matches!(rpc, Rpc::Range | Rpc::Status | Rpc::Snapshot)
}

/// There is no `_` arm, so that a new RPC does not compile before it is handled here.
async fn route(call: &Call, body: &mut RequestBody) -> Answered {
    // It is borrowed, because the future would need space for it otherwise.
    let body = std::mem::replace(body, RequestBody::Message(None));
    match call.rpc {
        Rpc::Range => {
            let request = call.read(body).await?;
            kv::range(call, request).await
        }
        Rpc::RangeStream => {
            let request = call.read(body).await?;
            Box::pin(range_stream::range_stream(call.clone(), request)).await
        }
        Rpc::Put => {
            let request = call.read(body).await?;
            kv::put(call, request).await
        }
        Rpc::DeleteRange => {
            let request = call.read(body).await?;
            Box::pin(kv::delete_range(call, request)).await
        }
        Rpc::Txn => {
            let request = {
                let message = call.message(body).await?;
                if let Some(elements) = long_txn::elements(&message) {
                    return answer_long_txn(call, message, elements).await;
                }
                call.decode(message, decode_txn)?
            };
            kv::txn(call, request).await
        }
        Rpc::Compact => call.unary(body, kv::compact).await,
        Rpc::Watch => watch::watch(call.clone(), body).await,
        Rpc::LeaseGrant => call.unary(body, lease::grant).await,
        Rpc::LeaseRevoke => call.unary(body, lease::revoke).await,
        Rpc::LeaseKeepAlive => lease::keep_alive(call.clone(), body).await,
        Rpc::LeaseTimeToLive => {
            let request = call.read(body).await?;
            lease::time_to_live(call, request).boxed().await
        }
        Rpc::LeaseLeases => {
            let request = call.read(body).await?;
            lease::leases(call, request).boxed().await
        }
        Rpc::MemberAdd => call.unary(body, cluster::member_add).await,
        Rpc::MemberRemove => call.unary(body, cluster::member_remove).await,
        Rpc::MemberUpdate => call.unary(body, cluster::member_update).await,
        Rpc::MemberList => call.unary(body, cluster::member_list).await,
        Rpc::MemberPromote => call.unary(body, cluster::member_promote).await,
        Rpc::Alarm => call.unary(body, maintenance::alarm).await,
        Rpc::Status if call.kind == CallKind::Usage => call.unary(body, usage::report).await,
        Rpc::Status if call.kind == CallKind::Writers => call.unary(body, backup::writers).await,
        Rpc::Status if call.kind == CallKind::Timeline => {
            call.unary(body, timeline::revision_at).await
        }
        Rpc::Status => call.unary(body, maintenance::status).await,
        Rpc::Defragment => call.unary(body, maintenance::defragment).await,
        Rpc::Hash => call.unary(body, maintenance::hash).await,
        Rpc::HashKv => call.unary(body, maintenance::hash_kv).await,
        Rpc::Snapshot if call.kind == CallKind::WriteFull => {
            call.unary(body, backup::write_full).await
        }
        Rpc::Snapshot => {
            let request = call.read(body).await?;
            Box::pin(snapshot::snapshot(call.clone(), request)).await
        }
        Rpc::MoveLeader => call.unary(body, maintenance::move_leader).await,
        Rpc::Downgrade => call.unary(body, downgrade::downgrade).await,
        Rpc::HealthCheck => call.unary(body, health::check).await,
        Rpc::HealthList => call.unary(body, health::list).await,
        Rpc::HealthWatch => {
            let request = call.read(body).await?;
            health::watch(call.clone(), request)
        }
        Rpc::AuthEnable => call.unary(body, auth::enable).await,
        Rpc::AuthDisable => call.unary(body, auth::disable).await,
        Rpc::AuthStatus => call.unary(body, auth::status).await,
        Rpc::Authenticate => call.unary(body, auth::authenticate).await,
        Rpc::UserAdd => call.unary(body, auth::user_add).await,
        Rpc::UserGet => call.unary(body, auth::user_get).await,
        Rpc::UserList => call.unary(body, auth::user_list).await,
        Rpc::UserDelete => call.unary(body, auth::user_delete).await,
        Rpc::UserChangePassword => call.unary(body, auth::user_change_password).await,
        Rpc::UserGrantRole => call.unary(body, auth::user_grant_role).await,
        Rpc::UserRevokeRole => call.unary(body, auth::user_revoke_role).await,
        Rpc::RoleAdd => call.unary(body, auth::role_add).await,
        Rpc::RoleGet => call.unary(body, auth::role_get).await,
        Rpc::RoleList => call.unary(body, auth::role_list).await,
        Rpc::RoleDelete => call.unary(body, auth::role_delete).await,
        Rpc::RoleGrantPermission => call.unary(body, auth::role_grant_permission).await,
        Rpc::RoleRevokePermission => call.unary(body, auth::role_revoke_permission).await,
        Rpc::Lock => call.composite(body, concurrency::lock).await,
        Rpc::Unlock => call.composite(body, concurrency::unlock).await,
        Rpc::ElectionCampaign => call.composite(body, concurrency::campaign).await,
        Rpc::ElectionProclaim => call.composite(body, concurrency::proclaim).await,
        Rpc::ElectionLeader => call.composite(body, concurrency::leader).await,
        Rpc::ElectionResign => call.composite(body, concurrency::resign).await,
        Rpc::ElectionObserve => {
            let calls = InnerCalls::new(call);
            Ok(concurrency::observe(calls, &call.read(body).await?))
        }
    }
}

/// Boxed, so that it takes no space in the futures of other calls.
fn answer_long_txn(call: &Call, message: Bytes, elements: usize) -> BoxFuture<'_, Answered> {
    Box::pin(async move {
        let _permits = long_txn::admit(call, elements).await?;
        kv::txn(call, call.decode(message, decode_txn)?).await
    })
}

/// The known services. For others, the error names the service instead of the method.
const SERVICES: [&str; 9] = [
    "etcdserverpb.KV",
    "etcdserverpb.Watch",
    "etcdserverpb.Lease",
    "etcdserverpb.Cluster",
    "etcdserverpb.Maintenance",
    "etcdserverpb.Auth",
    "v3lockpb.Lock",
    "v3electionpb.Election",
    "grpc.health.v1.Health",
];

fn service_and_method(path: &str) -> (&str, &str) {
    let names = path.trim_start_matches('/').split_once('/');
    names.unwrap_or((path, ""))
}

/// Whether a path belongs to one of the services, even if that has no such method.
pub(crate) fn is_known_service(path: &str) -> bool {
    SERVICES.contains(&service_and_method(path).0)
}

fn unknown(path: &str) -> Status {
    let (service, method) = service_and_method(path);
    let (service, method) = (excerpt(service), excerpt(method));
    Status::unimplemented(if is_known_service(path) {
        format!("unknown method {method} for service {service}")
    } else {
        format!("unknown service {service}")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// It has the futures of all RPCs, and their largest size. mimalloc is fastest up to 1 KiB, and
    /// hyper adds a few bytes.
    #[test]
    fn the_future_of_a_call_is_small() {
        fn size<A, B, C, D, F>(_answer: impl FnOnce(A, B, C, D) -> F) -> usize {
            size_of::<F>()
        }
        let size = size(|worker, limits, name: Option<&'static Arc<str>>, request| {
            answer(worker, limits, name, request)
        });
        assert!(size < 1000, "{size}");
    }

    #[test]
    fn what_is_not_in_the_table_is_refused() {
        let refused = unknown("/etcdserverpb.KV/Drop");
        assert_eq!(refused.code(), tonic::Code::Unimplemented);
        assert_eq!(
            refused.message(),
            "unknown method Drop for service etcdserverpb.KV"
        );
        assert_eq!(unknown("/a.B/C").message(), "unknown service a.B");
        assert_eq!(unknown("/").message(), "unknown service /");
    }
}
