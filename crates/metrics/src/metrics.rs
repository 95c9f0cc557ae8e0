//! All metrics of a server in one struct.

use memchr::memmem;
use prometheus::{Registry, TextEncoder};

use crate::autopilot::AutopilotMetrics;
use crate::outage::OutageMetrics;
use crate::queue::QueueMetrics;
use crate::quota::QuotaMetrics;
use crate::registrar::Registrar;
use crate::steps::LongestStep;
use crate::{
    AlwaysZero, ArchiveMetrics, AuditMetrics, BackupMetrics, DiskMetrics, GrpcMetrics,
    LatencyHistory, LeaseMetrics, MvccMetrics, NetworkMetrics, ProcessMetrics, ProxyMetrics,
    ScrapeMetrics, ServerMetrics, SnapshotMetrics, WatchSending,
};

/// The bounds of buckets above a million. Only the lifetimes of leases have them.
const LARGE_BOUNDS: [(&str, &str); 4] = [
    ("le=\"1048576\"", "le=\"1.048576e+06\""),
    ("le=\"2097152\"", "le=\"2.097152e+06\""),
    ("le=\"4194304\"", "le=\"4.194304e+06\""),
    ("le=\"8388608\"", "le=\"8.388608e+06\""),
];

/// Options of the metrics.
#[derive(Debug, Clone, Copy, Default)]
pub struct MetricsOptions {
    /// Whether the duration of each call is measured.
    pub extensive: bool,
}

/// Every metric of one server.
#[derive(Debug)]
pub struct Metrics {
    registry: Registry,
    /// The member and its role in the cluster.
    pub server: ServerMetrics,
    /// The log and the store on disk.
    pub disk: DiskMetrics,
    /// Connections to clients and to other members.
    pub network: NetworkMetrics,
    /// The key space.
    pub mvcc: MvccMetrics,
    /// Leases.
    pub lease: LeaseMetrics,
    /// Snapshots of the state.
    pub snapshot: SnapshotMetrics,
    /// Backups that the server writes by itself.
    pub backup: BackupMetrics,
    /// The continuous backup to a bucket.
    pub archive: ArchiveMetrics,
    /// The audit log.
    pub audit: AuditMetrics,
    /// Time spent on sending to watchers.
    pub watch_sending: WatchSending,
    /// gRPC calls.
    pub grpc: GrpcMetrics,
    /// The process, as reported by the operating system.
    pub process: ProcessMetrics,
    /// The threads that serve clients.
    #[doc(hidden)]
    pub longest_step: LongestStep,
    /// The gRPC proxy.
    pub proxy: ProxyMetrics,
    /// Scrapes of the metrics page.
    pub scrape: ScrapeMetrics,
    /// The last hour, for the dashboard. Not a part of the text.
    pub latency: LatencyHistory,
    /// Why writes are refused.
    #[doc(hidden)]
    pub outage: OutageMetrics,
    /// Who waits for a turn, or is refused.
    #[doc(hidden)]
    pub queue: QueueMetrics,
    /// How full the quotas by prefix and of memory are.
    #[doc(hidden)]
    pub quota: QuotaMetrics,
    /// Changes of the membership by the members file.
    #[doc(hidden)]
    pub autopilot: AutopilotMetrics,
    _always_zero: AlwaysZero,
}

impl Metrics {
    /// All metrics at zero.
    #[must_use]
    pub fn new(options: MetricsOptions) -> Metrics {
        let registry = Registry::new();
        let registrar = Registrar(&|metric| registry.register(metric));
        Metrics::with(&registrar, registry.clone(), options)
    }

    pub(crate) fn with(r: &Registrar<'_>, registry: Registry, options: MetricsOptions) -> Metrics {
        Metrics {
            server: ServerMetrics::new(r),
            disk: DiskMetrics::new(r),
            network: NetworkMetrics::new(r),
            mvcc: MvccMetrics::new(r),
            lease: LeaseMetrics::new(r),
            snapshot: SnapshotMetrics::new(r),
            backup: BackupMetrics::new(r),
            archive: ArchiveMetrics::new(r),
            audit: AuditMetrics::new(r),
            watch_sending: WatchSending::new(r),
            grpc: GrpcMetrics::new(r, options.extensive),
            process: ProcessMetrics::new(r),
            longest_step: LongestStep::new(r),
            proxy: ProxyMetrics::new(r),
            scrape: ScrapeMetrics::new(r),
            latency: LatencyHistory::default(),
            outage: OutageMetrics::new(r),
            queue: QueueMetrics::new(r),
            quota: QuotaMetrics::new(r),
            autopilot: AutopilotMetrics::new(r),
            _always_zero: AlwaysZero::new(r),
            registry,
        }
    }

    /// All metrics in Prometheus' text format, version 0.0.4, sorted by name.
    #[must_use]
    pub fn text(&self) -> String {
        let mut text = String::with_capacity(64 << 10);
        TextEncoder::new()
            .encode_utf8(&self.registry.gather(), &mut text)
            .expect("families of this crate have a name, and a String takes any text");
        // Go writes the bounds of buckets in this form. Series of ferrod and etcd can only be added
        // if these labels are equal.
        for (bound, in_go) in LARGE_BOUNDS {
            while let Some(at) = memmem::find(text.as_bytes(), bound.as_bytes()) {
                text.replace_range(at..at + bound.len(), in_go);
            }
        }
        text
    }
}

#[cfg(test)]
mod tests;
