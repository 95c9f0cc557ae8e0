//! An outgoing connection to a peer, which is opened again whenever it ends.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use ferrod_node::MemberId;
use ferrod_proto::peer::outgoing_envelope::Content;
use ferrod_proto::peer::{Ping, Refusal, Reply, Welcome, refusal::Reason, reply};
use ferrod_store::ClusterLevel;
use futures_util::FutureExt as _;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tonic::Status;
use tonic::transport::Channel;

use super::backoff::{self, Backoff};
use super::context::PeerContext;
use super::dial::dial_url;
use super::directory::Peer;
use super::intake::Intake;
use super::lane::Lane;
use super::link_error::LinkError;
use super::recognize::UnacceptedPeer;
use super::suspicion::FailedDials;
use super::talk::{Framing, Talk};
use super::writer::{LastPing, LinkWriter};
use super::{etcd, levels, newcomer, protocol, requests, snapshot};

/// Limit of responses to requests of the peer that wait to be sent.
const RESPONSES_MAX: usize = 16;
/// Pause after a refusal. Most reasons only change when an administrator acts.
const REFUSED_PAUSE: Duration = backoff::LONGEST;
/// Interval of measuring the round trip time.
const SAMPLE_PERIOD: Duration = Duration::from_secs(30);

/// An outgoing connection to a peer on one lane.
pub(crate) struct PeerLink {
    context: Arc<PeerContext>,
    peer: Arc<Peer>,
    lane: Lane,
    last_ping: Arc<Mutex<LastPing>>,
    sampled: Option<Duration>,
    /// The last error that was logged, so that the same one is not repeated.
    last_error: String,
}

/// A connection that both members have accepted.
struct Accepted {
    talk: Talk,
    /// Responses of this member to requests of the peer.
    responses: mpsc::Sender<Content>,
    /// The highest level that the peer supports.
    level: ClusterLevel,
}

impl PeerLink {
    pub(crate) fn new(context: Arc<PeerContext>, peer: Arc<Peer>, lane: Lane) -> PeerLink {
        PeerLink {
            context,
            peer,
            lane,
            last_ping: Arc::default(),
            sampled: None,
            last_error: String::new(),
        }
    }

    /// Keeps the connection open until the peer is removed.
    pub(crate) async fn run(mut self) {
        let peer = self.peer.clone();
        tokio::select! {
            () = peer.gone() => {}
            () = self.reconnect() => {}
        }
        peer.route(self.lane).own_closed();
    }

    async fn reconnect(&mut self) {
        let seed = self.context.local.0 ^ self.peer.id.0.rotate_left(self.lane as u32 + 1);
        let mut backoff = Backoff::new(seed);
        let mut failed = FailedDials::default();
        loop {
            let (context, peer) = (self.context.clone(), self.peer.clone());
            let kinds = context.directory.kinds();
            if kinds.is_etcd(peer.id) {
                etcd::run_link(&context, &peer, self.lane).await;
                (backoff, failed) = (Backoff::new(seed), FailedDials::default());
            }
            let mut welcomed = false;
            let ended = tokio::select! {
                ended = self.connect(&mut welcomed) => Some(ended),
                () = kinds.until(peer.id, true) => None,
            };
            if kinds.is_etcd(peer.id) {
                // Its route is open since it was met, and may hold a proposal that is never repeated.
                continue;
            }
            self.peer.route(self.lane).own_closed();
            let Some(ended) = ended else { continue };
            if welcomed {
                backoff.reset();
                failed = FailedDials::default();
                self.lost();
            } else {
                self.note_failure(&mut failed, &ended).await;
            }
            if welcomed && self.peer.route(self.lane).is_theirs() {
                self.context.report_connection(&self.peer, self.lane);
            }
            let pause = match ended {
                LinkError::Refused(refusal) => {
                    self.refused(&refusal).await;
                    REFUSED_PAUSE
                }
                LinkError::Version(text) => {
                    self.refused(&self.context.refusal(Reason::Version, text))
                        .await;
                    REFUSED_PAUSE
                }
                error @ LinkError::UnacceptedPeer(_) => {
                    self.log_error(&error.to_string());
                    REFUSED_PAUSE
                }
                error => {
                    let is_new = self.log_error(&ferrod_logging::error_chain(&error));
                    let may_be_etcd = is_new || kinds.of(peer.id).is_none();
                    if may_be_etcd
                        && self.lane == Lane::Urgent
                        && matches!(error, LinkError::Status(_))
                    {
                        tokio::spawn(etcd::detect(context.clone(), peer.clone()).boxed());
                    }
                    backoff.next()
                }
            };
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                () = self.peer.retry_requested(self.lane) => {}
                () = kinds.until(peer.id, true) => {}
            }
        }
    }

    /// Suspects the peer if a failed attempt to connect is a reason for that.
    async fn note_failure(&self, failed: &mut FailedDials, error: &LinkError) {
        let is_connected = self.peer.active_since().is_some();
        let Some(delay) = failed.add(error, is_connected, self.context.timeouts.suspicion()) else {
            return;
        };
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }
        self.context.suspect(&self.peer);
    }

    /// Opens one connection and serves it until it ends. Sets `welcomed` if the peer accepted it.
    async fn connect(&mut self, welcomed: &mut bool) -> LinkError {
        let Some(url) = self.peer.next_url() else {
            return LinkError::NoUrl;
        };
        let mut answer = self.handshake_or_suspect(&url, Framing::Bare).await;
        if let Err(LinkError::Status(_) | LinkError::Closed | LinkError::InvalidResponse) = answer {
            // Whoever has answered there may know only HTTP.
            answer = self.handshake_or_suspect(&url, Framing::Grpc).await;
        }
        let mut accepted = match answer {
            Ok(accepted) => accepted,
            Err(error) => return error,
        };
        *welcomed = true;
        self.peer.objection.withdraw();
        self.context.meet_ferrod(&self.peer);
        self.context.newcomer.accepted_by(self.peer.id);
        self.last_error.clear();
        let connected = self.context.count_connection(&self.peer);
        tracing::info!(
            "stream-writer-type" = self.lane.etcd_name(),
            "local-member-id" = %self.context.local,
            "remote-peer-id" = %self.peer.id,
            framing = accepted.talk.replies.kind(),
            "established TCP streaming connection with remote peer"
        );
        self.peer.route(self.lane).own_opened();
        self.context.report_connection(&self.peer, self.lane);
        let (context, peer) = (self.context.clone(), self.peer.clone());
        let offer = offer_channel(&context, &peer, &url, accepted.talk.channel.clone());
        let ended = tokio::select! {
            // On the other lane, a request would wait behind entries.
            never = offer, if self.lane == Lane::Urgent => match never {},
            ended = self.receive(&mut accepted) => ended,
        };
        drop(connected);
        ended
    }

    /// Handles replies until the connection ends, and returns the reason.
    async fn receive(&mut self, accepted: &mut Accepted) -> LinkError {
        let pace = self.context.timeouts;
        let (ping, silence) = (pace.pings_apart(self.lane), pace.silence(self.lane));
        let intake = Intake {
            context: self.context.clone(),
            peer: self.peer.clone(),
            lane: self.lane,
        };
        let mut impossible_messages = self.peer.impossible_messages();
        let mut has_messages = false;
        loop {
            let reply = accepted.talk.replies.message();
            let reply = accepted.talk.received.wait_for(reply, ping, silence, || {});
            let reply = tokio::select! {
                biased;
                Ok(()) = impossible_messages.changed(), if has_messages => {
                    let impossible_message = *impossible_messages.borrow();
                    let text = impossible_message.map_or_else(String::new, |said| said.to_string());
                    return LinkError::InvalidMessage(text);
                }
                reply = reply => match content(reply, silence) {
                    Ok(reply) => reply,
                    Err(error) => return error,
                },
            };
            if let Err(refusal) = self.context.check_level(&self.peer, accepted.level) {
                return LinkError::Version(refusal.text);
            }
            match reply {
                reply::Content::Pong(pong) => self.on_pong(pong),
                reply::Content::Messages(messages) => {
                    has_messages = true;
                    if let Err(text) = intake.deliver(messages, || {}).await {
                        return LinkError::InvalidMessage(text);
                    }
                }
                reply::Content::Request(request) => {
                    let (context, responses) = (self.context.clone(), accepted.responses.clone());
                    let task = async move {
                        let response = requests::respond_numbered(&context, request).await;
                        // The connection may have ended.
                        let _gone = responses.send(Content::Response(response)).await;
                    };
                    tokio::spawn(task.boxed());
                }
                reply::Content::Snapshot(_) => {
                    tokio::spawn(snapshot::fetch(self.context.clone(), self.peer.clone()).boxed());
                }
                reply::Content::Refusal(refusal) => return LinkError::Refused(Box::new(refusal)),
                reply::Content::Welcome(_) => return LinkError::InvalidResponse,
            }
        }
    }

    /// As [`PeerLink::handshake`], and suspects the peer if that takes long: a proxy may accept a
    /// connection for a dead member, and keep it open.
    async fn handshake_or_suspect(
        &self,
        url: &str,
        framing: Framing,
    ) -> Result<Accepted, LinkError> {
        let mut handshake = std::pin::pin!(self.handshake(url, framing));
        let patience = self.context.timeouts.suspicion();
        if let Ok(ended) = tokio::time::timeout(patience, &mut handshake).await {
            return ended;
        }
        self.context.suspect(&self.peer);
        handshake.await
    }

    /// Opens a connection and exchanges hello and welcome.
    async fn handshake(&self, url: &str, framing: Framing) -> Result<Accepted, LinkError> {
        let patience = self.context.timeouts.read_timeout;
        let (responses, to_send) = mpsc::channel(RESPONSES_MAX);
        let (context, peer) = (self.context.clone(), self.peer.clone());
        let writer = LinkWriter::new(context, peer, self.lane, self.last_ping.clone(), to_send);
        let mut talk = framing.talk(&self.context, url, writer).await?;
        let first = tokio::time::timeout(patience, talk.replies.message()).await;
        let welcome = match content(first.ok(), patience)? {
            reply::Content::Welcome(welcome) => welcome,
            reply::Content::Refusal(refusal) => return Err(LinkError::Refused(Box::new(refusal))),
            _ => return Err(LinkError::InvalidResponse),
        };
        self.accept(&welcome).await?;
        // The peer sends messages only after this.
        let _fits = responses.try_send(Content::Ping(Ping { number: 0 }));
        Ok(Accepted {
            talk,
            responses,
            level: levels::supported(welcome.levels),
        })
    }

    /// Checks the member that has answered in the same way as a caller, because it also sends
    /// messages.
    async fn accept(&self, welcome: &Welcome) -> Result<(), LinkError> {
        protocol::check_welcome(welcome).map_err(LinkError::Version)?;
        let met = self.context.meet_level(&self.peer, welcome.levels);
        met.map_err(|refusal| LinkError::Version(refusal.text))?;
        if welcome.newcomer {
            self.context.caught_up().await;
            if self.context.has_lived(self.peer.id) {
                return Err(LinkError::UnacceptedPeer(UnacceptedPeer::LostData));
            }
        }
        // If the peer was rolled back, it learns this when it connects to this member.
        let checked = self
            .context
            .check_incarnation(self.peer.id, welcome.incarnation.as_ref())
            .await;
        checked.map_err(LinkError::UnacceptedPeer)
    }

    fn on_pong(&mut self, pong: Ping) {
        let now = self.context.clock.now();
        let ping = self.last_ping.lock();
        let is_answer = pong.number != 0 && pong.number == ping.number;
        if !is_answer || self.lane != Lane::Urgent {
            return;
        }
        let due = self.sampled.is_none_or(|at| now >= at + SAMPLE_PERIOD);
        if due {
            self.sampled = Some(now);
            let round_trip = now.saturating_sub(ping.sent);
            let times = &self.context.metrics.network.peer_round_trip_time_seconds;
            times
                .get(&self.peer.id.to_string())
                .observe(round_trip.as_secs_f64());
        }
    }

    /// Tells raft that the connection was lost. A leader then probes the peer.
    fn lost(&self) {
        tracing::warn!(
            "stream-writer-type" = self.lane.etcd_name(),
            "local-member-id" = %self.context.local,
            "remote-peer-id" = %self.peer.id,
            "lost TCP streaming connection with remote peer"
        );
        self.context.node.unreachable(self.peer.id);
    }

    async fn refused(&mut self, refusal: &Refusal) {
        let is_own = refusal.cluster == self.context.cluster_id.0;
        let is_too_old = ClusterLevel(refusal.cluster_level) > ClusterLevel::SUPPORTED;
        let stops = is_too_old
            || matches!(
                refusal.reason(),
                Reason::Removed | Reason::LostData | Reason::RolledBack
            );
        if is_own && stops && !self.context.believes(&self.peer).await {
            self.log_error(&format!(
                "it may have the data from before a restore; if so, restore or replace it. It says: {}", refusal.text));
            return;
        }
        if is_own && refusal.reason() == Reason::Removed {
            self.context.removed.send_replace(true);
            return;
        }
        if refusal.reason() == Reason::LostData && is_own && self.context.newcomer.is_newcomer() {
            let text = newcomer::has_lived(self.context.local);
            self.context.fatal.send_replace(Some(text));
        }
        if is_own && is_too_old {
            self.context.recovery.stop(refusal.text.clone());
        }
        if refusal.reason() == Reason::Origin && is_own {
            self.context
                .newcomer
                .differs_from(self.peer.id, refusal.text.clone());
        }
        if refusal.reason() == Reason::RolledBack && is_own {
            self.context.rolled_back(self.peer.id, refusal).await;
        }
        if self.last_error == refusal.text {
            return;
        }
        refusal.text.clone_into(&mut self.last_error);
        let error = match refusal.reason() {
            // Start scripts wait for exactly this text.
            Reason::Cluster => "cluster ID mismatch",
            _ => &refusal.text,
        };
        tracing::error!(
            "remote-peer-id" = %self.peer.id,
            "remote-peer-cluster-id" = %format!("{:x}", refusal.cluster),
            "remote-peer-answers-as" = %MemberId(refusal.member),
            "local-member-id" = %self.context.local,
            "local-member-cluster-id" = %self.context.cluster_id,
            error,
            "{}",
            log_message(refusal.reason())
        );
    }

    /// Logs an error, unless the last attempt failed with the same one. Returns whether it was
    /// logged.
    fn log_error(&mut self, error: &str) -> bool {
        if self.last_error == error {
            return false;
        }
        error.clone_into(&mut self.last_error);
        tracing::warn!(
            "round-tripper-name" = self.lane.etcd_name(),
            "remote-peer-id" = %self.peer.id,
            rtt = "0s",
            error,
            "prober detected unhealthy status"
        );
        true
    }
}

/// Offers a connection for requests until this is dropped. If the link has none to share, one is
/// opened now: when it is needed, a name or a certificate may no longer work.
async fn offer_channel(
    context: &PeerContext,
    peer: &Peer,
    url: &str,
    mut channel: Option<Channel>,
) -> Infallible {
    while channel.is_none() {
        match dial_url(context, url).await {
            Ok(dialled) => channel = Some(dialled.channel),
            // Meanwhile, each request connects by itself and reports the error.
            Err(_) => tokio::time::sleep(backoff::LONGEST).await,
        }
    }
    let _shared = channel.map(|channel| peer.share_channel(channel));
    std::future::pending().await
}

/// Returns the content of a reply, or the error in place of it.
fn content(
    reply: Option<Result<Option<Reply>, Status>>,
    silence: Duration,
) -> Result<reply::Content, LinkError> {
    let reply = reply.ok_or(LinkError::Silent(silence))?;
    let reply = reply.map_err(|status| LinkError::Status(Box::new(status)))?;
    let reply = reply.ok_or(LinkError::Closed)?;
    reply.content.ok_or(LinkError::InvalidResponse)
}

fn log_message(reason: Reason) -> &'static str {
    match reason {
        Reason::Cluster => "request sent was ignored by remote peer due to cluster ID mismatch",
        Reason::Target => "request sent was ignored by remote peer due to member ID mismatch",
        Reason::Version => {
            "request sent was ignored by remote peer due to server version incompatibility"
        }
        Reason::Removed => "request sent was ignored by remote peer since this member was removed",
        Reason::Origin => {
            "request sent was ignored by remote peer since the two began with different data"
        }
        Reason::LostData | Reason::RolledBack | Reason::Malformed | Reason::Unknown => {
            "request sent was ignored by remote peer"
        }
    }
}
