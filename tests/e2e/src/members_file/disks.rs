//! Disks that are lost, and that return.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use ferrod_harness::{Cluster, Program, Setup, binaries, run_test};

use super::testbed::{THREE, all_wait, check_set_aside, on_three, refused, stays, under_load};
use crate::continuous_backup::bucket::Bucket;
use crate::continuous_backup::{Storage, wait_for_metric, wait_shipped};

/// The founder votes again under a new ID. Then its old disk returns, and is set aside.
pub(super) fn lost_disk() -> Result<()> {
    on_three(async |cluster, _| lose_and_return(cluster, &[cluster.setup(0).data_dir()]).await)
}

/// The same with the log on a disk of its own.
pub(super) fn separate_log() -> Result<()> {
    with_separate_logs(async |cluster| {
        let disks = [cluster.setup(0).data_dir(), log_disk(cluster.setup(0))];
        lose_and_return(cluster, &disks).await
    })
}

/// The disk of the log is late on one member, and that of the database on another. Both wait for it.
pub(super) fn one_of_two_disks() -> Result<()> {
    with_separate_logs(async |cluster| {
        let before = cluster.membership(0).await?;
        cluster.move_leader(0).await?;
        for (member, disk) in [
            (1, log_disk(cluster.setup(1))),
            (2, cluster.setup(2).data_dir()),
        ] {
            cluster.kill(member)?;
            unmount(&disk)?;
            cluster.spawn(member)?;
            stays(cluster, &before).await?;
            mount(&disk)?;
            ensure!(cluster.wait_for_members(THREE, &[]).await? == before);
        }
        Ok(())
    })
}

/// All members wait, and are the same cluster once their disks are back.
pub(super) fn all_unmounted() -> Result<()> {
    on_three(async |cluster, _| {
        let before = cluster.membership(0).await?;
        let restart_after = |cluster: &mut Cluster, change: fn(&Path) -> Result<()>| {
            cluster.kill_all()?;
            (0..3).try_for_each(|member| {
                change(&cluster.setup(member).data_dir())?;
                cluster.spawn(member)
            })
        };
        restart_after(cluster, unmount)?;
        all_wait(cluster).await?;
        restart_after(cluster, mount)?;
        ensure!(
            cluster.wait_for_members(THREE, &[]).await? == before,
            "members were replaced"
        );
        Ok(())
    })
}

/// All members wait, and `init` points to the bucket. A restore under one waiting process starts it,
/// and the others join.
pub(super) fn all_lost() -> Result<()> {
    run_test(async |folder| {
        let bucket = Bucket::new(Storage::S3, folder, &binaries::ferroctl()?)?;
        let mut cluster = Cluster::new(bucket.program(Program::ferrod()?), folder, 3)?;
        cluster.init(3, &[]).await?;
        let written = under_load(&mut cluster, async |_| Ok(())).await?;
        wait_shipped(&cluster, cluster.put(0, "last", "put").await?).await?;
        (0..3).try_for_each(|member| cluster.wipe(member))?;
        (0..3).try_for_each(|member| cluster.spawn(member))?;
        refused(
            cluster.cluster_command(0, &["init"])?,
            &["--ignore-backups"],
        )
        .await?;
        all_wait(&cluster).await?;
        let alone = cluster.setup(1).clone().others(Vec::new());
        bucket
            .restore(&alone, &["--initial-cluster-token=unused"])
            .await?;
        cluster.wait_for_members(THREE, &[]).await?;
        wait_shipped(&cluster, cluster.put(0, "next", "put").await?).await?;
        cluster.verify(&written).await
    })
}

async fn lose_and_return(cluster: &mut Cluster, disks: &[PathBuf]) -> Result<()> {
    let mut ids = vec![cluster.id(0).await?];
    for change in [unmount, mount] {
        cluster.kill(0)?;
        disks.iter().try_for_each(|disk| change(disk))?;
        cluster.spawn(0)?;
        let id = cluster.wait_for_members(THREE, &[]).await?.voters[&0];
        ensure!(!ids.contains(&id), "{id:x} has had two disks");
        ids.push(id);
    }
    wait_for_metric(cluster, "ferrod_autopilot_recent_replacements", |count| {
        count >= 1.0
    })
    .await?;
    disks.iter().try_for_each(|disk| check_set_aside(disk, 1))
}

fn with_separate_logs(scenario: impl AsyncFnOnce(&mut Cluster) -> Result<()>) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::new(Program::ferrod()?, folder, 3)?;
        cluster.configure(|_, setup| {
            let flag = format!("--wal-dir={}", log_disk(&setup).display());
            setup.flag(flag)
        });
        cluster.init(3, &[]).await?;
        under_load(&mut cluster, scenario).await.map(drop)
    })
}

fn log_disk(setup: &Setup) -> PathBuf {
    setup.data_dir().with_file_name("log-disk")
}

/// Leaves an empty mount point.
fn unmount(disk: &Path) -> Result<()> {
    fs::rename(disk, disk.with_extension("unmounted"))?;
    Ok(fs::create_dir(disk)?)
}

fn mount(disk: &Path) -> Result<()> {
    fs::remove_dir_all(disk)?;
    Ok(fs::rename(disk.with_extension("unmounted"), disk)?)
}
