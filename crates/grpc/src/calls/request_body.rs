//! The body of a call: from the network, or from an HTTP interface of this process.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures_util::Stream;
use http_body::{Body, Frame, SizeHint};
use hyper::body::Incoming;

/// Encoded messages with their prefixes.
pub(crate) type FramedMessages = Pin<Box<dyn Stream<Item = Bytes> + Send>>;

/// The body of a call.
pub(crate) enum RequestBody {
    /// From a client that uses gRPC.
    Network(Incoming),
    /// The same, by way of a server that is not ours.
    Other(tonic::body::Body),
    /// The only message of a call of this process, or `None` after it was read.
    Message(Option<Bytes>),
    /// The messages of a call of this process.
    Stream(FramedMessages),
}

/// The client has cancelled the call, or its connection has failed.
#[derive(Debug)]
pub(crate) struct BrokenBody;

impl Body for RequestBody {
    type Data = Bytes;
    type Error = BrokenBody;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BrokenBody>>> {
        let message = match self.get_mut() {
            RequestBody::Network(body) => {
                return Pin::new(body).poll_frame(cx).map_err(|_| BrokenBody);
            }
            RequestBody::Other(body) => {
                return Pin::new(body).poll_frame(cx).map_err(|_| BrokenBody);
            }
            RequestBody::Message(message) => message.take(),
            RequestBody::Stream(messages) => ready!(messages.as_mut().poll_next(cx)),
        };
        Poll::Ready(message.map(|message| Ok(Frame::data(message))))
    }

    fn is_end_stream(&self) -> bool {
        match self {
            RequestBody::Network(body) => body.is_end_stream(),
            RequestBody::Other(body) => body.is_end_stream(),
            RequestBody::Message(message) => message.is_none(),
            RequestBody::Stream(_) => false,
        }
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            RequestBody::Network(body) => body.size_hint(),
            RequestBody::Other(body) => body.size_hint(),
            RequestBody::Message(_) | RequestBody::Stream(_) => SizeHint::default(),
        }
    }
}
