//! The configuration of a server.

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use crate::members_file::MembersFile;
use crate::{
    AuditLogConfig, AutoCompaction, Backups, ContinuousBackup, DiscoveryService,
    DistributedTracing, FeatureGates, Gate, MemberUrl, PrefixQuotas, Security,
};
use ferrod_datadir::{Directories, layout};

/// All settings of a server, checked and complete.
#[derive(Debug, Clone)]
pub struct Config {
    /// Human-readable name of this member.
    pub name: String,
    /// Directory of all data of the member.
    pub data_dir: PathBuf,
    /// Directory of the write-ahead log, if it is not inside the data directory.
    pub wal_dir: Option<PathBuf>,
    /// URLs on which the server listens.
    pub listen: ListenConfig,
    /// URLs at which other members reach this one, sorted.
    pub advertise_peer_urls: Vec<MemberUrl>,
    /// URLs at which clients reach this member, sorted.
    pub advertise_client_urls: Vec<MemberUrl>,
    /// How the member starts or joins a cluster.
    pub cluster: ClusterConfig,
    /// The members file as it was at the start.
    #[doc(hidden)]
    pub members_file: Option<MembersFile>,
    /// Timing and limits of raft.
    pub raft: RaftConfig,
    /// Storage on disk.
    pub storage: StorageConfig,
    /// Limits for the bytes below prefixes.
    pub prefix_quotas: PrefixQuotas,
    /// The memory that keys and leases may take. 0 means a share of the machine's, and a negative
    /// number no limit.
    pub memory_quota_bytes: i64,
    /// Whether the data directory may be on a network file system.
    pub allows_network_file_system: bool,
    /// Limits for requests and connections of clients.
    pub limits: ClientLimits,
    /// Limit of the writes that this member has proposed and not applied yet; `None` means no limit.
    pub inflight_write_bytes_max: Option<u64>,
    /// Whether that limit is the default, which adapts to the distance between the members.
    #[doc(hidden)]
    pub write_window_grows: bool,
    /// Compaction of the history.
    pub compaction: CompactionConfig,
    /// Backups that the server writes by itself.
    pub backups: Option<Backups>,
    /// The continuous backup to a bucket.
    pub continuous_backup: Option<ContinuousBackup>,
    /// How often the leader compares the data of the members.
    pub checks: CorruptionCheckConfig,
    /// Access to the HTTP pages.
    pub web: WebConfig,
    /// Whether to serve values below `/kv`.
    pub(crate) kv: bool,
    /// Whether the operator has chosen the origins in `web`.
    pub(crate) is_cors_given: bool,
    /// TLS.
    pub security: Security,
    /// Passwords and tokens.
    pub auth: AuthConfig,
    /// Settings of the log.
    pub logging: ferrod_logging::LogSettings,
    /// The audit log.
    pub audit_log: Option<AuditLogConfig>,
    /// Spans for a collector.
    pub tracing: Option<DistributedTracing>,
    /// Whether metrics contain the duration of each call.
    pub extensive_metrics: bool,
    /// Applying an entry is logged if it takes longer.
    pub warning_apply_duration: Duration,
    /// A request is logged if it takes longer.
    pub warning_unary_request_duration: Duration,
    /// Interval of progress notifications for watches that request them.
    pub watch_progress_notify_interval: Duration,
    /// Interval of checks for a downgrade; `None` means never.
    pub downgrade_check_time: Option<Duration>,
    /// The highest level to which this member lets the cluster be raised; `None` means no limit.
    pub cluster_level_max: Option<u32>,
    /// The highest version to which this member raises the cluster, such as `3.6`; `None` means its
    /// own.
    pub cluster_version_max: Option<String>,
    /// Whether values are compressed in the database and in snapshots, once the level allows it.
    pub backend_compression: bool,
    /// Bytes of rows between two checkpoints of the key index; `None` means that there are none.
    pub index_checkpoint_bytes: Option<u64>,
    /// How long half of the database file must be free before it is shrunk; `None` means never.
    pub auto_defrag_delay: Option<Duration>,
    /// Feature gates.
    pub gates: FeatureGates,
    /// `--max-snapshots`, which is only logged.
    pub(crate) max_snapshots: u64,
    /// `--max-wals`, as it is logged.
    pub(crate) max_wals: u64,
    /// Flags that the log warns about.
    pub(crate) warnings: ConfigWarnings,
}

/// URLs on which the server listens. All lists are sorted.
#[derive(Debug, Clone)]
pub struct ListenConfig {
    /// URLs for other members.
    pub peer_urls: Vec<MemberUrl>,
    /// URLs for clients.
    pub client_urls: Vec<MemberUrl>,
    /// URLs for HTTP pages only. If there are any, `client_urls` serve only gRPC.
    pub client_http_urls: Vec<MemberUrl>,
    /// Additional URLs for the metrics and health pages.
    pub metrics_urls: Vec<MemberUrl>,
    /// Set `SO_REUSEPORT`.
    pub reuse_port: bool,
    /// Set `SO_REUSEADDR`.
    pub reuse_address: bool,
}

impl ListenConfig {
    /// Whether a URL for other members uses TLS.
    #[must_use]
    pub fn has_secure_peer_url(&self) -> bool {
        self.peer_urls.iter().any(|url| url.scheme().is_secure())
    }

    /// Whether a URL for clients, pages or metrics uses TLS.
    #[must_use]
    pub fn has_secure_client_url(&self) -> bool {
        let urls = self.client_urls.iter().chain(&self.client_http_urls);
        let mut urls = urls.chain(&self.metrics_urls);
        urls.any(|url| url.scheme().is_secure())
    }
}

/// How the member starts or joins a cluster.
#[derive(Debug, Clone)]
pub struct ClusterConfig {
    /// Initial members as `name=url,name=url`, which [`Config::initial_cluster`] parses. Empty if
    /// the members come from DNS or a discovery service.
    pub initial: String,
    /// DNS records that contain the initial members.
    pub srv: Option<Srv>,
    /// A discovery service that knows the initial members.
    pub discovery: Option<DiscoveryService>,
    /// Whether to start a new cluster or to join an existing one.
    pub state: ClusterState,
    /// Token that makes the ids of this cluster unique.
    pub token: String,
    /// Refuse membership changes that would lose the quorum.
    pub strict_reconfig_check: bool,
    /// Start a new cluster with the data of this member, without the other members.
    pub force_new: bool,
    /// Limit of learners.
    pub learners_max: usize,
}

/// The SRV records that contain the initial members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Srv {
    /// The domain of the records.
    pub domain: String,
    /// Distinguishes several clusters in one domain; may be empty.
    pub name: String,
}

/// Whether a member without data starts a new cluster or joins an existing one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClusterState {
    /// Start a new cluster.
    New,
    /// Join an existing cluster.
    Existing,
}

/// Timing and limits of raft.
#[derive(Debug, Clone)]
pub struct RaftConfig {
    /// Interval of heartbeats, which is one tick.
    pub heartbeat_interval: Duration,
    /// Number of ticks without a heartbeat after which an election starts.
    pub election_ticks: u32,
    /// The election timeout as it was given.
    pub election_timeout: Duration,
    /// Shorten the first election timeout after the start.
    pub initial_election_tick_advance: bool,
    /// Use the pre-vote phase of raft.
    pub pre_vote: bool,
    /// `--snapshot-count`, as it is logged.
    pub snapshot_count: u64,
    /// Number of entries that a member may miss before it needs a snapshot.
    pub snapshot_catchup_entries: u64,
    /// Read timeout of connections between members.
    pub read_timeout: Duration,
    /// Write timeout of connections between members.
    pub write_timeout: Duration,
}

/// Storage on disk.
#[derive(Debug, Clone)]
pub struct StorageConfig {
    /// Limit of the size of the database.
    pub quota: Quota,
    /// Limit of segments of the write-ahead log; `None` means no limit.
    pub wal_segments_max: Option<u64>,
    /// Do not sync writes to the disk. A power failure then loses acknowledged writes.
    pub no_fsync: bool,
    /// Keep the database in memory, and never in swap.
    pub lock_memory: bool,
    /// Defragment during the start if this frees at least this number of bytes; `None` means never.
    pub bootstrap_defrag_threshold: Option<u64>,
}

/// The value of `--quota-backend-bytes`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Quota(pub(crate) i64);

impl Quota {
    /// The limit if the flag is zero.
    pub const DEFAULT_BYTES: u64 = 2 << 30;
    /// Larger limits cause a warning, as in etcd.
    pub const ADVISED_BYTES_MAX: u64 = 8 << 30;

    /// The limit in bytes; `None` means no limit.
    #[must_use]
    pub fn bytes(self) -> Option<u64> {
        match u64::try_from(self.0) {
            Ok(0) => Some(Quota::DEFAULT_BYTES),
            Ok(bytes) => Some(bytes),
            Err(_) => None,
        }
    }

    /// The value in metrics and in the response to `Status`: the limit, or a negative number as it
    /// was given.
    #[must_use]
    pub fn reported(self) -> i64 {
        if self.0 == 0 {
            Quota::DEFAULT_BYTES.cast_signed()
        } else {
            self.0
        }
    }

    /// The value as it was given.
    #[must_use]
    pub fn flag(self) -> i64 {
        self.0
    }
}

/// Limits for requests and connections of clients.
#[derive(Debug, Clone)]
pub struct ClientLimits {
    /// Limit of the size of a request.
    pub request_bytes_max: usize,
    /// Limit of operations in a transaction.
    pub txn_ops_max: usize,
    /// Limit of concurrent requests on one connection.
    pub concurrent_streams_max: u32,
    /// Minimum interval of pings from a client. The server closes connections with more frequent
    /// pings.
    pub keepalive_min_time: Duration,
    /// Idle time after which the server sends a ping to a client.
    pub keepalive_interval: Duration,
    /// Time within which the client must answer the ping.
    pub keepalive_timeout: Duration,
}

/// Compaction of the history.
#[derive(Debug, Clone)]
pub struct CompactionConfig {
    /// When the server compacts by itself.
    pub auto: AutoCompaction,
    /// The value of `--auto-compaction-mode`.
    pub mode: String,
    /// Number of revisions that one step removes; `None` lets the server choose.
    pub batch_limit: Option<usize>,
    /// Pause between two steps; `None` lets the server choose.
    pub sleep_interval: Option<Duration>,
}

/// How often the leader compares the data of the members. Each interval begins at the start of the
/// previous check.
#[derive(Debug, Clone, Copy)]
pub struct CorruptionCheckConfig {
    /// Interval of comparing compaction hashes; `None` means never.
    pub compactions: Option<Duration>,
    /// Interval of comparing the newest state, for which each member reads all its data; `None`
    /// means never.
    pub newest: Option<Duration>,
}

/// Access to the HTTP pages.
#[derive(Debug, Clone)]
pub struct WebConfig {
    /// Allowed CORS origins; `*` allows all.
    pub cors: Vec<String>,
    /// Allowed host names for requests without TLS; `*` or an empty list allows all.
    pub host_whitelist: Vec<String>,
    /// Whether to serve the JSON gateway.
    pub gateway: bool,
    /// Whether clients may profile the process.
    pub profiles: bool,
    /// Whether to serve etcd's v2 API.
    pub v2: bool,
}

/// Passwords and tokens of users.
#[derive(Debug, Clone)]
pub struct AuthConfig {
    /// The kind of tokens, with its options.
    pub token: String,
    /// Life of a simple token after its last use; zero lets the server choose.
    pub token_ttl: Duration,
    /// The cost of hashing a password: each step doubles the time.
    pub bcrypt_cost: u64,
}

/// Flags that the log warns about when the server starts.
#[derive(Debug, Clone)]
pub(crate) struct ConfigWarnings {
    /// Names of flags that were given but only tune etcd's storage engine.
    pub(crate) without_effect: Vec<&'static str>,
    /// etcd's warnings for deprecated flags that were given.
    pub(crate) deprecated: Vec<&'static str>,
}

impl Config {
    /// Whether to serve values below `/kv`.
    #[must_use]
    pub fn serves_kv(&self) -> bool {
        self.kv
    }

    /// The origins that the operator has allowed with `--cors`; `*` allows all. Empty with the
    /// default of that flag.
    #[must_use]
    pub fn named_origins(&self) -> &[String] {
        match self.is_cors_given || self.web.cors != ["*"] {
            true => &self.web.cors,
            false => &[],
        }
    }

    /// Time limit for a request inside the server: 5 seconds, and two election timeouts in case the
    /// leader fails meanwhile.
    #[must_use]
    pub fn request_timeout(&self) -> Duration {
        Duration::from_secs(5) + 2 * self.raft.election_timeout
    }

    /// Minimum TTL of a lease, which must be longer than the election of a new leader.
    #[must_use]
    pub fn lease_ttl_min(&self) -> Duration {
        let ticks = 3 * self.raft.election_ticks / 2;
        let span = ticks * self.raft.heartbeat_interval;
        Duration::from_secs(span.as_millis().div_ceil(1000) as u64)
    }

    /// The address from which this member connects to the others: the first advertised one that is
    /// not loopback, with the feature gate `SetMemberLocalAddr`. Otherwise the system chooses.
    #[must_use]
    pub fn local_address(&self) -> Option<IpAddr> {
        let hosts = self.advertise_peer_urls.iter().map(MemberUrl::host);
        let mut addresses = hosts.filter_map(|host| host.parse::<IpAddr>().ok());
        let is_enabled = self.gates.is_enabled(Gate::SetMemberLocalAddr);
        let usable = |address: &IpAddr| !address.is_loopback() && !address.is_unspecified();
        addresses.find(usable).filter(|_| is_enabled)
    }

    /// Directory of the data of this member.
    #[must_use]
    pub fn member_dir(&self) -> PathBuf {
        layout::member_dir(&self.data_dir)
    }

    /// Directory of the write-ahead log.
    #[must_use]
    pub fn wal_dir(&self) -> PathBuf {
        layout::wal_dir(&self.member_dir(), self.wal_dir.as_deref())
    }

    /// The data directory, and that of the log.
    #[must_use]
    pub fn directories(&self) -> Directories {
        Directories {
            data_dir: self.data_dir.clone(),
            wal_dir: self.wal_dir.clone(),
        }
    }
}
