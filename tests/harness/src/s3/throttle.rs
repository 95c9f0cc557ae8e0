//! Counts the bytes of a connection, and limits their rate.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep};

/// A connection pauses after the bytes of this time, and makes up for a timer that is so late.
const STEP: Duration = Duration::from_millis(5);

/// What all connections share.
#[derive(Debug, Default)]
pub(super) struct Traffic {
    /// 0 is no limit.
    pub(super) bytes_per_second: AtomicU64,
    pub(super) bytes_in: AtomicU64,
    pub(super) bytes_out: AtomicU64,
}

pub(super) struct Throttled<S> {
    stream: S,
    traffic: Arc<Traffic>,
    /// Ends when the bytes so far have had their time.
    pause: Pin<Box<Sleep>>,
}

impl<S> Throttled<S> {
    pub(super) fn new(stream: S, traffic: Arc<Traffic>) -> Throttled<S> {
        Throttled {
            stream,
            traffic,
            pause: Box::pin(tokio::time::sleep(Duration::ZERO)),
        }
    }

    /// How many bytes may pass now.
    fn poll_allowance(&mut self, context: &mut Context<'_>) -> Poll<usize> {
        if self.pause.deadline() > Instant::now() {
            ready!(self.pause.as_mut().poll(context));
        }
        Poll::Ready(
            match self.traffic.bytes_per_second.load(Ordering::Relaxed) {
                0 => usize::MAX,
                rate => (rate as f64 * STEP.as_secs_f64()).ceil() as usize,
            },
        )
    }

    fn charge(&mut self, bytes: usize) {
        if let rate @ 1.. = self.traffic.bytes_per_second.load(Ordering::Relaxed) {
            let from = self.pause.deadline().max(Instant::now() - STEP);
            let time = Duration::from_secs_f64(bytes as f64 / rate as f64);
            self.pause.as_mut().reset(from + time);
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Throttled<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let allowed = ready!(self.poll_allowance(context)).min(buffer.remaining());
        let mut limited = ReadBuf::new(buffer.initialize_unfilled_to(allowed));
        ready!(Pin::new(&mut self.stream).poll_read(context, &mut limited))?;
        let read = limited.filled().len();
        buffer.advance(read);
        self.charge(read);
        (self.traffic.bytes_in).fetch_add(read as u64, Ordering::Relaxed);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Throttled<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let allowed = ready!(self.poll_allowance(context)).min(bytes.len());
        let written = ready!(Pin::new(&mut self.stream).poll_write(context, &bytes[..allowed]))?;
        self.charge(written);
        (self.traffic.bytes_out).fetch_add(written as u64, Ordering::Relaxed);
        Poll::Ready(Ok(written))
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
