//! The quotas in the report of a member. It needs no login, so it names rules but no keys.

use ferrod_dashboard::internal::{QuotaReport, Report, RuleReport};
use ferrod_engine::Engine;
use ferrod_engine::internal::MemoryLimits;

pub(super) fn report(engine: &Engine) -> QuotaReport {
    let quotas = engine.quotas();
    let prefixes = quotas.fullest().into_iter().map(|fill| RuleReport {
        rule: fill.rule.pattern().to_owned(),
        limit_bytes: fill.rule.bytes(),
        used_bytes: fill.used_bytes,
    });
    QuotaReport {
        rules: quotas.rules.to_string(),
        prefixes: prefixes.collect(),
        memory_used_bytes: quotas.memory.used_bytes(&engine.views.load()),
        memory_quota_bytes: quotas.memory.own().quota_bytes,
        memory_total_bytes: quotas.memory.own().total_bytes,
        memory_enforced_bytes: quotas.memory.enforced().quota_bytes,
    }
}

/// The limits in the report of another member; `None` for an older release.
pub(crate) fn memory_limits_in(report: &Report) -> Option<MemoryLimits> {
    report.quotas.as_ref().map(|quotas| MemoryLimits {
        quota_bytes: quotas.memory_quota_bytes,
        total_bytes: quotas.memory_total_bytes,
    })
}
