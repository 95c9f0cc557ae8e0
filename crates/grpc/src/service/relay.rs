//! Runs a call on a runtime of the member, and passes its response to the caller's runtime.
//!
//! The order of responses and events relies on one thread for each [`Worker`], so the caller's
//! threads never poll a call or its body.
//!
//! [`Worker`]: crate::worker::Worker

use std::convert::Infallible;
use std::sync::Arc;

use bytes::{Buf, Bytes};
use ferrod_proto::ApiError;
use futures_util::stream;
use http::{Request, Response};
use http_body::{Body as _, Frame};
use http_body_util::{BodyExt, StreamBody};
use tokio::sync::{mpsc, oneshot};
use tonic::Status;
use tonic::body::Body;

use super::connections::{Connection, Stalled};
use crate::calls::reply::{self, ReplyBody};
use crate::calls::request_body::RequestBody;
use crate::calls::{dispatch, status};

/// Limit of the size of a frame. What has been passed on no longer counts as unsent.
const FRAME_BYTES_MAX: usize = 64 << 10;

/// Answers a call, which ends when the future or the response is dropped. Without a connection, the
/// member has stopped.
pub(super) fn call(
    connection: Option<Arc<Connection>>,
    request: Request<Body>,
) -> impl Future<Output = Response<Body>> + Send {
    let (respond, response) = oneshot::channel();
    let stalled = connection
        .as_ref()
        .map(|connection| connection.stalled.clone());
    if let Some(connection) = connection {
        connection.handle.clone().spawn(async move {
            let overdue = async {
                connection.worker.stopped().await;
                tokio::time::sleep(connection.worker.engine.limits.request_timeout).await;
            };
            tokio::select! {
                biased;
                () = answer(&connection, request, respond) => {}
                () = connection.stalled.clone() => {}
                () = overdue => {}
            }
        });
    }
    async move {
        let cut_off = |_| reply::error(&cut_off(stalled.as_ref())).map(|_| Body::empty());
        response.await.unwrap_or_else(cut_off)
    }
}

/// Why a call has ended before its response was complete.
fn cut_off(stalled: Option<&Stalled>) -> Status {
    match stalled.and_then(Stalled::peek) {
        Some(()) => Status::resource_exhausted(
            "the responses on this connection are not read, and others need the memory",
        ),
        None => status::of(ApiError::Stopped),
    }
}

async fn answer(
    connection: &Connection,
    request: Request<Body>,
    mut respond: oneshot::Sender<Response<Body>>,
) {
    let (worker, limits) = (connection.worker.clone(), connection.limits.clone());
    let answered = dispatch::answer_with(worker, limits, None, request.map(RequestBody::Other));
    let (head, body) = tokio::select! {
        biased;
        response = answered => response.into_parts(),
        () = respond.closed() => return,
    };
    // Go's client takes a response without messages only if it ends with its headers.
    if body.is_end_stream() {
        let _gone = respond.send(Response::from_parts(head, Body::empty()));
        return;
    }
    let (frames, received) = mpsc::channel(1);
    // If the caller has gone, the channel is closed, too.
    let _gone = respond.send(Response::from_parts(
        head,
        received_body(received, connection.stalled.clone()),
    ));
    tokio::select! {
        biased;
        _ = send_body(body, &frames) => {}
        () = frames.closed() => {}
    }
}

/// Returns `None` if the caller has dropped the response.
async fn send_body(mut body: ReplyBody, frames: &mpsc::Sender<Frame<Bytes>>) -> Option<()> {
    while let Some(Ok(frame)) = body.frame().await {
        let mut pieces = match frame.into_data() {
            Ok(pieces) => pieces,
            Err(other) => {
                let trailers = other.into_trailers().unwrap_or_default();
                return frames.send(Frame::trailers(trailers)).await.ok();
            }
        };
        while pieces.has_remaining() {
            // A slice would keep all of a large buffer in memory after the call is cut off.
            let part = Bytes::copy_from_slice(&pieces.take_front(FRAME_BYTES_MAX));
            let bytes = part.len();
            frames.send(Frame::data(part)).await.ok()?;
            if let Some(unsent) = &pieces.unsent {
                unsent.note_sent(bytes);
            }
        }
    }
    Some(())
}

/// The frames up to the trailers. A call that was cut off gets trailers with an error.
fn received_body(frames: mpsc::Receiver<Frame<Bytes>>, stalled: Stalled) -> Body {
    let frames = stream::unfold(Some((frames, stalled)), |open| async {
        let (mut frames, stalled) = open?;
        let cut_off = || Frame::trailers(status::to_headers(&cut_off(Some(&stalled))));
        let frame = frames.recv().await.unwrap_or_else(cut_off);
        let rest = frame.is_data().then_some((frames, stalled));
        Some((Ok::<_, Infallible>(frame), rest))
    });
    Body::new(StreamBody::new(frames))
}
