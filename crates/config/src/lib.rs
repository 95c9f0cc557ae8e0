//! The server's configuration: etcd's flags, `ETCD_*` variables and YAML file, checked and typed.
//!
//! [`Startup::read`] reads everything that a process was given. The result is a message to print,
//! for example for `--help`, or a [`PreparedStart`] with the [`Config`] and the events for the log.
//!
//! ```
//! use ferrod_config::{ProcessInput, Startup};
//!
//! let input = ProcessInput::from_flags(&["--name=m1", "--election-timeout=2000"]);
//! let Startup::Prepared(start) = Startup::read(&input) else {
//!     panic!("these flags start a server");
//! };
//! let config = start.outcome?;
//! assert_eq!(config.name, "m1");
//! assert_eq!(config.raft.election_ticks, 20);
//! # Ok::<(), ferrod_config::StartError>(())
//! ```
//!
//! The table in `flags/table.rs` has one row for each flag. The command line, the environment, the
//! file and the help text are all read from it. `missing.rs` lists the features of etcd that ferrod
//! does not have yet.

mod compat;
mod config;
mod startup;

mod command_line;
mod environment;
mod file;
mod flag_words;
mod flags;
mod help;
mod ignored_settings;
mod options;
mod sources;
mod yaml;

mod audit_log;
mod backup_url;
mod backups;
mod compaction;
mod discovery;
mod distributed_tracing;
mod gates;
mod log_options;
mod make;
mod members_file;
mod members_flags;
mod prefix_quotas;
mod renamed;
mod secrets;
mod security;
mod shared_flags;
mod start_error;
mod unused_tls;
mod validate;

mod announce;
mod bootstrap;
mod etcd_release;
mod url;

pub mod ids;
pub mod version;

pub use announce::StartFacts;
pub use audit_log::AuditLogConfig;
pub use backups::{BackupRetention, Backups, ContinuousBackup};
pub use bootstrap::{BootstrapError, InitialCluster, InitialMember};
pub use compaction::AutoCompaction;
pub use config::{
    AuthConfig, ClientLimits, ClusterConfig, ClusterState, CompactionConfig, Config,
    CorruptionCheckConfig, ListenConfig, Quota, RaftConfig, Srv, StorageConfig, WebConfig,
};
pub use discovery::DiscoveryService;
pub use distributed_tracing::DistributedTracing;
pub use etcd_release::check_peer_release;
pub use flag_words::{FlagKind, FlagWord, FlagWordError, FlagWords};
pub use gates::{FeatureGates, Gate, Stage};
pub use help::{FlagDescription, describe_flags};
pub use prefix_quotas::{PrefixQuotas, PrefixRule};
pub use secrets::without_passwords;
pub use security::{Certificates, Security, TlsVersion};
pub use start_error::StartError;
pub use startup::{ExitMessage, PreparedStart, ProcessInput, Startup};
pub use url::{MemberUrl, Scheme, UrlError};

/// What only connects the crates of ferrod. Any release may change it.
#[doc(hidden)]
pub mod internal {
    pub use crate::members_file::MembersFile;
}
