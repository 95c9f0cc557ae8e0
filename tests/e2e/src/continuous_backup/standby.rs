//! `ferroctl backup restore --follow` keeps the directory of a standby.

use std::fs::File;
use std::process::{Child, Stdio};

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::s3::S3Server;
use ferrod_harness::{Cluster, Load, PATIENCE, run_test};
use rustix::process::{Pid, Signal, kill_process};

use super::bucket::reported_revision;
use super::generations::set_back;
use super::{Programs, Storage, check_data, put_noise, settle};

/// Kills the process if the test fails.
pub(super) struct Following(pub(super) Child);

impl Drop for Following {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// The leader is killed under load, and later the whole cluster is set back.
///
/// # Errors
/// If the command fetches nothing meanwhile, or the standby differs from the cluster at its end.
pub fn follows_leaders_and_generations(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?.encrypted(folder)?;
        let mut cluster = programs.start(&bucket, folder, 3, &[]).await?;
        let mut standby = Cluster::new(programs.ferrod, &folder.join("standby"), 1)?;
        let (output, errors) = (folder.join("follow.out"), folder.join("follow.err"));
        let mut command = bucket.restore_command(standby.setup(0));
        command.arg("--follow").stdin(Stdio::null());
        command.stdout(File::create(&output)?);
        let mut following = Following(command.stderr(File::create(&errors)?).spawn()?);
        let said = || std::fs::read_to_string(&errors).unwrap_or_default();

        let load = Load::start(cluster.endpoints(), 2);
        load.progress(30).await?;
        let leader = cluster.leader().await?;
        cluster.kill(leader)?;
        load.progress(30).await?;
        cluster.restart(leader).await?;
        let written = load.finish().await?;
        let (fork, _) = settle(&cluster).await?;
        cluster.put(0, "given up", "value").await?;
        (fetches(&cluster, bucket.s3()?).await).with_context(said)?;

        set_back(&mut cluster, &bucket, fork).await?;
        put_noise(&cluster, 5, 100).await?;
        (fetches(&cluster, bucket.s3()?).await).with_context(said)?;
        let (revision, data) = settle(&cluster).await?;
        cluster.kill_all()?;

        kill_process(Pid::from_child(&following.0), Signal::TERM)?;
        let ended = poll(PATIENCE, async || following.0.try_wait().ok().flatten()).await;
        ensure!(
            ended.is_some_and(|end| end.success()),
            "{ended:?}: {}",
            said()
        );
        ensure!(reported_revision(&std::fs::read_to_string(&output)?)? == revision);
        standby.start_all().await?;
        check_data(&standby, &data).await?;
        standby.verify(&written).await
    })
}

/// Writes, and waits until something is fetched from the bucket. A member that ships fetches nothing.
async fn fetches(cluster: &Cluster, s3: &S3Server) -> Result<()> {
    settle(cluster).await?;
    let before = s3.requests().get;
    settle(cluster).await?;
    let fetched = poll(PATIENCE, async || {
        (s3.requests().get > before).then_some(())
    });
    fetched.await.context("nothing is fetched")
}
