//! Metrics of Go's runtime, `go_*`, which tools for etcd expect from every server.
//!
//! Threads and memory have the same meaning here. A Rust program has no garbage collector and no
//! goroutines, so the others stay zero.

use std::collections::HashMap;

use prometheus::core::{Collector, Desc};
use prometheus::proto::{Metric, MetricFamily, MetricType, Quantile, Summary};
use prometheus::{IntGauge, IntGaugeVec};

use crate::ProcessSample;
use crate::process_sample::signed;
use crate::registrar::Registrar;

const ZERO: &str = "Always zero: this is not a Go program.";

/// Gauges without a value here.
const ZERO_GAUGES: [&str; 17] = [
    "go_gc_gogc_percent",
    "go_gc_gomemlimit_bytes",
    "go_memstats_buck_hash_sys_bytes",
    "go_memstats_gc_sys_bytes",
    "go_memstats_heap_idle_bytes",
    "go_memstats_heap_objects",
    "go_memstats_heap_released_bytes",
    "go_memstats_last_gc_time_seconds",
    "go_memstats_mcache_inuse_bytes",
    "go_memstats_mcache_sys_bytes",
    "go_memstats_mspan_inuse_bytes",
    "go_memstats_mspan_sys_bytes",
    "go_memstats_next_gc_bytes",
    "go_memstats_other_sys_bytes",
    "go_memstats_stack_inuse_bytes",
    "go_memstats_stack_sys_bytes",
    "go_sched_gomaxprocs_threads",
];
/// Counters without a value here.
const ZERO_COUNTERS: [&str; 3] = [
    "go_memstats_alloc_bytes_total",
    "go_memstats_frees_total",
    "go_memstats_mallocs_total",
];
/// Gauges that show the memory of the program without that of mapped files.
const MEMORY: [&str; 5] = [
    "go_memstats_alloc_bytes",
    "go_memstats_heap_alloc_bytes",
    "go_memstats_heap_inuse_bytes",
    "go_memstats_heap_sys_bytes",
    "go_memstats_sys_bytes",
];
const THREADS: [&str; 2] = ["go_goroutines", "go_threads"];

/// Metrics of Go's runtime: `go_*`.
#[derive(Debug)]
pub(crate) struct GoRuntime {
    info: IntGaugeVec,
    memory: [IntGauge; MEMORY.len()],
    threads: [IntGauge; THREADS.len()],
}

impl GoRuntime {
    pub(crate) fn new(r: &Registrar<'_>) -> GoRuntime {
        for name in ZERO_GAUGES {
            r.gauge(name, ZERO);
        }
        for name in ZERO_COUNTERS {
            r.counter(name, ZERO);
        }
        r.collector(CollectionPauses::new());
        GoRuntime {
            info: r.gauges("go_info", "1 for the language runtime.", &["version"]),
            memory: MEMORY.map(|name| r.gauge(name, "Memory in use, without mapped files.")),
            threads: THREADS.map(|name| r.gauge(name, "Threads of the process.")),
        }
    }

    pub(crate) fn set_version(&self, runtime: &str) {
        self.info.with_label_values(&[runtime]).set(1);
    }

    pub(crate) fn set(&self, sample: &ProcessSample) {
        for gauge in &self.memory {
            gauge.set(signed(sample.anonymous_bytes));
        }
        for gauge in &self.threads {
            gauge.set(signed(sample.threads));
        }
    }
}

/// `go_gc_duration_seconds`, the only summary.
struct CollectionPauses(Desc);

impl CollectionPauses {
    fn new() -> CollectionPauses {
        let name = "go_gc_duration_seconds".to_owned();
        let description = Desc::new(name, ZERO.to_owned(), Vec::new(), HashMap::new());
        CollectionPauses(description.expect("the name is well formed"))
    }
}

impl Collector for CollectionPauses {
    fn desc(&self) -> Vec<&Desc> {
        vec![&self.0]
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let quantiles = [0.0, 0.25, 0.5, 0.75, 1.0].map(|at| {
            let mut quantile = Quantile::default();
            quantile.set_quantile(at);
            quantile
        });
        let mut summary = Summary::default();
        summary.set_quantile(quantiles.into());
        let mut metric = Metric::default();
        metric.set_summary(summary);
        let mut family = MetricFamily::default();
        family.set_name(self.0.fq_name.clone());
        family.set_help(self.0.help.clone());
        family.set_field_type(MetricType::SUMMARY);
        family.set_metric(vec![metric]);
        vec![family]
    }
}
