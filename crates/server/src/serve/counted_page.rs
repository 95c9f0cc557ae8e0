//! Counts the body of an HTTP response until its client has read it.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Buf;
use http_body::{Body, Frame, SizeHint};

use ferrod_grpc::internal::ConnectionLimits;
use ferrod_grpc::internal::Pieces;
use ferrod_grpc::internal::UnsentResponses;
use ferrod_grpc::internal::reply::ReplyBody;

/// With HTTP/1, hyper copies all that it gets, so it gets only so much at a time.
const SLICE_BYTES: usize = 64 << 10;

/// The same body, which counts as unsent.
pub(super) fn counted(body: ReplyBody, limits: &ConnectionLimits) -> ReplyBody {
    let unsent = match body {
        // Events are only made while this account has room.
        ReplyBody::Parts(_) => &limits.unsent_of_others,
        _ => &limits.unsent,
    };
    ReplyBody::Other(Box::pin(CountedPage {
        body,
        rest: Pieces::default(),
        unsent: unsent.clone(),
    }))
}

struct CountedPage {
    body: ReplyBody,
    /// What hyper has not got of the current frame.
    rest: Pieces,
    unsent: Arc<UnsentResponses>,
}

impl Body for CountedPage {
    type Data = Pieces;
    type Error = Infallible;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Pieces>, Infallible>>> {
        let CountedPage { body, rest, unsent } = self.get_mut();
        if !rest.has_remaining() {
            let Some(Ok(frame)) = ready!(Pin::new(body).poll_frame(cx)) else {
                return Poll::Ready(None);
            };
            *rest = match frame.into_data() {
                Ok(data) => data,
                Err(trailers) => return Poll::Ready(Some(Ok(trailers))),
            };
            rest.unsent = unsent.add(rest.remaining());
        }
        let slice = rest.take_front(SLICE_BYTES);
        let slice = Pieces::part_of(rest.unsent.as_ref(), slice);
        if !rest.has_remaining() {
            *rest = Pieces::default();
        }
        Poll::Ready(Some(Ok(Frame::data(slice))))
    }

    fn is_end_stream(&self) -> bool {
        !self.rest.has_remaining() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        let exact = self.body.size_hint().exact();
        let with_rest = |bytes| SizeHint::with_exact(bytes + self.rest.remaining() as u64);
        exact.map(with_rest).unwrap_or_default()
    }
}
