//! Derives the settings of the parts of a member from the configuration.

use std::sync::Arc;
use std::time::Duration;

use ferrod_config::{Config, Gate, MemberUrl};
use ferrod_node::{MemberId, Severity};
use ferrod_peer::internal::ENTRY_BYTES_MAX;

use ferrod_engine::internal::{MemoryLimits, Quotas};
use ferrod_engine::{RequestLimits, flush_bytes_range};

/// The expiry of leases. If the feature gate is enabled, the remaining time of long leases is
/// recorded regularly.
pub(super) fn lease_expiry(config: &Config) -> ferrod_lease::ExpiryOptions {
    const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(5 * 60);
    let records = config.gates.is_enabled(Gate::LeaseCheckpoint);
    ferrod_lease::ExpiryOptions {
        retry: config.request_timeout(),
        checkpoint_interval: records.then_some(CHECKPOINT_INTERVAL),
        ..ferrod_lease::ExpiryOptions::default()
    }
}

/// The size of a buffer that would like to have `wanted` bytes, and gets at most this fraction of the
/// memory of the machine or its container.
fn within_memory(wanted: usize, share: u64) -> usize {
    let allowed = ferrod_env::process::memory_limit().map(|limit| limit / share);
    allowed.map_or(wanted, |allowed| allowed.min(wanted as u64) as usize)
}

/// The limits of the watch hub of each runtime. They share their recent events.
pub(in super::super) fn hub_limits() -> ferrod_watch::HubLimits {
    let limits = ferrod_watch::HubLimits::default();
    ferrod_watch::HubLimits {
        ring_bytes_max: within_memory(limits.ring_bytes_max, 64),
        ..limits
    }
}

/// The options of the key space.
pub(super) fn key_space(config: &Config) -> ferrod_mvcc::KeySpaceOptions {
    let options = ferrod_mvcc::KeySpaceOptions::default();
    let delete_rows_max = config.compaction.batch_limit;
    ferrod_mvcc::KeySpaceOptions {
        delete_rows_max: delete_rows_max.unwrap_or(options.delete_rows_max),
        flush_bytes: *flush_bytes_range(config.storage.quota.bytes()).start(),
        overlay_bytes_max: within_memory(options.overlay_bytes_max, 16),
        ..options
    }
}

/// The largest request that this member proposes. All others accept its entry.
fn request_bytes_max(config: &Config) -> usize {
    config.limits.request_bytes_max.min(ENTRY_BYTES_MAX)
}

pub(super) fn node_config(
    config: &Config,
    member: MemberId,
    boot_nonce: u64,
) -> ferrod_node::NodeConfig {
    ferrod_node::NodeConfig {
        election_ticks: config.raft.election_ticks,
        pre_vote: config.raft.pre_vote,
        proposal_wait_ticks: proposal_wait_ticks(config),
        // Also in a cluster that began empty: older directories do not record how they began.
        snapshot_for_empty_log: true,
        limits: node_limits(config),
        log: Some(Arc::new(|severity, line| match severity {
            Severity::Info => tracing::info!(target: "raft", "{line}"),
            Severity::Warning => tracing::warn!(target: "raft", "{line}"),
            Severity::Error => tracing::error!(target: "raft", "{line}"),
        })),
        // Different seeds, so that members that start together have different election timeouts.
        ..ferrod_node::NodeConfig::new(member, boot_nonce ^ member.0, boot_nonce)
    }
}

/// Only the member that receives a request judges its size, so a leader takes any forwarded one.
fn node_limits(config: &Config) -> ferrod_node::NodeLimits {
    let limits = ferrod_node::NodeLimits::default();
    let request = request_bytes_max(config) as u64;
    ferrod_node::NodeLimits {
        proposal_bytes_max: ENTRY_BYTES_MAX as u64,
        waiting_bytes_max: limits.waiting_bytes_max.max(2 * request),
        // A snapshot is sent at least twice as fast as the log grows, and the quota limits its
        // size.
        snapshot_catchup_bytes_max: match config.storage.quota.bytes() {
            Some(quota) => (quota / 2).max(limits.lagging_bytes_max),
            None => limits.snapshot_catchup_bytes_max,
        },
        uncommitted_bytes_max: (within_memory(limits.uncommitted_bytes_max as usize, 8) as u64)
            .max(2 * request),
        snapshot_catchup_entries: config.raft.snapshot_catchup_entries,
        ..limits
    }
}

/// The time that a proposal may wait in etcd: five seconds and two election timeouts.
fn proposal_wait_ticks(config: &Config) -> u32 {
    let wait = Duration::from_secs(5) + 2 * config.raft.election_timeout;
    let ticks = wait.as_millis() / config.raft.heartbeat_interval.as_millis().max(1);
    u32::try_from(ticks).unwrap_or(u32::MAX)
}

pub(super) fn limits(config: &Config) -> RequestLimits {
    RequestLimits {
        request_bytes_max: request_bytes_max(config),
        txn_ops_max: config.limits.txn_ops_max,
        quota_bytes: config.storage.quota.bytes(),
        quota_shown: config.storage.quota.reported(),
        request_timeout: config.request_timeout(),
        lease_ttl_min: config.lease_ttl_min().as_secs() as i64,
        strict_reconfig: config.cluster.strict_reconfig_check,
        learners_max: config.cluster.learners_max,
        revokes_first: config.gates.is_enabled(Gate::PriorityRequest),
    }
}

pub(super) fn quotas(config: &Config) -> Quotas {
    let memory = MemoryLimits::new(
        config.memory_quota_bytes,
        ferrod_env::process::memory_limit(),
    );
    Quotas::new(config.prefix_quotas.clone(), memory)
}

/// The URLs as strings, in the same order.
pub(in super::super) fn texts(urls: &[MemberUrl]) -> Vec<String> {
    urls.iter().map(|url| url.as_str().to_owned()).collect()
}
