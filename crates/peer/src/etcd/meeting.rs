//! Decides whether an etcd may be a peer of this member, and notes which program a peer runs.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use ferrod_config::check_peer_release;
use ferrod_http::reply::{self, Reply};
use ferrod_node::{MemberId, PeerBody, PeerMessage};
use ferrod_store::ClusterLevel;
use futures_util::FutureExt as _;
use http::{HeaderMap, StatusCode};

use super::headers::{self, CLUSTER, FROM};
use crate::context::PeerContext;
use crate::directory::Peer;
use crate::lane::Lane;

/// The two texts by which etcd recognises a refusal.
const INCOMPATIBLE: &str = "incompatible version\n";
const OTHER_CLUSTER: &str = "cluster ID mismatch\n";

/// Why an etcd is not listened to.
#[derive(Debug, thiserror::Error)]
pub(super) enum UnmetEtcd {
    #[error("{0}")]
    Release(String),
    #[error(
        "the cluster is at level {0}, and an etcd needs level {needed}: upgrade all members of ferrod, and start them without \
         --max-cluster-level",
        needed = ClusterLevel::ETCD_PEERS
    )]
    Level(ClusterLevel),
    #[error("note that this member is in a cluster with etcd: {0}")]
    Disk(String),
}

impl PeerContext {
    /// Notes that a peer runs ferrod. Call this before the first message of each connection.
    pub(crate) fn meet_ferrod(self: &Arc<Self>, peer: &Peer) {
        self.node.set_etcd_peer(peer.id, false);
        if self.directory.kinds().saw_ferrod(peer.id) {
            tracing::info!("remote-peer-id" = %peer.id, "the peer runs ferrod");
            tokio::spawn(self.clone().store_kinds().boxed());
        }
    }

    /// Notes that a peer runs etcd. Call this before the first message of each connection.
    ///
    /// # Errors
    /// If no messages may be exchanged with it.
    pub(super) async fn meet_etcd(
        self: &Arc<Self>,
        peer: &Peer,
        version: &str,
    ) -> Result<(), UnmetEtcd> {
        self.check_etcd(peer, version).await?;
        // Its first message may name it as the leader before both lanes have met it, and a proposal
        // for an etcd is never repeated.
        for lane in Lane::ALL {
            peer.route(lane).own_opened();
        }
        Ok(())
    }

    async fn check_etcd(self: &Arc<Self>, peer: &Peer, version: &str) -> Result<(), UnmetEtcd> {
        // Enabling authentication must not cost the quorum, so from here on it is only worth a warning.
        check_peer_release(version, false).map_err(UnmetEtcd::Release)?;
        self.node.set_etcd_peer(peer.id, true);
        if self.directory.kinds().saw_etcd(peer.id, version) {
            tracing::info!("remote-peer-id" = %peer.id, version, "the peer runs etcd");
            let (context, id) = (self.clone(), peer.id);
            tokio::task::spawn_blocking(move || context.peer_incarnations.forget(id));
            let has_auth = self.cluster.auth_version().0;
            if let Ok(Some(warning)) | Err(warning) = check_peer_release(version, has_auth) {
                tracing::warn!("remote-peer-id" = %peer.id, "{warning}");
            }
            tokio::spawn(self.clone().store_kinds().boxed());
        }
        let level = self.cluster.level();
        let has_begun = self.directory.kinds().began_beside_etcd();
        if level >= ClusterLevel::ETCD_PEERS
            || (level == ClusterLevel::FIRST && has_begun.load(Ordering::Acquire))
        {
            return Ok(());
        }
        if !self.may_begin_beside_etcd() {
            return Err(UnmetEtcd::Level(level));
        }
        self.write_kinds(true).await.map_err(UnmetEtcd::Disk)
    }

    /// Whether this member may change to etcd's rules of applying without an entry that says so. It
    /// must, if an etcd leads a log that begins without a level. Without authentication, the rules
    /// differ only for entries that etcd has proposed, and there has been none so far.
    fn may_begin_beside_etcd(&self) -> bool {
        let peers = self.directory.all();
        let mut offers = (peers
            .iter()
            .filter_map(|peer| self.directory.offer_of(peer)))
        .chain([self.directory.offered_level()]);
        self.cluster.level() == ClusterLevel::FIRST
            && !self.cluster.auth_version().0
            && offers.all(|offer| offer >= ClusterLevel::ETCD_PEERS)
    }

    async fn store_kinds(self: Arc<Self>) {
        if let Err(error) = self.write_kinds(false).await {
            tracing::warn!(error, "failed to note which members run etcd");
        }
    }

    async fn write_kinds(&self, begins_beside_etcd: bool) -> Result<(), String> {
        let directory = self.directory.clone();
        let writing = move || directory.kinds().store(begins_beside_etcd);
        let written = tokio::task::spawn_blocking(writing).await;
        written
            .map_err(|error| error.to_string())?
            .map_err(|error| error.to_string())
    }

    /// Checks the headers of a request below `/raft`, and finds the etcd that has sent it.
    ///
    /// # Errors
    /// The response.
    pub(crate) async fn admit_etcd(
        self: &Arc<Self>,
        headers: &HeaderMap,
    ) -> Result<Arc<Peer>, Reply> {
        // A ferrod learns from this that it must use its own protocol.
        let Some(version) = headers::version_of_etcd(headers) else {
            return Err(reply::text(StatusCode::PRECONDITION_FAILED, INCOMPATIBLE));
        };
        if headers::id(headers, &CLUSTER) != Some(self.cluster_id.0) {
            return Err(reply::text(StatusCode::PRECONDITION_FAILED, OTHER_CLUSTER));
        }
        let from = headers::id(headers, &FROM).and_then(|from| MemberId(from).known());
        let from = from.filter(|from| *from != self.local);
        // With this status an etcd stops for good.
        if from.is_some_and(|from| self.is_removed(from)) {
            return Err(reply::text(StatusCode::GONE, "removed member\n"));
        }
        let Some(peer) = from.and_then(|from| self.directory.add(from, &headers::urls(headers)))
        else {
            return Err(reply::text(
                StatusCode::NOT_FOUND,
                "error sender not found\n",
            ));
        };
        match self.meet_etcd(&peer, version).await {
            // The connections of this member log the reason.
            Err(_) => Err(reply::text(StatusCode::PRECONDITION_FAILED, INCOMPATIBLE)),
            Ok(()) if self.newcomer.awaits(peer.id) => {
                peer.retry_now();
                Err(reply::text(
                    StatusCode::SERVICE_UNAVAILABLE,
                    "the member is starting\n",
                ))
            }
            Ok(()) => Ok(peer),
        }
    }

    /// Passes messages of an etcd to the node, after waiting for memory in the inbox.
    pub(super) async fn deliver_from_etcd(
        &self,
        peer: &Peer,
        lane: Lane,
        messages: Vec<PeerMessage>,
    ) {
        if messages.is_empty() {
            return;
        }
        let (mut bytes, mut items) = (0, messages.len());
        let mut count = |payload: &Bytes| {
            bytes += payload.len();
            items += 1;
        };
        for message in &messages {
            match &message.body {
                PeerBody::Append { entries, .. } => entries.iter().for_each(|e| count(&e.payload)),
                PeerBody::Propose(forward) => forward.proposals.iter().for_each(|p| count(&p.1)),
                PeerBody::Heartbeat { context, .. }
                | PeerBody::HeartbeatResponse { context, .. }
                | PeerBody::ReadIndex { context }
                | PeerBody::ReadIndexResponse { context, .. } => count(context),
                _ => {}
            }
        }
        let permit = peer.inbox(lane).reserve(bytes, items).await;
        self.node.receive_all(messages, Box::new(permit));
    }
}
