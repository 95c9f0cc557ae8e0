//! `--backup-keep` removes old files, and nothing that a listed moment needs.

use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::member_files::files;
use ferrod_harness::s3::Condition;
use ferrod_harness::{PATIENCE, run_test};

use super::export::Export;
use super::health::files_of;
use super::{Programs, Storage, wait_for_metric, wait_shipped};

const KEPT: usize = 2;

/// A member writes a full backup each second, to the bucket and to `--backup-dir`.
///
/// # Errors
/// If files pile up in either, or a revision of the window cannot be exported.
pub fn every_listed_revision_is_restored(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?;
        let directory = folder.join("backups");
        let flags = [
            "--backup-interval=1s",
            &format!("--backup-keep={KEPT}"),
            &format!("--backup-dir={}", directory.display()),
        ];
        let mut cluster = programs.start(&bucket, folder, 1, &flags).await?;
        let first_log = files_of(&bucket, "log")?.remove(0);
        // Each round makes a log file. The window must leave the first ones behind.
        let (mut revision, mut rounds) = (1, 0);
        let start = "ferrod_backup_window_start_revision";
        while cluster.metric(0, start).await? <= 5.0 {
            rounds += 1;
            ensure!(rounds < 100, "the window does not move");
            for _ in 0..2 {
                revision = cluster.put(0, "key", (revision + 1).to_string()).await?;
            }
            wait_shipped(&cluster, revision).await?;
        }
        let written = "ferrod_backup_last_success_timestamp_seconds";
        wait_for_metric(&cluster, written, |time| time > 0.0).await?;
        let removed = poll(PATIENCE, async || (!first_log.exists()).then_some(()));
        removed.await.context("the first log file stays")?;
        cluster.stop(0).await?;

        let windows = bucket.windows().await?;
        let [window] = &windows[..] else {
            bail!("{windows:#?} instead of one window");
        };
        // There is one more if it was stopped between writing it and removing the oldest.
        let kept = KEPT..=KEPT + 1;
        ensure!(
            kept.contains(&window.full_backups) && window.last_revision == revision,
            "{window:#?}"
        );
        let full = files_of(&bucket, "full")?;
        ensure!(kept.contains(&full.len()), "{full:#?} are left");
        for revision in window.first_revision..=window.last_revision {
            let file = folder.join(format!("{revision}.db"));
            let to_revision = format!("--to-revision={revision}");
            bucket.export(&file, &[&to_revision]).await?;
            ensure!(last_revision(&file)? == revision);
        }
        (bucket.check_not_restorable(window.first_revision - 1)).await?;

        let beside = files(&directory, ".db")?;
        ensure!((1..=KEPT + 1).contains(&beside.len()), "{beside:?}");
        (beside.iter()).try_for_each(|file| last_revision(file).map(drop))
    })
}

/// The bucket denies deletions until the cluster is idle, so that no further full backup is due.
///
/// # Errors
/// If that is not reported, or the files and the error stay afterwards.
pub fn a_failed_removal_is_repeated(programs: Programs) -> Result<()> {
    const ERROR: &str = "ferrod_backup_error";
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?;
        let s3 = bucket.s3()?;
        s3.set(Condition::AppendOnly)?;
        let flags = ["--backup-interval=1s", "--backup-keep=1"];
        let cluster = programs.start(&bucket, folder, 1, &flags).await?;
        let revision = cluster.put(0, "key", "value").await?;
        let written = format!(r#""revision":{revision},"size""#);
        cluster.wait_for_log(0, &written).await?;
        wait_for_metric(&cluster, ERROR, |errors| errors > 0.0).await?;

        s3.set(Condition::Healthy)?;
        wait_for_metric(&cluster, ERROR, |errors| errors == 0.0).await?;
        let full = files_of(&bucket, "full")?.len();
        ensure!(full == 1, "{full} full backups are left");
        ensure!(bucket.verify(&[]).await? == revision);
        Ok(())
    })
}

/// The last revision of a snapshot, each of whose values must be its revision.
fn last_revision(file: &Path) -> Result<i64> {
    let history = Export::new(std::fs::read(file)?)?.history()?;
    for (revision, row) in (2..).zip(history.values()) {
        ensure!(
            row.mod_revision == revision && row.value == revision.to_string(),
            "{row:?} at revision {revision} of {}",
            file.display()
        );
    }
    Ok(1 + history.len() as i64)
}
