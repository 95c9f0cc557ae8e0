//! The quotas: of the database, of memory, and by prefix.

use std::collections::BTreeMap;

use ferrod_gotext::format_size;

use super::{Finding, FindingId as Id};
use crate::overview::{MemberEntry, Overview, Program};
use crate::report::{Report, RuleReport};

const NEARLY_FULL_PERCENT: u64 = 80;

pub(super) fn judge(cluster: &Overview) -> Vec<Finding> {
    let mut found = Vec::new();
    // All members have the same keys, so the fullest speaks for all.
    for rule in [database, memory] {
        let all = cluster
            .reports()
            .filter_map(|(member, report)| rule(member, report));
        found.extend(
            all.max_by_key(|(percent, _)| *percent)
                .map(|(_, finding)| finding),
        );
    }
    let quotas = cluster
        .reports()
        .filter_map(|(_, report)| report.quotas.as_ref());
    let rules = quotas.flat_map(|quotas| &quotas.prefixes);
    let rules: BTreeMap<_, _> = rules
        .map(|rule| ((&rule.rule, rule.limit_bytes), rule))
        .collect();
    let backend = cluster
        .reports()
        .filter_map(|(_, report)| backend_quota(report))
        .min();
    for rule in rules.into_values() {
        found.extend(full_prefix(rule));
        found.extend(backend.and_then(|backend| large_limit(rule, backend)));
    }
    found
}

fn backend_quota(report: &Report) -> Option<u64> {
    u64::try_from(report.quota_bytes)
        .ok()
        .filter(|bytes| *bytes > 0)
}

fn nearly_full(used: u64, limit: u64) -> Option<u64> {
    let percent = used.saturating_mul(100).checked_div(limit)?;
    (percent >= NEARLY_FULL_PERCENT).then_some(percent)
}

fn database(member: &MemberEntry, report: &Report) -> Option<(u64, Finding)> {
    // etcd also counts the free pages of its file.
    let (used, remedy) = match member.program {
        Program::Ferrod => (
            report.db_used_bytes,
            "`ferroctl usage` shows what fills it. Delete keys and compact",
        ),
        _ => (report.db_bytes, "Delete keys, compact and defragment"),
    };
    let quota = backend_quota(report)?;
    let percent = nearly_full(used, quota)?;
    let finding = Id::Quota.warning(
        format!(
            "The database of {} has used {percent}% of its quota of {}.",
            member.name(),
            format_size(quota)
        ),
        format!("At 100%, all members refuse writes. {remedy}, or raise `--quota-backend-bytes`."),
    );
    Some((percent, finding.about(member)))
}

/// New keys must fit into 90 %, so the usage may stop just below that.
const REFUSING_PERCENT: u64 = 89;

fn memory(member: &MemberEntry, report: &Report) -> Option<(u64, Finding)> {
    let quotas = report.quotas.as_ref()?;
    let percent = nearly_full(quotas.memory_used_bytes, quotas.memory_quota_bytes)?;
    let refuses = nearly_full(quotas.memory_used_bytes, quotas.memory_enforced_bytes)
        >= Some(REFUSING_PERCENT);
    let severity = if refuses { Id::problem } else { Id::warning };
    let finding = severity(
        Id::MemoryQuota,
        format!(
            "Keys and leases have used {percent}% of the memory quota of {} on {}.",
            format_size(quotas.memory_quota_bytes),
            member.name()
        ),
        "New keys fit up to 90%. Delete keys and compact, or give the members more memory (`--quota-memory-bytes`).",
    );
    Some((percent, finding.about(member)))
}

fn full_prefix(rule: &RuleReport) -> Option<Finding> {
    let percent = nearly_full(rule.used_bytes, rule.limit_bytes)?;
    let which = if rule.rule.ends_with("*/") {
        "A prefix in"
    } else {
        "The prefix"
    };
    Some(Id::PrefixQuota.warning(
        format!("{which} {} has used {percent}% of its limit of {}.", rule.rule, format_size(rule.limit_bytes)),
        "New keys fit up to 90%. `ferroctl usage` shows the prefix. Delete keys and compact, or raise `--quota-prefix-bytes`.",
    ))
}

fn large_limit(rule: &RuleReport, backend: u64) -> Option<Finding> {
    (rule.limit_bytes > backend / 2).then(|| {
        Id::LargePrefixQuota.warning(
            format!("The limit of {} for {} is above half of the backend quota of {}.", format_size(rule.limit_bytes), rule.rule, format_size(backend)),
            "Rows can take almost twice their size on disk, so this prefix could still stop all writes. Lower it in \
             `--quota-prefix-bytes`, or raise `--quota-backend-bytes`.",
        )
    })
}
