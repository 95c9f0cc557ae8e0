//! Incoming connections: checks each caller, and passes its messages to the node.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use ferrod_config::version::ETCD_VERSION;
use ferrod_proto::peer::envelope::Content;
use ferrod_proto::peer::{
    Envelope, Hello, PeerRequest, PeerResponse, Refusal, SnapshotChunk, SnapshotReply, Welcome,
    peer_server, refusal::Reason, reply,
};
use futures_util::FutureExt as _;
use prost::Message as _;
use tokio::task::JoinSet;
use tonic::{Request, Response, Status, Streaming};

use super::bare::{self, Arriving, BareReader};
use super::context::PeerContext;
use super::directory::Peer;
use super::encryption::PeerStream;
use super::intake::Intake;
use super::lane::Lane;
use super::protocol::{self, HELLO_TIMEOUT, PROTOCOL, PROTOCOL_BOTH_WAYS};
use super::received::{CountingStream, ReceivedBytes};
use super::replies::{Replier, Replies};
use super::reverse::Reverse;
use super::reverse_calls::SnapshotChunks;
use super::snapshot::{self, SnapshotReplies};
use super::{levels, requests};

/// Time for a caller to read why its bare connection ends.
const LINGER: Duration = Duration::from_secs(1);

/// The gRPC service for other members.
#[derive(Clone)]
pub(crate) struct PeerService {
    pub(crate) context: Arc<PeerContext>,
    /// Address of the caller.
    pub(crate) remote: SocketAddr,
    /// Counts the bytes that arrive on the connection.
    pub(crate) received: ReceivedBytes,
}

impl PeerService {
    /// Serves a bare connection until it ends.
    pub(crate) async fn talk_bare(&self, stream: CountingStream<PeerStream>) {
        let (reading, writing) = tokio::io::split(stream);
        let reader = BareReader::new(reading, self.context.envelope_bytes_max);
        let (stream, outgoing) = self.inbound(Arriving::Bare(reader));
        let mut receiving = JoinSet::new();
        receiving.spawn(stream.run().boxed());
        // The receiving half logs the end of the connection.
        let _broken = bare::send(writing, outgoing).await;
        let _cut_off = tokio::time::timeout(LINGER, receiving.join_next()).await;
    }

    fn inbound(&self, incoming: Arriving<Envelope>) -> (InboundStream, Replies) {
        let (replies, outgoing) = Replier::new();
        let stream = InboundStream {
            context: self.context.clone(),
            incoming,
            replies,
            remote: self.remote,
            received: self.received.clone(),
        };
        (stream, outgoing)
    }
}

#[tonic::async_trait]
impl peer_server::Peer for PeerService {
    type TalkStream = Replies;

    async fn talk(
        &self,
        request: Request<Streaming<Envelope>>,
    ) -> Result<Response<Replies>, Status> {
        let (stream, outgoing) = self.inbound(Arriving::Grpc(Box::new(request.into_inner())));
        tokio::spawn(stream.run().boxed());
        Ok(Response::new(outgoing))
    }

    async fn call(&self, request: Request<PeerRequest>) -> Result<Response<PeerResponse>, Status> {
        let response = requests::respond(&self.context, request.into_inner()).await;
        response.map(Response::new)
    }

    type SendSnapshotStream = SnapshotReplies;

    async fn send_snapshot(
        &self,
        request: Request<Streaming<SnapshotChunk>>,
    ) -> Result<Response<SnapshotReplies>, Status> {
        let incoming = request.into_inner();
        let replies = snapshot::receive(&self.context, incoming, self.received.clone()).await?;
        Ok(Response::new(replies))
    }

    type FetchSnapshotStream = SnapshotChunks;

    async fn fetch_snapshot(
        &self,
        request: Request<Streaming<SnapshotReply>>,
    ) -> Result<Response<SnapshotChunks>, Status> {
        let chunks = snapshot::give(&self.context, request.into_inner()).await?;
        Ok(Response::new(chunks))
    }
}

/// A stream of messages from a peer.
struct InboundStream {
    context: Arc<PeerContext>,
    incoming: Arriving<Envelope>,
    replies: Replier,
    remote: SocketAddr,
    received: ReceivedBytes,
}

impl InboundStream {
    async fn run(mut self) {
        self.serve().await;
        drop(self.replies);
        self.incoming.discard().await;
    }

    async fn serve(&mut self) {
        let Some(hello) = self.hello().await else {
            return;
        };
        if self.context.yields_to((&hello).into()).boxed().await {
            return;
        }
        if hello.newcomer || self.context.newcomer.is_newcomer() {
            self.context.caught_up().await;
        }
        let (peer, lane) = match self.admit(&hello) {
            Ok(admitted) => admitted,
            Err(refusal) => return self.refuse(&hello, refusal).await,
        };
        // The start of a member from before a restore must not be stored: its restored successor would be refused.
        if !self.context.may_be_unrestored(peer.id)
            && let Err(refusal) = self.recognise(&peer, &hello).await
        {
            return self.refuse(&hello, refusal).await;
        }
        self.context.meet_ferrod(&peer);
        let welcome = reply::Content::Welcome(Welcome {
            version: ETCD_VERSION.to_owned(),
            protocol: PROTOCOL,
            incarnation: Some(self.context.incarnation.current().to_wire()),
            newcomer: self.context.newcomer.is_newcomer(),
            levels: Some(self.context.levels()),
        });
        self.replies.answer(welcome);
        // The peer is running, so this member can connect to it too.
        if peer.active_since().is_none() {
            peer.retry_now();
        }
        let arrival = peer.arrived(lane);
        let connected = self.context.count_connection(&peer);
        let refusal = self.receive(&peer, lane, arrival, &hello).await;
        drop(connected);
        if let Some(refusal) = refusal {
            return self.refuse(&hello, refusal).await;
        }
        if peer.is_newest(lane, arrival) {
            self.lost(&peer, lane);
        }
    }

    fn admit(&self, hello: &Hello) -> Result<(Arc<Peer>, Lane), Refusal> {
        protocol::check_hello(hello).map_err(|text| self.context.refusal(Reason::Version, text))?;
        let (peer, lane) = self.context.admit(hello)?;
        self.context.meet_level(&peer, hello.levels)?;
        Ok((peer, lane))
    }

    async fn recognise(&self, peer: &Peer, hello: &Hello) -> Result<(), Refusal> {
        let checked = self.context.check_caller(hello).await;
        match &checked {
            Ok(()) => peer.objection.note_recognised(),
            // It may believe the refusal only once this member has called it.
            Err(refusal) if peer.is_new_complaint(&refusal.text) => peer.retry_now(),
            Err(_) => {}
        }
        checked
    }

    async fn hello(&mut self) -> Option<Hello> {
        let envelope = tokio::time::timeout(HELLO_TIMEOUT, self.incoming.message()).await;
        let hello = match envelope {
            Ok(Ok(Some(Envelope {
                content: Some(Content::Hello(hello)),
            }))) => protocol::read_hello(hello),
            Ok(Ok(None)) => return None,
            _ => None,
        };
        if hello.is_none() {
            let remote = self.remote.to_string();
            let failures = &self.context.metrics.network.peer_received_failures_total;
            // Without the port, which would make a new series of each connection.
            failures.get(&self.remote.ip().to_string()).inc();
            tracing::warn!(
                "remote-addr" = remote,
                error = "the first message must be a hello",
                "rejected connection on peer endpoint"
            );
        }
        hello
    }

    /// Receives messages until the connection ends. It also ends if the inbox is full and the peer
    /// has opened a newer connection. Returns a refusal if this member closes the connection.
    async fn receive(
        &mut self,
        peer: &Arc<Peer>,
        lane: Lane,
        arrival: u64,
        hello: &Hello,
    ) -> Option<Refusal> {
        let both_ways = hello.protocol >= PROTOCOL_BOTH_WAYS;
        let context = self.context.clone();
        let network = &context.metrics.network;
        let label = peer.id.to_string();
        let received = network.peer_received_bytes_total.get(&label);
        let failures = network.peer_received_failures_total.get(&label);
        let malformed = |text| {
            failures.inc();
            Some(context.refusal(Reason::Malformed, text))
        };
        let intake = Intake {
            context: context.clone(),
            peer: peer.clone(),
            lane,
        };
        let mut reverse = None;
        let mut impossible_messages = peer.impossible_messages();
        let mut replied = self.context.clock.now();
        loop {
            let envelope = tokio::select! {
                biased;
                Ok(()) = impossible_messages.changed() => {
                    let impossible_message = *impossible_messages.borrow();
                    return malformed(impossible_message.map_or_else(String::new, |said| said.to_string()));
                }
                envelope = self.next_envelope() => envelope,
            };
            let envelope = match envelope {
                Some(Ok(Some(envelope))) => envelope,
                Some(Err(_)) => {
                    failures.inc();
                    return None;
                }
                Some(Ok(None)) | None => return None,
            };
            received.inc_by(envelope.encoded_len() as u64);
            if peer.has_left() {
                let text = "removed member".to_owned();
                return Some(self.context.refusal(Reason::Removed, text));
            }
            if let Err(refusal) = context.check_level(peer, levels::supported(hello.levels)) {
                return Some(refusal);
            }
            if both_ways && reverse.is_none() {
                // A caller that sends messages has accepted this member.
                if let Err(refusal) = context.check_caller(hello).await {
                    return Some(refusal);
                }
                peer.objection.withdraw();
                context.newcomer.accepted_by(peer.id);
                reverse = Some(Reverse::start(&context, peer, lane, arrival, &self.replies));
            }
            let content = envelope.content;
            let handling = self.handle_content(content, &intake, reverse.as_ref(), &mut replied);
            let handled = tokio::select! {
                // Messages that fit into the inbox are also accepted from a superseded connection:
                // the newer one may have ended already, and a forwarded proposal would be lost.
                biased;
                handled = handling => handled,
                () = peer.superseded(lane, arrival) => return None,
            };
            if let Err(text) = handled {
                return malformed(text);
            }
        }
    }

    /// Handles the content of an envelope. For messages, this waits until they fit into the inbox.
    /// `replied` is the time of the last reply.
    ///
    /// # Errors
    /// The reason why the content is invalid, for the log.
    async fn handle_content(
        &self,
        content: Option<Content>,
        intake: &Intake,
        reverse: Option<&Reverse>,
        replied: &mut Duration,
    ) -> Result<(), String> {
        match content {
            Some(Content::Messages(messages)) => {
                let sign_of_life = || self.replies.sign_of_life();
                intake.deliver(messages, sign_of_life).await?;
                self.maybe_sign_of_life(replied);
                Ok(())
            }
            Some(Content::Ping(ping)) => {
                *replied = self.context.clock.now();
                self.replies.answer(reply::Content::Pong(ping));
                Ok(())
            }
            Some(Content::Response(response)) => {
                let reverse = reverse.ok_or("response without a request")?;
                reverse.complete(response);
                Ok(())
            }
            Some(Content::Hello(_)) | None => {
                Err("unexpected hello, or unknown content".to_owned())
            }
        }
    }

    /// Returns the next envelope, or `None` if nothing arrives in time. While a large envelope
    /// arrives, the caller gets signs of life, because its pings wait behind the envelope.
    async fn next_envelope(&mut self) -> Option<Result<Option<Envelope>, Status>> {
        let (ping, silence) = (
            self.context.timeouts.ping(),
            self.context.timeouts.read_timeout,
        );
        let replies = &self.replies;
        let envelope = self.incoming.message();
        self.received
            .wait_for(envelope, ping, silence, || replies.sign_of_life())
            .await
    }

    /// Sends a sign of life, if the last reply is old, to a caller whose pings wait behind a large
    /// envelope.
    fn maybe_sign_of_life(&self, replied: &mut Duration) {
        let now = self.context.clock.now();
        if now >= *replied + self.context.timeouts.ping() {
            *replied = now;
            self.replies.sign_of_life();
        }
    }

    async fn refuse(&self, hello: &Hello, refusal: Refusal) {
        tracing::warn!(
            "local-member-id" = %self.context.local,
            "local-member-cluster-id" = %self.context.cluster_id,
            "remote-peer-id" = %format!("{:x}", hello.from),
            "remote-peer-cluster-id" = %format!("{:x}", hello.cluster),
            "remote-addr" = %self.remote,
            error = refusal.text,
            "{}",
            log_message(refusal.reason())
        );
        let refusal = reply::Content::Refusal(refusal);
        self.replies.answer_when_ready(refusal).await;
    }

    fn lost(&self, peer: &Peer, lane: Lane) {
        tracing::warn!(
            "stream-reader-type" = lane.etcd_name(),
            "local-member-id" = %self.context.local,
            "remote-peer-id" = %peer.id,
            "lost TCP streaming connection with remote peer"
        );
    }
}

fn log_message(reason: Reason) -> &'static str {
    match reason {
        Reason::Cluster => "request cluster ID mismatch",
        Reason::Target => "ignored streaming request; ID mismatch",
        Reason::Removed => "rejected stream from remote peer because it was removed",
        Reason::Version => "request version incompatible with the server",
        Reason::LostData => "rejected stream from remote peer because it has lost its data",
        Reason::RolledBack => {
            "rejected stream from remote peer because its data are an older copy of them"
        }
        Reason::Origin => "rejected stream from remote peer because it began with other data",
        Reason::Malformed | Reason::Unknown => "rejected message from remote peer",
    }
}
