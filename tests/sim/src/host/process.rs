//! A running member: the production node, log, store and watch hub, executed step by step.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ferrod_env::{Clock, Disk};
use ferrod_lease::{CheckpointId, ExpiryOptions, LeaseId};
use ferrod_metrics::Metrics;
use ferrod_mvcc::backend::{Backend, Bucket, Memory};
use ferrod_mvcc::{
    CheckpointSpacing, Checkpointer, CompactionHasher, Export, Flusher, Reader, Views,
};
use ferrod_node::{
    ClusterId, ConfState, DurableLog, Executor, LogIndex, MemberId, NodeConfig, NodeParts,
    SnapshotMeta, StartingPoint, Term, Timing,
};
use ferrod_replica::{
    CompletionQueue, Lessor, PendingRequests, ReadIndexBatcher, ReadIndexResult, Replica,
    ReplicaParts, StorageQuota,
};
use ferrod_store::{ClusterView, Store};
use ferrod_wal::Identity;
use tokio::sync::oneshot;

use super::{CLUSTER, Host};
use crate::plan::Plan;
use crate::recorder::{Notes, Recorder, State, Wire};
use crate::watching::Watching;

/// Length of raft's tick.
pub(crate) const TICK: Duration = Duration::from_millis(100);

/// Ticks of the shortest election timeout.
pub(crate) const ELECTION_TICKS: u32 = 10;

/// A linearizable read that waits for its index.
pub(crate) struct PendingRead {
    pub(crate) number: u64,
    /// The highest index that any member had applied when the read began.
    pub(crate) must_see: u64,
    pub(crate) result: oneshot::Receiver<ReadIndexResult>,
}

/// A running member.
pub(crate) struct Process {
    pub(crate) executor: Executor<Recorder, Wire>,
    pub(crate) notes: Notes,
    pub(crate) views: Views,
    pub(crate) reader: Reader,
    pub(crate) flusher: Flusher,
    pub(crate) checkpointer: Checkpointer,
    pub(crate) hasher: CompactionHasher,
    pub(crate) watching: Watching,
    pub(crate) lessor: Arc<Lessor>,
    pub(crate) cluster: ClusterView,
    /// Requests that wait for their entry: which call they answer.
    pub(crate) waiters: BTreeMap<u64, Waiter>,
    pub(crate) read_index: Arc<ReadIndexBatcher>,
    /// Linearizable reads that may not continue yet, by the number of their call.
    pub(crate) reads: Vec<PendingRead>,
    /// Requests are numbered: member, boot, count.
    next_request: u64,
    /// When the node's next step is due, by the world's clock.
    pub(crate) node_at: Option<Duration>,
    pub(crate) writer_due: bool,
    pub(crate) applier_due: bool,
    pub(crate) flushed_at: Duration,
    /// Copies of the state that were offered to members.
    pub(crate) exports: BTreeMap<u64, Export>,
    /// The state that it began with.
    pub(crate) began: State,
    /// The member that it remembers to have voted for in its term; 0 for none.
    pub(crate) vote: u64,
    /// Index and term of the highest entry applied.
    pub(crate) applied: u64,
}

/// The recipient of a response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Waiter {
    /// A client's call.
    Call(u64),
    /// A call that renews a lease for so many seconds, once what was recorded of it is cleared.
    Renewal(u64, i64, Clearing),
    /// The member itself, which needs no response.
    Member,
}

/// A checkpoint of a lease that a renewal clears.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Clearing {
    pub(crate) lease: LeaseId,
    pub(crate) checkpoint: CheckpointId,
    pub(crate) term: Term,
}

/// Leases of the workload live for a few seconds.
const CHECKPOINT_INTERVAL: Duration = Duration::from_millis(700);

impl Process {
    /// Starts a member from what is on its host.
    ///
    /// # Errors
    /// Why it refuses to start.
    pub(crate) fn boot(host: &Host, plan: &Plan) -> Result<Process, String> {
        let disk: Arc<dyn Disk> = host.disk.clone();
        let identity = Identity {
            cluster: CLUSTER,
            member: host.id,
        };
        let options = wal_options(plan);
        host.begin_again(options).map_err(|error| chain(&error))?;
        let (log, opened) = DurableLog::open(disk, &host.wal_dir, options, Some(identity))
            .map_err(|error| chain(&error))?;
        finish_install(host, opened.recovered.snapshot())?;
        let opened_store = Store::open(host.backend.clone(), mvcc_options(plan));
        let (mut store, flusher) = opened_store.map_err(|error| chain(&error))?;
        store
            .keyspace()
            .has_resumed()
            .map_err(|error| chain(error))?;
        // Members differ in how they store the same rows, and each does so over its lives.
        store
            .keyspace()
            .views()
            .set_compression(!(host.id + host.life).is_multiple_of(3));
        if (host.id + host.life).is_multiple_of(2) {
            store.keyspace().views().allow_packed();
        }
        let from = starting_point(&mut store)?;
        let notes = Notes::default();
        let clock: Arc<dyn Clock> = host.clock.clone();
        let (views, cluster, leases) = (store.keyspace().views(), store.cluster(), store.leases());
        let expiry = ExpiryOptions {
            checkpoint_interval: Some(CHECKPOINT_INTERVAL),
            ..ExpiryOptions::default()
        };
        let lessor = Arc::new(Lessor::new(leases.clone(), TICK * ELECTION_TICKS, expiry));
        let requests = Arc::new(PendingRequests::new());
        let completions = Arc::new(CompletionQueue::default());
        completions.set_wants_events(true);
        let watch_events = Arc::new(CompletionQueue::default());
        let metrics = Arc::new(Metrics::new(ferrod_metrics::MetricsOptions {
            extensive: false,
        }));
        let read_index = Arc::new(ReadIndexBatcher::new(views.clone(), metrics.clone()));
        let replica = Replica::new(ReplicaParts {
            store,
            cluster_id: ClusterId(CLUSTER),
            member: MemberId(host.id),
            pending_requests: requests.clone(),
            conf_changes: Arc::default(),
            read_index: read_index.clone(),
            lessor: lessor.clone(),
            tokens: Arc::default(),
            completion_queues: vec![completions.clone(), watch_events.clone()],
            members_changed: Arc::default(),
            learner: Arc::default(),
            quota: StorageQuota {
                bytes: None,
                backend: host.backend.clone(),
                exceeded: Arc::default(),
            },
            slow_apply: Duration::MAX,
            clock: clock.clone(),
            metrics,
        });
        let mut machine = Recorder {
            replica,
            requests,
            completions,
            notes: notes.clone(),
            reader: views.reader(),
            leases,
            cluster: cluster.clone(),
            has_users: plan.has_users,
        };
        let view = views.load();
        let began = machine.state(&view, true);
        let vote = opened.recovered.hard_state().vote.0;
        let parts = NodeParts {
            config: node_config(host, plan),
            timing: Timing {
                tick: TICK,
                apply_here_max: plan.apply_here_max,
                ..Timing::default()
            },
            log,
            recovered: opened.recovered,
            from,
            machine,
            transport: Wire(notes.clone()),
            observer: Arc::new(notes.clone()),
            clock,
        };
        let executor = Executor::new(parts).map_err(|error| chain(&error))?;
        Ok(Process {
            executor,
            notes,
            reader: views.reader(),
            watching: Watching::new(views.clone(), watch_events),
            checkpointer: views.checkpointer(CheckpointSpacing {
                bytes: 2000,
                revisions: 20,
            }),
            hasher: views.compaction_hasher(),
            views,
            flusher,
            lessor,
            cluster,
            waiters: BTreeMap::new(),
            read_index,
            reads: Vec::new(),
            next_request: host.id << 48 | host.life << 32,
            node_at: None,
            writer_due: false,
            applier_due: false,
            flushed_at: Duration::ZERO,
            exports: BTreeMap::new(),
            began,
            vote,
            applied: began.index,
        })
    }

    /// A number that no other request has.
    pub(crate) fn new_request(&mut self) -> u64 {
        self.next_request += 1;
        self.next_request
    }
}

fn node_config(host: &Host, plan: &Plan) -> NodeConfig {
    let nonce = host.id << 32 | host.life;
    let mut config = NodeConfig::new(MemberId(host.id), plan.seed ^ nonce, nonce);
    config.election_ticks = ELECTION_TICKS;
    config.limits.message_bytes_max = plan.message_bytes_max;
    config.limits.inflight_messages_max = 16;
    config.limits.cached_entry_bytes_max = plan.cached_entry_bytes_max;
    config.snapshot_for_empty_log = true;
    config.recovery_target = host.healing.map(|healing| healing.until);
    config
}

pub(crate) fn wal_options(plan: &Plan) -> ferrod_wal::WalOptions {
    ferrod_wal::WalOptions {
        segment_bytes: plan.segment_bytes,
        ..ferrod_wal::WalOptions::default()
    }
}

/// Small steps, so that there are many of them to come between.
fn mvcc_options(plan: &Plan) -> ferrod_mvcc::KeySpaceOptions {
    ferrod_mvcc::KeySpaceOptions {
        flush_bytes: plan.flush_bytes,
        delete_rows_max: 5,
        trim_records_max: 3,
        ..ferrod_mvcc::KeySpaceOptions::default()
    }
}

/// A start finishes an install that the log tells of, and forgets what was received without one.
fn finish_install(host: &Host, wanted: Option<&SnapshotMeta>) -> Result<(), String> {
    let backend = &*host.backend;
    let applied = applied_on(backend);
    for number in backend.received().map_err(|error| chain(&error))? {
        let finish = wanted.is_some_and(|state| state.index.0 == number && number > applied);
        let done = if finish {
            backend.install(number, &mut |_| Ok(()))
        } else {
            backend.discard(number)
        };
        done.map_err(|error| chain(&error))?;
    }
    Ok(())
}

/// The index up to which a backend has applied the log.
pub(crate) fn applied_on(backend: &Memory) -> u64 {
    let snapshot = backend.read_txn().expect("the memory can always be read");
    let row = snapshot.get(Bucket::Meta, b"consistent_index");
    let row = row.expect("the memory can always be read");
    let applied = row.and_then(|row| Some(u64::from_be_bytes(row.try_into().ok()?)));
    applied.unwrap_or(0)
}

fn starting_point(store: &mut Store) -> Result<StartingPoint, String> {
    let applied = store.applied();
    let conf = store.conf_state().map_err(|error| chain(&error))?;
    let ids = |members: Vec<u64>| members.into_iter().map(MemberId).collect();
    Ok(StartingPoint {
        applied: LogIndex(applied.index),
        applied_term: Term(applied.term),
        conf_state: ConfState::new(ids(conf.voters), ids(conf.learners)),
    })
}

/// An error with all its causes.
pub(crate) fn chain(error: &dyn std::error::Error) -> String {
    let causes = std::iter::successors(Some(error), |error| error.source());
    causes
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join(": ")
}
