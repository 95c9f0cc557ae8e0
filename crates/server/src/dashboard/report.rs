//! Makes the report of this member.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ferrod_config::{Config, version};
use ferrod_dashboard::internal::{AutopilotReport, Report};
use ferrod_engine::Engine;
use ferrod_metrics::internal::Outage;
use ferrod_metrics::{LatencySlot, SLOT_SECONDS};
use ferrod_node::MemberId;
use ferrod_proto::peer::{PeerResponse, ReportRequest, ReportResponse, peer_response};
use ferrod_store::ClusterLevel;
use ferrod_tls::ServerTls;
use parking_lot::Mutex;

use super::activity::{Activity, Reading};
use super::set_aside::Places;
use super::{backup, quotas};

const _: () = assert!(SLOT_SECONDS == ferrod_dashboard::internal::SLOT_SECONDS);

/// Interval of looking whether the operator has deleted what was set aside.
const SET_ASIDE_INTERVAL: Duration = Duration::from_secs(1);
/// The same while there is nothing. Data are usually set aside before a start.
const NOTHING_ASIDE_INTERVAL: Duration = Duration::from_secs(60);
/// A client that compacts does so at least this often.
const COMPACTION_INTERVAL_MAX: Duration = Duration::from_secs(25 * 3600);

/// Knows what a report needs beyond the engine.
pub(crate) struct Reporter {
    started_at: i64,
    flags: BTreeMap<String, String>,
    has_members_file: bool,
    backup_interval: Option<Duration>,
    tls: Vec<Arc<ServerTls>>,
    places: Places,
    set_aside: Mutex<Vec<String>>,
    activity: Mutex<Activity>,
    /// The compacted revision, and since when; `None` if this member compacts by itself.
    compacted: Option<Mutex<(i64, Duration)>>,
}

impl Reporter {
    pub(crate) fn new(config: &Config, engine: &Engine, tls: Vec<Arc<ServerTls>>) -> Reporter {
        Reporter {
            started_at: engine.unix_seconds(),
            flags: config.shared_flags(),
            has_members_file: config.members_file.is_some(),
            backup_interval: config.backups.as_ref().map(|backups| backups.interval),
            tls,
            places: Places::of(config),
            set_aside: Mutex::default(),
            activity: Mutex::default(),
            compacted: matches!(config.compaction.auto, ferrod_config::AutoCompaction::Off)
                .then(|| Mutex::new((engine.views.load().compacted(), engine.clock.now()))),
        }
    }

    /// Begins each slot, and keeps the metric of the certificates. Never returns.
    pub(crate) async fn keep_time(self: Arc<Self>, engine: Arc<Engine>) {
        loop {
            let now = engine.unix_seconds().cast_unsigned();
            engine.metrics.latency.set_time(now);
            self.activity.lock().begin_slot(Reading::of(&engine));
            let metric = &engine.metrics.server.tls_certificate_expiry;
            metric.set(self.certificate_expires());
            tokio::time::sleep(Duration::from_secs(SLOT_SECONDS - now % SLOT_SECONDS)).await;
        }
    }

    /// Lists what was set aside, so that no report waits for the disk of the data. Never returns.
    pub(crate) async fn follow_set_aside(self: Arc<Self>) {
        loop {
            let places = self.places.clone();
            let found = tokio::task::spawn_blocking(move || places.list())
                .await
                .unwrap_or_default();
            let pause = if found.is_empty() {
                NOTHING_ASIDE_INTERVAL
            } else {
                SET_ASIDE_INTERVAL
            };
            *self.set_aside.lock() = found;
            tokio::time::sleep(pause).await;
        }
    }

    fn neglected_revisions(&self, engine: &Engine) -> u64 {
        let Some(mut last) = self.compacted.as_ref().map(Mutex::lock) else {
            return 0;
        };
        let (view, now) = (engine.views.load(), engine.clock.now());
        if last.0 != view.compacted() {
            *last = (view.compacted(), now);
        }
        match last.0 > 0 && now < last.1 + COMPACTION_INTERVAL_MAX {
            true => 0,
            false => view
                .revision()
                .abs_diff(last.0)
                .saturating_sub(view.key_count()),
        }
    }

    /// Answers another member that collects reports.
    pub(crate) fn answer(&self, engine: &Engine, request: ReportRequest) -> PeerResponse {
        let json = serde_json::to_vec(&self.report(engine, request.after));
        let json = json.expect("all names are strings").into();
        PeerResponse {
            content: Some(peer_response::Content::Report(ReportResponse { json })),
        }
    }

    /// The report, with the slots after this one.
    pub(super) fn report(&self, engine: &Engine, after: u64) -> Report {
        let state = engine.node.status();
        let cluster = engine.cluster.load();
        let own = cluster.members.present.get(&engine.member.0);
        let metrics = &engine.metrics;
        let changes = metrics.latency.leaders().into_iter();
        let slots = metrics.latency.slots_after(after).into_iter();
        let (sizes, reading) = (engine.backend_sizes().ok(), Reading::of(engine));
        Report {
            name: own.map_or_else(String::new, |own| own.name.clone()),
            version: version::ETCD_VERSION.to_owned(),
            release: Some(format!(
                "{} ({})",
                version::FERROD_VERSION,
                version::git_sha()
            )),
            started_at: self.started_at,
            leader: state.soft.leader.known().map(|leader| leader.to_string()),
            trouble: metrics.outage.shown().and_then(trouble),
            is_disk_full: Some(engine.is_disk_full()),
            spare_bytes: engine
                .is_disk_full()
                .then(|| engine.spare_bytes().ok())
                .flatten(),
            term: state.soft.term.0,
            committed: state.committed.0,
            applied: state.applied.0,
            level: engine.cluster.level().0,
            supported_level: ClusterLevel::SUPPORTED.0,
            // A database that cannot be read stops the member, so there is nothing to report here.
            db_bytes: sizes.map_or(0, |sizes| sizes.allocated_bytes),
            db_used_bytes: sizes.map_or(0, |sizes| sizes.used_bytes),
            neglected_revisions: self.neglected_revisions(engine),
            quota_bytes: engine.limits.quota_shown,
            quotas: Some(quotas::report(engine)),
            flags: self.flags.clone(),
            autopilot: self.has_members_file.then(|| autopilot(engine)),
            set_aside: self.set_aside.lock().clone(),
            differing_etcds: metrics.outage.differing_etcds(),
            certificate_expires: self.certificate_expires(),
            is_certificate_outdated: self.tls.iter().any(|tls| tls.is_outdated()),
            last_backup: metrics.backup.last_success_timestamp_seconds.get(),
            backup_interval_seconds: self.backup_interval.map(|interval| interval.as_secs()),
            backup_failures: metrics.backup.failures_total.get(),
            continuous_backup: backup::report(&metrics.archive),
            leader_changes: changes
                .map(|it| (it.time, MemberId(it.leader).to_string(), it.term))
                .collect(),
            latencies: slots
                .map(|(name, slots)| (name, slots.iter().map(numbers).collect()))
                .collect(),
            activity: self.activity.lock().slots_after(after, reading),
            ..Report::default()
        }
    }

    fn certificate_expires(&self) -> i64 {
        self.tls
            .iter()
            .map(|tls| tls.not_after())
            .min()
            .unwrap_or(0)
    }
}

fn autopilot(engine: &Engine) -> AutopilotReport {
    let state = &engine.metrics.autopilot;
    AutopilotReport {
        differences: engine.metrics.autopilot.differences(),
        replaced: engine.metrics.autopilot.replaced(),
        blocked: state
            .blocked()
            .map(|(reason, advice)| (reason.to_owned(), advice)),
        file_error: state.file_error(),
        voters: state.voters(),
    }
}

/// The text of an outage that the report does not tell in another way.
fn trouble(outage: Outage) -> Option<String> {
    let is_told = matches!(
        outage,
        Outage::Corrupt | Outage::NoSpace | Outage::DiskFull | Outage::NoLeader
    );
    (!is_told).then(|| outage.reason().to_owned())
}

fn numbers(slot: &LatencySlot) -> Vec<u64> {
    let counts = slot.counts();
    let counts = counts.flat_map(|(bucket, count)| [bucket as u64, u64::from(count)]);
    [slot.number, u64::from(slot.max_micros)]
        .into_iter()
        .chain(counts)
        .collect()
}
