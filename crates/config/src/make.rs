//! Makes a [`Config`] of checked options.

use std::path::PathBuf;
use std::time::Duration;

use ferrod_gotext::GoDuration;

use crate::config::ConfigWarnings;
use crate::options::Options;
use crate::sources::FlagSettings;
use crate::{
    AuditLogConfig, AuthConfig, AutoCompaction, Backups, ClientLimits, ClusterConfig, ClusterState,
    CompactionConfig, Config, ContinuousBackup, CorruptionCheckConfig, DiscoveryService,
    DistributedTracing, FeatureGates, Gate, ListenConfig, PrefixQuotas, Quota, RaftConfig, Srv,
    StorageConfig, WebConfig, security,
};

/// Flags that only tune etcd's storage. They are accepted and have no effect, and the help text
/// says why.
const WITHOUT_EFFECT: &[&str] = &[
    "backend-bbolt-freelist-type",
    "backend-batch-interval",
    "backend-batch-limit",
    "max-wals",
    "snapshot-count",
];
/// Deprecated flags with the warnings of etcd.
const DEPRECATED: &[(&str, &str)] = &[
    (
        "max-snapshots",
        "--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8.",
    ),
    (
        "v2-deprecation",
        "--v2-deprecation is deprecated and scheduled for removal in v3.8. \
         The default value is enforced, ignoring user input.",
    ),
];
const WATCH_PROGRESS_MIN: Duration = Duration::from_millis(100);
const RAFT_TIMEOUT_MIN: GoDuration = GoDuration::from_secs(5);

/// Parts of the configuration that are already parsed.
pub(crate) struct ParsedParts {
    pub audit_log: Option<AuditLogConfig>,
    pub auto_compaction: AutoCompaction,
    pub backups: Option<Backups>,
    pub continuous_backup: Option<ContinuousBackup>,
    pub gates: FeatureGates,
    pub logging: ferrod_logging::LogSettings,
    pub prefix_quotas: PrefixQuotas,
    pub tracing: Option<DistributedTracing>,
}

/// Makes a configuration of options that have passed all checks.
pub(crate) fn config(settings: FlagSettings, parts: ParsedParts) -> Config {
    let from_file = settings.are_from_file;
    let without_effect = WITHOUT_EFFECT.iter().copied();
    let deprecated = DEPRECATED
        .iter()
        .filter(|(flag, _)| settings.is_given(flag));
    let warnings = ConfigWarnings {
        without_effect: without_effect
            .filter(|flag| settings.is_given(flag))
            .collect(),
        deprecated: deprecated.map(|&(_, sentence)| sentence).collect(),
    };
    // An operator who has closed etcd's gateway expects no other way to the keys by HTTP.
    let may_serve = |flag| settings.options.enable_grpc_gateway || settings.is_given(flag);
    let v2 = settings.options.enable_v2 && may_serve("enable-v2");
    let kv = settings.options.enable_kv && may_serve("enable-kv");
    let is_cors_given = settings.is_given("cors");
    let write_window_grows = !settings.is_given("max-inflight-write-bytes");
    let options = settings.options;
    let raft = raft(&options, from_file);
    let limits = limits(&options);
    let storage = storage(&options);
    let security = security::make(&options);
    let discovery = DiscoveryService::read(&options);
    Config {
        data_dir: PathBuf::from(&options.data_dir),
        wal_dir: (!options.wal_dir.is_empty()).then(|| PathBuf::from(&options.wal_dir)),
        name: options.name,
        listen: ListenConfig {
            peer_urls: options.listen_peer_urls,
            client_urls: options.listen_client_urls,
            client_http_urls: options.listen_client_http_urls,
            metrics_urls: options.listen_metrics_urls,
            reuse_port: options.socket_reuse_port,
            reuse_address: options.socket_reuse_address,
        },
        advertise_peer_urls: options.initial_advertise_peer_urls,
        advertise_client_urls: options.advertise_client_urls,
        cluster: ClusterConfig {
            initial: options.initial_cluster,
            srv: (!options.discovery_srv.is_empty()).then_some(Srv {
                domain: options.discovery_srv,
                name: options.discovery_srv_name,
            }),
            discovery,
            state: match options.initial_cluster_state.as_str() {
                "existing" => ClusterState::Existing,
                _ => ClusterState::New,
            },
            token: options.initial_cluster_token,
            strict_reconfig_check: options.strict_reconfig_check,
            force_new: options.force_new_cluster,
            learners_max: to_usize(options.max_learners.unsigned_abs()),
        },
        members_file: settings.members_file,
        raft,
        storage,
        prefix_quotas: parts.prefix_quotas,
        memory_quota_bytes: options.quota_memory_bytes,
        allows_network_file_system: options.unsafe_network_file_system,
        limits,
        compaction: CompactionConfig {
            auto: parts.auto_compaction,
            mode: options.auto_compaction_mode,
            batch_limit: usize::try_from(options.compaction_batch_limit)
                .ok()
                .filter(|limit| *limit > 0),
            sleep_interval: Some(options.compaction_sleep_interval.to_std())
                .filter(|interval| !interval.is_zero()),
        },
        backups: parts.backups,
        continuous_backup: parts.continuous_backup,
        checks: CorruptionCheckConfig {
            compactions: parts
                .gates
                .is_enabled(Gate::CompactHashCheck)
                .then(|| options.compact_hash_check_time.to_std()),
            newest: options
                .corrupt_check_time
                .is_positive()
                .then(|| options.corrupt_check_time.to_std()),
        },
        web: WebConfig {
            cors: options.cors,
            host_whitelist: options.host_whitelist,
            gateway: options.enable_grpc_gateway,
            profiles: options.enable_pprof,
            v2,
        },
        kv,
        is_cors_given,
        security,
        auth: AuthConfig {
            token: options.auth_token,
            token_ttl: Duration::from_secs(options.auth_token_ttl),
            bcrypt_cost: options.bcrypt_cost,
        },
        logging: parts.logging,
        audit_log: parts.audit_log,
        tracing: parts.tracing,
        extensive_metrics: options.metrics == "extensive",
        warning_apply_duration: options.warning_apply_duration.to_std(),
        warning_unary_request_duration: or_default(options.warning_unary_request_duration, 300),
        watch_progress_notify_interval: or_default(
            options.watch_progress_notify_interval,
            10 * 60 * 1000,
        )
        .max(WATCH_PROGRESS_MIN),
        cluster_level_max: u32::try_from(options.max_cluster_level)
            .ok()
            .filter(|level| *level > 0),
        cluster_version_max: Some(options.max_cluster_version.clone())
            .filter(|version| !version.is_empty()),
        write_window_grows,
        inflight_write_bytes_max: Some(options.max_inflight_write_bytes).filter(|bytes| *bytes > 0),
        index_checkpoint_bytes: Some(options.index_checkpoint_bytes).filter(|bytes| *bytes > 0),
        backend_compression: options.backend_compression,
        auto_defrag_delay: options
            .auto_defrag_delay
            .is_positive()
            .then(|| options.auto_defrag_delay.to_std()),
        downgrade_check_time: options
            .downgrade_check_time
            .is_positive()
            .then(|| options.downgrade_check_time.to_std()),
        gates: parts.gates,
        max_snapshots: options.max_snapshots,
        max_wals: options.max_wals,
        warnings,
    }
}

fn raft(options: &Options, from_file: bool) -> RaftConfig {
    // With a configuration file, etcd does not enforce the minimum.
    let timeout = |span: GoDuration| {
        if from_file {
            span.to_std()
        } else {
            span.max(RAFT_TIMEOUT_MIN).to_std()
        }
    };
    let ticks = options.election_timeout_ms / options.heartbeat_interval_ms;
    RaftConfig {
        heartbeat_interval: Duration::from_millis(options.heartbeat_interval_ms),
        election_ticks: u32::try_from(ticks).unwrap_or(u32::MAX),
        election_timeout: Duration::from_millis(options.election_timeout_ms),
        initial_election_tick_advance: options.initial_election_tick_advance,
        pre_vote: options.pre_vote,
        snapshot_count: if options.snapshot_count == 0 {
            10_000
        } else {
            options.snapshot_count
        },
        snapshot_catchup_entries: if options.snapshot_catchup_entries == 0 {
            5_000
        } else {
            options.snapshot_catchup_entries
        },
        read_timeout: timeout(options.raft_read_timeout),
        write_timeout: timeout(options.raft_write_timeout),
    }
}

fn storage(options: &Options) -> StorageConfig {
    let threshold = options.bootstrap_defrag_threshold_megabytes;
    StorageConfig {
        quota: Quota(options.quota_backend_bytes),
        wal_segments_max: (options.max_wals > 0).then_some(options.max_wals),
        no_fsync: options.unsafe_no_fsync,
        lock_memory: options.memory_mlock,
        bootstrap_defrag_threshold: (threshold > 0).then(|| threshold.saturating_mul(1 << 20)),
    }
}

/// Clients are not pinged more often.
///
/// Source: Go's gRPC library, which also knows no limit of streams with the value 0.
const KEEPALIVE_INTERVAL_MIN: Duration = Duration::from_secs(1);

fn limits(options: &Options) -> ClientLimits {
    // If one of the two is off, etcd uses the defaults of its gRPC library for both.
    let (interval, timeout) = (
        options.grpc_keepalive_interval,
        options.grpc_keepalive_timeout,
    );
    let both = interval.is_positive() && timeout.is_positive();
    ClientLimits {
        request_bytes_max: to_usize(options.max_request_bytes),
        txn_ops_max: to_usize(options.max_txn_ops),
        concurrent_streams_max: match options.max_concurrent_streams {
            0 => u32::MAX,
            max => max,
        },
        keepalive_min_time: or_default(options.grpc_keepalive_min_time, 5 * 60 * 1000),
        keepalive_interval: if both {
            interval.to_std().max(KEEPALIVE_INTERVAL_MIN)
        } else {
            Duration::from_secs(2 * 60 * 60)
        },
        keepalive_timeout: if both {
            timeout.to_std()
        } else {
            Duration::from_secs(20)
        },
    }
}

/// The duration, or the default if it is not positive.
fn or_default(span: GoDuration, default_millis: u64) -> Duration {
    if span.is_positive() {
        span.to_std()
    } else {
        Duration::from_millis(default_millis)
    }
}

fn to_usize(value: u64) -> usize {
    usize::try_from(value).unwrap_or(usize::MAX)
}
