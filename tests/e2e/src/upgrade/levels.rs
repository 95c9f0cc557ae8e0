//! How the level of a cluster rises.

use std::path::Path;

use anyhow::{Result, ensure};
use ferrod_harness::HOLD;
use ferrod_harness::{Cluster, Program, run_test};
use ferrod_store::ClusterLevel;

use super::{level, wait_for_level};

/// One member's flag holds the level, also while that member is down. Without the flag it rises on
/// all members, reaches a new one, and never falls.
///
/// # Errors
/// If the level rises too early, or not at all.
pub fn rises_when_all_agree(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let program = Program::new(binary).flag("--strict-reconfig-check=false");
        let mut cluster = Cluster::new(program, folder, 3)?;
        cluster.configure(|member, setup| if member == 2 { setup.flag(HOLD) } else { setup });
        cluster.start_all().await?;
        cluster
            .wait_for_log(cluster.leader().await?, "the cluster level stays")
            .await?;
        cluster.stop(2).await?;
        // The next leader does not know what the third member would say.
        for member in [0, 1] {
            cluster.stop(member).await?;
        }
        for member in [0, 1] {
            cluster.spawn(member)?;
        }
        for member in [0, 1] {
            cluster.wait_ready(member).await?;
        }
        cluster.put(0, "key", "value").await?;
        ensure!(
            level(&cluster, 0).await? == 1,
            "it rose without the third member"
        );

        cluster.configure(|_, setup| setup.flag("--max-cluster-level=0"));
        cluster.restart(2).await?;
        wait_for_level(&cluster, ClusterLevel::SUPPORTED.0).await?;

        cluster.add(0, true).await?;
        cluster.restart(3).await?;
        cluster.kill_all()?;
        cluster.configure(|_, setup| setup.flag(HOLD));
        cluster.start_all().await?;
        wait_for_level(&cluster, ClusterLevel::SUPPORTED.0).await?;
        cluster
            .wait_for_log(0, "already above --max-cluster-level")
            .await
    })
}
