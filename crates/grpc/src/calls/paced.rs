//! Streams whose next messages are only made when the client has read enough of the earlier ones.
//!
//! Flow control alone does that for one stream, but a client may open thousands.

use std::sync::Arc;
use std::task::{Poll, ready};

use bytes::Buf;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, Stream, StreamExt, stream};
use tonic::Status;

use super::pieces::Pieces;
use crate::limits::unsent::{Headroom, UnsentResponses};

/// The messages of `source`, which count as unsent. It is only polled while there is room.
pub(super) fn paced(
    mut source: impl Stream<Item = Result<Pieces, Status>> + Send + Unpin,
    unsent: Arc<UnsentResponses>,
    room: Headroom,
) -> impl Stream<Item = Result<Pieces, Status>> + Send {
    let mut waiting: Option<BoxFuture<'static, ()>> = None;
    stream::poll_fn(move |cx| {
        while !unsent.has_room(room) {
            let wait = waiting.get_or_insert_with(|| {
                let unsent = unsent.clone();
                async move { unsent.room(room).await }.boxed()
            });
            ready!(wait.poll_unpin(cx));
            waiting = None;
        }
        waiting = None;
        let mut next = ready!(source.poll_next_unpin(cx));
        if let Some(Ok(pieces)) = &mut next {
            pieces.unsent = unsent.add(pieces.remaining());
        }
        Poll::Ready(next)
    })
}
