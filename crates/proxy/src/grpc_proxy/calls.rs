//! Passes calls on to the members, and responses back to the clients.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use ferrod_framing::{Encoding, frame};
use ferrod_metrics::{GrpcCode, Metrics, Rpc, RunningCall};
use http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use http::{HeaderMap, HeaderValue, Request, Response};
use http_body::Frame;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use prost::Message;
use tokio::time::Instant;
use tonic::body::Body;
use tonic::{Code, Status};

use super::Proxy;
use super::lease::KeepAliveCall;
use super::member_stream::StreamOpener;
use super::messages::{ChangedMessages, Messages};
use super::namespace::{RpcChanges, changes};
use super::own_connections::CallerConnections;
use super::streamed_call::{ClientMessages, respond};
use super::upstream::Upstream;
use super::watch::WatchCall;

/// Passes calls on.
pub(super) struct Calls {
    proxy: Arc<Proxy>,
    upstream: Upstream,
}

impl Calls {
    pub(super) fn new(proxy: &Arc<Proxy>, upstream: Upstream) -> Calls {
        Calls {
            proxy: proxy.clone(),
            upstream,
        }
    }

    /// `members` are the connections for the client of this call.
    pub(super) async fn answer(
        &self,
        call: Request<Incoming>,
        members: &CallerConnections,
    ) -> Response<Body> {
        let rpc = Rpc::from_path(call.uri().path());
        let mut counted = Counted::begin(&self.proxy.metrics, rpc);
        match self.pass_on(rpc, call, members).await {
            Ok(response) => {
                // A call that fails at once has its status in the headers.
                if let Some(status) = Status::from_header_map(response.headers()) {
                    counted.end(status.code());
                }
                response.map(|body| Body::new(ResponseBody { body, counted }))
            }
            Err(status) => {
                counted.end(status.code());
                status.into_http()
            }
        }
    }

    async fn pass_on(
        &self,
        rpc: Option<Rpc>,
        call: Request<Incoming>,
        members: &CallerConnections,
    ) -> Result<Response<Body>, Status> {
        if rpc == Some(Rpc::MemberList)
            && let Some(list) = self.proxy.directory.list(&self.upstream.client()).await
        {
            return only_message(&list);
        }
        let call = call.map(Body::new);
        match rpc {
            Some(Rpc::Watch) => {
                let (opener, requests) = self.open(call)?;
                let watches = self.proxy.watches.clone();
                return Ok(respond(WatchCall::new(watches, opener, requests)));
            }
            Some(Rpc::LeaseKeepAlive) => {
                let (opener, requests) = self.open(call)?;
                let leases = self.proxy.renewed_leases.clone();
                return Ok(respond(KeepAliveCall::new(leases, opener, requests)));
            }
            _ => {}
        }
        let Some(namespace) = &self.proxy.namespace else {
            return self.forward(rpc, call, members).await;
        };
        // It could lead out of the namespace.
        let known = rpc.ok_or_else(|| Status::unimplemented("unknown method"))?;
        let RpcChanges { request, response } = changes(known);
        let limits = self.proxy.limits;
        let call = match request {
            None => call,
            Some(change) => {
                let (mut parts, body) = call.into_parts();
                parts.headers.remove(CONTENT_LENGTH);
                let encoding = Encoding::take(&mut parts.headers)?;
                let messages = Messages::new(body, encoding, limits.request_bytes);
                let changed = ChangedMessages::new(messages, change, namespace.clone());
                Request::from_parts(parts, Body::new(Full::new(changed.only().await?)))
            }
        };
        let mut answered = self.forward(rpc, call, members).await?;
        let Some(change) = response else {
            return Ok(answered);
        };
        // etcd's members compress the response to a compressed request.
        let encoding = Encoding::take(answered.headers_mut())?;
        Ok(answered.map(|body| {
            let messages = Messages::new(body, encoding, limits.response_bytes);
            Body::new(ChangedMessages::new(messages, change, namespace.clone()))
        }))
    }

    async fn forward(
        &self,
        rpc: Option<Rpc>,
        call: Request<Body>,
        members: &CallerConnections,
    ) -> Result<Response<Body>, Status> {
        let forwarded = match rpc {
            // Its response is short. On a shared connection, the puts of all clients need fewer
            // packets.
            Some(Rpc::Put) => self.upstream.client().forward(call).await,
            _ => members.for_call().forward(call).await,
        };
        // The text for the client has no room for the cause.
        forwarded.inspect_err(|status| {
            if let Some(cause) = std::error::Error::source(status) {
                tracing::warn!(error = %cause, "failed to connect to a member");
            }
        })
    }

    /// Prepares a call whose messages the proxy reads and writes itself.
    fn open(&self, call: Request<Body>) -> Result<(StreamOpener, ClientMessages), Status> {
        let (mut client, body) = call.into_parts();
        let limits = self.proxy.limits;
        let encoding = Encoding::take(&mut client.headers)?;
        let requests = ClientMessages::new(Messages::new(body, encoding, limits.request_bytes));
        let opener = StreamOpener::new(&client, self.upstream.clone(), limits.response_bytes);
        Ok((opener, requests))
    }
}

/// The response of a call that the proxy answers itself.
fn only_message(message: &impl Message) -> Result<Response<Body>, Status> {
    let message = Full::new(frame(&message.encode_to_vec())?);
    let mut trailers = HeaderMap::new();
    Status::ok("").add_header(&mut trailers)?;
    let body = message.with_trailers(async { Some(Ok(trailers)) });
    let mut response = Response::new(Body::new(body));
    let grpc = HeaderValue::from_static("application/grpc");
    response.headers_mut().insert(CONTENT_TYPE, grpc);
    Ok(response)
}

/// Counts a call.
struct Counted {
    /// `None` for an unknown method, and after the end.
    running: Option<RunningCall>,
    began: Instant,
}

impl Counted {
    fn begin(metrics: &Metrics, rpc: Option<Rpc>) -> Counted {
        Counted {
            running: rpc.map(|rpc| metrics.grpc.method(rpc).begin()),
            began: Instant::now(),
        }
    }

    /// Only the first end counts.
    fn end(&mut self, code: Code) {
        if let Some(running) = self.running.take() {
            let seconds = self.began.elapsed().as_secs_f64();
            running.end(GrpcCode::from_number(code as i32), seconds);
        }
    }
}

/// The response of a member on its way to a client.
///
/// If the connection to the member breaks, the response ends with the status `Unavailable`. Without
/// it clients would see an error of the protocol, and many would not try again.
struct ResponseBody {
    body: Body,
    counted: Counted,
}

impl ResponseBody {
    fn broken(&mut self, error: Status) -> Frame<Bytes> {
        self.body = Body::empty();
        // A status without a cause is that of the proxy itself.
        let status = match std::error::Error::source(&error) {
            None => error,
            Some(cause) => Status::unavailable(format!("error reading from server: {cause}")),
        };
        self.counted.end(status.code());
        let mut trailers = HeaderMap::new();
        // Only a text that cannot be a header fails, and then there is no status.
        let _ = status.add_header(&mut trailers);
        Frame::trailers(trailers)
    }
}

impl http_body::Body for ResponseBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx));
        Poll::Ready(match frame {
            None => {
                self.counted.end(Code::Unknown);
                None
            }
            Some(Ok(frame)) => {
                if let Some(trailers) = frame.trailers_ref() {
                    let status = Status::from_header_map(trailers);
                    self.counted
                        .end(status.map_or(Code::Unknown, |status| status.code()));
                }
                Some(Ok(frame))
            }
            Some(Err(error)) => Some(Ok(self.broken(error))),
        })
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }
}
