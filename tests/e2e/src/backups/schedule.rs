//! Backups that the members write by themselves.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::{Cluster, PATIENCE, Program, block_on};

use super::read::{check_file, files};

const KEPT: usize = 3;

/// One member writes the backups of a cluster, also after the leader has been killed.
///
/// # Errors
/// When a backup is missing or damaged, or too many are kept.
pub fn written_by_the_leader(binary: &Path) -> Result<()> {
    block_on(async {
        let folder = tempfile::tempdir()?;
        let dir = folder.path().join("backups");
        let program = Program::new(binary)
            .flag(format!("--backup-dir={}", dir.display()))
            .flag("--backup-interval=1s")
            .flag(format!("--backup-keep={KEPT}"));
        let mut cluster = Cluster::start(program, folder.path(), 3).await?;
        newer_than(&dir, "").await?;
        let leader = cluster.leader().await?;
        cluster.kill(leader)?;
        let mut newest = files(&dir)?.pop().unwrap_or_default();
        // Enough backups that those of the killed leader are removed.
        for _ in 0..=KEPT {
            newest = newer_than(&dir, &newest).await?;
        }
        cluster.restart(leader).await?;
        let is_tidy = async || {
            let names = std::fs::read_dir(&dir).ok()?;
            (names.count() == KEPT).then_some(())
        };
        let tidy = poll(PATIENCE, is_tidy).await;
        tidy.with_context(|| format!("{:?} are left", files(&dir)))?;
        for member in cluster.members() {
            cluster.stop(member).await?;
        }
        // There is one more if the leader was stopped between writing it and removing the oldest.
        let left = files(&dir)?;
        ensure!((KEPT..=KEPT + 1).contains(&left.len()), "{left:?}");
        left.iter().try_for_each(|name| check_file(&dir.join(name)))
    })
}

/// Waits for a backup with a greater name, and checks it.
async fn newer_than(dir: &Path, name: &str) -> Result<String> {
    let newer = poll(PATIENCE, async || {
        let newest = files(dir).ok()?.pop()?;
        (newest.as_str() > name).then_some(newest)
    });
    let newer = newer.await.context("there is no new backup")?;
    check_file(&dir.join(&newer))?;
    Ok(newer)
}

/// If the directory for backups cannot be used, the member continues to serve, and logs the reason.
/// It writes backups as soon as it can.
///
/// # Errors
/// When it stops, is silent, or does not recover.
pub fn failures_do_not_stop_the_member(binary: &Path) -> Result<()> {
    const FAILURES: &str = "ferrod_backup_failures_total";
    const LAST: &str = "ferrod_backup_last_success_timestamp_seconds";
    const SIZE: &str = "ferrod_backup_last_size_bytes";
    block_on(async {
        let folder = tempfile::tempdir()?;
        let blocked = folder.path().join("mount");
        std::fs::write(&blocked, b"a file where a directory should be")?;
        let dir = blocked.join("backups");
        let program = Program::new(binary)
            .flag(format!("--backup-dir={}", dir.display()))
            .flag("--backup-interval=1s");
        let mut cluster = Cluster::start(program, folder.path(), 1).await?;
        let has_failed = async || (cluster.metric(0, FAILURES).await.ok()? > 0.0).then_some(());
        let failed = poll(PATIENCE, has_failed).await;
        failed.context("no failure is counted")?;
        ensure!(cluster.metric(0, LAST).await? == 0.0);
        let log = cluster.setup(0).log();
        let mut lines = log.lines();
        let line = lines.find(|line| line.contains("failed to write a backup"));
        let line = line.context("the failure is not in the log")?;
        ensure!(
            line.contains(r#""level":"error""#) && line.contains("Not a directory"),
            "{line}"
        );
        cluster.put(0, "key", "value").await?;

        std::fs::remove_file(&blocked)?;
        newer_than(&dir, "").await?;
        let is_counted = async || {
            let newest = files(&dir).ok()?.pop()?;
            let bytes = std::fs::metadata(dir.join(newest)).ok()?.len();
            let size = cluster.metric(0, SIZE).await.ok()?;
            let last = cluster.metric(0, LAST).await.ok()?;
            (size == bytes as f64 && last > 0.0).then_some(())
        };
        let counted = poll(PATIENCE, is_counted).await;
        counted.context("the metrics do not tell of the backup")?;
        cluster.stop(0).await?;
        Ok(())
    })
}
