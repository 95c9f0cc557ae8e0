//! Counts a message of a WebSocket as an unfinished request until it has arrived.
//!
//! The WebSocket itself only returns whole messages, so the bytes are counted below it.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_tungstenite::tungstenite::Message;

use ferrod_grpc::internal::UnfinishedRequest;

/// Size of a ping or pong of a client without its content.
const PING_BYTES: usize = 6;

/// The socket below a WebSocket. Reading fails if clients have begun too many messages.
pub(super) struct CountedSocket<S> {
    socket: S,
    begun: BegunMessage,
    unfinished: UnfinishedRequest,
}

/// How many bytes have arrived since the last whole message.
#[derive(Clone, Default)]
pub(super) struct BegunMessage(Arc<AtomicUsize>);

impl BegunMessage {
    /// To be called with everything that the WebSocket returns.
    pub(super) fn end_with(&self, message: &Message) {
        let left = match message {
            // These may arrive between the parts of another message.
            Message::Ping(content) | Message::Pong(content) => {
                let bytes = self.0.load(Ordering::Relaxed);
                bytes.saturating_sub(PING_BYTES + content.len())
            }
            // The next message may have begun in the same read, which is small.
            _ => 0,
        };
        self.0.store(left, Ordering::Relaxed);
    }
}

impl<S> CountedSocket<S> {
    pub(super) fn new(
        socket: S,
        begun: BegunMessage,
        unfinished: UnfinishedRequest,
    ) -> CountedSocket<S> {
        CountedSocket {
            socket,
            begun,
            unfinished,
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for CountedSocket<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let (begun, filled) = (&this.begun.0, buffer.filled().len());
        let polled = Pin::new(&mut this.socket).poll_read(cx, buffer);
        if polled.is_ready() {
            begun.fetch_add(buffer.filled().len() - filled, Ordering::Relaxed);
            return polled;
        }
        match begun.load(Ordering::Relaxed) {
            // Between two messages, a stream may be idle.
            0 => this.unfinished.arrived(),
            bytes => this.unfinished.wait(cx, bytes).map_err(io::Error::other)?,
        }
        Poll::Pending
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for CountedSocket<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::{FutureExt, StreamExt};
    use tokio::io::AsyncWriteExt;
    use tokio_tungstenite::WebSocketStream;
    use tokio_tungstenite::tungstenite::protocol::Role;

    use super::*;
    use ferrod_grpc::internal::{UnfinishedOfConnection, UnfinishedRequests};

    // Frames of a client, masked with zeros.
    const PING: &[u8] = b"\x89\x81\0\0\0\0!";
    const FIRST_PART: &[u8] = b"\x01\x85\0\0\0\0hello";
    const LAST_PART: &[u8] = b"\x80\x81\0\0\0\0!";

    /// covers: U-03
    #[tokio::test]
    async fn a_message_counts_until_its_last_part_has_arrived() {
        let runtime = Arc::new(UnfinishedRequests::new(1, None));
        let connection = Arc::new(UnfinishedOfConnection::new(runtime.clone()));
        let (mut client, server) = tokio::io::duplex(1000);
        let begun = BegunMessage::default();
        let socket = CountedSocket::new(server, begun.clone(), connection.request());
        let mut socket = WebSocketStream::from_raw_socket(socket, Role::Server, None).await;
        for (frame, counts) in [
            (PING, false),
            (FIRST_PART, true),
            (PING, true),
            (LAST_PART, false),
        ] {
            client.write_all(frame).await.unwrap();
            while let Some(message) = socket.next().now_or_never() {
                begun.end_with(&message.unwrap().unwrap());
            }
            assert_eq!(runtime.bytes() > 0, counts, "{}", frame.escape_ascii());
        }
    }
}
