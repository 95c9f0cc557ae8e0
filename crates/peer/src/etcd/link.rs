//! One lane to a peer that runs etcd: reads one of its streams, and sends it the messages of the lane.

use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use ferrod_config::MemberUrl;
use ferrod_store::Member;
use http::header::CONTENT_TYPE;
use http::{Method, Response, StatusCode};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use prost::Message as _;
use tokio::sync::oneshot;
use tonic::body::Body;

use super::client::{self, EtcdClient, RESPONSE_BYTES_MAX};
use super::frames::{EtcdStream, FrameDecoder};
use super::hand_over;
use super::headers::{self, CLUSTER, PEER_URLS, PROTOBUF, TO};
use super::meeting::UnmetEtcd;
use super::message::Message;
use crate::context::{ENVELOPE_BYTES, PeerContext};
use crate::directory::Peer;
use crate::lane::Lane;
use crate::newcomer;

/// Pause between two attempts to connect, as in etcd.
const DIAL_PAUSE: Duration = Duration::from_millis(100);

/// Pause after a refusal. Most reasons only change when an administrator acts.
const REFUSED_PAUSE: Duration = Duration::from_secs(1);

/// Why a stream has ended, or has not begun.
#[derive(Debug, thiserror::Error)]
enum StreamError {
    #[error("connect to {0}: {1}")]
    Connect(MemberUrl, io::Error),
    #[error("{0}")]
    Broken(String),
    #[error("the peer runs ferrod")]
    Ferrod,
    /// Start scripts wait for exactly this text.
    #[error("cluster ID mismatch")]
    Cluster(u64),
    #[error(transparent)]
    Unmet(#[from] UnmetEtcd),
}

fn broken(reason: impl ToString) -> StreamError {
    StreamError::Broken(reason.to_string())
}

/// Exchanges messages with a peer for as long as it runs etcd.
pub(crate) async fn run(context: &Arc<PeerContext>, peer: &Arc<Peer>, lane: Lane) {
    let link = EtcdLink {
        context,
        peer,
        lane,
    };
    let (met, is_met) = oneshot::channel();
    let sending = async {
        // Messages are also sent while the peer gives no stream, because it does not know this member.
        let _met = is_met.await;
        link.send_all().await
    };
    tokio::select! {
        biased;
        () = context.directory.kinds().until(peer.id, false) => {}
        never = link.read_all(met) => match never {},
        never = sending => match never {},
        never = hand_over::if_never_called(context, peer), if lane == Lane::Urgent => match never {},
    }
    peer.route(lane).own_closed();
}

/// Looks whether a peer that does not answer in ferrod's protocol runs etcd. If this member is new
/// and cannot be in a cluster with it, it stops.
pub(crate) async fn detect(context: Arc<PeerContext>, peer: Arc<Peer>) {
    let link = EtcdLink {
        context: &context,
        peer: &peer,
        lane: Lane::Urgent,
    };
    // The path with the id of this member would replace a stream that is in use.
    if let Err(error @ (StreamError::Unmet(UnmetEtcd::Release(_)) | StreamError::Cluster(_))) =
        link.request_stream(0).await
        && peer.is_new_complaint(&error.to_string())
    {
        link.refuse(&error);
    }
}

struct EtcdLink<'l> {
    context: &'l Arc<PeerContext>,
    peer: &'l Arc<Peer>,
    lane: Lane,
}

impl EtcdLink<'_> {
    /// Reads the stream of this lane, and requests it again whenever it ends. Tells `met` when the peer
    /// has first been found fit.
    async fn read_all(&self, met: oneshot::Sender<()>) -> Infallible {
        let (mut met, mut last_error) = (Some(met), String::new());
        loop {
            let error = self.read_one(&mut met).await;
            let text = error.to_string();
            let is_new = std::mem::replace(&mut last_error, text.clone()) != text;
            let pause = match &error {
                StreamError::Ferrod => {
                    self.context.meet_ferrod(self.peer);
                    DIAL_PAUSE
                }
                StreamError::Unmet(_) | StreamError::Cluster(_) => {
                    if is_new {
                        self.refuse(&error);
                    }
                    REFUSED_PAUSE
                }
                StreamError::Connect(..) | StreamError::Broken(_) => {
                    if is_new {
                        tracing::warn!(
                            "stream-reader-type" = self.lane.etcd_name(),
                            "remote-peer-id" = %self.peer.id,
                            error = text,
                            "failed to read the stream of remote peer"
                        );
                    }
                    DIAL_PAUSE
                }
            };
            // An etcd also closes a stream on which a write has blocked, so that proves nothing.
            if matches!(&error, StreamError::Connect(_, error) if error.kind() == io::ErrorKind::ConnectionRefused)
            {
                self.context.suspect(self.peer);
            }
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                () = self.peer.retry_requested(self.lane) => {}
            }
        }
    }

    fn refuse(&self, error: &StreamError) {
        let cluster = match error {
            StreamError::Cluster(cluster) => Some(format!("{cluster:x}")),
            _ => None,
        };
        tracing::error!("remote-peer-id" = %self.peer.id, "remote-peer-cluster-id" = cluster, %error, "refused a remote peer that runs etcd");
        if self.context.newcomer.is_newcomer()
            && matches!(error, StreamError::Unmet(UnmetEtcd::Release(_)))
        {
            let text = format!("member {}: {error}", self.peer.id);
            self.context.recovery.stop(text);
        }
    }

    async fn read_one(&self, met: &mut Option<oneshot::Sender<()>>) -> StreamError {
        let (url, response) = match self.request_stream(self.context.local.0).await {
            Ok(answered) => answered,
            Err(error) => return error,
        };
        if let Err(error) = self.check_newcomer(&url).await {
            return error;
        }
        if let Some(met) = met.take() {
            // The receiver lives as long as this future.
            let _always = met.send(());
        }
        match response.status() {
            StatusCode::OK => self.read(response.into_body()).await,
            StatusCode::GONE if !self.context.is_stranger(self.peer.id) => {
                self.context.removed.send_replace(true);
                broken("this member was removed")
            }
            StatusCode::NOT_FOUND => broken("the peer does not know this member yet"),
            status => broken(format!("status {status}")),
        }
    }

    /// Requests the stream of the member with this id, and checks who answers.
    async fn request_stream(
        &self,
        of: u64,
    ) -> Result<(MemberUrl, Response<Incoming>), StreamError> {
        let url = self.peer.next_member_url().map_err(broken)?;
        let path = format!("{}{of:x}", EtcdStream::of(self.lane).path());
        let mut request = headers::from_member(self.context, Method::GET, &url, &path)
            .header(TO, self.peer.id.to_string())
            .body(Body::empty())
            .map_err(broken)?;
        if of != self.context.local.0 {
            // etcd would note them for that id.
            request.headers_mut().remove(PEER_URLS);
        }
        let requesting = async {
            let connection = self.context.dialer.connect_http1(&url).await;
            let mut connection =
                connection.map_err(|error| StreamError::Connect(url.clone(), error))?;
            let response = connection.send_request(request).await;
            response.map_err(|error| broken(ferrod_tls::describe_chain(&error)))
        };
        let timeout = self.context.timeouts.dial;
        let response = tokio::time::timeout(timeout, requesting).await;
        let response =
            response.map_err(|_| broken(format!("no response within {timeout:?}")))??;
        let headers = response.headers();
        if headers::are_ferrods(headers) {
            return Err(StreamError::Ferrod);
        }
        let version = headers::version_of_etcd(headers);
        let version = version.ok_or_else(|| broken(format!("status {}", response.status())))?;
        match headers::id(headers, &CLUSTER).unwrap_or(0) {
            cluster if cluster == self.context.cluster_id.0 => {}
            cluster => return Err(StreamError::Cluster(cluster)),
        }
        self.context.meet_etcd(self.peer, version).await?;
        Ok((url, response))
    }

    /// An etcd does not refuse a member that has lost its data (`newcomer.rs`), so a new member looks
    /// itself whether it is known there.
    async fn check_newcomer(&self, url: &MemberUrl) -> Result<(), StreamError> {
        let (context, newcomer) = (self.context, &self.context.newcomer);
        if !newcomer.awaits(self.peer.id) {
            return Ok(());
        }
        let page = context
            .dialer
            .page(url, "/members", context.timeouts.dial)
            .await;
        let members: Vec<Member> =
            serde_json::from_slice(&page.map_err(broken)?.body).map_err(broken)?;
        let has_lived =
            |member: &Member| member.id == context.local.0 && !member.client_urls.is_empty();
        if members.iter().any(has_lived) && newcomer.is_newcomer() {
            let text = newcomer::has_lived(context.local);
            context.recovery.stop(text.clone());
            return Err(broken(text));
        }
        newcomer.accepted_by(self.peer.id);
        Ok(())
    }

    async fn read(&self, mut body: Incoming) -> StreamError {
        let (context, peer) = (self.context, self.peer);
        let _connected = context.count_connection(peer);
        tracing::info!(
            "stream-reader-type" = self.lane.etcd_name(),
            "local-member-id" = %context.local,
            "remote-peer-id" = %peer.id,
            "established TCP streaming connection with remote peer"
        );
        let network = &context.metrics.network;
        let received = network.peer_received_bytes_total.get(&peer.id.to_string());
        let (stream, bytes_max) = (EtcdStream::of(self.lane), context.snapshots.chunk_bytes_max);
        let mut decoder = FrameDecoder::new(stream, peer.id, context.local, bytes_max);
        let mut impossible_messages = peer.impossible_messages();
        let silence = context.timeouts.read_timeout;
        loop {
            let frame = tokio::select! {
                biased;
                Ok(()) = impossible_messages.changed() => return broken("it has sent an impossible message"),
                frame = tokio::time::timeout(silence, body.frame()) => frame,
            };
            let bytes = match frame {
                Ok(Some(Ok(frame))) => frame.into_data().unwrap_or_default(),
                Ok(Some(Err(error))) => return broken(ferrod_tls::describe_chain(&error)),
                Ok(None) => return broken("the other end closed the stream"),
                Err(_) => return broken(format!("nothing arrived for {silence:?}")),
            };
            received.inc_by(bytes.len() as u64);
            match decoder.push(&bytes) {
                Ok(messages) => context.deliver_from_etcd(peer, self.lane, messages).await,
                Err(error) => {
                    network
                        .peer_received_failures_total
                        .get(&peer.id.to_string())
                        .inc();
                    return broken(error);
                }
            }
        }
    }

    /// Empties the outbox of this lane: into the stream that the peer reads, or by single requests.
    async fn send_all(&self) -> Infallible {
        let route = self.peer.route(self.lane);
        route.own_opened();
        self.context.report_connection(self.peer, self.lane);
        let client = EtcdClient::new(self.context.dialer.clone());
        let sent = &self.context.metrics.network.peer_sent_bytes_total;
        let sent = sent.get(&self.peer.id.to_string());
        loop {
            let mut messages = Vec::new();
            for message in route.take(ENVELOPE_BYTES).await {
                Message::push_sent(message, &mut messages);
            }
            for alike in messages.chunk_by(|one, other| one.is_append() == other.is_append()) {
                match self.send(alike, &client).await {
                    Ok(bytes) => sent.inc_by(bytes as u64),
                    Err(error) => {
                        tracing::debug!("remote-peer-id" = %self.peer.id, error, "failed to send messages");
                        self.peer.note_lost(alike.len() as u64);
                    }
                }
            }
        }
    }

    /// Sends appends, or other messages. Returns the number of bytes.
    async fn send(&self, messages: &[Message], client: &EtcdClient) -> Result<usize, String> {
        let lanes: &[Lane] = match messages.first().is_some_and(Message::is_append) {
            true => &[Lane::Bulk, Lane::Urgent],
            false => &[Lane::Urgent],
        };
        let open = |lane: &Lane| Some((*lane, self.peer.etcd_stream(*lane)?));
        if let Some((lane, stream)) = lanes.iter().find_map(open) {
            let frames = EtcdStream::of(lane).encode(messages);
            let bytes = frames.len();
            // A stream that has just ended has taken none of them.
            if stream.send(frames).await.is_ok() {
                return Ok(bytes);
            }
        }
        let mut bytes = 0;
        for message in messages {
            bytes += self.post(message, client).await?;
        }
        Ok(bytes)
    }

    async fn post(&self, message: &Message, client: &EtcdClient) -> Result<usize, String> {
        let url = self.peer.next_member_url()?;
        let request = headers::from_member(self.context, Method::POST, &url, "/raft");
        let request = request.header(CONTENT_TYPE, PROTOBUF);
        let body = message.encode_to_vec();
        let (bytes, timeout) = (body.len(), self.context.timeouts.dial);
        let posting = client.send(&url, request, body, RESPONSE_BYTES_MAX);
        let response = tokio::time::timeout(timeout, posting).await;
        let response = response.map_err(|_| format!("no response within {timeout:?}"))??;
        match response.status() {
            StatusCode::NO_CONTENT => Ok(bytes),
            _ => Err(client::describe(&response)),
        }
    }
}
