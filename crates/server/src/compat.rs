//! Names that earlier releases had. Programs that use them still compile, with a warning that gives
//! the current name.

#[deprecated(note = "use `ferrod_config`")]
#[doc(hidden)]
pub mod config {
    pub use ferrod_config::{
        AutoCompaction, BootstrapError, ClusterState, Config, FeatureGates, Gate, InitialCluster,
        InitialMember, MemberUrl, Quota, Scheme, Srv, Stage, StartFacts, Startup, UrlError,
    };
    pub use ferrod_gotext::{DurationError, GoDuration};

    #[deprecated(note = "use `ferrod_config::ExitMessage`")]
    pub type Answer = ferrod_config::ExitMessage;

    #[deprecated(note = "use `ferrod_config::CorruptionCheckConfig`")]
    pub type Checks = ferrod_config::CorruptionCheckConfig;

    #[deprecated(note = "use `ferrod_config::ClusterConfig`")]
    pub type Cluster = ferrod_config::ClusterConfig;

    #[deprecated(note = "use `ferrod_config::CompactionConfig`")]
    pub type Compaction = ferrod_config::CompactionConfig;

    #[deprecated(note = "use `ferrod_config::ClientLimits`")]
    pub type Limits = ferrod_config::ClientLimits;

    #[deprecated(note = "use `ferrod_config::ListenConfig`")]
    pub type Listen = ferrod_config::ListenConfig;

    #[deprecated(note = "use `ferrod_config::RaftConfig`")]
    pub type Raft = ferrod_config::RaftConfig;

    #[deprecated(note = "use `ferrod_config::StartError`")]
    pub type Refusal = ferrod_config::StartError;

    #[deprecated(note = "use `ferrod_config::StorageConfig`")]
    pub type Storage = ferrod_config::StorageConfig;

    #[deprecated(note = "use `ferrod_config::ProcessInput`")]
    pub type Surroundings = ferrod_config::ProcessInput;

    #[deprecated(note = "use `ferrod_config::WebConfig`")]
    pub type Web = ferrod_config::WebConfig;
}

#[deprecated(note = "use `ferrod_http`")]
#[doc(hidden)]
pub mod http {
    pub use ferrod_http::{Access, AlarmKind, Consistency, Pages, Probe, RaftStatus};

    #[deprecated(note = "use `ferrod_http::PageSet`")]
    pub type Place = ferrod_http::PageSet;
}

#[deprecated(note = "use `ferrod_config::ids`")]
#[doc(hidden)]
pub mod ids {
    pub use ferrod_config::ids::{ClusterId, added_member_id, cluster_id, initial_member_id};
}

#[deprecated(note = "use `ferrod_logging`")]
#[doc(hidden)]
pub mod logging {
    pub use ferrod_logging::{
        Error, Json, Level, Log, LogLayer, Output, Rotation, error_chain, json, start,
    };

    #[deprecated(note = "use `ferrod_logging::LogFormat`")]
    pub type Format = ferrod_logging::LogFormat;

    #[deprecated(note = "use `ferrod_logging::DeferredEvent`")]
    pub type Note = ferrod_logging::DeferredEvent;

    #[deprecated(note = "use `ferrod_logging::LogSettings`")]
    pub type Settings = ferrod_logging::LogSettings;
}

#[deprecated(note = "use `ferrod_peer`")]
#[doc(hidden)]
pub mod peer {
    pub use ferrod_peer::{WireError, decode};
}

#[deprecated(note = "use `ferrod_config::version`")]
#[doc(hidden)]
pub mod version {
    pub use ferrod_config::version::{
        ETCD_MIN_CLUSTER_VERSION, ETCD_VERSION, FERROD_VERSION, arch, git_sha, os, report, runtime,
    };

    pub const ETCD_MINOR_VERSION: &str = "3.7";
}
