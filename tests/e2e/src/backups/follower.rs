//! Backups of a follower that is behind its leader.

use std::path::Path;

use anyhow::{Result, ensure};
use ferrod_harness::programs::tool;
use ferrod_harness::{Cluster, Faults, NetworkFaults, Setup, block_on};

use super::SnapshotStatus;

/// A follower on a slow link catches up first. One that is cut off sends what it has.
///
/// # Errors
/// If a backup fails, or lacks a write that the follower could have fetched.
pub fn of_a_follower_are_current(ferrod: &Path, ferroctl: &Path) -> Result<()> {
    block_on(async {
        let folder = tempfile::tempdir()?;
        let mut cluster = Cluster::new(ferrod, folder.path(), 3)?;
        let links = NetworkFaults::between(&mut cluster, "127.0.0.1", 0)?;
        cluster.start_all().await?;
        let leader = cluster.leader().await?;
        let follower = cluster.other_than(leader);
        cluster.wait_for_version(follower).await?;

        let slow = Faults {
            delay: 250..251,
            ..Faults::default()
        };
        links.set_towards(follower, &slow);
        let written = cluster.put(leader, "key", "value").await?;
        let saved = saved_revision(ferroctl, cluster.setup(follower))?;
        ensure!(saved == written, "saved revision {saved} of {written}");

        // All links, because the leader can also use the connections that the follower has opened.
        links.set_all(&Faults::blocked());
        let saved = saved_revision(ferroctl, cluster.setup(follower))?;
        ensure!(saved == written, "cut off, it saved {saved} of {written}");
        cluster
            .wait_for_log(follower, "may lack the latest writes")
            .await
    })
}

fn saved_revision(ferroctl: &Path, member: &Setup) -> Result<i64> {
    let file = member.data_dir().with_file_name("backup.db");
    let (file, endpoint) = (file.to_string_lossy(), member.endpoint());
    tool(
        ferroctl,
        &["--endpoints", &endpoint, "snapshot", "save", &file],
    )?;
    let status = tool(ferroctl, &["snapshot", "status", &file, "-w", "json"])?;
    Ok(serde_json::from_str::<SnapshotStatus>(&status)?.revision)
}
