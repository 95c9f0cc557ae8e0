//! The sending half of an outgoing connection.

use std::sync::Arc;
use std::time::Duration;

use ferrod_metrics::IntCounter;
use ferrod_proto::peer::outgoing_envelope::Content;
use ferrod_proto::peer::{Messages, OutgoingEnvelope, Ping};
use futures_util::Stream;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio::time::Interval;

use super::context::{ENVELOPE_BYTES, PeerContext};
use super::directory::Peer;
use super::lane::Lane;
use super::wire;

/// The last ping, which waits for its pong.
#[derive(Default)]
pub(crate) struct LastPing {
    pub(crate) number: u64,
    pub(crate) sent: Duration,
}

/// Sends the hello. After the link has accepted the welcome, sends messages, responses and periodic
/// pings.
pub(crate) struct LinkWriter {
    context: Arc<PeerContext>,
    peer: Arc<Peer>,
    lane: Lane,
    last_ping: Arc<Mutex<LastPing>>,
    /// Responses of the link. The first content means that it has accepted the welcome.
    responses: mpsc::Receiver<Content>,
    ticks: Interval,
    sent: IntCounter,
    stage: WriterStage,
}

enum WriterStage {
    Hello,
    Welcome,
    Open,
}

impl LinkWriter {
    pub(crate) fn new(
        context: Arc<PeerContext>,
        peer: Arc<Peer>,
        lane: Lane,
        last_ping: Arc<Mutex<LastPing>>,
        responses: mpsc::Receiver<Content>,
    ) -> LinkWriter {
        let sent = &context.metrics.network.peer_sent_bytes_total;
        let sent = sent.get(&peer.id.to_string());
        // Missed pings are not made up for, because they would load a slow link.
        let ticks = ferrod_env::beat::interval(context.timeouts.pings_apart(lane));
        LinkWriter {
            context,
            peer,
            lane,
            last_ping,
            responses,
            ticks,
            sent,
            stage: WriterStage::Hello,
        }
    }

    /// The stream of envelopes, which ends with the link.
    pub(crate) fn envelopes(self) -> impl Stream<Item = OutgoingEnvelope> + Send + use<> {
        futures_util::stream::unfold(self, |mut writer| async move {
            let content = Some(writer.next().await?);
            let envelope = OutgoingEnvelope { content };
            let bytes = prost::Message::encoded_len(&envelope);
            writer.sent.inc_by(bytes as u64);
            Some((envelope, writer))
        })
    }

    async fn next(&mut self) -> Option<Content> {
        match self.stage {
            WriterStage::Hello => {
                self.stage = WriterStage::Welcome;
                Some(Content::Hello(self.context.hello(self.peer.id, self.lane)))
            }
            WriterStage::Welcome => {
                self.stage = WriterStage::Open;
                self.responses.recv().await
            }
            WriterStage::Open => tokio::select! {
                biased;
                _ = self.ticks.tick() => Some(Content::Ping(self.ping())),
                response = self.responses.recv() => response,
                messages = self.peer.route(self.lane).take(ENVELOPE_BYTES) => {
                    let messages = messages.into_iter().filter_map(wire::encode).collect();
                    Some(Content::Messages(Messages { messages }))
                }
            },
        }
    }

    fn ping(&self) -> Ping {
        let mut ping = self.last_ping.lock();
        ping.number += 1;
        ping.sent = self.context.clock.now();
        Ping {
            number: ping.number,
        }
    }
}
