//! What a member reports about itself.

use std::collections::BTreeMap;

use ferrod_config::version;
use ferrod_metrics::LatencySlot;
use ferrod_node::MemberId;
use serde::Serialize;
use serde_json::Value;

use super::backup::BackupReport;
use super::quotas::QuotaReport;
use ferrod_engine::Engine;

/// What a member reports about itself. Members of different versions show each other, so the page
/// must accept missing fields.
#[derive(Serialize)]
pub(super) struct MemberReport {
    name: String,
    version: &'static str,
    /// The leader that this member knows.
    leader: Option<String>,
    /// Why writes through this member fail.
    outage: Option<OutageReport>,
    term: u64,
    committed: u64,
    applied: u64,
    db_bytes: u64,
    db_used_bytes: u64,
    quota_bytes: i64,
    quotas: QuotaReport,
    /// Seconds since 1970, or 0.
    certificate_expires: i64,
    /// Seconds since 1970, or 0.
    last_backup: i64,
    continuous_backup: Option<BackupReport>,
    /// Time, id and term of each leader.
    leader_changes: Vec<(u64, String, u64)>,
    /// By the name of the series. Each slot consists of its number, the longest duration, and pairs
    /// of a bucket and its count.
    latencies: BTreeMap<String, Vec<Vec<u64>>>,
}

#[derive(Serialize)]
struct OutageReport {
    /// The lowest is the worst.
    rank: u8,
    reason: &'static str,
}

impl MemberReport {
    /// The report of this member, with the latencies of the slots after this one.
    pub(super) fn of(engine: &Engine, after: u64) -> MemberReport {
        let state = engine.node.status();
        let cluster = engine.cluster.load();
        let own = cluster.members.present.get(&engine.member.0);
        let metrics = &engine.metrics;
        let changes = metrics.latency.leaders().into_iter();
        let slots = metrics.latency.slots_after(after).into_iter();
        let sizes = engine.backend_sizes().ok();
        MemberReport {
            name: own.map_or_else(String::new, |own| own.name.clone()),
            version: version::ETCD_VERSION,
            leader: state.soft.leader.known().map(|leader| leader.to_string()),
            outage: metrics.outage.shown().map(|outage| OutageReport {
                rank: outage as u8,
                reason: outage.reason(),
            }),
            term: state.soft.term.0,
            committed: state.committed.0,
            applied: state.applied.0,
            // A database that cannot be read stops the member, so there is nothing to report here.
            db_bytes: sizes.map_or(0, |sizes| sizes.allocated_bytes),
            db_used_bytes: sizes.map_or(0, |sizes| sizes.used_bytes),
            quota_bytes: engine.limits.quota_shown,
            quotas: QuotaReport::of(engine),
            certificate_expires: metrics.server.tls_certificate_expiry.get(),
            last_backup: metrics.backup.last_success_timestamp_seconds.get(),
            continuous_backup: BackupReport::of(&metrics.archive),
            leader_changes: changes
                .map(|change| {
                    let leader = MemberId(change.leader).to_string();
                    (change.time, leader, change.term)
                })
                .collect(),
            latencies: slots
                .map(|(name, slots)| (name, slots.iter().map(numbers).collect()))
                .collect(),
        }
    }

    pub(super) fn to_json(&self) -> Value {
        serde_json::json!(self)
    }
}

fn numbers(slot: &LatencySlot) -> Vec<u64> {
    let counts = slot.counts();
    let counts = counts.flat_map(|(bucket, count)| [bucket as u64, u64::from(count)]);
    [slot.number, u64::from(slot.max_micros)]
        .into_iter()
        .chain(counts)
        .collect()
}
