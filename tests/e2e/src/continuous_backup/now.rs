//! `ferroctl backup now`, and a log that may be far behind.

use std::process::Command;

use anyhow::{Result, ensure};
use ferrod_harness::programs::{output, refuses};
use ferrod_harness::s3::Condition;
use ferrod_harness::{Cluster, run_test};

use super::bucket::reported_revision;
use super::{Programs, Storage, wait_for_metric, wait_shipped};

impl Programs<'_> {
    fn through(self, cluster: &Cluster, member: usize, words: &str) -> Command {
        let mut command = Command::new(self.ferroctl);
        command.arg(format!("--endpoints={}", cluster.setup(member).endpoint()));
        command.args(["--dial-timeout=60s", "--command-timeout=60s"]);
        command.args(words.split(' '));
        command
    }

    pub(super) fn backup_now(self, cluster: &Cluster, member: usize) -> Command {
        self.through(cluster, member, "backup now")
    }
}

pub(super) async fn fails(mut command: Command, reason: &str) -> Result<()> {
    let ended = tokio::task::spawn_blocking(move || command.output()).await??;
    refuses(&ended, &[reason])
}

/// A follower is asked, by users with and without the right, and when the bucket is full.
///
/// # Errors
/// If success and a new full backup do not go together.
pub fn root_asks_through_any_member(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?;
        let cluster = programs
            .start(&bucket, folder, 3, &["--bcrypt-cost=4"])
            .await?;
        let follower = cluster.follower().await?;
        let revision = cluster.put(follower, "key", "value").await?;
        let ctl = |words| programs.through(&cluster, follower, words);
        for words in ["user add root:a", "user add reader:b", "auth enable"] {
            output(ctl(words)).await?;
        }
        fails(ctl("backup now"), "user name is empty").await?;
        fails(ctl("backup now --user=reader:b"), "permission denied").await?;
        fails(ctl("backup now file:///b"), "takes no URL").await?;
        let as_root = || ctl("backup now --user=root:a");
        ensure!(reported_revision(&output(as_root()).await?)? == revision);
        ensure!(bucket.check_no_gap(revision).await?.full_backups == 2);
        bucket.s3()?.set(Condition::Full)?;
        fails(as_root(), "StorageFull").await
    })
}

/// With `--backup-max-lag=1h`, writes wait for a full backup or for the member to stop.
///
/// # Errors
/// If they are uploaded earlier, or not then.
pub fn the_log_may_be_behind(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?;
        let mut cluster = programs
            .start(&bucket, folder, 1, &["--backup-max-lag=1h"])
            .await?;
        let revision = cluster.put(0, "key", "first").await?;
        wait_for_metric(&cluster, "ferrod_backup_lag_seconds", |lag| lag > 1.5).await?;
        bucket.check_no_gap(revision - 1).await?;
        output(programs.backup_now(&cluster, 0)).await?;
        wait_shipped(&cluster, revision).await?;
        let revision = cluster.put(0, "key", "second").await?;
        cluster.stop(0).await?;
        bucket.check_no_gap(revision).await.map(drop)
    })
}
