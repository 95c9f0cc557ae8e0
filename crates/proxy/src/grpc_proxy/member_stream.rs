//! Streams that the proxy opens to members by itself, in the name of a client.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ferrod_framing::{Encoding, frame};
use ferrod_proto::ApiError;
use futures_util::stream::unfold;
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Response, StatusCode, Version};
use http_body::Frame;
use http_body_util::StreamBody;
use prost::Message;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tonic::body::Body;
use tonic::{Code, Status};

use super::messages::{Messages, Part};
use super::upstream::Upstream;

/// Headers that do not decide what a member answers.
const NEUTRAL_HEADERS: [&str; 12] = [
    "accept-encoding",
    "baggage",
    "client-api-version",
    "content-length",
    "content-type",
    "grpc-accept-encoding",
    "grpc-encoding",
    "grpc-timeout",
    "te",
    "traceparent",
    "tracestate",
    "user-agent",
];

/// Headers that are only for the client's own call. A client ends its call by itself when its time
/// is over.
const HEADERS_OF_CALL: [&str; 3] = ["content-length", "grpc-accept-encoding", "grpc-timeout"];

/// With this header, a member ends a stream when it has lost the leader.
const REQUIRE_LEADER: HeaderName = HeaderName::from_static("hasleader");

/// Pause before a stream that has ended is replaced, because the next member may refuse at once.
const REPLACEMENT_PAUSE: Duration = Duration::from_millis(100);

/// All headers of a call that may decide what a member answers, above all the token. Only clients
/// for which they are equal share a stream, so no client is served by the rights of another user.
///
/// There is no `Debug`, so that no token gets into a log.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct CallerHeaders(Arc<[(HeaderName, HeaderValue)]>);

impl CallerHeaders {
    fn of(headers: &HeaderMap) -> CallerHeaders {
        let all = headers.iter();
        let decisive = all.filter(|(name, _)| !NEUTRAL_HEADERS.contains(&name.as_str()));
        let mut decisive: Vec<_> = decisive
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect();
        // If a header has several values, they keep their order.
        decisive.sort_by(|(one, _), (other, _)| one.as_str().cmp(other.as_str()));
        CallerHeaders(decisive.into())
    }
}

pub(super) type ResponseFuture =
    Pin<Box<dyn Future<Output = Result<Response<Body>, Status>> + Send>>;

/// Opens streams to members in the name of a client.
#[derive(Clone)]
pub(super) struct StreamOpener {
    headers: HeaderMap,
    call: Arc<dyn Fn(HeaderMap, Body) -> ResponseFuture + Send + Sync>,
    /// Limit of the size of a response.
    bytes_max: usize,
}

impl StreamOpener {
    /// The streams are of the same method as the client's call, and have its headers.
    pub(super) fn new(client: &Parts, upstream: Upstream, bytes_max: usize) -> StreamOpener {
        let uri = client.uri.clone();
        let call = move |headers, body| -> ResponseFuture {
            let mut call = Request::new(body);
            *call.method_mut() = Method::POST;
            *call.version_mut() = Version::HTTP_2;
            *call.uri_mut() = uri.clone();
            *call.headers_mut() = headers;
            let client = upstream.client();
            Box::pin(async move { client.forward(call).await })
        };
        StreamOpener::by(client.headers.clone(), call, bytes_max)
    }

    /// Opens streams by `call`.
    pub(super) fn by(
        mut headers: HeaderMap,
        call: impl Fn(HeaderMap, Body) -> ResponseFuture + Send + Sync + 'static,
        bytes_max: usize,
    ) -> StreamOpener {
        for name in HEADERS_OF_CALL {
            headers.remove(name);
        }
        StreamOpener {
            headers,
            call: Arc::new(call),
            bytes_max,
        }
    }

    pub(super) fn caller(&self) -> CallerHeaders {
        CallerHeaders::of(&self.headers)
    }

    /// Opens a stream. Until a member has answered, requests wait.
    pub(super) fn open(&self) -> MemberStream {
        self.open_with(self.headers.clone())
    }

    /// Opens a stream that ends when its member loses the leader. Otherwise many clients could wait
    /// for a member that is cut off.
    pub(super) fn open_with_leader(&self) -> MemberStream {
        let mut headers = self.headers.clone();
        headers.insert(REQUIRE_LEADER, HeaderValue::from_static("true"));
        self.open_with(headers)
    }

    /// Whether another stream may replace one that has ended with this status.
    ///
    /// Source: etcd's client, with which its proxy watches.
    pub(super) fn may_replace(&self, status: &Status) -> bool {
        // A client that requires a leader wants to know when its member has none.
        let requires_leader = self.headers.contains_key(REQUIRE_LEADER);
        if requires_leader && ApiError::from_text(status.message()) == Some(ApiError::NoLeader) {
            return false;
        }
        // The status of a member has no source, and that of a broken connection has one.
        let is_broken = std::error::Error::source(status).is_some();
        is_broken || matches!(status.code(), Code::Unavailable | Code::Internal)
    }

    /// Opens a stream in place of one that has ended, after a pause. Requests wait until then.
    pub(super) fn open_replacement(&self) -> MemberStream {
        let call = self.call.clone();
        let call_later = move |headers: HeaderMap, body: Body| -> ResponseFuture {
            let call = call.clone();
            Box::pin(async move {
                sleep(REPLACEMENT_PAUSE).await;
                call(headers, body).await
            })
        };
        let opener = StreamOpener {
            call: Arc::new(call_later),
            ..self.clone()
        };
        opener.open()
    }

    fn open_with(&self, headers: HeaderMap) -> MemberStream {
        let (requests, outgoing) = mpsc::unbounded_channel();
        let outgoing = unfold(outgoing, |mut outgoing| async move {
            let request: Bytes = outgoing.recv().await?;
            Some((Ok::<_, Status>(Frame::data(request)), outgoing))
        });
        let response = (self.call)(headers, Body::new(StreamBody::new(outgoing)));
        MemberStream {
            requests: MemberRequests(requests),
            responses: Responses::Awaited(response),
            bytes_max: self.bytes_max,
        }
    }
}

/// A stream of messages to a member and back. Dropping it ends the call.
pub(super) struct MemberStream {
    requests: MemberRequests,
    responses: Responses,
    bytes_max: usize,
}

enum Responses {
    /// Members send nothing before the first request.
    Awaited(ResponseFuture),
    Begun(Messages),
}

/// Sends requests on a stream.
#[derive(Clone)]
pub(super) struct MemberRequests(mpsc::UnboundedSender<Bytes>);

impl MemberRequests {
    /// Sends a request. If the stream has ended, its next response says why.
    pub(super) fn send(&self, request: &impl Message) {
        if let Ok(request) = frame(&request.encode_to_vec()) {
            let _ = self.0.send(request);
        }
    }
}

impl MemberStream {
    pub(super) fn requests(&self) -> &MemberRequests {
        &self.requests
    }

    /// Returns the next response. Cancel safe.
    ///
    /// # Errors
    /// The status with which the call has ended, which may be `Ok`.
    pub(super) async fn next<M: Message + Default>(&mut self) -> Result<M, Status> {
        loop {
            match &mut self.responses {
                Responses::Awaited(response) => {
                    let mut response = response.await?;
                    if let Some(status) = Status::from_header_map(response.headers()) {
                        return Err(status);
                    }
                    if response.status() != StatusCode::OK {
                        let text = format!("unexpected HTTP status {}", response.status());
                        return Err(Status::unavailable(text));
                    }
                    let encoding = Encoding::take(response.headers_mut())?;
                    let messages = Messages::new(response.into_body(), encoding, self.bytes_max);
                    self.responses = Responses::Begun(messages);
                }
                Responses::Begun(messages) => {
                    let message = match messages.next().await.transpose()? {
                        Some(Part::Message(message)) => M::decode(message),
                        Some(Part::Trailers(trailers)) => {
                            let status = Status::from_header_map(&trailers);
                            return Err(status.unwrap_or_else(no_status));
                        }
                        None => return Err(no_status()),
                    };
                    return message.map_err(|error| Status::internal(error.to_string()));
                }
            }
        }
    }
}

fn no_status() -> Status {
    Status::unavailable("the member has ended the call without a status")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn opener(headers: HeaderMap) -> StreamOpener {
        StreamOpener::by(headers, |_, _| Box::pin(std::future::pending()), 0)
    }

    #[test]
    fn a_stream_is_replaced_after_a_temporary_error() {
        let client = opener(HeaderMap::new());
        let reset = std::io::Error::other("connection reset");
        for status in [
            Status::from_error(Box::new(reset)),
            Status::unavailable("etcdserver: server stopped"),
            Status::unavailable("etcdserver: no leader"),
            Status::internal("stream terminated by RST_STREAM"),
        ] {
            assert!(client.may_replace(&status), "{status}");
        }
        for status in [
            Status::ok(""),
            Status::unauthenticated("etcdserver: invalid auth token"),
            Status::permission_denied("etcdserver: permission denied"),
            Status::resource_exhausted("grpc: received message larger than max"),
        ] {
            assert!(!client.may_replace(&status), "{status}");
        }
    }

    #[test]
    fn a_client_that_requires_a_leader_is_told_that_there_is_none() {
        let required = (REQUIRE_LEADER, HeaderValue::from_static("true"));
        let client = opener(HeaderMap::from_iter([required]));
        assert!(!client.may_replace(&Status::unavailable("etcdserver: no leader")));
        assert!(client.may_replace(&Status::unavailable("etcdserver: server stopped")));
    }
}
