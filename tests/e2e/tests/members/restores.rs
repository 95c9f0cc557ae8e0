//! A member that was left out of a restore with the same token.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use ferrod_harness::member_files::member_dir;
use ferrod_harness::programs::{restore, tool};
use ferrod_harness::{Cluster, Program, run_test};

use crate::{FERROCTL, FERROD};

const OLD: usize = 2;
const DOUBT: &str = "it may have the data from before a restore";

/// Three members that run, and the backup that they began with.
async fn restored(folder: &Path) -> Result<(Cluster, PathBuf)> {
    let source = Cluster::start(Program::new(*FERROD), &folder.join("source"), 1).await?;
    source.put(0, "key", "saved").await?;
    let (backup, endpoint) = (folder.join("backup.db"), source.setup(0).endpoint());
    tool(
        FERROCTL.as_ref(),
        &[
            "--endpoints",
            &endpoint,
            "snapshot",
            "save",
            &backup.to_string_lossy(),
        ],
    )?;
    let mut cluster = Cluster::new(Program::new(*FERROD), folder, 3)?;
    for member in cluster.members() {
        restore(FERROCTL.as_ref(), &backup, cluster.setup(member))?;
    }
    cluster.start_all().await?;
    Ok((cluster, backup))
}

async fn restore_and_start(cluster: &mut Cluster, backup: &Path, members: &[usize]) -> Result<()> {
    for member in members {
        let data_dir = cluster.setup(*member).data_dir();
        fs::rename(&data_dir, data_dir.with_extension("old"))?;
        restore(FERROCTL.as_ref(), backup, cluster.setup(*member))?;
        cluster.spawn(*member)?;
    }
    for member in members {
        cluster.wait_ready(*member).await?;
    }
    Ok(())
}

#[test]
fn an_old_member_with_the_same_origin_stops_no_restored_one() -> Result<()> {
    run_test(async |folder| {
        let (mut cluster, backup) = restored(folder).await?;
        cluster.put(OLD, "key", "an accident").await?;
        cluster.wait_in_step().await?;

        // It runs during their first start, and during a later one.
        cluster.kill(0)?;
        cluster.kill(1)?;
        restore_and_start(&mut cluster, &backup, &[0, 1]).await?;
        for member in 0..OLD {
            let words =
                format!("{DOUBT}; if so, restore or replace it. It says: the caller's disk");
            cluster.wait_for_log(member, &words).await?;
        }
        cluster.kill(0)?;
        cluster.restart(0).await?;

        // The way out that they name.
        cluster.kill(OLD)?;
        restore_and_start(&mut cluster, &backup, &[OLD]).await?;
        ensure!(cluster.get(OLD, "key").await? == Some("saved".into()));

        // Its old directory returns. It is the one that recovers, though it is restored too.
        cluster.kill(OLD)?;
        let data_dir = cluster.setup(OLD).data_dir();
        fs::remove_dir_all(&data_dir)?;
        fs::rename(data_dir.with_extension("old"), &data_dir)?;
        cluster.spawn(OLD)?;
        cluster.wait_end(OLD).await?;
        ensure!(member_dir(cluster.setup(OLD)).join("recovering").exists());
        ensure!(cluster.get(0, "key").await? == Some("saved".into()));
        cluster.put(1, "key", "later").await.map(drop)
    })
}

#[test]
fn one_witness_is_enough_against_a_restored_member_that_is_rolled_back() -> Result<()> {
    run_test(async |folder| {
        let (mut cluster, _) = restored(folder).await?;
        let boots = member_dir(cluster.setup(0)).join("boots");
        let first = fs::read(&boots)?;
        cluster.kill(1)?;
        cluster.kill(0)?;
        cluster.restart(0).await?;
        cluster.kill(0)?;
        fs::write(boots, first)?;
        cluster.spawn(0)?;
        cluster
            .wait_for_log(0, "recovers from its peers at its next start")
            .await
    })
}
