//! The watch service. The client controls the pace in both directions.

use std::borrow::Cow;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use ferrod_auth::{AuthInfo, KeyAccess};
use ferrod_framing::{MESSAGE_BYTES_MAX, PREFIX_BYTES};
use ferrod_metrics::{GrpcCode, Rpc, StreamApi, StreamFailure, WatchSending};
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::watch_create_request::FilterType;
use ferrod_proto::etcdserverpb::watch_request::RequestUnion;
use ferrod_proto::etcdserverpb::{WatchCreateRequest, WatchRequest};
use ferrod_replica::StreamRequest;
use ferrod_watch::{
    Body, CreateRequest, EncodedMessages, HeaderFields, KeyRange, Message, StreamId, WatchId,
    WatcherOptions,
};
use futures_util::Stream;
use http::Response;
use tokio::time::Interval;
use tonic::Status;

use super::authorize::judge;
use super::credentials::CallCredentials;
use super::dispatch::Call;
use super::leader_check::LeaderCheck;
use super::messages::Messages;
use super::paced::paced;
use super::pieces::Pieces;
use super::reply::{self, ReplyBody};
use super::request_body::RequestBody;
use super::status;
use crate::audit::{AuditedCall, CallResult};
use crate::limits::unsent::Headroom;
use crate::worker::Worker;

/// Size up to which messages are sent together.
const RUN_BYTES: usize = 64 << 10;
/// Events of at least this size are sent from their shared buffer. Smaller ones are copied, which
/// costs less than another buffer.
const SHARED_BYTES_MIN: usize = 1 << 10;

pub(super) async fn watch(call: Call, body: RequestBody) -> Result<Response<ReplyBody>, Status> {
    let (requests, stopped) = (call.messages(body), call.end_of_stream());
    let Call {
        worker,
        limits,
        options,
        credentials,
        ..
    } = call;
    let stream = worker.watch_streams.open();
    let progress = worker.engine.watch_progress_interval(stream_salt(stream));
    let leader = options
        .has_leader
        .then(|| LeaderCheck::new(worker.engine.election_timeout));
    let watch = WatchStream {
        requests: Some(requests),
        progress: interval(progress),
        leader,
        stream,
        remote: limits.remote,
        credentials,
        user: None,
        unjudged: None,
        judged_at: worker.engine.cluster.auth_version(),
        worker,
    };
    let watch = paced(watch, limits.unsent_of_others.clone(), Headroom::Little);
    Ok(reply::stream(watch, stopped))
}

/// Different values for streams that are opened together, so that their timers do not fire
/// together.
fn stream_salt(stream: StreamId) -> u64 {
    use std::hash::{BuildHasher, RandomState};
    RandomState::new().hash_one(format!("{stream:?}"))
}

fn interval(period: Duration) -> Interval {
    let start = tokio::time::Instant::now() + period;
    tokio::time::interval_at(start, period)
}

/// A watch stream.
struct WatchStream {
    worker: Arc<Worker>,
    stream: StreamId,
    /// `None` after the client has ended its requests. It still receives events.
    requests: Option<Messages>,
    progress: Interval,
    leader: Option<LeaderCheck>,
    /// The address of the client, for the audit log.
    remote: Option<SocketAddr>,
    credentials: CallCredentials,
    /// The user of the watchers; `None` before the first one.
    user: Option<AuthInfo>,
    /// The state of users and roles when the rights of the watchers were last checked.
    judged_at: (bool, u64),
    /// The first watcher that this check has not reached yet.
    unjudged: Option<WatchId>,
}

impl Stream for WatchStream {
    type Item = Result<Pieces, Status>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        if this.leader_lost(cx) {
            return Poll::Ready(Some(Err(status::of(ApiError::NoLeader))));
        }
        if let Err(error) = this.judge_again() {
            return Poll::Ready(Some(Err(error)));
        }
        if this.unjudged.is_some() {
            // No event may leave before all watchers are checked.
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        if let Err(error) = this.take_requests(cx) {
            return Poll::Ready(Some(Err(error)));
        }
        while this.progress.poll_tick(cx).is_ready() {
            // Events of other keys may still wait, and the notification must have their revision.
            this.worker.run_ready_completions();
            this.worker
                .watch_streams
                .request(this.stream, StreamRequest::Tick);
        }
        match this.collect(cx) {
            Some(run) => Poll::Ready(Some(run)),
            None => Poll::Pending,
        }
    }
}

impl WatchStream {
    fn leader_lost(&mut self, cx: &mut Context<'_>) -> bool {
        let engine = &self.worker.engine;
        let check = self.leader.as_mut();
        check.is_some_and(|check| check.is_lost(engine, cx))
    }

    fn take_requests(&mut self, cx: &mut Context<'_>) -> Result<(), Status> {
        while let Some(requests) = &mut self.requests
            && self.worker.watch_streams.accepts_requests(self.stream)
        {
            match requests.poll_next(cx) {
                Poll::Pending => break,
                Poll::Ready(None) => self.requests = None,
                Poll::Ready(Some(Err(error))) if error.code() == tonic::Code::Cancelled => {
                    return Err(status::of(ApiError::WatchCanceled));
                }
                Poll::Ready(Some(Err(error))) => {
                    let network = &self.worker.engine.metrics.network;
                    network.count_stream_failure(StreamFailure::Receive, StreamApi::Watch);
                    return Err(error);
                }
                Poll::Ready(Some(Ok(request))) => self.take(request),
            }
        }
        Ok(())
    }

    /// Ends the next watchers that the user may not have any more, if users or roles have changed.
    ///
    /// # Errors
    /// Ends the whole stream if its watchers are from before authentication was enabled, and so
    /// have no user. The client may connect again with a token, and continue where it was.
    fn judge_again(&mut self) -> Result<(), Status> {
        let engine = &self.worker.engine;
        let version = engine.cluster.auth_version();
        let Some(user) = &self.user else {
            return Ok(());
        };
        if std::mem::replace(&mut self.judged_at, version) != version {
            self.unjudged = version.0.then_some(WatchId(i64::MIN));
        }
        let Some(first) = self.unjudged else {
            return Ok(());
        };
        if user.revision == 0 {
            return Err(Status::unavailable(
                "etcdserver: authentication was enabled",
            ));
        }
        let refuse = |range: &KeyRange| {
            let (key, range_end) = range.to_request();
            let judged = judge(engine, user, |user| {
                user.check_rights(KeyAccess::Read, key, range_end)
            });
            judged.err().map(|refused| reason(&refused))
        };
        self.unjudged = self
            .worker
            .watch_streams
            .revoke_from(self.stream, first, refuse);
        Ok(())
    }

    /// Checks the right to watch. As in etcd, a refusal does not end the stream.
    fn judge_watcher(&mut self, create: CreateRequest) -> CreateRequest {
        let engine = &self.worker.engine;
        let user = self.credentials.user_now(engine).map_err(status::of);
        let judged = user.as_ref().map_err(Status::clone).and_then(|user| {
            let (key, range_end) = create.range.to_request();
            judge(engine, user, |user| {
                user.check_keys(KeyAccess::Read, key, range_end)
            })
        });
        match judged {
            Ok(()) => {
                self.user = user.ok();
                create
            }
            Err(refused) => {
                self.audit_refusal(&create, user.ok(), &refused);
                CreateRequest {
                    denied: Some(reason(&refused)),
                    ..create
                }
            }
        }
    }

    /// Records that a watcher is refused. The record of the call would not tell, because the call
    /// continues.
    fn audit_refusal(&self, create: &CreateRequest, user: Option<AuthInfo>, refused: &Status) {
        let Some(audit_log) = &self.worker.services.audit_log else {
            return;
        };
        let call = AuditedCall::new(Rpc::Watch, self.remote);
        if let Some(user) = user.filter(|user| !user.username.is_empty()) {
            call.set_user(user.username.into());
        }
        let (key, range_end) = create.range.to_request();
        call.set_subject(&WatchCreateRequest {
            key: Bytes::copy_from_slice(key),
            range_end: Bytes::copy_from_slice(range_end),
            start_revision: create.start_revision,
            ..WatchCreateRequest::default()
        });
        let result = CallResult {
            code: GrpcCode::from_number(refused.code() as i32),
            error: Some(refused.message().to_owned()),
            revision: None,
        };
        audit_log.record(Arc::new(call), result);
    }

    fn take(&mut self, request: WatchRequest) {
        let ask = match request.request_union {
            Some(RequestUnion::CreateRequest(request)) => {
                StreamRequest::Create(self.judge_watcher(create(request)))
            }
            Some(RequestUnion::CancelRequest(request)) => {
                StreamRequest::Cancel(WatchId(request.watch_id))
            }
            Some(RequestUnion::ProgressRequest(_)) => StreamRequest::Progress,
            None => return,
        };
        // A new watcher must not get events that this client has already seen, so the hub must know
        // them first.
        self.worker.run_ready_completions();
        self.worker.watch_streams.request(self.stream, ask);
    }

    /// Collects waiting messages, up to the size that is sent together.
    ///
    /// # Errors
    /// `ResourceExhausted` if a message is too long.
    fn collect(&self, cx: &mut Context<'_>) -> Option<Result<Pieces, Status>> {
        let engine = &self.worker.engine;
        let sender = HeaderFields {
            cluster_id: engine.cluster_id.0,
            member_id: engine.member.0,
            raft_term: engine.node.status().soft.term.0,
        };
        let limit = engine.limits.message_bytes_max();
        let (began, mut tally) = (engine.clock.now(), Tally::default());
        let run = self.worker.watch_streams.poll(
            self.stream,
            cx.waker(),
            |queued_bytes| MessageBatch::new(sender, queued_bytes),
            |run, response| {
                fail::fail_point!("beforeSendWatchResponse");
                tally.add(&response.body);
                let messages = || response.messages(&sender, limit);
                match response.written_once(&sender, || write(&sender, messages())) {
                    Some(written) => run.add_written(written),
                    None => {
                        for message in messages() {
                            if let Err(refused) = run.add(&message) {
                                run.refused = Some(refused);
                            }
                        }
                    }
                }
                run.len() < RUN_BYTES && run.refused.is_none()
            },
        );
        if !tally.is_empty() {
            let took = engine.clock.now().saturating_sub(began);
            tally.observe(&engine.metrics.watch_sending, took);
        }
        run.and_then(MessageBatch::finish)
    }
}

/// Counts the contents of messages, for the metrics.
#[derive(Default)]
struct Tally {
    events: usize,
    answers: usize,
    progress: usize,
}

impl Tally {
    fn add(&mut self, body: &Body) {
        match body {
            Body::Events { events, .. } => self.events += events.count(),
            Body::Created | Body::Refused(_) => self.answers += 1,
            Body::Progress => self.progress += 1,
            Body::Canceled | Body::Revoked(_) | Body::Compacted(_) => {}
        }
    }

    fn is_empty(&self) -> bool {
        self.events + self.answers + self.progress == 0
    }

    /// The duration counts for the first kind of content that is present, because most runs contain
    /// only one.
    fn observe(&self, sending: &WatchSending, took: Duration) {
        let seconds = took.as_secs_f64();
        if self.events > 0 {
            sending.watch_stream_duration_seconds.observe(seconds);
            let per_event = seconds / self.events as f64;
            sending
                .watch_stream_duration_per_event_seconds
                .observe(per_event);
        } else if self.answers > 0 {
            sending.control_stream_duration_seconds.observe(seconds);
        } else {
            sending.progress_duration_seconds.observe(seconds);
        }
    }
}

/// Encoded messages that are sent together.
struct MessageBatch {
    pieces: Pieces,
    /// The buffer for the next messages.
    open: BytesMut,
    sender: HeaderFields,
    /// The expected size of all messages.
    expected_bytes: usize,
    /// Set if a message is too long. The stream must end then, because the next events would follow
    /// a gap.
    refused: Option<Status>,
}

impl MessageBatch {
    /// `queued_bytes` is the estimated size of the waiting messages.
    fn new(sender: HeaderFields, queued_bytes: usize) -> MessageBatch {
        MessageBatch {
            pieces: Pieces::default(),
            open: BytesMut::new(),
            sender,
            expected_bytes: queued_bytes.min(RUN_BYTES),
            refused: None,
        }
    }

    fn len(&self) -> usize {
        self.pieces.remaining() + self.open.len()
    }

    fn add(&mut self, message: &Message<'_>) -> Result<(), Status> {
        let (len, events_len) = (message.encoded_len(&self.sender), message.events_len());
        let prefix = ferrod_framing::prefix(len, MESSAGE_BYTES_MAX)?;
        if events_len < SHARED_BYTES_MIN
            && self.open.capacity() - self.open.len() < PREFIX_BYTES + len
        {
            // This reserves memory for all following messages at once.
            let left = self.expected_bytes.saturating_sub(self.len());
            self.open.reserve(left.max(PREFIX_BYTES + len));
        }
        self.pieces.messages += 1;
        self.open.put_slice(&prefix);
        message.write_prefix(&self.sender, &mut self.open);
        if events_len < SHARED_BYTES_MIN {
            self.open.put_slice(&message.events());
        } else {
            self.pieces.push(self.open.split().freeze());
            self.pieces.push(message.events());
        }
        Ok(())
    }

    /// Appends messages that are already encoded.
    fn add_written(&mut self, written: EncodedMessages) {
        self.pieces.messages += written.count;
        if written.bytes.len() < SHARED_BYTES_MIN {
            self.open.extend_from_slice(&written.bytes);
        } else {
            self.pieces.push(self.open.split().freeze());
            self.pieces.push(written.bytes);
        }
    }

    fn finish(mut self) -> Option<Result<Pieces, Status>> {
        if let Some(refused) = self.refused {
            return Some(Err(refused));
        }
        if !self.open.is_empty() {
            self.pieces.push(self.open.freeze());
        }
        self.pieces.has_remaining().then_some(Ok(self.pieces))
    }
}

/// Encodes messages with their prefixes; `None` if one is too long.
fn write<'a>(
    sender: &HeaderFields,
    messages: impl Iterator<Item = Message<'a>>,
) -> Option<EncodedMessages> {
    let (mut out, mut count) = (BytesMut::new(), 0);
    for message in messages {
        let len = message.encoded_len(sender);
        out.put_slice(&ferrod_framing::prefix(len, MESSAGE_BYTES_MAX).ok()?);
        message.write_prefix(sender, &mut out);
        out.put_slice(&message.events());
        count += 1;
    }
    Some(EncodedMessages {
        bytes: out.freeze(),
        count,
    })
}

impl Drop for WatchStream {
    fn drop(&mut self) {
        self.worker.watch_streams.close(self.stream);
    }
}

/// The reason of a refusal, in the form of Go's gRPC library, which clients expect here.
fn reason(refused: &Status) -> Cow<'static, str> {
    let (code, message) = (refused.code(), refused.message());
    format!("rpc error: code = {code:?} desc = {message}").into()
}

/// Converts a request. An empty key means the lowest possible key.
fn create(request: WatchCreateRequest) -> CreateRequest {
    let key = if request.key.is_empty() {
        Bytes::from_static(b"\0")
    } else {
        request.key
    };
    let filtered = |filter: FilterType| request.filters.contains(&(filter as i32));
    CreateRequest {
        range: KeyRange::from_request(key, request.range_end),
        start_revision: request.start_revision,
        watch_id: request.watch_id,
        options: WatcherOptions {
            no_put: filtered(FilterType::Noput),
            no_delete: filtered(FilterType::Nodelete),
            prev_kv: request.prev_kv,
            progress_notify: request.progress_notify,
            fragment: request.fragment,
        },
        denied: None,
    }
}
