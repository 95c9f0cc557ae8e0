//! Creates the parts of a member and connects them.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::UNIX_EPOCH;

use ferrod_auth::TokenProvider;
use ferrod_config::ids::ClusterId;
use ferrod_config::version;
use ferrod_config::{Config, Gate};
use ferrod_env::{Clock, Random, RealRandom};
use ferrod_metrics::Metrics;
use ferrod_mvcc::Views;
use ferrod_mvcc::backend::Backend;
use ferrod_node::{LogIndex, MemberId, Node, NodeHandle, NodeParts, Timing, is_newcomer};
use ferrod_peer::{
    Heartbeats, LeaderClient, LocalIncarnation, Newcomer, PeerContext, PeerDialer, PeerDirectory,
    PeerIncarnations, PeerKinds, PeerTransport, RECEIVED_REQUESTS_MAX, ReceivedRequests,
    SnapshotStorage,
};
use ferrod_recovery::RecoveryState;
use ferrod_replica::{
    CompletionQueue, ConfChanges, Lessor, PendingRequests, ReadIndexBatcher, Replica, ReplicaParts,
    StorageQuota,
};
use ferrod_store::{ClusterLevel, ClusterView, SharedLeases, Store};
use tokio::sync::{Notify, mpsc, watch};

use super::{Opened, Stored, settings, users};
use crate::error::Error;
use crate::member::recovery::force_new_cluster::pending_removal;
use crate::member::recovery::{OpenError, RecoveringStart, of_node};
use crate::member::upkeep::Inboxes;
use ferrod_engine::RequestIds;
use ferrod_engine::corruption_check;
use ferrod_engine::{Engine, FlushLoop, NodeObserver, RenewalQueue};
use ferrod_grpc::internal::AuditLog;
use ferrod_grpc::internal::CallServices;
use ferrod_grpc::internal::PasswordWork;
use ferrod_grpc::internal::ServingState;
use ferrod_grpc::internal::{SpanQueue, Tracer};

/// Creates all parts of a member and starts their threads.
///
/// # Errors
/// If the log does not fit the state machine, or a thread cannot be created.
pub(super) fn start(
    config: &Config,
    runtimes: usize,
    stored: Stored,
    recovering: Option<&RecoveringStart>,
    clock: Arc<dyn Clock>,
    dialer: &PeerDialer,
) -> Result<Opened, OpenError> {
    let Stored {
        log,
        opened,
        backend,
        mut store,
        flusher,
        from,
        origin,
        incarnation,
        peer_incarnations,
    } = stored;
    let (fatal, fatal_seen) = watch::channel(None);
    let identity = (
        ClusterId(opened.identity.cluster),
        MemberId(opened.identity.member),
    );
    let mut shared = SharedParts::new(
        config, identity, &mut store, backend, clock, recovering, fatal,
    )?;
    shared.directory = directory(config, &peer_incarnations)?;
    // Before the log is changed: the member must not run without its audit log.
    let audit_log = shared.audit_log(config)?;
    let passwords = users::passwords(config)?;
    let completion_queues: Vec<Arc<CompletionQueue>> =
        (0..runtimes).map(|_| Arc::default()).collect();
    let newcomer =
        is_newcomer(&config.member_dir()).map(|is_new| Newcomer::new(is_new).with_origin(origin));
    let newcomer = newcomer.map_err(|source| Error::system("see if the log is new", source))?;
    let (snapshots, snapshot_commands) = mpsc::unbounded_channel();
    let random = RealRandom::new();
    let random = random.map_err(|source| Error::system("draw a random number", source))?;
    let since_epoch = shared.clock.wall().duration_since(UNIX_EPOCH);
    let millis = since_epoch.unwrap_or_default().as_millis() as u64;
    let committed_at_start = opened.recovered.hard_state().commit;
    // A member applies its own removal only when it has heard that the others know of it.
    let removal = pending_removal(&opened.recovered, shared.member, from.applied);
    let replay_end = removal.map_or(committed_at_start, |index| {
        committed_at_start.min(LogIndex(index.0 - 1))
    });
    let held_calls = ferrod_backup::HeldCalls::new(opened.recovered.entries(), committed_at_start);
    let mut machine = shared.replica(config, store, completion_queues.clone());
    let applied_log = config
        .continuous_backup
        .as_ref()
        .map(|backup| machine.keep_applied_log(backup.buffer_bytes, opened.recovered.entries()));
    let summaries = machine.summaries();
    let node = Node::start_combining(NodeParts {
        config: ferrod_node::NodeConfig {
            recovery_target: recovering.map(|recovering| recovering.until),
            ..settings::node_config(config, shared.member, random.next_u64())
        },
        timing: Timing {
            tick: config.raft.heartbeat_interval,
            campaign_within: config.raft.election_timeout / 10,
            ..Timing::default()
        },
        log,
        recovered: opened.recovered,
        from,
        machine,
        transport: PeerTransport {
            directory: shared.directory.clone(),
            snapshots,
            metrics: shared.metrics.clone(),
            heartbeats: shared.heartbeats(config),
        },
        observer: Arc::new(shared.observer()),
        clock: shared.clock.clone(),
    })
    .map_err(|source| of_node("start the log", source))?;
    let (clock, recovery) = (shared.clock.clone(), shared.recovery.clone());
    let directory = shared.directory.clone();
    let hashing = corruption_check::start_hashing_while_needed(
        &shared.views,
        shared.cluster.clone(),
        clock,
        recovery,
        move |member| directory.kinds().is_etcd(member),
    );
    let hashing = match hashing {
        Ok(hashing) => hashing,
        Err(source) => return Err(no_thread(node, source)),
    };
    let (requests, received_requests) = mpsc::channel(RECEIVED_REQUESTS_MAX);
    let memory = StartRecords {
        newcomer,
        committed_at_start,
        incarnation,
        peer_incarnations,
    };
    let peers = Arc::new(shared.peers(config, node.handle(), memory, requests, dialer));
    let (renewals, renewals_inbox) = RenewalQueue::new();
    let (tracer, spans) = shared.tracer(config, random).unzip();
    let services = CallServices::new(
        PasswordWork::new(passwords, runtimes, config.request_timeout()),
        held_calls,
        audit_log,
        tracer,
        ServingState::new(config.gates.is_enabled(Gate::StopGRPCServiceOnDefrag)),
        config,
    );
    let ids = RequestIds::new(shared.member, millis).with_quotas(settings::quotas(config));
    let fatal = shared.fatal.clone();
    let engine = shared.engine(config, node.handle(), renewals, ids, &peers, random);
    let engine = Arc::new(engine);
    let flush = FlushLoop::new(&engine, flusher, config.compaction.sleep_interval, fatal);
    let flush = std::thread::Builder::new()
        .name("flush".to_owned())
        .spawn(move || flush.run());
    let flush = match flush {
        Ok(flush) => flush,
        Err(source) => return Err(no_thread(node, source)),
    };
    Ok(Opened {
        engine,
        services: Arc::new(services),
        completion_queues,
        summaries,
        applied_log,
        replay_end,
        node,
        flush,
        hashing,
        fatal: fatal_seen,
        peers,
        snapshot_commands: Some(snapshot_commands),
        inboxes: Some(Inboxes {
            renewals: renewals_inbox,
            requests: received_requests,
            spans,
        }),
    })
}

/// Stops the node, whose threads would go on otherwise.
fn no_thread(node: Node<Replica>, source: std::io::Error) -> OpenError {
    let _after_the_first = node.stop();
    Error::system("start a thread", source).into()
}

/// What a member knows about earlier starts of itself and the others.
struct StartRecords {
    newcomer: Newcomer,
    committed_at_start: LogIndex,
    incarnation: Arc<LocalIncarnation>,
    peer_incarnations: PeerIncarnations,
}

/// State that the parts of a member share.
struct SharedParts {
    cluster_id: ClusterId,
    member: MemberId,
    clock: Arc<dyn Clock>,
    metrics: Arc<Metrics>,
    backend: Arc<dyn Backend>,
    views: Views,
    cluster: ClusterView,
    leases: SharedLeases,
    lessor: Arc<Lessor>,
    tokens: Arc<TokenProvider>,
    pending_requests: Arc<PendingRequests>,
    conf_changes: Arc<ConfChanges>,
    read_index: Arc<ReadIndexBatcher>,
    learner: Arc<AtomicBool>,
    quota_exceeded: Arc<AtomicBool>,
    disk_full: Arc<AtomicBool>,
    members_changed: Arc<Notify>,
    compacted: Arc<Notify>,
    directory: Arc<PeerDirectory>,
    recovery: Arc<RecoveryState>,
    fatal: watch::Sender<Option<String>>,
}

impl SharedParts {
    fn new(
        config: &Config,
        (cluster_id, member): (ClusterId, MemberId),
        store: &mut Store,
        backend: Arc<dyn Backend>,
        clock: Arc<dyn Clock>,
        recovering: Option<&RecoveringStart>,
        fatal: watch::Sender<Option<String>>,
    ) -> Result<SharedParts, Error> {
        let metrics = metrics(config, member);
        let auth_revision = store.auth_revision().cast_signed();
        metrics.server.auth_revision.set(auth_revision);
        metrics
            .server
            .recovering
            .set(i64::from(recovering.is_some()));
        let (views, cluster) = (store.keyspace().views(), store.cluster());
        let lessor = Lessor::new(
            store.leases(),
            config.raft.election_timeout,
            settings::lease_expiry(config),
        )
        .with_ttl_min(config.lease_ttl_min().as_secs().cast_signed())
        .with_dates(clock.clone());
        let recovery = RecoveryState::new(
            config.member_dir(),
            cluster.clone(),
            fatal.clone(),
            recovering.map(|recovering| recovering.reason.clone()),
        );
        let metrics = Arc::new(metrics);
        Ok(SharedParts {
            cluster_id,
            member,
            clock,
            read_index: Arc::new(ReadIndexBatcher::new(views.clone(), metrics.clone())),
            metrics,
            backend,
            views,
            learner: is_learner(store, member),
            cluster,
            leases: store.leases(),
            lessor: Arc::new(lessor),
            tokens: Arc::new(users::tokens(config)?),
            pending_requests: Arc::new(PendingRequests::new()),
            conf_changes: Arc::default(),
            quota_exceeded: Arc::default(),
            disk_full: Arc::default(),
            members_changed: Arc::default(),
            compacted: Arc::default(),
            directory: Arc::default(),
            recovery: Arc::new(recovery),
            fatal,
        })
    }

    fn replica(
        &self,
        config: &Config,
        store: Store,
        completion_queues: Vec<Arc<CompletionQueue>>,
    ) -> Replica {
        Replica::new(ReplicaParts {
            store,
            cluster_id: self.cluster_id,
            member: self.member,
            pending_requests: self.pending_requests.clone(),
            conf_changes: self.conf_changes.clone(),
            read_index: self.read_index.clone(),
            lessor: self.lessor.clone(),
            tokens: self.tokens.clone(),
            completion_queues,
            members_changed: self.members_changed.clone(),
            learner: self.learner.clone(),
            quota: StorageQuota {
                bytes: config.storage.quota.bytes(),
                backend: self.backend.clone(),
                exceeded: self.quota_exceeded.clone(),
            },
            slow_apply: config.warning_apply_duration,
            clock: self.clock.clone(),
            metrics: self.metrics.clone(),
        })
        .with_began_beside_etcd(self.directory.kinds().began_beside_etcd().clone())
        .with_learners_max(config.cluster.learners_max)
    }

    /// Starts the audit log, if there is one.
    fn audit_log(&self, config: &Config) -> Result<Option<AuditLog>, Error> {
        let Some(audit_log) = &config.audit_log else {
            return Ok(None);
        };
        let started = AuditLog::start(audit_log, self.clock.clone(), self.metrics.clone());
        started
            .map(Some)
            .map_err(|source| Error::system("open the audit log", source))
    }

    /// With distributed tracing: records the spans of calls, and the queue of those to send.
    fn tracer(&self, config: &Config, random: RealRandom) -> Option<(Tracer, SpanQueue)> {
        let tracing = config.tracing.as_ref()?;
        Some(Tracer::new(tracing, random, self.clock.clone()))
    }

    fn heartbeats(&self, config: &Config) -> Heartbeats {
        let interval = config.raft.heartbeat_interval;
        Heartbeats::new(interval, self.clock.clone(), self.metrics.clone())
    }

    fn observer(&self) -> NodeObserver {
        NodeObserver {
            pending_requests: self.pending_requests.clone(),
            conf_changes: self.conf_changes.clone(),
            metrics: self.metrics.clone(),
            fatal: self.fatal.clone(),
            recovery: self.recovery.clone(),
        }
    }

    fn peers(
        &self,
        config: &Config,
        node: &NodeHandle,
        memory: StartRecords,
        requests: ReceivedRequests,
        dialer: &PeerDialer,
    ) -> PeerContext {
        PeerContext {
            cluster_id: self.cluster_id,
            local: self.member,
            urls: settings::texts(&config.advertise_peer_urls),
            directory: self.directory.clone(),
            dialer: dialer.clone(),
            node: node.clone(),
            cluster: self.cluster.clone(),
            members_changed: self.members_changed.clone(),
            removed: watch::Sender::new(false),
            committed_at_start: memory.committed_at_start,
            newcomer: memory.newcomer,
            incarnation: memory.incarnation,
            peer_incarnations: memory.peer_incarnations,
            recovery: self.recovery.clone(),
            fatal: self.fatal.clone(),
            requests,
            clock: self.clock.clone(),
            metrics: self.metrics.clone(),
            timeouts: ferrod_peer::Timeouts::new(config),
            snapshots: SnapshotStorage::new(
                self.views.clone(),
                self.backend.clone(),
                config.limits.request_bytes_max,
            )
            // The sender may have a higher quota.
            .with_etcd_snapshots(&config.member_dir(), None),
            envelope_bytes_max: ferrod_peer::internal::MESSAGE_BYTES_MAX,
        }
    }

    fn engine(
        self,
        config: &Config,
        node: &NodeHandle,
        renewals: RenewalQueue,
        ids: RequestIds,
        peers: &Arc<PeerContext>,
        random: RealRandom,
    ) -> Engine {
        let leader_client = LeaderClient::new(
            self.cluster_id,
            self.directory.clone(),
            peers.dialer.clone(),
            config.request_timeout(),
        )
        .with_context(peers);
        Engine {
            cluster_id: self.cluster_id,
            member: self.member,
            limits: settings::limits(config),
            election_timeout: config.raft.election_timeout,
            heartbeat_interval: config.raft.heartbeat_interval,
            slow_call: config.warning_unary_request_duration,
            slow_read: config.warning_apply_duration,
            watch_progress: config.watch_progress_notify_interval,
            clock: self.clock,
            node: node.clone(),
            views: self.views,
            backend: self.backend,
            cluster: self.cluster,
            leases: self.leases,
            lessor: self.lessor,
            tokens: self.tokens,
            pending_requests: self.pending_requests,
            conf_changes: self.conf_changes,
            peers: Arc::new(leader_client),
            renewals,
            learner: self.learner,
            read_index: self.read_index,
            ids: Arc::new(ids),
            random,
            quota_exceeded: self.quota_exceeded,
            raising_no_space: tokio::sync::Mutex::default(),
            disk_full: self.disk_full,
            compacted: self.compacted,
            metrics: self.metrics,
            recovery: self.recovery,
        }
    }
}

/// The other members: none yet, but with the programs that they ran.
fn directory(config: &Config, starts: &PeerIncarnations) -> Result<Arc<PeerDirectory>, Error> {
    let kinds = PeerKinds::read(&config.member_dir(), starts);
    let kinds = kinds.map_err(|source| Error::system("read which members run etcd", source))?;
    let directory = PeerDirectory::with_level_max(config.cluster_level_max.map(ClusterLevel));
    Ok(Arc::new(directory.with_kinds(kinds)))
}

/// Creates the metrics, with the values that never change.
fn metrics(config: &Config, member: MemberId) -> Metrics {
    let metrics = Metrics::new(ferrod_metrics::MetricsOptions {
        extensive: config.extensive_metrics,
    });
    let server = &metrics.server;
    server.set_id(&member.to_string());
    server.set_version(version::ETCD_VERSION, version::runtime());
    server.set_build(version::FERROD_VERSION, version::git_sha());
    metrics.process.set_runtime(version::runtime());
    for (name, stage, enabled) in config.gates.report() {
        server.set_feature(name, stage.as_str(), enabled);
    }
    metrics
}

/// Whether this member is a learner in the applied membership.
fn is_learner(store: &Store, member: MemberId) -> Arc<AtomicBool> {
    let cluster = store.cluster().load();
    let local = cluster.members.present.get(&member.0);
    let learner = local.is_some_and(|member| member.is_learner);
    Arc::new(AtomicBool::new(learner))
}
