//! Counters, gauges and histograms under etcd's names, and their text exposition.
//!
//! [`Metrics`] groups its handles by the prefix of their names. Code that counts something keeps a
//! reference and updates its handle, which is one relaxed atomic operation. Values that are only
//! read when a scrape asks for them are set just before [`Metrics::text`].
//!
//! ```
//! use ferrod_metrics::{GrpcCode, Metrics, MetricsOptions, Rpc};
//!
//! let metrics = Metrics::new(MetricsOptions::default());
//! metrics.disk.wal_fsync_duration_seconds.observe(0.0007);
//! metrics.server.has_leader.set(1);
//! metrics.grpc.method(Rpc::Put).begin().end(GrpcCode::Ok, 0.002);
//!
//! let text = metrics.text();
//! assert!(text.contains("etcd_server_has_leader 1\n"));
//! assert!(text.contains("etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.001\"} 1\n"));
//! ```
//!
//! There is no global registry, so two servers in one process are counted separately. A series with
//! labels appears when it is first used, except for those that tools expect from the start.
//!
//! The metrics of the Go runtime (`go_*`) exist for tools that expect them, but most of them stay
//! zero: a Rust program has no garbage collector. `process_*` is complete on Linux.

mod always_zero;
mod archive;
mod audit;
mod autopilot;
mod backup;
mod buckets;
mod compat;
mod description;
mod disk;
mod go_runtime;
mod grpc;
mod labelled;
mod latency;
mod lease;
mod metrics;
mod mvcc;
mod network;
mod outage;
mod process;
mod process_sample;
mod proxy;
mod queue;
mod quota;
mod registrar;
mod requests;
mod scrape;
mod server;
mod snapshot;
mod steps;
mod watch;

pub use compat::*;
pub use prometheus::{Gauge, Histogram, IntCounter, IntCounterVec, IntGauge, IntGaugeVec};

pub use always_zero::AlwaysZero;
pub use archive::ArchiveMetrics;
pub use audit::AuditMetrics;
pub use backup::BackupMetrics;
pub use disk::DiskMetrics;
pub use grpc::{GrpcCode, GrpcMetrics, MethodMetrics, Rpc, RpcKind, RunningCall};
pub use labelled::{ByLabel, Counters, Gauges, Histograms};
pub use latency::{
    LatencyHistory, LatencySeries, LatencySlot, LeaderChange, SLOT_SECONDS, bucket_bounds,
};
pub use lease::LeaseMetrics;
pub use metrics::{Metrics, MetricsOptions};
pub use mvcc::MvccMetrics;
pub use network::{NetworkMetrics, StreamApi, StreamFailure};
pub use process::ProcessMetrics;
pub use process_sample::ProcessSample;
pub use proxy::ProxyMetrics;
pub use requests::{Durations, Operation};
pub use scrape::ScrapeMetrics;
pub use server::{ClientRequests, Health, ServerMetrics, Success};
pub use snapshot::SnapshotMetrics;
pub use watch::WatchSending;

/// What only connects the crates of ferrod. Any release may change it.
#[doc(hidden)]
pub mod internal {
    pub use crate::autopilot::AutopilotMetrics;
    pub use crate::description::{MetricDescription, describe_metrics};
    pub use crate::outage::{Outage, OutageMetrics};
    pub use crate::queue::QueueMetrics;
    pub use crate::quota::QuotaMetrics;
    pub use crate::steps::LongestStep;
}

/// Compiles the example in the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
