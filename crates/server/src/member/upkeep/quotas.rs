//! Learns how much memory the other members have, and shows how full the quotas are.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ferrod_engine::Engine;
use ferrod_engine::internal::MemoryLimits;
use ferrod_node::MemberId;
use ferrod_requests::PeerKind;

use crate::dashboard;

const INTERVAL: Duration = Duration::from_secs(1);
const PEER_TIMEOUT: Duration = Duration::from_secs(5);
const WARNING_INTERVAL: Duration = Duration::from_secs(600);

/// Keeps the quota of memory at that of a quorum. Never returns.
pub(super) async fn follow_members(engine: Arc<Engine>) {
    let memory = &engine.quotas().memory;
    // Limits change only with a restart, so a member is asked once for each connection.
    let mut known: BTreeMap<MemberId, (Duration, MemoryLimits)> = BTreeMap::new();
    loop {
        ferrod_env::beat::wait(INTERVAL).await;
        let cluster = engine.cluster.load();
        let voters = cluster
            .members
            .present
            .values()
            .filter(|member| !member.is_learner);
        let voters: Vec<_> = voters.map(|member| MemberId(member.id)).collect();
        known.retain(|id, _| voters.contains(id));
        let mut running = Vec::new();
        for &id in &voters {
            if id == engine.member {
                running.push(memory.own());
            } else if let Some(since) = engine.peers.active_since(id) {
                if known.get(&id).is_none_or(|(asked, _)| *asked != since)
                    && let Some(limits) = limits_of(&engine, id).await
                {
                    known.insert(id, (since, limits));
                }
                running.push(known.get(&id).map_or(memory.own(), |(_, limits)| *limits));
            }
        }
        memory.follow_quorum(&running, voters.len());
    }
}

/// An etcd or an older release is taken to be like this member. `None` if there is no answer.
async fn limits_of(engine: &Engine, id: MemberId) -> Option<MemoryLimits> {
    let own = engine.quotas().memory.own();
    if engine.peers.kind(id)? == PeerKind::Etcd {
        return Some(own);
    }
    let client = engine.peers.with_own_connection(PEER_TIMEOUT);
    let report = dashboard::request_report(&*client, id, u64::MAX).await?;
    Some(dashboard::memory_limits_in(&report).unwrap_or(own))
}

/// Keeps the metrics of the quotas, and warns when the memory runs short. Never returns.
pub(super) async fn show_usage(engine: Arc<Engine>) {
    let (memory, metrics) = (&engine.quotas().memory, &engine.metrics.quota);
    let own = memory.own();
    metrics
        .memory_bytes
        .set(own.quota().unwrap_or(0).cast_signed());
    let mut next_warning = Duration::ZERO;
    loop {
        memory.count_leases(engine.leases.read().len());
        let used = memory.used_bytes(&engine.views.load());
        metrics.memory_used_bytes.set(used.cast_signed());
        if used >= own.quota_bytes / 5 * 4 && engine.clock.now() >= next_warning {
            next_warning = engine.clock.now() + WARNING_INTERVAL;
            tracing::warn!(
                "used-bytes" = used,
                "quota-memory-bytes" = own.quota_bytes,
                "the keys are near the memory quota of this member; see ferroctl usage"
            );
        }
        if engine.quotas().rules.rules().next().is_some() {
            let engine = engine.clone();
            // It only fails when the member stops.
            let _stopped = tokio::task::spawn_blocking(move || show_prefixes(&engine)).await;
        }
        ferrod_env::beat::wait(INTERVAL).await;
    }
}

fn show_prefixes(engine: &Engine) {
    engine.quotas().survey(&engine.views.load());
    let ratios = &engine.metrics.quota.prefix_used_ratio;
    for fill in engine.quotas().fullest() {
        let ratio = fill.used_bytes as f64 / fill.rule.bytes() as f64;
        ratios.with_label_values(&[fill.rule.pattern()]).set(ratio);
    }
}
