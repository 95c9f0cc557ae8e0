//! `ferroctl cluster init` founds a cluster only where none can exist.

use std::fs;

use anyhow::{Context, Result};
use ferrod_harness::clock::poll_slowly;
use ferrod_harness::programs::output;
use ferrod_harness::{Cluster, PATIENCE, Program, member_files, run_test};

use super::testbed::{BRIEFLY, THREE, all_wait, refused, stays, three_listed, under_load, waits};

/// It needs all listed processes, with one file. Three commands at once found one cluster, and a
/// later one changes nothing.
pub(super) fn init_needs_all() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = three_listed(Program::ferrod()?, folder)?;
        (0..2).try_for_each(|member| cluster.spawn(member))?;
        all_wait(&cluster).await?;
        refused(cluster.cluster_command(0, &["init", BRIEFLY])?, &["m3"]).await?;
        fs::write(
            cluster.setup(2).members_file(),
            cluster.members_file(1, 0..3),
        )?;
        cluster.spawn(2)?;
        waits(cluster.setup(2)).await?;
        refused(cluster.cluster_command(0, &["init", BRIEFLY])?, &["file"]).await?;
        waits(cluster.setup(0)).await?;

        cluster.list_voters(3)?;
        let init = async |cluster: &Cluster, member| {
            output(cluster.cluster_command(member, &["init"])?).await
        };
        tokio::try_join!(init(&cluster, 0), init(&cluster, 1), init(&cluster, 2))?;
        let before = cluster.wait_for_members(THREE, &[]).await?;
        let scenario = async |cluster: &mut Cluster| {
            init(cluster, 1).await?;
            stays(cluster, &before).await
        };
        under_load(&mut cluster, scenario).await.map(drop)
    })
}

/// Backups of any member are a sign of a lost cluster, and so is a directory that cannot be read.
pub(super) fn init_sees_backups() -> Result<()> {
    run_test(async |folder| {
        let backups = folder.join("backups");
        let flag = format!("--backup-dir={}", backups.display());
        let program = Program::ferrod()?.flag(&flag).flag("--backup-interval=1s");
        let earlier = Cluster::start(program, &folder.join("earlier"), 1).await?;
        earlier.put(0, "key", "value").await?;
        let saved = poll_slowly(PATIENCE, async || {
            member_files::files(&backups, "db").ok()?.pop()
        });
        saved.await.context("no backup is written")?;
        drop(earlier);

        let mut cluster = three_listed(Program::ferrod()?, folder)?;
        cluster.configure_one(2, |setup| setup.flag(&flag));
        (0..3).try_for_each(|member| cluster.spawn(member))?;
        refused(
            cluster.cluster_command(0, &["init"])?,
            &["--ignore-backups"],
        )
        .await?;
        let away = folder.join("away");
        fs::write(&away, "a file where the directory should be")?;
        member_files::swap(&backups, &away)?;
        refused(
            cluster.cluster_command(0, &["init", BRIEFLY])?,
            &["backups"],
        )
        .await?;
        waits(cluster.setup(0)).await?;
        member_files::swap(&backups, &away)?;
        output(cluster.cluster_command(0, &["init", "--ignore-backups"])?).await?;
        cluster.wait_for_members(THREE, &[]).await.map(drop)
    })
}
