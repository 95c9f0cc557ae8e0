//! What the metrics call restorable can be restored, whatever happens to files and keys.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::member_files::files;
use ferrod_harness::programs::output;
use ferrod_harness::s3::Condition;
use ferrod_harness::{Cluster, PATIENCE, Program, run_test};

use super::bucket::{Bucket, KEY, reported_revision};
use super::{Programs, Storage, put_noise, settle, wait_for_metric, wait_shipped};

const OFTEN: &str = "--backup-check-interval=1s";
const DEFECTS: &str = "ferrod_backup_defects_total";
const ERROR: &str = "ferrod_backup_error";
const START: &str = "ferrod_backup_window_start_revision";
const END: &str = "ferrod_backup_window_end_revision";

/// What happens to a file.
#[derive(Debug, Clone, Copy)]
pub enum Damage {
    /// It is gone.
    Removed,
    /// It has no bytes.
    Emptied,
    /// It has its length, and a wrong byte near its end.
    Flipped,
}

impl Damage {
    fn strike(self, file: &Path) -> Result<()> {
        let mut bytes = fs::read(file)?;
        match self {
            Damage::Removed => return Ok(fs::remove_file(file)?),
            Damage::Emptied => bytes.clear(),
            Damage::Flipped => *bytes.iter_mut().nth_back(1).context("it is empty")? ^= 1,
        }
        Ok(fs::write(file, bytes)?)
    }
}

/// The files in all folders `full` or `log`, by their names.
pub(super) fn files_of(bucket: &Bucket, kind: &str) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for cluster in files(&bucket.s3()?.directory(), "")? {
        let folders = files(&cluster, "")?.into_iter().map(|path| path.join(kind));
        for folder in folders.filter(|folder| folder.is_dir()) {
            found.extend(files(&folder, "")?);
        }
    }
    found.sort_by(|a, b| a.file_name().cmp(&b.file_name()));
    Ok(found)
}

/// Waits for the report and the repair of one defect, and restores both ways.
async fn check_repair(cluster: &Cluster, bucket: &Bucket, revision: i64) -> Result<()> {
    wait_for_metric(cluster, DEFECTS, |count| count > 0.0).await?;
    cluster.wait_for_log(0, r#""generation":2"#).await?;
    wait_shipped(cluster, revision).await?;
    wait_for_metric(cluster, ERROR, |errors| errors == 0.0).await?;
    ensure!(bucket.verify(&[]).await? == revision);
    ensure!(
        bucket
            .verify(&[&format!("--to-revision={revision}")])
            .await?
            == revision
    );
    ensure!(cluster.metric(0, DEFECTS).await? == 1.0);
    Ok(())
}

/// A file of an idle cluster is damaged: one in the folder `kind`, with so many after it.
///
/// # Errors
/// If that is not reported and mended.
pub fn an_idle_cluster_mends(
    programs: Programs,
    kind: &str,
    later: usize,
    damage: Damage,
) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?;
        let flags = [OFTEN, "--backup-max-lag=500ms"];
        let cluster = programs.start(&bucket, folder, 1, &flags).await?;
        settle(&cluster).await?;
        let (revision, _) = settle(&cluster).await?;
        let file = files_of(&bucket, kind)?.into_iter().nth_back(later);
        damage.strike(&file.context("too few files")?)?;
        check_repair(&cluster, &bucket, revision).await
    })
}

/// The end of a large full backup is damaged while no member runs.
///
/// # Errors
/// If the next leader builds on it.
pub fn a_new_leader_reads_all_of_its_base(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?;
        let mut cluster = programs.start(&bucket, folder, 1, &[]).await?;
        let revision = put_noise(&cluster, 4, 256 << 10).await?;
        output(programs.backup_now(&cluster, 0)).await?;
        cluster.stop(0).await?;
        Damage::Flipped.strike(&files_of(&bucket, "full")?[1])?;
        cluster.restart(0).await?;
        check_repair(&cluster, &bucket, revision).await
    })
}

/// A rule of the bucket expires the oldest full backup.
///
/// # Errors
/// If the window stays as it was, or shrinks without a report.
pub fn an_expired_full_backup_shortens_the_window(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?;
        let cluster = programs.start(&bucket, folder, 1, &[OFTEN]).await?;
        let revision = cluster.put(0, "key", "value").await?;
        output(programs.backup_now(&cluster, 0)).await?;
        Damage::Removed.strike(&files_of(&bucket, "full")?[0])?;
        wait_for_metric(&cluster, START, |start| start == revision as f64).await?;
        wait_for_metric(&cluster, DEFECTS, |count| count == 1.0).await
    })
}

/// A member restarts with a shorter interval. Retention then removes new files before old ones.
///
/// # Errors
/// If the old moments are lost, or the hole after them counts as damage.
pub fn a_shorter_interval_keeps_the_past(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?;
        let mut cluster = programs
            .start(&bucket, folder, 1, &[OFTEN, "--backup-keep=2"])
            .await?;
        let (early, _) = settle(&cluster).await?;
        cluster.stop(0).await?;
        cluster.configure(|_, setup| setup.flag("--backup-interval=1s"));
        cluster.restart(0).await?;
        let moved = poll(PATIENCE, async || {
            settle(&cluster).await.ok()?;
            let start = cluster.metric(0, START).await.ok()?;
            (start > early as f64 + 1.0).then_some(())
        });
        moved.await.context("the window does not move")?;
        cluster.wait_for_log(0, "removed old files").await?;
        output(programs.backup_now(&cluster, 0)).await?;
        ensure!(cluster.metric(0, DEFECTS).await? == 0.0);
        cluster.stop(0).await?;
        ensure!(bucket.verify(&[&format!("--to-revision={early}")]).await? == early);
        Ok(())
    })
}

/// The old key is dropped when the last log file has the new one, but the full backup has not.
///
/// # Errors
/// If the new key alone restores nothing.
pub fn a_key_is_dropped_too_early(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?.encrypted(folder)?;
        let mut cluster = programs.start(&bucket, folder, 1, &[]).await?;
        let new: String = KEY.chars().rev().collect();
        let mut revision = 0;
        for keys in [format!("{new}\n{KEY}"), new] {
            (revision, _) = settle(&cluster).await?;
            ensure!(cluster.metric(0, DEFECTS).await? == 0.0);
            cluster.stop(0).await?;
            fs::write(folder.join("backup.key"), keys)?;
            cluster.restart(0).await?;
        }
        check_repair(&cluster, &bucket, revision).await
    })
}

/// A member starts without its key, and so does a cluster with another id, as after a restore.
///
/// # Errors
/// If one of them uploads, or does not serve, or `--backup-unencrypted` is no way out.
pub fn a_forgotten_key_uploads_nothing(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?;
        let key = folder.join("key");
        fs::write(&key, KEY)?;
        let key = format!("--backup-key-file={}", key.display());
        let mut cluster = programs.start(&bucket, folder, 1, &[&key]).await?;
        cluster.stop(0).await?;
        let uploads = bucket.s3()?.requests().put;

        let keyless = bucket.program(Program::new(programs.ferrod));
        cluster.configure(|_, setup| setup.program(keyless.clone()));
        cluster.restart(0).await?;
        let mut other = Cluster::start(keyless.clone(), &folder.join("other"), 1).await?;
        for cluster in [&mut cluster, &mut other] {
            cluster.put(0, "secret", "private").await?;
            wait_for_metric(cluster, ERROR, |errors| errors > 0.0).await?;
            ensure!(cluster.metric(0, END).await? == 0.0);
            super::now::fails(programs.backup_now(cluster, 0), "--backup-unencrypted").await?;
            cluster.stop(0).await?;
        }
        ensure!(bucket.s3()?.requests().put == uploads);

        // The flag is needed only once.
        for program in [keyless.clone().flag("--backup-unencrypted"), keyless] {
            cluster.configure(|_, setup| setup.program(program.clone()));
            cluster.restart(0).await?;
            let (revision, _) = settle(&cluster).await?;
            ensure!(bucket.verify(&[]).await? == revision);
            cluster.stop(0).await?;
        }
        Ok(())
    })
}

/// The bucket takes uploads, but its lists are empty for a while.
///
/// # Errors
/// If a window is reported meanwhile, or a second full backup is written.
pub fn empty_lists_are_reported(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?;
        bucket.s3()?.set(Condition::EmptyLists)?;
        let program = bucket.program(Program::new(programs.ferrod)).flag(OFTEN);
        let cluster = Cluster::start(program, &folder.join("source"), 1).await?;
        cluster.wait_for_log(0, "its lists do not show it").await?;
        let failures = "ferrod_backup_upload_failures_total";
        wait_for_metric(&cluster, failures, |count| count >= 3.0).await?;
        ensure!(cluster.metric(0, END).await? == 0.0);
        bucket.s3()?.set(Condition::Healthy)?;
        let (revision, _) = settle(&cluster).await?;
        ensure!(bucket.check_no_gap(revision).await?.full_backups == 1);
        Ok(())
    })
}

/// The command of the systemd unit gets the variables of a member.
///
/// # Errors
/// If it does not verify that member's backup.
pub fn the_unit_verifies(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let unit = include_str!("../../../../deploy/ferrod-verify.service");
        let script = unit.split_once("ExecStart=/bin/sh -c '");
        let (script, _) =
            (script.and_then(|(_, rest)| rest.split_once('\''))).context("no command")?;
        let script = script
            .replace("$$", "$")
            .replace("/usr/bin/ferroctl", r#""$0""#);
        let folder = &folder.join("a b");
        fs::create_dir(folder)?;
        let bucket = programs.bucket(Storage::S3, folder)?.encrypted(folder)?;
        let (revision, _) = settle(&programs.start(&bucket, folder, 1, &[]).await?).await?;
        let (s3, mut shell) = (bucket.s3()?, Command::new("sh"));
        shell.args(["-c", &script]).arg(programs.ferroctl);
        shell.envs(s3.env()).env("ETCD_BACKUP_URL", s3.url());
        shell.env("ETCD_BACKUP_KEY_FILE", folder.join("backup.key"));
        shell.env("ETCD_BACKUP_MACHINE_CREDENTIALS", "false");
        ensure!(reported_revision(&output(shell).await?)? == revision);
        Ok(())
    })
}
