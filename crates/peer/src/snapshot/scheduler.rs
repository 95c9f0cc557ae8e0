//! Prepares and sends snapshots on the leader, a limited number at a time.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use ferrod_mvcc::Export;
use ferrod_node::{ConfState, LogIndex, MemberId, PeerBody, PeerMessage, SnapshotMeta, Term};
use ferrod_store::StoredConfState;
use futures_util::FutureExt as _;
use tokio::sync::mpsc;

use super::SchedulerCommand;
use super::send::OutgoingSnapshot;
use crate::context::PeerContext;
use ferrod_requests::flush_applied;

/// Limit of snapshots that are prepared or sent at the same time. Each one delays deletes, and
/// loads the disk and the network.
const OUTGOING_MAX: usize = 2;
/// A snapshot delays all deletes, or it would start over at each large compaction. The thread that
/// deletes ends that near the quota, and on a full disk.
const HELD_ROWS_MAX: usize = usize::MAX;
/// Limit of waiting for a flush. Snapshots contain only flushed data, so each begins with a flush.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause after a failure, because the node requests a new snapshot immediately.
const FAILURE_PAUSE: Duration = Duration::from_secs(1);

/// Schedules the snapshots that this member sends.
pub(crate) struct SnapshotScheduler {
    context: Arc<PeerContext>,
    commands: mpsc::UnboundedReceiver<SchedulerCommand>,
    events: mpsc::UnboundedReceiver<SnapshotEvent>,
    event_sender: mpsc::UnboundedSender<SnapshotEvent>,
    offers: BTreeMap<MemberId, Offer>,
    /// Members whose snapshots are not started yet.
    queue: VecDeque<MemberId>,
    /// Number of snapshots that are prepared or sent.
    active: usize,
}

enum Offer {
    Queued,
    Preparing,
    Ready(Box<Export>),
}

type Prepared = Result<(Box<Export>, SnapshotMeta), String>;

enum SnapshotEvent {
    Prepared(MemberId, Prepared),
    /// A transfer has ended, with or without success.
    Ended,
}

impl SnapshotScheduler {
    pub(crate) fn new(
        context: Arc<PeerContext>,
        commands: mpsc::UnboundedReceiver<SchedulerCommand>,
    ) -> SnapshotScheduler {
        let (event_sender, events) = mpsc::unbounded_channel();
        SnapshotScheduler {
            context,
            commands,
            events,
            event_sender,
            offers: BTreeMap::new(),
            queue: VecDeque::new(),
            active: 0,
        }
    }

    /// Runs until the node stops.
    pub(crate) async fn run(mut self) {
        loop {
            tokio::select! {
                command = self.commands.recv() => match command {
                    Some(command) => self.execute(command),
                    None => return,
                },
                // `self` owns a sender, so this channel never closes.
                Some(event) = self.events.recv() => self.handle(event),
            }
            self.start_next();
        }
    }

    fn execute(&mut self, command: SchedulerCommand) {
        match command {
            SchedulerCommand::Prepare(to) => {
                self.cancel(to);
                self.offers.insert(to, Offer::Queued);
                self.queue.push_back(to);
            }
            SchedulerCommand::Cancel(to) => self.cancel(to),
            SchedulerCommand::Send(message) => self.send(message),
            SchedulerCommand::Discard(state) => self.discard(state),
        }
    }

    fn cancel(&mut self, to: MemberId) {
        self.queue.retain(|queued| *queued != to);
        match self.offers.remove(&to) {
            // A snapshot that is still being prepared is dropped afterwards.
            Some(Offer::Ready(_)) => self.active -= 1,
            Some(Offer::Queued | Offer::Preparing) | None => {}
        }
    }

    fn start_next(&mut self) {
        while self.active < OUTGOING_MAX
            && let Some(to) = self.queue.pop_front()
        {
            self.active += 1;
            self.offers.insert(to, Offer::Preparing);
            let (context, events) = (self.context.clone(), self.event_sender.clone());
            let task = async move {
                let prepared = prepare(&context).await;
                if prepared.is_err() {
                    tokio::time::sleep(FAILURE_PAUSE).await;
                }
                // This fails only while the member stops.
                let _stopping = events.send(SnapshotEvent::Prepared(to, prepared));
            };
            tokio::spawn(task.boxed());
        }
    }

    fn handle(&mut self, event: SnapshotEvent) {
        let (to, prepared) = match event {
            SnapshotEvent::Ended => return self.active -= 1,
            SnapshotEvent::Prepared(to, prepared) => (to, prepared),
        };
        let wanted = matches!(self.offers.get(&to), Some(Offer::Preparing));
        match prepared {
            Ok((export, state)) if wanted => {
                self.offers.insert(to, Offer::Ready(export));
                self.context.node.snapshot_prepared(to, Ok(state));
            }
            Err(reason) if wanted => {
                self.active -= 1;
                self.offers.remove(&to);
                self.context.node.snapshot_prepared(to, Err(reason.into()));
            }
            // The snapshot was cancelled meanwhile.
            _ => self.active -= 1,
        }
    }

    fn send(&mut self, message: PeerMessage) {
        let to = message.to;
        let PeerBody::Snapshot(state) = &message.body else {
            return;
        };
        let offer = self.offers.remove(&to);
        let (export, peer) = match (offer, self.context.directory.get(to)) {
            (Some(Offer::Ready(export)), Some(peer)) => (export, peer),
            (offer, _) => {
                // It must be there, so that the next call frees its place.
                self.offers.extend(offer.map(|offer| (to, offer)));
                self.cancel(to);
                return self.context.node.snapshot_sent(to, state.index, false);
            }
        };
        let snapshot = OutgoingSnapshot::new(self.context.clone(), peer, &message, state);
        let events = self.event_sender.clone();
        let task = async move {
            snapshot.run(*export).await;
            let _stopping = events.send(SnapshotEvent::Ended);
        };
        tokio::spawn(task.boxed());
    }

    /// Deletes a received snapshot that raft did not need. This runs on another thread, because it
    /// may be gigabytes.
    fn discard(&self, state: SnapshotMeta) {
        let context = self.context.clone();
        tokio::task::spawn_blocking(move || {
            tracing::info!(
                "snapshot-index" = state.index.0,
                "ignored a received snapshot that is older than the log"
            );
            context.snapshots.incoming.forget();
            if let Err(error) = context.snapshots.backend.discard(state.index.0) {
                let error = ferrod_logging::error_chain(&error);
                tracing::warn!(error, "failed to remove a received snapshot");
            }
        });
    }
}

/// Starts an export of the applied state.
pub(super) async fn prepare(context: &PeerContext) -> Prepared {
    if context.recovery.is_fenced() {
        return Err("the state of this member differs from that of the others".to_owned());
    }
    let snapshots = &context.snapshots;
    // After the timeout, the export contains what is flushed.
    let _in_time = flush_applied(&snapshots.views, FLUSH_TIMEOUT).await;
    let views = snapshots.views.clone();
    let begun = tokio::task::spawn_blocking(move || {
        let export = views.export(HELD_ROWS_MAX);
        let export = export.map_err(|error| ferrod_logging::error_chain(&error))?;
        let head = export.head();
        let conf = StoredConfState::in_export(head).map_err(|error| error.to_string())?;
        let ids = |members: Vec<u64>| members.into_iter().map(MemberId).collect();
        let state = SnapshotMeta {
            index: LogIndex(head.applied.index),
            term: Term(head.applied.term),
            conf: ConfState::new(ids(conf.voters), ids(conf.learners)),
        };
        Ok((Box::new(export), state))
    });
    begun.await.unwrap_or_else(|error| Err(error.to_string()))
}
