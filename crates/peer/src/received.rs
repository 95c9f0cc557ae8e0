//! Notices dead connections. Received bytes count as a sign of life, because on a slow link one
//! large message can take longer than the limit of silence. And a connection ends if the other side
//! takes no bytes for too long.

use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep};
use tokio_rustls::rustls;

/// Limit of the time in which no data can be sent, if none is configured.
pub(crate) const WRITE_TIMEOUT: Duration = Duration::from_secs(5);

/// The number of bytes that have arrived on a connection.
#[derive(Debug, Clone, Default)]
pub(crate) struct ReceivedBytes(Arc<AtomicU64>);

impl ReceivedBytes {
    fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    /// Waits for a message on this connection. Returns `None` if no byte has arrived for the time
    /// `silence`. Calls `on_progress` after each `period` in which bytes have arrived.
    ///
    /// Silence is counted in periods, so the time for which this process itself was stopped does
    /// not count.
    pub(crate) async fn wait_for<T>(
        &self,
        message: impl Future<Output = T>,
        period: Duration,
        silence: Duration,
        mut on_progress: impl FnMut(),
    ) -> Option<T> {
        let mut message = pin!(message);
        let (mut before, mut silent) = (self.get(), Duration::ZERO);
        loop {
            let began = Instant::now();
            let until = ferrod_env::beat::next(period).min(began + (silence - silent));
            tokio::select! {
                biased;
                message = &mut message => return Some(message),
                () = tokio::time::sleep_until(until) => {}
            }
            let now = self.get();
            if now != before {
                before = now;
                silent = Duration::ZERO;
                on_progress();
                continue;
            }
            silent += period.min(until - began);
            if silent >= silence {
                return None;
            }
        }
    }
}

/// A connection that counts the bytes that arrive, and limits the time in which none can be sent.
#[derive(Debug)]
pub(crate) struct CountingStream<S> {
    stream: S,
    received: ReceivedBytes,
    write_timeout: Duration,
    /// Ends the time in which the data that wait must begin to leave.
    stalled: Option<Pin<Box<Sleep>>>,
}

impl<S> CountingStream<S> {
    pub(crate) fn new(
        stream: S,
        received: ReceivedBytes,
        write_timeout: Duration,
    ) -> CountingStream<S> {
        CountingStream {
            stream,
            received,
            write_timeout,
            stalled: None,
        }
    }

    /// Passes the result of a write on, or an error if there has been none for too long.
    fn written<T>(
        &mut self,
        cx: &mut Context<'_>,
        result: Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if result.is_ready() {
            self.stalled = None;
            return result;
        }
        let timeout = self.write_timeout;
        let stalled = self.stalled.get_or_insert_with(|| Box::pin(sleep(timeout)));
        ready!(stalled.as_mut().poll(cx));
        let text = format!("no data could be sent for {timeout:?}");
        Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, text)))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for CountingStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        let polled = Pin::new(&mut self.stream).poll_read(cx, buf);
        let arrived = buf.filled().len() - before;
        self.received.0.fetch_add(arrived as u64, Ordering::Relaxed);
        if let Poll::Ready(Err(error)) = &polled {
            log_alert(error);
        }
        polled
    }
}

/// With TLS 1.3, a refusal of this member's certificate arrives after the handshake, and the calls
/// on the connection only learn that it has ended.
fn log_alert(error: &io::Error) {
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref());
    if let Some(alert @ rustls::Error::AlertReceived(_)) = cause {
        let error = ferrod_tls::describe(alert);
        tracing::warn!(error, "a peer has refused the connection");
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for CountingStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let result = Pin::new(&mut self.stream).poll_write(cx, bytes);
        self.written(cx, result)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let result = Pin::new(&mut self.stream).poll_flush(cx);
        self.written(cx, result)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let result = Pin::new(&mut self.stream).poll_write_vectored(cx, bytes);
        self.written(cx, result)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    const PERIOD: Duration = Duration::from_millis(10);

    /// covers: N-10
    #[tokio::test]
    async fn a_message_may_take_long_while_its_bytes_arrive() {
        let (mut sender, receiver) = tokio::io::duplex(1);
        let received = ReceivedBytes::default();
        let mut receiver = CountingStream::new(receiver, received.clone(), 20 * PERIOD);
        let sending = async {
            for byte in 0..30u8 {
                tokio::time::sleep(PERIOD).await;
                sender.write_all(&[byte]).await.unwrap();
            }
            // The connection stays open without more data.
            std::future::pending::<()>().await;
        };
        let mut signs = 0;
        let receiving = async {
            let mut message = [0; 30];
            let reading = receiver.read_exact(&mut message);
            let read = received.wait_for(reading, PERIOD, 20 * PERIOD, || signs += 1);
            assert_eq!(read.await.unwrap().unwrap(), 30);
            let reading = receiver.read_exact(&mut message);
            let read = received.wait_for(reading, PERIOD, 20 * PERIOD, || {});
            assert!(read.await.is_none(), "a silent connection is given up");
        };
        tokio::select! {
            () = sending => {}
            () = receiving => {}
        }
        assert!(signs > 0);
    }

    /// covers: N-10
    #[tokio::test]
    async fn a_connection_ends_when_nothing_can_be_sent() {
        let (sender, mut receiver) = tokio::io::duplex(1);
        let mut sender = CountingStream::new(sender, ReceivedBytes::default(), 20 * PERIOD);
        // The whole transfer takes longer than the timeout, but each of its bytes does not.
        let (sent, ()) = tokio::join!(sender.write_all(&[7; 30]), async {
            for _ in 0..30 {
                tokio::time::sleep(PERIOD).await;
                receiver.read_u8().await.unwrap();
            }
        });
        sent.unwrap();
        let stuck = sender.write_all(&[7; 2]).await.unwrap_err();
        assert_eq!(stuck.kind(), io::ErrorKind::TimedOut);
    }
}
