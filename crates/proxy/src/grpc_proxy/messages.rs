//! The messages in the body of a call.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::{Bytes, BytesMut};
use ferrod_framing::{Encoding, frame, take_frame};
use http::HeaderMap;
use http_body::{Body as _, Frame};
use tonic::Status;
use tonic::body::Body;

use super::namespace::{Change, Namespace};

/// The messages of a call, and the trailers after them.
pub(super) enum Part {
    /// A message without its prefix and its compression.
    Message(Bytes),
    Trailers(HeaderMap),
}

/// Splits a body into its messages.
pub(super) struct Messages {
    body: Body,
    received: BytesMut,
    encoding: Encoding,
    /// Limit of the size of a message, with and without compression.
    bytes_max: usize,
}

impl Messages {
    pub(super) fn new(body: Body, encoding: Encoding, bytes_max: usize) -> Messages {
        Messages {
            body,
            received: BytesMut::new(),
            encoding,
            bytes_max,
        }
    }

    /// Returns the next part, or `None` at the end. Cancel safe.
    pub(super) async fn next(&mut self) -> Option<Result<Part, Status>> {
        poll_fn(|cx| self.poll_next(cx)).await
    }

    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Part, Status>>> {
        loop {
            if let Some(message) = self.take()? {
                return Poll::Ready(Some(Ok(Part::Message(message))));
            }
            match ready!(Pin::new(&mut self.body).poll_frame(cx)?) {
                None if self.received.is_empty() => return Poll::Ready(None),
                None => {
                    self.received.clear();
                    let cut_off = Status::internal("the last message is incomplete");
                    return Poll::Ready(Some(Err(cut_off)));
                }
                Some(next) => match next.into_data() {
                    Ok(data) => self.received.extend_from_slice(&data),
                    Err(other) => {
                        let trailers = other.into_trailers().unwrap_or_default();
                        return Poll::Ready(Some(Ok(Part::Trailers(trailers))));
                    }
                },
            }
        }
    }

    /// Takes the next message without its prefix and its compression.
    fn take(&mut self) -> Result<Option<Bytes>, Status> {
        let framed = take_frame(&mut self.received, self.bytes_max)?;
        let unpacked = framed.map(|framed| self.encoding.unpack(framed, self.bytes_max));
        unpacked.transpose()
    }
}

/// A body whose messages are changed on their way.
pub(super) struct ChangedMessages {
    messages: Messages,
    change: Change,
    namespace: Arc<Namespace>,
}

impl ChangedMessages {
    pub(super) fn new(
        messages: Messages,
        change: Change,
        namespace: Arc<Namespace>,
    ) -> ChangedMessages {
        ChangedMessages {
            messages,
            change,
            namespace,
        }
    }

    /// Reads the only message of a call, which can still be refused then.
    pub(super) async fn only(mut self) -> Result<Bytes, Status> {
        let next = poll_fn(|cx| Pin::new(&mut self).poll_frame(cx));
        let frame = next.await.transpose()?;
        let message = frame.and_then(|frame| frame.into_data().ok());
        message.ok_or_else(|| Status::internal("Missing request message."))
    }
}

impl http_body::Body for ChangedMessages {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let this = &mut *self;
        Poll::Ready(match ready!(this.messages.poll_next(cx)?) {
            None => None,
            Some(Part::Trailers(trailers)) => Some(Ok(Frame::trailers(trailers))),
            Some(Part::Message(message)) => {
                let changed = (this.change)(&this.namespace, message)?;
                Some(frame(&changed).map(Frame::data))
            }
        })
    }

    /// Go's client takes a response without messages only if it ends with its headers, which have
    /// the status then.
    fn is_end_stream(&self) -> bool {
        self.messages.received.is_empty() && self.messages.body.is_end_stream()
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::Compression;
    use flate2::write::GzEncoder;
    use http_body_util::{BodyExt, Full};

    use super::*;

    fn messages(bytes: &[u8]) -> ChangedMessages {
        encoded(bytes, Encoding::Identity)
    }

    fn encoded(bytes: &[u8], encoding: Encoding) -> ChangedMessages {
        let namespace = Arc::new(Namespace::of("ns/"));
        let change: Change = |_, message| Ok([b"<", &message[..], b">"].concat().into());
        let body = Body::new(Full::new(Bytes::copy_from_slice(bytes)));
        ChangedMessages::new(Messages::new(body, encoding, 100), change, namespace)
    }

    /// A compressed message with its prefix.
    fn gzip(message: &[u8]) -> Vec<u8> {
        let mut packer = GzEncoder::new(Vec::new(), Compression::best());
        packer.write_all(message).unwrap();
        let mut framed = frame(&packer.finish().unwrap()).unwrap().to_vec();
        framed[0] = 1;
        framed
    }

    #[tokio::test]
    async fn each_message_is_changed() {
        let sent = [frame(b"one").unwrap(), frame(b"").unwrap()].concat();
        let received = messages(&sent).collect().await.unwrap().to_bytes();
        let expected = [frame(b"<one>").unwrap(), frame(b"<>").unwrap()].concat();
        assert_eq!(received, expected);
        let only = messages(&sent).only().await.unwrap();
        assert_eq!(only, frame(b"<one>").unwrap());
    }

    #[tokio::test]
    async fn compressed_messages_are_unpacked_up_to_the_limit() {
        let plain = frame(b"two").unwrap().to_vec();
        let sent = [gzip(b"one"), plain, gzip(&[b'x'; 100])].concat();
        let received = encoded(&sent, Encoding::Gzip).collect().await.unwrap();
        let long = format!("<{}>", "x".repeat(100));
        let expected = ["<one>", "<two>", &long].map(|text| frame(text.as_bytes()).unwrap());
        assert_eq!(received.to_bytes(), expected.concat());

        let too_long = encoded(&gzip(&[b'x'; 101]), Encoding::Gzip).only().await;
        assert_eq!(too_long.unwrap_err().code(), tonic::Code::ResourceExhausted);
        let damaged = encoded(b"\x01\0\0\0\x03abc", Encoding::Gzip).only().await;
        assert_eq!(damaged.unwrap_err().code(), tonic::Code::Internal);
    }

    #[tokio::test]
    async fn bad_messages_are_refused() {
        let refusal = async |bytes: &[u8]| {
            let refused = messages(bytes).collect().await.err().unwrap();
            refused.code()
        };
        let whole = frame(b"one").unwrap();
        assert_eq!(refusal(&whole[..6]).await, tonic::Code::Internal);
        assert_eq!(refusal(b"\x01\0\0\0\0").await, tonic::Code::Internal);
        let long = refusal(b"\0\0\0\0\x65").await;
        assert_eq!(long, tonic::Code::ResourceExhausted);
        assert!(messages(b"").is_end_stream() && !messages(b"\0").is_end_stream());
        assert!(messages(b"").only().await.is_err());
    }
}
