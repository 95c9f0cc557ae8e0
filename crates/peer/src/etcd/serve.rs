//! Answers the requests by which an etcd reads and sends raft messages.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ferrod_http::reply::{self, Reply};
use http::{Method, Request, Response, StatusCode};
use http_body_util::{BodyExt as _, Limited, StreamBody};
use hyper::body::{Frame, Incoming};
use tokio::sync::mpsc;
use tonic::body::Body;

use super::frames::EtcdStream;
use super::headers::{self, FROM, TO};
use super::message::Message;
use crate::context::{OpenConnection, PeerContext};
use crate::directory::Peer;
use crate::lane::Lane;

/// Interval of signs of life on a silent stream. etcd closes it after five seconds without one.
const SIGN_OF_LIFE_PERIOD: Duration = Duration::from_secs(1);

/// Limit of the batches of frames that wait for a stream.
const BATCHES_MAX: usize = 2;

/// Answers a request below `/raft/stream/` with the endless stream of messages for its sender.
///
/// # Errors
/// The response that refuses it.
pub(crate) async fn stream(
    context: &Arc<PeerContext>,
    request: Request<Incoming>,
) -> Result<Response<Body>, Reply> {
    if request.method() != Method::GET {
        return Err(reply::only_get());
    }
    let (headers, path) = (request.headers(), request.uri().path());
    let peer = context.admit_etcd(headers).await?;
    let from = headers.get(FROM).and_then(|from| from.to_str().ok());
    let is_path_of = |lane: &Lane| path.strip_prefix(EtcdStream::of(*lane).path()) == from;
    let lane = Lane::ALL.into_iter().find(is_path_of);
    let lane = lane.ok_or_else(|| reply::text(StatusCode::NOT_FOUND, "invalid path\n"))?;
    if headers::id(headers, &TO) != Some(context.local.0) {
        return Err(for_another_member());
    }
    let stream = OutgoingStream::open(context.clone(), peer, lane);
    let frames = futures_util::stream::unfold(stream, |mut stream| async move {
        let frame = Frame::data(stream.next().await?);
        Some((Ok::<_, Infallible>(frame), stream))
    });
    Ok(Response::new(Body::new(StreamBody::new(frames))))
}

fn for_another_member() -> Reply {
    reply::text(StatusCode::PRECONDITION_FAILED, "to field mismatch\n")
}

/// A stream that an etcd reads. It is dropped with its connection.
struct OutgoingStream {
    context: Arc<PeerContext>,
    peer: Arc<Peer>,
    lane: Lane,
    frames: mpsc::Receiver<Bytes>,
    _connected: OpenConnection,
}

impl OutgoingStream {
    /// Replaces the stream that the peer has requested before.
    fn open(context: Arc<PeerContext>, peer: Arc<Peer>, lane: Lane) -> OutgoingStream {
        // The peer is running, so this member can connect to it too.
        if peer.active_since().is_none() {
            peer.retry_now();
        }
        let (sender, frames) = mpsc::channel(BATCHES_MAX);
        peer.set_etcd_stream(lane, sender);
        context.report_connection(&peer, lane);
        OutgoingStream {
            _connected: context.count_connection(&peer),
            context,
            peer,
            lane,
            frames,
        }
    }

    async fn next(&mut self) -> Option<Bytes> {
        if self.peer.has_left() {
            return None;
        }
        let frames = tokio::time::timeout(SIGN_OF_LIFE_PERIOD, self.frames.recv()).await;
        frames.unwrap_or_else(|_| Some(EtcdStream::of(self.lane).sign_of_life()))
    }
}

impl Drop for OutgoingStream {
    fn drop(&mut self) {
        self.context.node.unreachable(self.peer.id);
    }
}

/// Takes a single message, which an etcd posts while this member has no stream from it.
///
/// # Errors
/// The response that refuses it.
pub(crate) async fn post(
    context: &Arc<PeerContext>,
    request: Request<Incoming>,
) -> Result<Reply, Reply> {
    if request.method() != Method::POST {
        return Err(reply::only("POST"));
    }
    let peer = context.admit_etcd(request.headers()).await?;
    let (network, label) = (&context.metrics.network, peer.id.to_string());
    let refuse = |reason: String| {
        network.peer_received_failures_total.get(&label).inc();
        reply::text(StatusCode::BAD_REQUEST, format!("{reason}\n"))
    };
    // One at a time, so that the memory for them does not grow with the connections.
    let _turn = peer.posting.lock().await;
    let body = Limited::new(request.into_body(), context.snapshots.chunk_bytes_max);
    let body = tokio::time::timeout(context.timeouts.read_timeout, body.collect()).await;
    let body = body.map_err(|error| refuse(error.to_string()))?;
    let body = body.map_err(|error| refuse(error.to_string()))?.to_bytes();
    network
        .peer_received_bytes_total
        .get(&label)
        .inc_by(body.len() as u64);
    let message = Message::read(body).and_then(|message| message.received(peer.id));
    if let Some(message) = message.map_err(|error| refuse(error.to_string()))? {
        // An etcd posts to whoever has the URL. That is no fault for which to close its streams.
        if message.to != context.local {
            return Err(for_another_member());
        }
        let lane = Lane::of(&message.body);
        context.deliver_from_etcd(&peer, lane, vec![message]).await;
    }
    Ok(reply::empty(StatusCode::NO_CONTENT))
}
