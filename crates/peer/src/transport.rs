//! Sends the messages of the node.

use std::sync::Arc;

use bytes::Bytes;
use ferrod_metrics::Metrics;
use ferrod_node::{MemberId, PeerBody, PeerMessage, Refusal, SnapshotMeta, Transport};

use super::directory::PeerDirectory;
use super::heartbeats::Heartbeats;
use super::lane::Lane;
use super::snapshot::{SchedulerCommand, SchedulerCommands};

/// The interface for the node: puts messages into the outboxes, and passes commands to the snapshot
/// scheduler.
pub struct PeerTransport {
    /// The members to which messages are sent.
    pub directory: Arc<PeerDirectory>,
    /// Sends commands to the snapshot scheduler.
    pub snapshots: SchedulerCommands,
    /// The metrics of this member.
    pub metrics: Arc<Metrics>,
    /// Checks that heartbeats are sent on time.
    pub heartbeats: Heartbeats,
}

impl PeerTransport {
    fn command(&self, command: SchedulerCommand) {
        // This fails only while the member stops.
        let _stopping = self.snapshots.send(command);
    }
}

impl Transport for PeerTransport {
    fn send(&mut self, messages: Vec<PeerMessage>) {
        for message in &messages {
            if let PeerBody::Heartbeat { .. } = message.body {
                self.heartbeats.sent(message.to, message.term);
            }
        }
        self.directory.send(messages);
    }

    fn withdraw(&mut self, payloads: &[Bytes]) {
        let payloads = payloads.iter().collect();
        for peer in self.directory.all() {
            peer.route(Lane::Bulk).withdraw(&payloads);
        }
    }

    fn prepare_snapshot(&mut self, to: MemberId) {
        self.command(SchedulerCommand::Prepare(to));
    }

    fn cancel_snapshot(&mut self, to: MemberId) {
        self.command(SchedulerCommand::Cancel(to));
    }

    fn send_snapshot(&mut self, message: PeerMessage) {
        self.command(SchedulerCommand::Send(message));
    }

    /// Counts refused messages, and closes the connections of a peer that sends impossible ones. It
    /// may connect again.
    fn refused(&mut self, from: MemberId, refusal: Refusal) {
        let counters = &self.metrics.network.peer_refused_messages_total;
        let labels = [&from.to_string(), refusal.name()];
        counters.with_label_values(&labels).inc();
        if refusal.is_absurd()
            && let Some(peer) = self.directory.get(from)
        {
            peer.sent_impossible_message(refusal);
        }
    }

    fn discard_snapshot(&mut self, state: &SnapshotMeta) {
        self.command(SchedulerCommand::Discard(state.clone()));
    }
}
