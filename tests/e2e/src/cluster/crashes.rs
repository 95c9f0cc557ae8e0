//! Kills one member after the other at its failpoints, while the others continue.

use anyhow::Result;
use ferrod_harness::clock::poll;
use ferrod_harness::{Cluster, PATIENCE};

/// Failpoints that each write reaches, on all members.
const OF_ALL: [&str; 15] = [
    "walBeforeWrite",
    "walAfterWrite",
    "walBeforeSync",
    "walAfterSync",
    "walBeforeMark",
    "raftBeforeSave",
    "raftAfterSave",
    "raftBeforeAdvance",
    "raftBeforeApply",
    "raftAfterApply",
    "beforeApplyOneEntryNormal",
    "afterApplyOneEntryNormal",
    "applyBeforePublish",
    "applyBeforeAnswer",
    "raftBeforeReadAnswer",
];

/// Crashes the leader and a follower at each failpoint, and starts them again.
pub(super) async fn bring(cluster: &mut Cluster) -> Result<()> {
    for name in OF_ALL {
        let leader = cluster.leader().await?;
        for member in [leader, cluster.other_than(leader)] {
            die(cluster, member, name).await?;
        }
    }
    let leader = cluster.leader().await?;
    die(cluster, leader, "raftBeforeLeaderSend").await?;
    let follower = cluster.follower().await?;
    die(cluster, follower, "raftBeforeFollowerSend").await
}

async fn die(cluster: &mut Cluster, member: usize, name: &str) -> Result<()> {
    // The member may crash before it has responded. Only the crash matters.
    let _answered = cluster.setup(member).set_failpoint(name, "panic").await;
    let died = poll(PATIENCE, async || {
        (!cluster.is_running(member)).then_some(())
    })
    .await;
    anyhow::ensure!(died.is_some(), "member {member} never came to {name}");
    cluster.kill(member)?;
    cluster.restart(member).await?;
    cluster.wait_writable().await
}
