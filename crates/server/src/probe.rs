//! Provides the state of the member to the HTTP pages.

mod outages;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use ferrod_http::{AlarmKind, Consistency, Probe, RaftStatus};
use ferrod_metrics::internal::Outage;
use ferrod_metrics::{Metrics, MvccMetrics, Operation, ServerMetrics};
use ferrod_mvcc::{KeyRange, RangeQuery};
use ferrod_node::{MemberId, Role};
use ferrod_proto::etcdserverpb::AlarmType;
use ferrod_store::Alarms;
use ferrod_tls::ServerTls;
use ferrod_watch::HubStats;
use parking_lot::Mutex;

use ferrod_engine::Engine;
use ferrod_grpc::internal::Worker;
use ferrod_grpc::internal::note_range;
pub(crate) use outages::Outages;

/// Provides the state of the member to the HTTP pages.
pub(crate) struct MemberProbe {
    engine: Arc<Engine>,
    outages: Arc<Outages>,
    workers: Vec<Weak<Worker>>,
    /// For clients and for other members.
    tls: Vec<Arc<ServerTls>>,
    /// Number of events that the metrics already contain.
    events_shown: AtomicU64,
    /// The labels of the programs of the members in the metrics.
    programs_shown: Mutex<Vec<[String; 3]>>,
}

impl MemberProbe {
    pub(crate) fn new(
        engine: Arc<Engine>,
        outages: Arc<Outages>,
        workers: Vec<Weak<Worker>>,
        tls: Vec<Arc<ServerTls>>,
    ) -> MemberProbe {
        MemberProbe {
            engine,
            outages,
            workers,
            tls,
            events_shown: AtomicU64::new(0),
            programs_shown: Mutex::default(),
        }
    }

    async fn try_read(&self, consistency: Consistency) -> Result<(), String> {
        if consistency == Consistency::Linearizable {
            let barrier = self.engine.barrier(None).await;
            barrier.map_err(|error| error.to_string())?;
        }
        let mut reader = self.engine.views.reader();
        let view = reader.view();
        let query = RangeQuery {
            limit: 1,
            ..RangeQuery::new(KeyRange::Single(b"\0"))
        };
        let before = self.engine.clock.now();
        let read = reader.range(&view, &query, &mut |_| {});
        note_range(&self.engine, before, read.is_ok());
        read.map(drop).map_err(|error| error.to_string())
    }

    fn refresh_programs(&self, server: &ServerMetrics) {
        let labels = |id: &u64| {
            let program = self.engine.program_of(MemberId(*id));
            [
                MemberId(*id).to_string(),
                program.name.to_owned(),
                program.version.unwrap_or_default(),
            ]
        };
        let programs: Vec<_> = self
            .engine
            .cluster
            .load()
            .members
            .present
            .keys()
            .map(labels)
            .collect();
        // Another scrape may be reading them, so they are only replaced after a change.
        let mut shown = self.programs_shown.lock();
        if *shown == programs {
            return;
        }
        *shown = programs;
        server.member_program.reset();
        for labels in &*shown {
            server.member_program.with_label_values(labels).set(1);
        }
        server.feature_waits_for_etcd.reset();
        for feature in self.engine.waiting_features() {
            server
                .feature_waits_for_etcd
                .with_label_values(&[feature])
                .set(1);
        }
    }

    fn refresh_watches(&self, mvcc: &MvccMetrics) {
        let workers = self.workers.iter().filter_map(Weak::upgrade);
        let mut all = HubStats::default();
        for stats in workers.map(|worker| worker.watch_streams.stats()) {
            all.streams += stats.streams;
            all.watchers += stats.watchers;
            all.slow_watchers += stats.slow_watchers;
            all.pending_responses += stats.pending_responses;
            all.events_total += stats.events_total;
        }
        let count = |number: usize| signed(number as u64);
        mvcc.watch_stream_total.set(count(all.streams));
        mvcc.watcher_total.set(count(all.watchers));
        mvcc.slow_watcher_total.set(count(all.slow_watchers));
        mvcc.pending_events_total.set(count(all.pending_responses));
        // If two requests run at the same time, only one of them must add the new events.
        let shown = self
            .events_shown
            .fetch_max(all.events_total, Ordering::Relaxed);
        mvcc.events_total
            .inc_by(all.events_total.saturating_sub(shown));
    }
}

impl Probe for MemberProbe {
    fn has_leader(&self) -> bool {
        !self.outages.has(Outage::NoLeader)
    }

    fn is_learner(&self) -> bool {
        let cluster = self.engine.cluster.load();
        cluster
            .members
            .present
            .get(&self.engine.member.0)
            .is_some_and(|member| member.is_learner)
    }

    fn recovery_reason(&self) -> Option<String> {
        self.engine.recovery.reason().map(str::to_owned)
    }

    fn disk_trouble(&self) -> Option<String> {
        let full = match (self.engine.is_disk_full(), self.engine.is_majority_full()) {
            (true, true) => Some("the disk is full, so writes are refused"),
            (true, false) => Some("the disk is full"),
            (false, true) => Some("the disk is full on other members, so writes are refused"),
            (false, false) => None,
        };
        if let Some(full) = full {
            return Some(full.to_owned());
        }
        let seconds = self.outages.writing_for().as_secs();
        let is_stalled = self.outages.has(Outage::DiskStalled);
        is_stalled.then(|| format!("the disk has not answered for {seconds} s"))
    }

    fn has_outage(&self, outage: Outage) -> bool {
        self.outages.has(outage)
    }

    fn absence(&self) -> Option<Outage> {
        self.engine.availability().outage()
    }

    fn alarms(&self) -> Vec<AlarmKind> {
        let alarms = self
            .engine
            .cluster
            .load()
            .alarms
            .list(AlarmType::None as i32);
        let kind = |alarm: i32| match AlarmType::try_from(alarm) {
            Ok(AlarmType::Nospace) => AlarmKind::NoSpace,
            Ok(AlarmType::Corrupt) => AlarmKind::Corrupt,
            Ok(AlarmType::None) | Err(_) => AlarmKind::Unknown,
        };
        alarms.iter().map(|alarm| kind(alarm.alarm)).collect()
    }

    async fn read(&self, consistency: Consistency) -> Result<(), String> {
        let began = self.engine.clock.now();
        let read = self.try_read(consistency).await;
        let took = self.engine.clock.now().saturating_sub(began);
        let durations = &self.engine.metrics.server.request_duration_seconds;
        durations.observe(Operation::Range, read.is_ok(), took.as_secs_f64());
        read
    }

    fn cluster_version(&self) -> Option<String> {
        self.engine.cluster.load().version.clone()
    }

    fn storage_version(&self) -> Option<String> {
        self.engine.cluster.load().storage_version()
    }

    async fn raft_status(&self) -> RaftStatus {
        // Only the leader has it.
        let progress = self.engine.progress().await.unwrap_or_default();
        let status = self.engine.node.status();
        let id = self.engine.member.0;
        RaftStatus {
            id,
            term: status.soft.term.0,
            vote: if status.soft.role == Role::Leader {
                id
            } else {
                0
            },
            commit: status.committed.0,
            lead: status.soft.leader.0,
            raft_state: match status.soft.role {
                Role::Leader => "StateLeader",
                Role::Follower => "StateFollower",
                Role::Candidate => "StateCandidate",
                Role::PreCandidate => "StatePreCandidate",
            },
            applied: status.applied.0,
            progress: progress
                .iter()
                .map(|progress| (progress.member.0, (progress.matched.0, progress.next.0)))
                .collect(),
            lead_transferee: 0,
        }
    }

    fn refresh(&self, metrics: &Metrics) {
        let engine = &self.engine;
        let status = engine.node.status();
        let server = &metrics.server;
        server
            .has_leader
            .set(i64::from(status.soft.leader.known().is_some()));
        server
            .is_leader
            .set(i64::from(status.soft.role == Role::Leader));
        server.is_learner.set(i64::from(self.is_learner()));
        server
            .proposals_committed_total
            .set(signed(status.committed.0));
        let outdated = self.tls.iter().filter(|tls| tls.is_outdated()).count();
        server.tls_files_outdated.set(i64::from(outdated > 0));
        let failures = self.tls.iter().map(|tls| tls.reload_failures()).sum();
        server.tls_reload_failures.set(signed(failures));
        server.proposals_applied_total.set(signed(status.applied.0));
        server.quota_backend_bytes.set(engine.limits.quota_shown);
        metrics.disk.full.set(i64::from(engine.is_disk_full()));
        if let Some(version) = &engine.cluster.load().version {
            let patch = version.rfind('.').unwrap_or(version.len());
            server.set_cluster_version(&version[..patch]);
        }

        self.refresh_programs(server);
        self.outages.show();
        metrics.longest_step.refresh(engine.clock.now());
        let alarms = engine.cluster.load().alarms.list(AlarmType::None as i32);
        let labels = alarms
            .iter()
            .map(|alarm| [MemberId(alarm.member_id).to_string(), Alarms::name(alarm)]);
        server.set_alarms(&labels.collect::<Vec<_>>());

        let view = engine.views.load();
        let mvcc = &metrics.mvcc;
        mvcc.keys_total.set(signed(view.key_count()));
        mvcc.current_revision.set(view.revision());
        mvcc.compact_revision.set(view.compacted());
        self.refresh_watches(mvcc);
        let read_txns = engine.backend.open_read_txns();
        mvcc.db_open_read_transactions.set(signed(read_txns as u64));
        if let Ok(sizes) = engine.backend_sizes() {
            mvcc.db_total_size_in_bytes
                .set(signed(sizes.allocated_bytes));
            mvcc.db_total_size_in_use_in_bytes
                .set(signed(sizes.used_bytes));
        }
    }
}

fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}
