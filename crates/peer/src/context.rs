//! State that all tasks of the peer thread share.

use std::sync::Arc;
use std::time::Duration;

use ferrod_config::Config;
use ferrod_config::ids::ClusterId;
use ferrod_config::version::{ETCD_MIN_CLUSTER_VERSION, ETCD_VERSION};
use ferrod_env::Clock;
use ferrod_metrics::Metrics;
use ferrod_node::{LogIndex, MemberId, NodeHandle};
use ferrod_proto::peer::{Hello, Refusal, refusal::Reason};
use ferrod_recovery::RecoveryState;
use ferrod_store::ClusterView;
use tokio::sync::{Notify, watch};

use super::directory::{ActivityChange, Peer, PeerDirectory};
use super::encryption::PeerDialer;
use super::lane::Lane;
use super::newcomer::Newcomer;
use super::protocol::{PROTOCOL, PROTOCOL_MIN};
use super::received_requests::ReceivedRequests;
use super::snapshot_storage::SnapshotStorage;
use crate::incarnation::{LocalIncarnation, PeerIncarnations};
use ferrod_recovery::Origin;

/// Limit of the size of an envelope. A single larger message is sent alone.
pub const ENVELOPE_BYTES: usize = 1 << 20;

/// Interval of checking the applied index.
pub(crate) const APPLIED_POLL: Duration = Duration::from_millis(10);

/// State that all tasks of the peer thread share.
pub struct PeerContext {
    /// The cluster of this member.
    pub cluster_id: ClusterId,
    /// This member.
    pub local: MemberId,
    /// Peer URLs of this member.
    pub urls: Vec<String>,
    /// The other members.
    pub directory: Arc<PeerDirectory>,
    /// Opens connections to them.
    pub dialer: PeerDialer,
    /// The node, which gets all received messages.
    pub node: NodeHandle,
    /// The applied membership.
    pub cluster: ClusterView,
    /// Signals a change of the membership.
    pub members_changed: Arc<Notify>,
    /// Whether this member was removed from its cluster.
    pub removed: watch::Sender<bool>,
    /// The commit index at the start. Until it is applied, this member does not know all members
    /// that have data.
    pub committed_at_start: LogIndex,
    /// Whether this member announces itself as new.
    pub newcomer: Newcomer,
    /// The current start of this member.
    pub incarnation: Arc<LocalIncarnation>,
    /// The latest starts of the other members that this one has seen.
    pub peer_incarnations: PeerIncarnations,
    /// Whether this member is recovering.
    pub recovery: Arc<RecoveryState>,
    /// The reason to stop this member, if there is one.
    pub fatal: watch::Sender<Option<String>>,
    /// The queue of requests from other members.
    pub requests: ReceivedRequests,
    /// The clock for timeouts.
    pub clock: Arc<dyn Clock>,
    /// The metrics of this member.
    pub metrics: Arc<Metrics>,
    /// Timeouts and intervals.
    pub timeouts: Timeouts,
    /// The storage for snapshots.
    pub snapshots: SnapshotStorage,
    /// Limit of the size of a received envelope.
    pub envelope_bytes_max: usize,
}

/// Timeouts and intervals of connections between members.
#[derive(Debug, Clone, Copy)]
pub struct Timeouts {
    pub(crate) heartbeat: Duration,
    /// Timeout for connecting.
    pub(crate) dial: Duration,
    /// Timeout for the response to a call, and limit of silence on any connection.
    pub(crate) read_timeout: Duration,
    /// Limit of the time in which no data can be sent on a connection.
    pub(crate) write_timeout: Duration,
    election_timeout: Duration,
}

impl Timeouts {
    /// The timeouts for this configuration.
    pub fn new(config: &Config) -> Timeouts {
        Timeouts {
            heartbeat: config.raft.heartbeat_interval,
            dial: Duration::from_secs(1) + config.raft.election_timeout,
            read_timeout: config.raft.read_timeout,
            write_timeout: config.raft.write_timeout,
            election_timeout: config.raft.election_timeout,
        }
    }

    /// Interval in which a connection is checked for signs of life, and gives them while it is busy.
    pub(crate) fn ping(&self) -> Duration {
        self.heartbeat
            .clamp(Duration::from_millis(100), Duration::from_secs(1))
    }

    /// Interval of pings on a connection. They are most of what idle members do.
    pub(crate) fn pings_apart(&self, lane: Lane) -> Duration {
        (self.silence(lane) / 5).max(self.ping())
    }

    /// Time after which an attempt to connect counts as failed, though it goes on. An election
    /// timeout should be ten round trips or more, and a handshake takes three at most.
    pub(crate) fn suspicion(&self) -> Duration {
        self.election_timeout / 3
    }

    /// Time after which a removed member stops: as long as in etcd, and at least an election
    /// timeout. A removed leader uses it to tell the others that its removal is committed.
    pub(crate) fn removed(&self) -> Duration {
        self.election_timeout.max(Duration::from_secs(1))
    }

    /// Time without any received byte after which a connection is closed, because a broken link may
    /// not report an error.
    ///
    /// It is the time after which raft itself would consider the peer dead. The connection for
    /// entries gets twice the time, since a large envelope can take long on a slow link.
    pub(crate) fn silence(&self, lane: Lane) -> Duration {
        let timeout = match lane {
            Lane::Urgent => self.election_timeout,
            Lane::Bulk => 2 * self.election_timeout,
        };
        timeout.max(5 * self.ping()).min(self.read_timeout)
    }
}

impl PeerContext {
    /// The hello with which this member opens a connection.
    pub(crate) fn hello(&self, to: MemberId, lane: Lane) -> Hello {
        Hello {
            cluster: self.cluster_id.0,
            from: self.local.0,
            to: to.0,
            lane: lane.wire() as i32,
            peer_urls: self.urls.clone(),
            version: ETCD_VERSION.to_owned(),
            min_cluster_version: ETCD_MIN_CLUSTER_VERSION.to_owned(),
            protocol: PROTOCOL,
            protocol_min: PROTOCOL_MIN,
            newcomer: self.newcomer.is_newcomer(),
            incarnation: Some(self.incarnation.current().to_wire()),
            origin: Some(self.newcomer.origin().to_wire()),
            levels: Some(self.levels()),
        }
    }

    /// Checks the hello of a caller, and finds the peer and lane that it belongs to.
    ///
    /// # Errors
    /// The refusal to send.
    pub(crate) fn admit(&self, hello: &Hello) -> Result<(Arc<Peer>, Lane), Refusal> {
        let refuse = |reason, text: String| Err(self.refusal(reason, text));
        let from = MemberId(hello.from);
        if hello.cluster != self.cluster_id.0 {
            let text = format!(
                "cluster ID mismatch: this member belongs to {}",
                self.cluster_id
            );
            return refuse(Reason::Cluster, text);
        }
        if hello.to != self.local.0 {
            let text = format!("to field mismatch: this member is {}", self.local);
            return refuse(Reason::Target, text);
        }
        if self.is_removed(from) {
            return refuse(Reason::Removed, "removed member".to_owned());
        }
        if hello.newcomer && self.has_lived(from) {
            return Err(self.not_a_newcomer());
        }
        self.check_origin(hello)?;
        let Some(lane) = Lane::from_wire(hello.lane) else {
            return refuse(Reason::Malformed, "unknown lane".to_owned());
        };
        if from == MemberId::NONE || from == self.local {
            return refuse(Reason::Malformed, "invalid sender".to_owned());
        }
        let peer = self.directory.get(from);
        match peer.or_else(|| self.directory.add(from, &hello.peer_urls)) {
            Some(peer) => Ok((peer, lane)),
            None => refuse(Reason::Malformed, "sender not found".to_owned()),
        }
    }

    /// Refuses a caller that began with other data, unless the two have worked together. Then an origin
    /// says little: the member may have received the state of another one since.
    fn check_origin(&self, hello: &Hello) -> Result<(), Refusal> {
        let (own, theirs) = (self.newcomer.origin(), Origin::from_wire(hello.origin));
        let has_newcomer = hello.newcomer || self.newcomer.is_newcomer();
        if !own.contradicts(theirs) || (!has_newcomer && self.has_met(hello)) {
            return Ok(());
        }
        let (local, from) = (self.local, MemberId(hello.from));
        let text = format!("member {from} began with {theirs}, and member {local} with {own}");
        if self.cluster.load().members.present.contains_key(&from.0) {
            self.newcomer.differs_from(from, text.clone());
        }
        Err(self.refusal(Reason::Origin, text))
    }

    pub(crate) fn refusal(&self, reason: Reason, text: String) -> Refusal {
        Refusal {
            reason: reason as i32,
            text,
            cluster: self.cluster_id.0,
            member: self.local.0,
            claimed_boot: 0,
            seen_boot: 0,
            cluster_level: 0,
        }
    }

    pub(crate) fn not_a_newcomer(&self) -> Refusal {
        let text = "the caller was a member before, and has lost its data".to_owned();
        self.refusal(Reason::LostData, text)
    }

    /// Whether a member was removed from the cluster.
    pub(crate) fn is_removed(&self, id: MemberId) -> bool {
        self.cluster.load().members.removed.contains(&id.0)
    }

    /// Waits until this member has applied everything that was committed when it started.
    pub(crate) async fn caught_up(&self) {
        while self.node.status().applied < self.committed_at_start {
            tokio::time::sleep(APPLIED_POLL).await;
        }
    }

    /// Whether a member has ever published its client URLs, which it does at its first start.
    pub(crate) fn has_lived(&self, id: MemberId) -> bool {
        let cluster = self.cluster.load();
        let known = cluster.members.present.get(&id.0);
        known.is_some_and(|member| !member.client_urls.is_empty())
    }

    /// Tells the node that messages can be sent to a peer again.
    pub(crate) fn report_connection(&self, peer: &Peer, lane: Lane) {
        match lane {
            Lane::Urgent => self.node.reachable(peer.id),
            Lane::Bulk => self.node.connected(peer.id),
        }
    }

    /// Tells the node that a peer seems to be dead, unless a connection with it is left. Call this
    /// when a new one has failed.
    pub(crate) fn suspect(&self, peer: &Peer) {
        if peer.active_since().is_none() {
            self.node.disconnected(peer.id);
        }
    }

    /// Counts a new connection with a peer until the returned value is dropped.
    pub(crate) fn count_connection(self: &Arc<Self>, peer: &Arc<Peer>) -> OpenConnection {
        let labels = [self.local.to_string(), peer.id.to_string()];
        if peer.connected(self.clock.now()) == ActivityChange::Active {
            tracing::info!("peer-id" = %peer.id, "peer became active");
            let active = self.metrics.network.active_peers.clone();
            active.with_label_values(&labels).set(1);
        }
        OpenConnection {
            context: self.clone(),
            peer: peer.clone(),
        }
    }
}

/// Counts an open connection with a peer.
pub(crate) struct OpenConnection {
    context: Arc<PeerContext>,
    peer: Arc<Peer>,
}

impl Drop for OpenConnection {
    fn drop(&mut self) {
        if self.peer.disconnected() != ActivityChange::Inactive {
            return;
        }
        // The next attempt shows whether the peer is dead.
        self.peer.retry_now();
        let network = &self.context.metrics.network;
        let labels = [self.context.local.to_string(), self.peer.id.to_string()];
        network.active_peers.with_label_values(&labels).set(0);
        network
            .disconnected_peers_total
            .with_label_values(&labels)
            .inc();
        tracing::warn!(
            "peer-id" = %self.peer.id,
            error = "connection lost",
            "peer became inactive (message send to peer failed)"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// covers: N-10
    #[test]
    fn a_dead_link_is_detected_when_raft_would_detect_it() {
        let timeouts = |heartbeat, election_timeout| Timeouts {
            heartbeat: Duration::from_millis(heartbeat),
            dial: Duration::from_secs(2),
            read_timeout: Duration::from_secs(5),
            write_timeout: Duration::from_secs(5),
            election_timeout: Duration::from_millis(election_timeout),
        };
        let silences =
            |timeouts: Timeouts| Lane::ALL.map(|lane| timeouts.silence(lane).as_millis());
        assert_eq!(silences(timeouts(100, 1000)), [1000, 2000]);
        assert_eq!(
            silences(timeouts(10, 100)),
            [500, 500],
            "not before pings are due"
        );
        assert_eq!(silences(timeouts(500, 5000)), [5000, 5000]);
    }
}
