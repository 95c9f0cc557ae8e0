//! Reads the rest of a request whose answer did not need it.
//!
//! If a body is dropped before its end, hyper resets its HTTP/2 stream, or closes its HTTP/1
//! connection. A client that is still sending then often reports that instead of the response.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use tokio::runtime::Handle;
use tokio::time::{Instant, timeout_at};

/// Limit of the bytes that are read in vain.
const BYTES_MAX: usize = 64 << 20;
/// Limit of the time for the whole rest.
const PATIENCE: Duration = Duration::from_secs(10);
/// Limit of the time without data. A client that has seen the response may stop sending.
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// The body of a request. If it is dropped early, a task reads and discards the rest, within limits.
#[derive(Debug)]
pub struct DrainedBody {
    /// `None` after its end, or an error.
    rest: Option<Incoming>,
}

impl From<Incoming> for DrainedBody {
    fn from(body: Incoming) -> DrainedBody {
        DrainedBody { rest: Some(body) }
    }
}

impl Body for DrainedBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, hyper::Error>>> {
        let Some(rest) = &mut self.rest else {
            return Poll::Ready(None);
        };
        let frame = ready!(Pin::new(rest).poll_frame(cx));
        if !matches!(frame, Some(Ok(_))) {
            self.rest = None;
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.rest.as_ref().is_none_or(Incoming::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        let rest = self.rest.as_ref();
        rest.map_or(SizeHint::with_exact(0), Incoming::size_hint)
    }
}

impl Drop for DrainedBody {
    fn drop(&mut self) {
        if let Some(rest) = self.rest.take()
            && !rest.is_end_stream()
            && let Ok(runtime) = Handle::try_current()
        {
            runtime.spawn(drain(rest));
        }
    }
}

async fn drain(mut rest: Incoming) {
    let (end, mut bytes) = (Instant::now() + PATIENCE, 0);
    while bytes <= BYTES_MAX
        && let Ok(Some(Ok(frame))) =
            timeout_at(end.min(Instant::now() + PAUSE_MAX), rest.frame()).await
    {
        bytes += frame.data_ref().map_or(0, Bytes::len);
    }
}
