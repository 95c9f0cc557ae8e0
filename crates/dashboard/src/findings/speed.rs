//! What has been slow in the last minutes.

use std::collections::BTreeMap;

use super::{Finding, FindingId as Id};
use crate::overview::{MemberEntry, Overview};
use crate::report::Report;

/// The time of which latencies count.
pub(crate) const RECENT_SECONDS: u64 = 300;
const REFUSAL_SECONDS: u64 = 60;
/// So many of the longest durations never count, because in an idle cluster one would be a percentile.
const OUTLIERS: u64 = 2;

// Limits for the 99th percentile.
const SLOW_SYNC_MS: u64 = 20;
const SLOW_LINK_MS: u64 = 50;
const SLOW_APPLY_MS: u64 = 20;
const SLOW_COMMIT_MS: u64 = 50;
const SLOW_TURN_MS: u64 = 500;
/// Fewer are normal under load, since reports are not taken at the same instant.
const LAG_ENTRIES: u64 = 5000;

const WHO_WAITS: &str = "`ferroctl usage --callers --cluster` shows whose they are.";

pub(super) fn judge(cluster: &Overview) -> Vec<Finding> {
    let mut found = Vec::new();
    for (member, report) in cluster.reports() {
        let rules = [lag, disk, link, applying, overload];
        let own = rules
            .iter()
            .filter_map(|rule| rule(cluster, member, report));
        found.extend(own.map(|finding| finding.about(member)));
    }
    let commit = leaders_p99_ms(cluster, "commit");
    if found.is_empty() && commit > SLOW_COMMIT_MS {
        found.push(Id::SlowCommit.warning(
            format!("Writes are slow: 1% of the commits take {commit} ms or more."),
            "Find the clients that write most with `ferroctl top`, or give the leader more processor time.",
        ));
    }
    found
}

fn lag(cluster: &Overview, member: &MemberEntry, report: &Report) -> Option<Finding> {
    let earlier = cluster
        .reports()
        .filter(|(_, other)| other.round <= report.round);
    let newest = earlier.map(|(_, other)| other.committed).max()?;
    let entries = newest.saturating_sub(report.applied);
    (entries > LAG_ENTRIES).then(|| {
        Id::Lag.warning(
            format!("{} is {entries} entries behind.", member.name()),
            "That is normal while it catches up. If the number grows, check its disk, processors and network.",
        )
    })
}

fn disk(cluster: &Overview, member: &MemberEntry, report: &Report) -> Option<Finding> {
    let (ms, when) = match report.sync_micros_since_start {
        Some(micros) => (micros / 1000, " since its start"),
        None => (p99_ms(cluster, report, "sync"), ""),
    };
    (ms > SLOW_SYNC_MS).then(|| {
        Id::SlowDisk.warning(
            format!("The disk of {} is slow: 1% of the syncs{when} take {ms} ms or more.", member.name()),
            "Give the log a disk of its own (`--wal-dir`) or a faster one, or stop what else writes to it.",
        )
    })
}

fn link(cluster: &Overview, member: &MemberEntry, report: &Report) -> Option<Finding> {
    // An entry may wait for one sync and then needs its own. The rest is the way there and back.
    let syncs = p99_ms(cluster, report, "sync") * 2;
    let ms = leaders_p99_ms(cluster, &format!("replicate {}", member.id));
    (ms > syncs + SLOW_LINK_MS && report.latencies.contains_key("sync")).then(|| {
        Id::SlowNetwork.warning(
            format!(
                "The link from the leader to {} is slow: 1% of the entries take {ms} ms or more.",
                member.name()
            ),
            "Check the network between them, and whether their processors are busy.",
        )
    })
}

fn applying(cluster: &Overview, member: &MemberEntry, report: &Report) -> Option<Finding> {
    // All members apply the same entries.
    let leads = report.leader.as_ref() == Some(&member.id);
    let ms = p99_ms(cluster, report, "apply");
    (leads && ms > SLOW_APPLY_MS).then(|| {
        Id::SlowApply.warning(
            format!("The leader applies entries slowly: 1% of the batches take {ms} ms or more."),
            "Look for large transactions, and for reads of many keys in transactions that also write.",
        )
    })
}

fn overload(cluster: &Overview, member: &MemberEntry, report: &Report) -> Option<Finding> {
    let name = member.name();
    let refused = total(&buckets(cluster, report, "refused", REFUSAL_SECONDS));
    let summary = match p99_ms(cluster, report, "queued") {
        _ if refused > 0 => format!(
            "{name} refuses requests to protect other clients: {refused} in the last minute."
        ),
        ms if ms > SLOW_TURN_MS => {
            format!("Requests queue at {name}: 1% of them wait {ms} ms or more.")
        }
        _ => return None,
    };
    Some(Id::Overload.warning(summary, WHO_WAITS))
}

/// For what only leaders measure.
fn leaders_p99_ms(cluster: &Overview, series: &str) -> u64 {
    let all = cluster
        .reports()
        .map(|(_, report)| p99_ms(cluster, report, series));
    all.max().unwrap_or(0)
}

/// The lower bound of the bucket with the 99th percentile; 0 without measurements.
fn p99_ms(cluster: &Overview, report: &Report, series: &str) -> u64 {
    let buckets = buckets(cluster, report, series, RECENT_SECONDS);
    let mut ignored = (total(&buckets) / 100).max(OUTLIERS);
    for (bucket, count) in buckets.into_iter().rev() {
        if count > ignored {
            let below = (bucket as usize).checked_sub(1);
            let bound = below.and_then(|below| cluster.bounds_micros.get(below));
            return bound.map_or(0, |micros| u64::from(micros / 1000));
        }
        ignored -= count;
    }
    0
}

/// The counts of the last seconds, by bucket.
fn buckets(cluster: &Overview, report: &Report, series: &str, seconds: u64) -> BTreeMap<u64, u64> {
    let since = cluster.time.unsigned_abs().saturating_sub(seconds);
    let mut buckets = BTreeMap::new();
    for slot in report.latencies.get(series).into_iter().flatten() {
        if let [number, _longest, pairs @ ..] = &slot[..]
            && number.saturating_mul(cluster.slot_seconds) > since
        {
            for [bucket, count] in pairs.as_chunks().0 {
                let sum = buckets.entry(*bucket).or_default();
                *sum = count.saturating_add(*sum);
            }
        }
    }
    buckets
}

fn total(buckets: &BTreeMap<u64, u64>) -> u64 {
    buckets.values().copied().fold(0, u64::saturating_add)
}
