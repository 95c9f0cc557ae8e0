//! Metrics of the quotas by prefix and of memory.

use prometheus::{GaugeVec, IntGauge};

use crate::registrar::Registrar;

/// How full the quotas are.
#[derive(Debug)]
#[non_exhaustive]
pub struct QuotaMetrics {
    /// By rule, for its fullest prefix.
    pub prefix_used_ratio: GaugeVec,
    /// The memory of keys, their history, and leases.
    pub memory_used_bytes: IntGauge,
    /// This member's own quota for that; 0 for none.
    pub memory_bytes: IntGauge,
}

impl QuotaMetrics {
    pub(crate) fn new(r: &Registrar<'_>) -> QuotaMetrics {
        QuotaMetrics {
            prefix_used_ratio: r.gauges_f64(
                "ferrod_prefix_quota_used_ratio",
                "The share of its limit that the fullest prefix of a rule takes.",
                &["rule"],
            ),
            memory_used_bytes: r.gauge(
                "ferrod_memory_quota_used_bytes",
                "Estimated memory of all keys, their history, and the leases.",
            ),
            memory_bytes: r.gauge(
                "ferrod_memory_quota_bytes",
                "The memory that this member has for keys and leases; 0 without a quota.",
            ),
        }
    }
}
