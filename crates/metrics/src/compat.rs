//! Names that earlier releases had. Programs that use them still compile, with a warning that gives
//! the current name.

#[deprecated(note = "use `RunningCall`")]
#[doc(hidden)]
pub type Call = crate::RunningCall;

#[deprecated(note = "use `DiskMetrics`")]
#[doc(hidden)]
pub type Disk = crate::DiskMetrics;

#[deprecated(note = "use `GrpcMetrics`")]
#[doc(hidden)]
pub type Grpc = crate::GrpcMetrics;

#[deprecated(note = "use `LeaseMetrics`")]
#[doc(hidden)]
pub type Lease = crate::LeaseMetrics;

#[deprecated(note = "use `MethodMetrics`")]
#[doc(hidden)]
pub type Method = crate::MethodMetrics;

#[deprecated(note = "use `MvccMetrics`")]
#[doc(hidden)]
pub type Mvcc = crate::MvccMetrics;

#[deprecated(note = "use `NetworkMetrics`")]
#[doc(hidden)]
pub type Network = crate::NetworkMetrics;

#[deprecated(note = "use `MetricsOptions`")]
#[doc(hidden)]
pub type Options = crate::MetricsOptions;

#[deprecated(note = "use `AlwaysZero`")]
#[doc(hidden)]
pub type Outside = crate::AlwaysZero;

#[deprecated(note = "use `ProcessMetrics`")]
#[doc(hidden)]
pub type Process = crate::ProcessMetrics;

#[deprecated(note = "use `ScrapeMetrics`")]
#[doc(hidden)]
pub type Scrape = crate::ScrapeMetrics;

#[deprecated(note = "use `ServerMetrics`")]
#[doc(hidden)]
pub type Server = crate::ServerMetrics;

#[deprecated(note = "use `SnapshotMetrics`")]
#[doc(hidden)]
pub type Snapshot = crate::SnapshotMetrics;
