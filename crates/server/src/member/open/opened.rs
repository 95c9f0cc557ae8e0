//! A member whose log runs.

use std::sync::Arc;
use std::thread::JoinHandle;

use ferrod_http::listener::BoundListener;
use ferrod_node::{LogIndex, Node};
use ferrod_peer::internal::AutopilotHandler;
use ferrod_peer::{
    Newcomer, PeerContext, PeerDialer, PeerDirectory, PeerHandshakes, PeerThread, SchedulerCommand,
};
use ferrod_replica::{AppliedLog, CompletionQueue, Replica, StartSummaries};
use ferrod_wal::Identity;
use tokio::sync::{mpsc, watch};

use crate::error::Error;
use crate::member::upkeep::Inboxes;
use ferrod_engine::Engine;
use ferrod_grpc::internal::CallServices;

/// A member whose log runs.
pub(in super::super) struct Opened {
    pub(in super::super) engine: Arc<Engine>,
    pub(in super::super) services: Arc<CallServices>,
    /// One for each runtime.
    pub(in super::super) completion_queues: Vec<Arc<CompletionQueue>>,
    pub(in super::super) summaries: Arc<StartSummaries>,
    /// With a continuous backup.
    pub(in super::super) applied_log: Option<Arc<AppliedLog>>,
    /// How far the log is applied without any other member.
    pub(super) replay_end: LogIndex,
    pub(super) node: Node<Replica>,
    pub(super) flush: JoinHandle<()>,
    pub(super) hashing: JoinHandle<()>,
    pub(super) fatal: watch::Receiver<Option<String>>,
    pub(super) peers: Arc<PeerContext>,
    /// Present until the connections with peers are started.
    pub(super) snapshot_commands: Option<mpsc::UnboundedReceiver<SchedulerCommand>>,
    pub(super) inboxes: Option<Inboxes>,
}

impl Opened {
    /// Starts the connections with the other members.
    ///
    /// # Errors
    /// If the thread cannot be created.
    pub(in super::super) fn talk(
        &mut self,
        listeners: Vec<BoundListener>,
        handshakes: Option<Arc<PeerHandshakes>>,
        autopilot: Option<AutopilotHandler>,
    ) -> Result<PeerThread, Error> {
        let commands = self.snapshot_commands.take();
        let commands = commands.expect("a member begins to talk once");
        PeerThread::start_with(
            self.peers.clone(),
            commands,
            listeners,
            handshakes,
            autopilot,
        )
        .map_err(|source| Error::system("start a thread", source))
    }

    /// Takes the queues for the background tasks.
    pub(in super::super) fn take_inboxes(&mut self) -> Inboxes {
        self.inboxes.take().expect("taken once, by the start")
    }

    /// The ids of the cluster and of this member.
    pub(in super::super) fn identity(&self) -> Identity {
        Identity {
            cluster: self.engine.cluster_id.0,
            member: self.engine.member.0,
        }
    }

    /// Whether this member announces itself as new.
    pub(in super::super) fn newcomer(&self) -> &Newcomer {
        &self.peers.newcomer
    }

    pub(in super::super) fn incarnation(&self) -> &ferrod_peer::LocalIncarnation {
        &self.peers.incarnation
    }

    /// Whether entries that were committed before this start are still to be applied, and need no other member.
    pub(in super::super) fn is_replaying(&self) -> bool {
        self.engine.node.status().applied < self.replay_end
    }

    /// The commit index when the member started.
    pub(in super::super) fn committed_at_start(&self) -> LogIndex {
        self.peers.committed_at_start
    }

    /// The other members and their connections.
    pub(in super::super) fn directory(&self) -> &Arc<PeerDirectory> {
        &self.peers.directory
    }

    /// Opens connections to the other members.
    pub(in super::super) fn dialer(&self) -> &PeerDialer {
        &self.peers.dialer
    }

    /// The number of members in the applied membership.
    pub(in super::super) fn members_count(&self) -> usize {
        self.engine.cluster.load().members.present.len()
    }

    /// Waits until this member is removed from its cluster.
    pub(in super::super) fn removed(&self) -> impl Future<Output = ()> + use<> {
        let mut removed = self.peers.removed.subscribe();
        async move {
            if removed.wait_for(|removed| *removed).await.is_err() {
                // All senders are dropped, which only happens while the member stops.
                std::future::pending().await
            }
        }
    }

    /// Waits for an error after which the member must not continue.
    pub(in super::super) fn fatal(&self) -> impl Future<Output = Error> + use<> {
        let mut fatal = self.fatal.clone();
        async move {
            let text = match fatal.wait_for(Option::is_some).await {
                Ok(text) => text.clone(),
                // All senders are dropped, which only happens while the member stops.
                Err(_) => std::future::pending().await,
            };
            Error::Fatal(text.unwrap_or_default())
        }
    }

    /// Stops the log, and writes all data to the database.
    ///
    /// # Errors
    /// The error of the log or the database.
    pub(in super::super) fn close(self, peers: Option<PeerThread>) -> Result<(), Error> {
        let machine = self.node.stop();
        // Until now, snapshots may have been read from the database or written to it.
        if let Some(peers) = peers {
            peers.stop();
        }
        // Both threads end when the key space is dropped.
        let stopped = machine.map(drop);
        let _panicked = (self.flush.join(), self.hashing.join());
        stopped.map_err(|source| Error::system("stop the log", source))?;
        match &*self.fatal.borrow() {
            Some(text) => Err(Error::Fatal(text.clone())),
            None => Ok(()),
        }
    }
}
