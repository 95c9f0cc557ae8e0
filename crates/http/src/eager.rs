//! A socket that is read in large pieces.

use std::io::{self, IoSlice};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use bytes::{Buf, BytesMut};
use ferrod_tls::HelloFilter;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

/// Size of the buffer for one read.
const READ_BYTES: usize = 32 << 10;

/// A socket for TLS. rustls reads at most 4 KiB at a time, so a hundred requests would need several
/// system calls. This reads all available bytes at once, and uses no memory while there are none.
#[derive(Debug)]
pub struct Eager {
    stream: TcpStream,
    received: BytesMut,
    /// How many of the received bytes rustls may have.
    released: usize,
    /// For connections from clients.
    filter: Option<HelloFilter>,
}

impl Eager {
    /// Wraps a socket from which nothing was read yet.
    #[must_use]
    pub fn new(stream: TcpStream) -> Eager {
        Eager {
            stream,
            received: BytesMut::new(),
            released: 0,
            filter: None,
        }
    }

    /// Wraps the socket of a client, which may send any server name.
    pub(crate) fn accepted(stream: TcpStream) -> Eager {
        Eager {
            filter: Some(HelloFilter::default()),
            ..Eager::new(stream)
        }
    }

    /// Whether the client has sent a server name that rustls must not see.
    pub(crate) fn has_hidden_name(&self) -> bool {
        self.filter
            .as_ref()
            .is_some_and(HelloFilter::has_hidden_name)
    }
}

impl AsyncRead for Eager {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Eager {
            stream,
            received,
            released,
            filter,
        } = &mut *self;
        while *released == 0 {
            *released = match filter {
                Some(filter) => filter.release(received),
                None => received.len(),
            };
            if *released > 0 {
                break;
            }
            received.reserve(READ_BYTES);
            let read = pin!(stream.read_buf(received)).poll(cx);
            if read.is_pending() && received.is_empty() {
                *received = BytesMut::new();
            }
            if ready!(read)? == 0 {
                break;
            }
        }
        let count = (*released).min(buffer.remaining());
        *released -= count;
        buffer.put_slice(&received[..count]);
        received.advance(count);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Eager {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
