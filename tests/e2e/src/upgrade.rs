//! Upgrades and rollbacks: the level of a cluster, and programs that meet data which are not theirs.

pub mod etcd;
pub mod levels;
pub mod newer_data;
mod rolling;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::disk::contents;
use ferrod_harness::{Cluster, PATIENCE, Setup};

pub use rolling::run;

/// The level of the cluster, as a member reports it.
async fn level(cluster: &Cluster, member: usize) -> Result<u32> {
    Ok(cluster
        .metric(member, "ferrod_server_cluster_level")
        .await? as u32)
}

/// Waits until all members have this level, also in their directories.
pub(crate) async fn wait_for_level(cluster: &Cluster, wanted: u32) -> Result<()> {
    for member in cluster.members() {
        // Earlier releases have the second name.
        let files =
            ["member/level", "member/snap"].map(|name| cluster.setup(member).data_dir().join(name));
        let reached = poll(PATIENCE, async || {
            let is_reached = level(cluster, member).await.ok()? == wanted;
            (is_reached && files.iter().any(|file| file.is_file()) == (wanted > 1)).then_some(())
        });
        let log = || {
            format!(
                "member {member} is not at level {wanted}\n{}",
                cluster.log_tail(8)
            )
        };
        reached.await.with_context(log)?;
    }
    Ok(())
}

/// Checks that a program ends with an error that has these words, and changes no file.
async fn stops_and_touches_nothing(setup: &Setup, words: &str) -> Result<()> {
    let (before, logged) = (contents(&setup.data_dir())?, setup.log().len());
    let process = setup.spawn()?;
    let ended = tokio::task::spawn_blocking(|| process.end()).await??;
    // The log is still being copied.
    let says = poll(PATIENCE, async || {
        setup.log()[logged..].contains(words).then_some(())
    });
    ensure!(
        !ended.success() && says.await.is_some(),
        "{ended}, without {words:?}\n{}",
        setup.log_tail(4)
    );
    let after = contents(&setup.data_dir())?;
    let paths = after.keys().chain(before.keys());
    let changed: Vec<_> = paths
        .filter(|path| before.get(*path) != after.get(*path))
        .collect();
    ensure!(changed.is_empty(), "it has changed {changed:?}");
    Ok(())
}
