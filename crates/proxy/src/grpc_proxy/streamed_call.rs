//! Calls of clients whose messages the proxy reads and writes itself.

use std::future::pending;

use bytes::{BufMut, Bytes, BytesMut};
use ferrod_framing::{MESSAGE_BYTES_MAX, PREFIX_BYTES, frame, prefix};
use futures_util::stream::unfold;
use http::header::CONTENT_TYPE;
use http::{HeaderValue, Response};
use http_body::Frame;
use http_body_util::StreamBody;
use prost::Message;
use tonic::Status;
use tonic::body::Body;

use super::messages::{Messages, Part};

/// Shared messages of at least this size are sent as they are. Smaller ones are copied, which costs
/// less than another frame.
const SHARED_BYTES_MIN: usize = 1 << 10;

/// A call with any number of messages in both directions.
pub(super) trait StreamedCall: Send + 'static {
    /// Returns the next message for the client. It is awaited only while the client reads.
    ///
    /// # Errors
    /// The status with which the call ends, which may be `Ok`.
    fn next(&mut self) -> impl Future<Output = Result<MessageOut, Status>> + Send;
}

/// The response to a call.
pub(super) fn respond(call: impl StreamedCall) -> Response<Body> {
    let begin = (Some(call), Bytes::new());
    let frames = unfold(begin, |(call, rest)| async move {
        if !rest.is_empty() {
            return Some((Ok(Frame::data(rest)), (call, Bytes::new())));
        }
        let mut call = call?;
        Some(match call.next().await {
            Ok(message) => (Ok(Frame::data(message.head)), (Some(call), message.rest)),
            Err(status) => (Err(status), (None, Bytes::new())),
        })
    });
    let mut response = Response::new(Body::new(StreamBody::new(frames)));
    let grpc = HeaderValue::from_static("application/grpc");
    response.headers_mut().insert(CONTENT_TYPE, grpc);
    response
}

/// A message for a client.
#[derive(Debug, PartialEq)]
pub(super) struct MessageOut {
    /// The prefix, and the message or its beginning.
    head: Bytes,
    /// The rest, which may be shared with other clients.
    rest: Bytes,
}

impl MessageOut {
    pub(super) fn new(message: &impl Message) -> Result<MessageOut, Status> {
        Ok(MessageOut {
            head: frame(&message.encode_to_vec())?,
            rest: Bytes::new(),
        })
    }

    /// A message that consists of the fields of `own` and of the encoded `shared`. Protobuf allows
    /// to join messages like this.
    pub(super) fn joined(own: &impl Message, shared: &Bytes) -> Result<MessageOut, Status> {
        let own = own.encode_to_vec();
        let is_copied = shared.len() < SHARED_BYTES_MIN;
        let copied = if is_copied { shared.len() } else { 0 };
        let mut head = BytesMut::with_capacity(PREFIX_BYTES + own.len() + copied);
        head.put_slice(&prefix(own.len() + shared.len(), MESSAGE_BYTES_MAX)?);
        head.put_slice(&own);
        head.put_slice(&shared[..copied]);
        Ok(MessageOut {
            head: head.freeze(),
            rest: shared.slice(copied..),
        })
    }

    #[cfg(test)]
    pub(super) fn decode<M: Message + Default>(&self) -> M {
        let message = [&self.head[5..], &self.rest].concat();
        M::decode(&message[..]).unwrap()
    }
}

/// The requests of a client.
pub(super) struct ClientMessages {
    /// `None` after the last one.
    messages: Option<Messages>,
}

impl ClientMessages {
    pub(super) fn new(messages: Messages) -> ClientMessages {
        ClientMessages {
            messages: Some(messages),
        }
    }

    /// Returns the next request, and `None` once after the last one. Cancel safe.
    ///
    /// # Errors
    /// When the client has cancelled the call, or sent something else.
    pub(super) async fn next<M: Message + Default>(&mut self) -> Result<Option<M>, Status> {
        let Some(messages) = &mut self.messages else {
            return pending().await;
        };
        let Some(Part::Message(message)) = messages.next().await.transpose()? else {
            self.messages = None;
            return Ok(None);
        };
        let decoded = M::decode(message).map_err(|error| Status::internal(error.to_string()));
        decoded.map(Some)
    }

    pub(super) fn have_ended(&self) -> bool {
        self.messages.is_none()
    }
}

#[cfg(test)]
mod tests {
    use ferrod_proto::etcdserverpb::WatchResponse;

    use super::*;

    #[test]
    fn joined_messages_are_one() {
        let own = WatchResponse {
            watch_id: 7,
            ..WatchResponse::default()
        };
        for len in [10, 10_000] {
            let shared = WatchResponse {
                cancel_reason: "r".repeat(len),
                ..WatchResponse::default()
            };
            let message = MessageOut::joined(&own, &shared.encode_to_vec().into()).unwrap();
            assert_eq!(message.rest.is_empty(), len < SHARED_BYTES_MIN);
            let expected = WatchResponse {
                watch_id: 7,
                ..shared
            };
            assert_eq!(message.decode::<WatchResponse>(), expected);
            let whole = [&message.head[..], &message.rest].concat();
            assert_eq!(whole, frame(&whole[5..]).unwrap());
        }
    }
}
