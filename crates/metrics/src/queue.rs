//! Metrics of the fair queues, and of the requests that are refused before they are executed.

use prometheus::{Histogram, IntCounter, IntGauge};

use crate::buckets;
use crate::registrar::Registrar;

/// `ferrod_queue_*` and `ferrod_refused_total`. All series exist from the start, so that
/// the first refusal is an increase.
#[derive(Debug)]
#[non_exhaustive]
pub struct QueueMetrics {
    /// The requests that wait for their turns.
    pub requests: IntGauge,
    /// The waits of the writes that did not get their turn at once.
    pub write_wait_seconds: Histogram,
    /// The same for lists.
    pub list_wait_seconds: Histogram,
    /// Requests whose time ran out in a queue.
    pub refused_at_deadline: IntCounter,
    /// Requests for which the queues had no memory.
    pub refused_when_full: IntCounter,
    /// Writes that found too many committed entries waiting to be applied.
    pub refused_by_backlog: IntCounter,
    /// Writes that exceeded the limit of a prefix.
    pub refused_by_prefix_quota: IntCounter,
    /// Writes that did not fit in memory.
    pub refused_by_memory_quota: IntCounter,
}

impl QueueMetrics {
    pub(crate) fn new(r: &Registrar<'_>) -> QueueMetrics {
        let waits = r.histograms(
            "ferrod_queue_wait_seconds",
            "Time in the fair queue, of the requests that did not get their turn at once.",
            &["kind"],
            buckets::milliseconds(),
        );
        let refused = r.counters(
            "ferrod_refused_total",
            "Requests that were refused without being executed, to protect other clients.",
            &["reason"],
        );
        QueueMetrics {
            requests: r.gauge(
                "ferrod_queue_requests",
                "Writes and lists that wait in the fair queues.",
            ),
            write_wait_seconds: waits.with_label_values(&["write"]),
            list_wait_seconds: waits.with_label_values(&["list"]),
            refused_at_deadline: refused.with_label_values(&["deadline"]),
            refused_when_full: refused.with_label_values(&["queue_full"]),
            refused_by_backlog: refused.with_label_values(&["backlog"]),
            refused_by_prefix_quota: refused.with_label_values(&["prefix_quota"]),
            refused_by_memory_quota: refused.with_label_values(&["memory_quota"]),
        }
    }
}
