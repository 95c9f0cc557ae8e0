//! The body of a response: one encoded message, a stream of messages, or an HTTP page.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{Buf, Bytes};
use ferrod_framing::{PREFIX_BYTES, encode_frame};
use futures_util::Stream;
use http::{HeaderMap, HeaderValue, Response, StatusCode};
use http_body::{Body, Frame};
use http_body_util::Full;
use prost::Message;
use tokio::time::Sleep;
use tonic::Status;

use super::call_record::CallRecord;
use super::pieces::Pieces;
use super::status::{self, to_headers};
use crate::limits::unsent::UnsentResponse;

/// The messages of a server stream. After `None`, the stream ends successfully, and after an error
/// with its status.
///
/// Each item consists of complete gRPC messages with their prefixes.
type FrameStream = Pin<Box<dyn Stream<Item = Result<Pieces, Status>> + Send>>;

/// Ready when the member stops serving.
type Stopped = Pin<Box<dyn Future<Output = Status> + Send>>;

/// The body of a response.
pub enum ReplyBody {
    /// One complete message, in several buffers.
    Message {
        /// The buffers that are not sent yet.
        pieces: VecDeque<Bytes>,
        /// Whether the trailers were sent.
        ended: bool,
        /// Counts the message until all of it is sent.
        unsent: Option<Arc<UnsentResponse>>,
    },
    /// A stream of messages.
    Stream {
        /// The messages.
        source: FrameStream,
        /// Whether the trailers were sent.
        ended: bool,
        /// Records the call when it ends.
        record: Option<CallRecord>,
        /// Ready when the member stops serving.
        stopped: Stopped,
        /// The end of the client's timeout.
        deadline: Option<Pin<Box<Sleep>>>,
    },
    /// An HTTP page, or a gRPC error without a message.
    Page(Full<Bytes>),
    /// The body of an HTTP response that is sent in parts, such as the events of a watch.
    Parts(BodyParts),
    /// One of these in another form.
    Other(Pin<Box<dyn Body<Data = Pieces, Error = Infallible> + Send>>),
}

/// Parts of an HTTP body. An error cannot be sent once the response has begun, so the last part
/// must describe it.
pub(crate) type BodyParts = Pin<Box<dyn Stream<Item = Bytes> + Send>>;

impl ReplyBody {
    fn message(pieces: VecDeque<Bytes>, unsent: Option<Arc<UnsentResponse>>) -> ReplyBody {
        ReplyBody::Message {
            pieces,
            ended: false,
            unsent,
        }
    }

    /// An empty body.
    pub(crate) fn empty() -> ReplyBody {
        ReplyBody::Page(Full::default())
    }
}

impl Body for ReplyBody {
    type Data = Pieces;
    type Error = Infallible;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Pieces>, Self::Error>>> {
        match self.get_mut() {
            ReplyBody::Message { ended: true, .. } | ReplyBody::Stream { ended: true, .. } => {
                Poll::Ready(None)
            }
            ReplyBody::Message {
                pieces,
                ended,
                unsent,
            } => Poll::Ready(Some(Ok(match pieces.pop_front() {
                Some(piece) if pieces.is_empty() => {
                    Frame::data(Pieces::part_of(unsent.as_ref(), piece))
                }
                Some(piece) => {
                    let part = unsent.as_ref().map(|whole| whole.split_off(piece.len()));
                    Frame::data(Pieces::part_of(part.as_ref(), piece))
                }
                None => {
                    *ended = true;
                    Frame::trailers(ok_trailers())
                }
            }))),
            ReplyBody::Stream {
                source,
                ended,
                record,
                stopped,
                deadline,
            } => {
                let is_late = deadline
                    .as_mut()
                    .is_some_and(|end| end.as_mut().poll(cx).is_ready());
                let next = match is_late {
                    true => Some(Err(status::deadline_exceeded())),
                    false => std::task::ready!(poll_stream(source, stopped, cx)),
                };
                let frame = match next {
                    Some(Ok(frames)) => {
                        if let Some(call) = record {
                            let prefixes = frames.messages * PREFIX_BYTES;
                            let bytes = frames.remaining().saturating_sub(prefixes);
                            call.count_sent(frames.messages, bytes);
                        }
                        Frame::data(frames)
                    }
                    Some(Err(status)) => {
                        *ended = true;
                        end(record, Err(&status));
                        Frame::trailers(to_headers(&status))
                    }
                    None => {
                        *ended = true;
                        end(record, Ok(()));
                        Frame::trailers(ok_trailers())
                    }
                };
                Poll::Ready(Some(Ok(frame)))
            }
            ReplyBody::Page(full) => Pin::new(full)
                .poll_frame(cx)
                .map_ok(|frame| frame.map_data(Pieces::from)),
            ReplyBody::Parts(parts) => {
                let part = std::task::ready!(parts.as_mut().poll_next(cx));
                Poll::Ready(part.map(|part| Ok(Frame::data(part.into()))))
            }
            ReplyBody::Other(body) => body.as_mut().poll_frame(cx),
        }
    }

    fn size_hint(&self) -> http_body::SizeHint {
        match self {
            ReplyBody::Page(full) => full.size_hint(),
            ReplyBody::Other(body) => body.size_hint(),
            ReplyBody::Message { .. } | ReplyBody::Stream { .. } | ReplyBody::Parts(_) => {
                http_body::SizeHint::default()
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        match self {
            ReplyBody::Message { ended, .. } | ReplyBody::Stream { ended, .. } => *ended,
            ReplyBody::Page(full) => full.is_end_stream(),
            ReplyBody::Parts(_) => false,
            ReplyBody::Other(body) => body.is_end_stream(),
        }
    }
}

/// Returns the next messages. When the member stops, a stream without further messages ends, so
/// that the client connects to another member immediately.
fn poll_stream(
    source: &mut FrameStream,
    stopped: &mut Stopped,
    cx: &mut Context<'_>,
) -> Poll<Option<Result<Pieces, Status>>> {
    let polled = source.as_mut().poll_next(cx);
    if polled.is_pending()
        && let Poll::Ready(status) = stopped.as_mut().poll(cx)
    {
        return Poll::Ready(Some(Err(status)));
    }
    polled
}

fn end(record: &mut Option<CallRecord>, result: Result<(), &Status>) {
    if let Some(call) = record.take() {
        // The duration of streams is not measured.
        call.end(result, Duration::ZERO);
    }
}

fn ok_trailers() -> HeaderMap {
    let mut trailers = HeaderMap::with_capacity(1);
    trailers.insert("grpc-status", HeaderValue::from_static("0"));
    trailers
}

fn grpc_response(body: ReplyBody) -> Response<ReplyBody> {
    let mut response = Response::new(body);
    let content_type = HeaderValue::from_static("application/grpc");
    response
        .headers_mut()
        .insert(http::header::CONTENT_TYPE, content_type);
    response
}

/// Responds with one message.
///
/// # Errors
/// As [`encode_frame`].
pub(crate) fn message(message: &impl Message) -> Result<Response<ReplyBody>, Status> {
    encode_frame(message).map(framed_message)
}

fn framed_message(frame: Bytes) -> Response<ReplyBody> {
    let mut pieces = VecDeque::with_capacity(1);
    pieces.push_back(frame);
    grpc_response(ReplyBody::message(pieces, None))
}

/// Responds with one message that is already encoded with its prefix.
pub(crate) fn encoded_message(
    pieces: VecDeque<Bytes>,
    unsent: Option<Arc<UnsentResponse>>,
) -> Response<ReplyBody> {
    grpc_response(ReplyBody::message(pieces, unsent))
}

/// Responds with a stream of messages, which ends at the latest when `stopped` is ready.
pub(crate) fn stream(
    source: impl Stream<Item = Result<Pieces, Status>> + Send + 'static,
    stopped: impl Future<Output = Status> + Send + 'static,
) -> Response<ReplyBody> {
    grpc_response(ReplyBody::Stream {
        source: Box::pin(source),
        ended: false,
        record: None,
        stopped: Box::pin(stopped),
        deadline: None,
    })
}

/// Responds with an error without a message.
pub(crate) fn error(status: &Status) -> Response<ReplyBody> {
    let mut response = grpc_response(ReplyBody::empty());
    response.headers_mut().extend(to_headers(status));
    response
}

/// Responds with an HTTP page.
pub fn page(page: Response<Full<Bytes>>) -> Response<ReplyBody> {
    page.map(ReplyBody::Page)
}

/// Responds with an HTTP status without a body.
pub fn http_status(status: StatusCode) -> Response<ReplyBody> {
    let mut response = Response::new(ReplyBody::empty());
    *response.status_mut() = status;
    response
}
