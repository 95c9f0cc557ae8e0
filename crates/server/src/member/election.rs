//! Shortens the first election timeout after a start, and notices when no leader comes of it.
//!
//! The timeout gives a member the time to hear of an existing leader. If it is connected to other
//! members, this takes only a heartbeat or two, so it can skip most of the first timeout.

use std::sync::Arc;
use std::time::Duration;

use ferrod_config::RaftConfig;
use ferrod_gotext::GoDuration;
use ferrod_peer::PeerDirectory;

use ferrod_engine::Engine;

/// Interval of checking the connections.
const LOOK_PAUSE: Duration = Duration::from_millis(50);

/// Skips most of the first election timeout as soon as this member is connected to two others. If
/// that takes too long, nothing is skipped.
pub(super) async fn hasten_first(
    engine: Arc<Engine>,
    directory: Arc<PeerDirectory>,
    raft: RaftConfig,
    members_count: usize,
) {
    if members_count == 1 {
        let ticks = raft.election_ticks.saturating_sub(1);
        tracing::info!(
            "local-member-id" = %engine.member,
            "forward-ticks" = ticks,
            "forward-duration" = %span(&raft, ticks),
            "election-ticks" = raft.election_ticks,
            "election-timeout" = %span(&raft, raft.election_ticks),
            "started as single-node; fast-forwarding election ticks"
        );
        // The only voter starts an election immediately.
        return;
    }
    if !raft.initial_election_tick_advance {
        tracing::info!(
            "election-ticks" = raft.election_ticks,
            "skipping initial election tick advance"
        );
        return;
    }
    tracing::info!(
        "election-ticks" = raft.election_ticks,
        "starting initial election tick advance"
    );
    let connected = tokio::time::timeout(raft.read_timeout, two_peers(&directory)).await;
    let Ok(active) = connected else { return };
    let ticks = raft.election_ticks.saturating_sub(2);
    tracing::info!(
        "local-member-id" = %engine.member,
        "forward-ticks" = ticks,
        "forward-duration" = %span(&raft, ticks),
        "election-ticks" = raft.election_ticks,
        "election-timeout" = %span(&raft, raft.election_ticks),
        "active-remote-members" = active,
        "initialized peer connections; fast-forwarding election ticks"
    );
    engine.node.skip_ticks(ticks);
}

/// Waits until this member has had time to start, and has no leader or a full disk.
pub(super) async fn overdue(engine: &Engine) {
    tokio::time::sleep(2 * engine.election_timeout).await;
    while engine.node.status().soft.leader.known().is_some() && !engine.is_disk_full() {
        tokio::time::sleep(engine.heartbeat_interval).await;
    }
}

/// Waits until at least two peers are connected, and returns their number.
async fn two_peers(directory: &PeerDirectory) -> usize {
    loop {
        let peers = directory.all();
        let active = peers.iter().filter(|peer| peer.active_since().is_some());
        let count = active.count();
        if count > 1 {
            return count;
        }
        tokio::time::sleep(LOOK_PAUSE).await;
    }
}

fn span(raft: &RaftConfig, ticks: u32) -> GoDuration {
    GoDuration::from(raft.heartbeat_interval * ticks)
}
