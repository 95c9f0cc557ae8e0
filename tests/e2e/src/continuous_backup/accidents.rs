//! Accidents after which a backup or a standby could look sound, and lack data.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::{PATIENCE, run_test};
use rustix::process::{Pid, Signal, kill_process};

use super::bucket::{Bucket, reported_revision};
use super::generations::set_back;
use super::standby::Following;
use super::{Programs, Storage, put_noise, settle, wait_shipped};

/// The directory of the backup is away for a write, as a volume that is unmounted.
///
/// # Errors
/// If the newest revision cannot be restored once it is back.
pub fn a_volume_is_unmounted(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::File, folder)?;
        let cluster = programs.start(&bucket, folder, 1, &[]).await?;
        settle(&cluster).await?;
        let (mount_point, volume) = (folder.join("bucket"), folder.join("volume"));
        fs::rename(&mount_point, &volume)?;
        let (revision, _) = settle(&cluster).await?;
        ensure!(bucket.verify(&[]).await? == revision);
        fs::rename(&mount_point, folder.join("hidden"))?;
        fs::rename(&volume, &mount_point)?;
        let (revision, _) = settle(&cluster).await?;
        ensure!(bucket.verify(&[]).await? == revision);
        Ok(())
    })
}

/// A member loses its directory, and starts a new cluster with the same id.
///
/// # Errors
/// If that removes the old backup, or the data of a standby, or a restore takes the empty one.
pub fn a_cluster_begins_again_without_data(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::File, folder)?;
        let mut cluster = programs
            .start(&bucket, folder, 1, &["--backup-keep=1"])
            .await?;
        put_noise(&cluster, 5, 10).await?;
        let (revision, _) = settle(&cluster).await?;
        let standby = Standby::start(&bucket, folder).await?;
        cluster.kill_all()?;
        fs::remove_dir_all(cluster.setup(0).data_dir())?;
        cluster.start_all().await?;
        wait_shipped(&cluster, 1).await?;
        standby.wait_for("without its data").await?;
        ensure!(standby.end_with(1).await? == revision);
        ensure!(bucket.verify(&["--generation=1"]).await? == revision);
        ensure!(
            bucket
                .verify(&[])
                .await
                .is_err_and(|it| it.to_string().contains("with 0 keys"))
        );
        ensure!(cluster.metric(0, "ferrod_backup_other_lines").await? == 1.0);

        cluster.kill_all()?;
        fs::remove_dir_all(cluster.setup(0).data_dir())?;
        bucket
            .restore(cluster.setup(0), &["--generation=1"])
            .await?;
        cluster.start_all().await?;
        let (revision, _) = settle(&cluster).await?;
        ensure!(bucket.verify(&[]).await? == revision);
        ensure!(cluster.metric(0, "ferrod_backup_other_lines").await? == 0.0);
        Ok(())
    })
}

/// A standby that stands still gets its signal, and has a file and a whole generation to fetch.
///
/// # Errors
/// If it ends with the old generation.
pub fn a_standby_is_behind_at_its_signal(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::File, folder)?;
        let mut cluster = programs.start(&bucket, folder, 1, &[]).await?;
        let standby = Standby::start(&bucket, folder).await?;
        standby.signal(Signal::STOP)?;
        let (fork, _) = settle(&cluster).await?;
        set_back(&mut cluster, &bucket, fork).await?;
        let (revision, _) = settle(&cluster).await?;
        ensure!(standby.finish().await? == revision);
        Ok(())
    })
}

/// A running `restore --follow`.
pub(super) struct Standby {
    process: Following,
    /// Both of its streams.
    output: PathBuf,
}

impl Standby {
    pub(super) async fn start(bucket: &Bucket, folder: &Path) -> Result<Standby> {
        let output = folder.join("follow.log");
        let file = File::create(&output)?;
        let mut command = bucket.command(&["backup", "restore"]);
        command
            .args(["--follow", "--data-dir"])
            .arg(folder.join("standby"));
        command
            .stdin(Stdio::null())
            .stdout(file.try_clone()?)
            .stderr(file);
        let process = Following(command.spawn()?);
        let standby = Standby { process, output };
        standby.wait_for("Following from").await?;
        Ok(standby)
    }

    fn said(&self) -> String {
        fs::read_to_string(&self.output).unwrap_or_default()
    }

    async fn wait_for(&self, words: &str) -> Result<()> {
        let found = poll(PATIENCE, async || self.said().contains(words).then_some(()));
        found
            .await
            .with_context(|| format!("no {words:?} in {}", self.said()))
    }

    fn signal(&self, signal: Signal) -> Result<()> {
        Ok(kill_process(Pid::from_child(&self.process.0), signal)?)
    }

    /// Returns the revision of the completed directory.
    pub(super) async fn finish(self) -> Result<i64> {
        self.end_with(0).await
    }

    /// The same, for this exit code.
    pub(super) async fn end_with(mut self, code: i32) -> Result<i64> {
        self.signal(Signal::TERM)?;
        self.signal(Signal::CONT)?;
        let ended = poll(PATIENCE, async || self.process.0.try_wait().ok().flatten()).await;
        ensure!(
            ended.is_some_and(|end| end.code() == Some(code)),
            "{ended:?}: {}",
            self.said()
        );
        let said = self.said();
        let last = said
            .lines()
            .rfind(|line| line.contains("Restored") || line.contains("is complete"));
        reported_revision(
            last.and_then(|line| line.split(", but").next())
                .context(said.clone())?,
        )
    }
}
