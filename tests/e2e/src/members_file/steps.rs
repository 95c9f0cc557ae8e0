//! The leader's steps: spares, scaling, and who leads.

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll_slowly;
use ferrod_harness::{Cluster, PATIENCE, Program};

use super::testbed::{THREE, check_set_aside, on_three, stays, wait_blocked};
use crate::life_cycle::{Mode, replay_in};

const REPLACE_SOON: &str = "replace-after: 3s\n";
const FIVE: &[usize] = &[0, 1, 2, 3, 4];

/// A dead voter stays until there is a spare. It then returns as the spare.
pub(super) fn dead_voter() -> Result<()> {
    on_three(async |cluster, _| {
        let before = cluster.membership(0).await?;
        cluster.distribute(&(cluster.members_file(3, 0..4) + REPLACE_SOON))?;
        cluster.kill(2)?;
        stays(cluster, &before).await?;
        cluster.spawn(3)?;
        cluster.wait_for_members(&[0, 1, 3], &[]).await?;
        cluster.spawn(2)?;
        let after = cluster.wait_for_members(&[0, 1, 3], &[2]).await?;
        stays(cluster, &after).await?;
        check_set_aside(&cluster.setup(2).data_dir(), 1)
    })
}

/// With `replace-after: 0` a spare takes over only when the dead voter leaves the file.
pub(super) fn never_replace() -> Result<()> {
    on_three(async |cluster, _| {
        let never = "replace-after: 0\n";
        cluster.distribute(&(cluster.members_file(3, 0..4) + never))?;
        cluster.spawn(3)?;
        let before = cluster.wait_for_members(THREE, &[3]).await?;
        cluster.kill(2)?;
        stays(cluster, &before).await?;
        cluster.distribute(&(cluster.members_file(3, [0, 1, 3]) + never))?;
        cluster.wait_for_members(&[0, 1, 3], &[]).await.map(drop)
    })
}

/// 3 → 5 → 3 → 5 with all volumes kept. Of those that leave, one leads and one is already off.
pub(super) fn scaling() -> Result<()> {
    on_three(async |cluster, _| {
        let grow = async |cluster: &mut Cluster| {
            cluster.list_voters(5)?;
            (3..5).try_for_each(|member| cluster.spawn(member))?;
            cluster.wait_for_members(FIVE, &[]).await
        };
        grow(cluster).await?;
        cluster.move_leader(3).await?;
        cluster.kill(4)?;
        cluster.list_voters(3)?;
        cluster.wait_for_members(THREE, &[]).await?;
        cluster.kill(3)?;
        grow(cluster).await?;
        (3..5).try_for_each(|member| check_set_aside(&cluster.setup(member).data_dir(), 1))
    })
}

pub(super) fn paused() -> Result<()> {
    on_three(async |cluster, _| {
        let before = cluster.membership(0).await?;
        cluster.distribute(&(cluster.members_file(3, 0..4) + "paused: true\n"))?;
        cluster.spawn(3)?;
        cluster.wipe(2)?;
        cluster.spawn(2)?;
        wait_blocked(cluster).await?;
        stays(cluster, &before).await?;
        cluster.list_voters(3)?;
        cluster.wait_for_members(THREE, &[]).await.map(drop)
    })
}

/// A member in `avoid-leader` is elected if it alone has the newest log, and then hands over.
pub(super) fn tie_breaker() -> Result<()> {
    on_three(async |cluster, _| {
        cluster.move_leader(2).await?;
        cluster.distribute(&(cluster.members_file(3, 0..3) + "avoid-leader: [m3]\n"))?;
        let handed_over = async |cluster: &Cluster| {
            let other = poll_slowly(PATIENCE, async || {
                cluster.leader().await.ok().filter(|leader| *leader != 2)
            });
            other.await.context("m3 goes on leading")
        };
        let leader = handed_over(cluster).await?;
        let behind = 1 - leader;
        cluster.kill(behind)?;
        cluster.put(leader, "newest", "entry").await?;
        cluster.kill(leader)?;
        cluster.restart(behind).await?;
        handed_over(cluster).await?;
        ensure!(
            cluster.get(behind, "newest").await?.is_some(),
            "the newest entry is lost"
        );
        Ok(())
    })
}

/// Each leader dies after one step of a replacement, an addition and a removal.
pub(super) fn dying_leaders() -> Result<()> {
    replay_in(
        &Program::ferrod()?,
        Mode::MembersFile,
        "replace:1,add-voter:1,remove:1",
    )
}

/// With peer certificates, passwords and a continuous backup: a replacement, a recovery, and a restore.
pub(super) fn all_features() -> Result<()> {
    let steps = "auth-on:0,bucket-on:0,replace:0,force-new-cluster:1,add-voter:0,verify-bucket:0,restore-from-bucket:2";
    replay_in(&Program::ferrod()?, Mode::MembersFile, steps)
}
