//! gRPC calls that HTTP interfaces of this process make.
//!
//! They take the same way as calls from the network, so the same checks, limits and metrics apply
//! to them. The headers of the HTTP request decide who the caller is.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes, BytesMut};
use ferrod_env::steps;
use ferrod_env::steps::LITTLE_BYTES;
use ferrod_framing::{PREFIX_BYTES, framed_len, take_frame};
use ferrod_metrics::Rpc;
use ferrod_proto::usage::{UsageReport, UsageRequest};
use http::{HeaderMap, Response};
use http_body::Body;
use prost::Message;
use tokio::sync::OnceCell;
use tokio::task::coop;
use tonic::Status;

use super::dispatch::{self, Call, CallKind, CallOrigin};
use super::pieces::Pieces;
use super::reply::ReplyBody;
use super::request_body::{FramedMessages, RequestBody};
use crate::limits::connection::{ConnectionLimits, HeldPermits};
use crate::limits::copy_room::CopyRoom;
use crate::limits::turns::TurnRequest;
use crate::limits::unfinished::UnfinishedOfConnection;
use crate::limits::unsent::{Headroom, UnsentResponse};
use crate::worker::Worker;
use ferrod_engine::Engine;

/// Makes calls for one HTTP connection.
#[derive(Clone)]
pub struct InProcessClient {
    worker: Arc<Worker>,
    limits: Arc<ConnectionLimits>,
    common_name: Option<Arc<str>>,
    kind: CallKind,
    held_bytes: usize,
    listing: Weak<OnceCell<HeldPermits>>,
}

impl InProcessClient {
    /// For an HTTP interface. The calls count towards the limits of this connection. As in etcd,
    /// its certificate names no user.
    pub fn new(worker: Arc<Worker>, limits: Arc<ConnectionLimits>) -> InProcessClient {
        InProcessClient {
            worker,
            limits,
            common_name: None,
            held_bytes: 0,
            kind: CallKind::Plain,
            listing: Weak::new(),
        }
    }

    /// For an RPC that consists of others. They have the same user, if they also get its headers.
    pub(super) fn of_call(call: &Call) -> InProcessClient {
        InProcessClient {
            worker: call.worker.clone(),
            limits: call.limits.clone(),
            common_name: call.credentials.common_name().cloned(),
            // The request, and a response that may repeat its value.
            held_bytes: call.options.held_bytes as usize + 2 * call.request_bytes().len(),
            kind: CallKind::Plain,
            listing: Weak::new(),
        }
    }

    /// For calls that others follow if the user has no right to them. So the audit log does not
    /// tell that they were refused.
    pub fn tentative(&self) -> InProcessClient {
        InProcessClient {
            kind: CallKind::Tentative,
            ..self.clone()
        }
    }

    /// For the calls of an HTTP request that keeps so many bytes in memory until they end. These count
    /// while a call is queued.
    #[must_use]
    pub fn holding(self, held_bytes: usize) -> InProcessClient {
        InProcessClient { held_bytes, ..self }
    }

    /// See [`CallKind::Cleanup`].
    pub(super) fn for_cleanup(self) -> InProcessClient {
        InProcessClient {
            kind: CallKind::Cleanup,
            ..self
        }
    }

    /// Calls ferrod's own method for the usage of the store.
    ///
    /// # Errors
    /// Those of the call.
    pub async fn usage(
        &self,
        headers: &HeaderMap,
        request: &UsageRequest,
    ) -> Result<UsageReport, Status> {
        let client = InProcessClient {
            kind: CallKind::Usage,
            ..self.clone()
        };
        client.unary(Rpc::Status, headers, request).await
    }

    /// The state of the member.
    pub fn engine(&self) -> &Arc<Engine> {
        &self.worker.engine
    }

    /// Calls a method with one request and one response. `headers` may contain a token, a deadline
    /// and other gRPC metadata.
    ///
    /// # Errors
    /// The status of the call.
    pub async fn unary<Q: Message, A: Message + Default>(
        &self,
        rpc: Rpc,
        headers: &HeaderMap,
        request: &Q,
    ) -> Result<A, Status> {
        let request = ferrod_framing::encode_frame(request)?;
        let response = self.unary_encoded(rpc, headers, request).await?;
        A::decode(response).map_err(|error| Status::internal(error.to_string()))
    }

    /// As [`InProcessClient::unary`], with an encoded request that has its prefix, and an encoded
    /// response without it.
    ///
    /// # Errors
    /// The status of the call.
    pub async fn unary_encoded(
        &self,
        rpc: Rpc,
        headers: &HeaderMap,
        request: Bytes,
    ) -> Result<Bytes, Status> {
        let body = RequestBody::Message(Some(request));
        let call = self.call(rpc, headers, body);
        let window = &self.worker.services.write_window;
        let mut responses = ResponseMessages::new(match rpc {
            // A large write may read between its attempts, and a read waits for the leader outside of any queue.
            Rpc::Range if self.held_bytes > LITTLE_BYTES => window.park(self.held(), call).await?,
            _ => call.await,
        })?;
        let response = responses.next().await?;
        response.ok_or_else(|| Status::internal("the call has no response"))
    }

    /// Calls any method with encoded messages, each of which has its prefix.
    ///
    /// # Errors
    /// The status of a call that fails before its first response.
    pub async fn stream(
        &self,
        rpc: Rpc,
        headers: &HeaderMap,
        requests: FramedMessages,
    ) -> Result<ResponseMessages, Status> {
        let body = RequestBody::Stream(requests);
        ResponseMessages::new(self.call(rpc, headers, body).await)
    }

    /// The requests of this connection that have not arrived completely.
    pub fn unfinished(&self) -> &Arc<UnfinishedOfConnection> {
        &self.limits.unfinished
    }

    /// Limit of the size of an encoded request.
    pub fn request_bytes_max(&self) -> usize {
        self.worker.engine.limits.message_bytes_max()
    }

    /// Counts a response of `bytes` as unsent, until the returned value is dropped.
    pub fn count_unsent(&self, bytes: usize) -> Option<Arc<UnsentResponse>> {
        self.limits.unsent.add(bytes)
    }

    /// Waits until the client has read enough of earlier responses, and until this request may
    /// collect a list. Large reads wait for room by themselves.
    pub async fn room(&self) {
        self.limits.unsent.room(Headroom::Much).await;
        if let Some(listing) = self.listing.upgrade() {
            listing
                .get_or_init(|| self.limits.listings.acquire(1))
                .await;
        }
    }

    /// Lets the permit for a list last as long as the returned value. Keep that until the response is
    /// whole.
    pub fn begin_response(&mut self) -> Arc<OnceCell<HeldPermits>> {
        let listing = Arc::default();
        self.listing = Arc::downgrade(&listing);
        listing
    }

    fn held(&self) -> TurnRequest<'_> {
        TurnRequest {
            engine: &self.worker.engine,
            callers: &self.worker.callers,
            name: "",
            address: self.limits.remote.map(|remote| remote.ip()),
            prefix: &[],
            bytes: self.held_bytes as u64,
            deadline: None,
        }
    }

    /// The type of the future is hidden, because some methods make calls themselves.
    fn call<'a>(
        &self,
        rpc: Rpc,
        headers: &'a HeaderMap,
        body: RequestBody,
    ) -> Pin<Box<dyn Future<Output = Response<ReplyBody>> + Send + 'a>> {
        let (worker, limits) = (self.worker.clone(), self.limits.clone());
        let common_name = self.common_name.as_ref();
        Box::pin(dispatch::call(
            worker,
            limits,
            rpc,
            common_name,
            headers,
            body,
            CallOrigin {
                kind: self.kind,
                held_bytes: self.held_bytes,
            },
        ))
    }
}

/// The responses of a call.
pub struct ResponseMessages {
    body: ReplyBody,
    /// What is left of the current frame. It counts as unsent until the next one is needed.
    rest: Pieces,
    received: BytesMut,
    copies: Option<CopyRoom>,
}

impl ResponseMessages {
    fn new(response: Response<ReplyBody>) -> Result<ResponseMessages, Status> {
        // A call that fails at once has its status in the headers.
        check_status(response.headers())?;
        Ok(ResponseMessages {
            body: response.into_body(),
            rest: Pieces::default(),
            received: BytesMut::new(),
            copies: None,
        })
    }

    /// Lets long messages wait for room in the budget of this client's large responses. This is for
    /// events, which all watchers share until they are copied here and converted.
    #[must_use]
    pub fn counting_copies(self, client: &InProcessClient) -> ResponseMessages {
        let copies = Some(CopyRoom::new(client.limits.unsent.clone()));
        ResponseMessages { copies, ..self }
    }

    /// Returns the next encoded response without its prefix; `None` after the last one.
    ///
    /// # Errors
    /// The status of the call, if it is not successful.
    pub async fn next(&mut self) -> Result<Option<Bytes>, Status> {
        poll_fn(|cx| self.poll_next(cx)).await
    }

    /// As [`ResponseMessages::next`].
    pub fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Result<Option<Bytes>, Status>> {
        loop {
            if let Some(message) = self.take_message() {
                return Poll::Ready(Ok(Some(message)));
            }
            if let Some(copies) = &mut self.copies {
                let whole = framed_len(&self.received, usize::MAX).ok().flatten();
                ready!(copies.poll_reserve(cx, whole.unwrap_or(self.rest.remaining())));
            }
            if self.rest.has_remaining() {
                ready!(coop::poll_proceed(cx)).made_progress();
                self.copy_piece();
                continue;
            }
            self.rest = Pieces::default();
            let Some(frame) = ready!(Pin::new(&mut self.body).poll_frame(cx)) else {
                return Poll::Ready(Ok(None));
            };
            let Ok(frame) = frame;
            match frame.into_data() {
                Ok(pieces) => self.rest = pieces,
                Err(frame) => {
                    if let Ok(trailers) = frame.into_trailers() {
                        check_status(&trailers)?;
                    }
                }
            }
        }
    }

    fn copy_piece(&mut self) {
        if let Ok(Some(whole)) = framed_len(&self.received, usize::MAX) {
            // A buffer that grows copies all that it has.
            self.received.reserve(whole - self.received.len());
        }
        let len = self.rest.chunk().len().min(steps::STEP_BYTES);
        self.received.extend_from_slice(&self.rest.chunk()[..len]);
        self.rest.advance(len);
        steps::spend(len);
    }

    fn take_message(&mut self) -> Option<Bytes> {
        // Without a limit, nothing is refused.
        let framed = take_frame(&mut self.received, usize::MAX).ok()??;
        if framed.len() > steps::LITTLE_BYTES && self.received.is_empty() {
            // Otherwise each stream would keep the memory of its longest message.
            self.received = BytesMut::new();
        }
        Some(framed.slice(PREFIX_BYTES..))
    }
}

/// Returns the error in headers or trailers, if there is one.
fn check_status(headers: &HeaderMap) -> Result<(), Status> {
    match Status::from_header_map(headers) {
        Some(status) if status.code() != tonic::Code::Ok => Err(status),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use ferrod_proto::ApiError;
    use ferrod_proto::etcdserverpb::RangeRequest;
    use futures_util::stream;

    use super::super::status;
    use super::*;
    use crate::calls::reply;

    #[tokio::test]
    async fn a_long_response_is_copied_in_steps() {
        let long = RangeRequest {
            key: vec![7; 8 * steps::STEP_BYTES].into(),
            ..RangeRequest::default()
        };
        let mut messages = ResponseMessages::new(reply::message(&long).unwrap()).unwrap();
        let mut polls = 0;
        let next = poll_fn(|cx| {
            polls += 1;
            messages.poll_next(cx)
        });
        assert!(RangeRequest::decode(next.await.unwrap().unwrap()).unwrap() == long);
        assert_eq!(polls, 9);
    }

    #[tokio::test]
    async fn the_error_of_a_call_without_a_response_is_returned() {
        let response = reply::error(&status::of(ApiError::EmptyKey));
        let refused = ResponseMessages::new(response).err().unwrap();
        assert_eq!(refused.message(), "etcdserver: key is not provided");
    }

    #[tokio::test]
    async fn a_stream_has_its_error_after_its_messages() {
        let request = |key: &'static str| RangeRequest {
            key: key.into(),
            ..RangeRequest::default()
        };
        let mut both = Pieces::default();
        both.push(ferrod_framing::encode_frame(&request("a")).unwrap());
        both.push(ferrod_framing::encode_frame(&request("b")).unwrap());
        let ended = Err(status::of(ApiError::Stopped));
        let source = stream::iter([Ok(both), ended]);
        let response = reply::stream(source, std::future::pending());
        let mut messages = ResponseMessages::new(response).unwrap();
        for key in ["a", "b"] {
            let message = messages.next().await.unwrap().unwrap();
            assert_eq!(RangeRequest::decode(message).unwrap(), request(key));
        }
        let ended = messages.next().await.unwrap_err();
        assert_eq!(ended.message(), "etcdserver: server stopped");
    }
}
