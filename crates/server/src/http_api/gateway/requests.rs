//! The bodies of HTTP requests as encoded messages.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use ferrod_framing::{MESSAGE_BYTES_MAX, PREFIX_BYTES};
use ferrod_gateway::ObjectScanner;
use ferrod_proto::schema::ServiceMethod;
use futures_util::Stream;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use parking_lot::Mutex;
use tokio::time::timeout;
use tonic::Status;

use super::JsonBody;
use ferrod_grpc::internal::{TooManyUnfinished, UnfinishedRequest};

/// How much longer than its encoded form a JSON text may be. Transactions with many small
/// operations come close to it.
const EXPANSION_MAX: usize = 8;
/// Limit of the time in which a client must send a request, so that it does not hold the memory for
/// ever.
const BODY_TIMEOUT: Duration = Duration::from_secs(300);

/// Reads the only request of a call. Returns the encoded message with its prefix.
///
/// # Errors
/// `InvalidArgument` if it is not the JSON text of the message, `ResourceExhausted` if it is too
/// long.
pub(super) async fn only(
    method: &'static ServiceMethod,
    body: impl JsonBody,
    bytes_max: usize,
) -> Result<Bytes, Status> {
    let body = Limited::new(body, bytes_max.saturating_mul(EXPANSION_MAX));
    let received = timeout(BODY_TIMEOUT, body.collect()).await;
    let received = received.map_err(|_| Status::deadline_exceeded("the request is incomplete"))?;
    match received {
        Ok(body) => encode(method, &body.to_bytes()),
        Err(error) if error.is::<LengthLimitError>() => Err(too_long(bytes_max)),
        Err(error) if error.is::<TooManyUnfinished>() => Err(TooManyUnfinished.into()),
        Err(_) => Err(Status::cancelled("context canceled")),
    }
}

fn too_long(bytes_max: usize) -> Status {
    let text = format!("grpc: received message larger than max ({bytes_max})");
    Status::resource_exhausted(text)
}

/// Converts a JSON text to an encoded message with its prefix.
fn encode(method: &'static ServiceMethod, json: &[u8]) -> Result<Bytes, Status> {
    ferrod_env::steps::spend(json.len());
    // The encoded message is nearly always shorter than the text.
    let mut framed = Vec::with_capacity(PREFIX_BYTES + json.len());
    framed.resize(PREFIX_BYTES, 0);
    ferrod_gateway::decode(method.request, json, &mut framed)
        .map_err(|error| Status::invalid_argument(error.to_string()))?;
    let prefix = ferrod_framing::prefix(framed.len() - PREFIX_BYTES, MESSAGE_BYTES_MAX)?;
    framed[..PREFIX_BYTES].copy_from_slice(&prefix);
    // A queued request counts with its length, and the text may have been mostly white space.
    framed.shrink_to(2 * framed.len());
    Ok(framed.into())
}

/// The reason why the requests of a stream have ended early. The responses end with it.
#[derive(Clone, Default)]
pub(super) struct Refusal {
    status: Arc<Mutex<Option<Status>>>,
}

impl Refusal {
    /// The reason, if there is a new one.
    pub(super) fn take(&self) -> Option<Status> {
        self.status.lock().take()
    }
}

/// The requests of a stream: JSON objects one after the other. They may arrive while responses are
/// sent.
pub(super) struct JsonRequests<B> {
    method: &'static ServiceMethod,
    body: B,
    scanner: ObjectScanner,
    /// The beginning of the next object.
    begun: BytesMut,
    /// Received bytes that are not scanned yet.
    received: Bytes,
    bytes_max: usize,
    /// Counts `begun` while it waits for its end.
    unfinished: UnfinishedRequest,
    refusal: Refusal,
    ended: bool,
}

impl<B: JsonBody> JsonRequests<B> {
    pub(super) fn new(
        method: &'static ServiceMethod,
        body: B,
        bytes_max: usize,
        unfinished: UnfinishedRequest,
        refusal: Refusal,
    ) -> JsonRequests<B> {
        JsonRequests {
            method,
            body,
            scanner: ObjectScanner::default(),
            begun: BytesMut::new(),
            received: Bytes::new(),
            bytes_max,
            unfinished,
            refusal,
            ended: false,
        }
    }

    /// Returns the next request with its prefix; `None` after the last one.
    fn poll_request(&mut self, cx: &mut Context<'_>) -> Poll<Result<Option<Bytes>, Status>> {
        loop {
            let end = self.scanner.find_end(&self.received);
            let part = self.received.split_to(end.unwrap_or(self.received.len()));
            self.begun.extend_from_slice(&part);
            if end.is_some() {
                self.unfinished.arrived();
                let json = self.begun.split();
                return Poll::Ready(encode(self.method, &json).map(Some));
            }
            if self.begun.len() / EXPANSION_MAX > self.bytes_max {
                return Poll::Ready(Err(too_long(self.bytes_max)));
            }
            let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(cx) else {
                // Between two requests, a stream may be idle.
                if !self.begun.is_empty() {
                    self.unfinished.wait(cx, self.begun.len())?;
                }
                return Poll::Pending;
            };
            match frame {
                Some(Ok(frame)) => self.received = frame.into_data().unwrap_or_default(),
                Some(Err(_)) => return Poll::Ready(Ok(None)),
                None if self.begun.iter().all(u8::is_ascii_whitespace) => {
                    return Poll::Ready(Ok(None));
                }
                // This reports the incomplete object.
                None => return Poll::Ready(encode(self.method, &self.begun.split()).map(Some)),
            }
        }
    }
}

impl<B: JsonBody> Stream for JsonRequests<B> {
    type Item = Bytes;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Bytes>> {
        if self.ended {
            return Poll::Ready(None);
        }
        let request = ready!(self.poll_request(cx)).unwrap_or_else(|status| {
            *self.refusal.status.lock() = Some(status);
            None
        });
        self.ended = request.is_none();
        Poll::Ready(request)
    }
}
