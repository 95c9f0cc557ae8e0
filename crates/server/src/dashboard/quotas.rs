//! The quotas in the report of a member. It needs no login, so it names rules but no keys.

use ferrod_engine::Engine;
use ferrod_engine::internal::MemoryLimits;
use serde::Serialize;
use serde_json::Value;

#[derive(Serialize)]
pub(super) struct QuotaReport {
    /// `--quota-prefix-bytes`, in the same form on members with the same rules.
    rules: String,
    prefixes: Vec<RuleReport>,
    memory_used_bytes: u64,
    /// The limits of this member, which the others read. The largest number means none.
    memory_quota_bytes: u64,
    memory_total_bytes: u64,
    /// The quota of a quorum, at which this member refuses puts.
    memory_enforced_bytes: u64,
}

#[derive(Serialize)]
struct RuleReport {
    rule: String,
    limit_bytes: u64,
    /// Of the fullest prefix.
    used_bytes: u64,
}

impl QuotaReport {
    pub(super) fn of(engine: &Engine) -> QuotaReport {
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
}

/// The limits in the report of another member; `None` for an older release.
pub(crate) fn memory_limits_in(report: &Value) -> Option<MemoryLimits> {
    Some(MemoryLimits {
        quota_bytes: report["quotas"]["memory_quota_bytes"].as_u64()?,
        total_bytes: report["quotas"]["memory_total_bytes"].as_u64()?,
    })
}
