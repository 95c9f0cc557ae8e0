//! The requests of a standby whose cluster writes nothing.

use std::process::Stdio;
use std::time::Duration;

use anyhow::{Result, ensure};

use super::bucket::{BucketService, wait_shipped};
use super::{BackupBench, Compared};
use crate::measure::{Demand, measure};

/// The time in which it restores, and backs off.
const SETTLING: Duration = Duration::from_secs(40);
const WINDOW: Duration = Duration::from_secs(60);
const PREFIX: &str = "standby";

pub(super) async fn run(bench: &BackupBench<'_>) -> Result<Vec<Compared>> {
    let bucket = bench.bucket(BucketService::DistantS3)?;
    let s3 = bucket.s3()?;
    let mut target = bench
        .start(bucket.used_by(bench.plain(), PREFIX), 1)
        .await?;
    target.cluster.put(0, "key", "value").await?;
    wait_shipped(&target.cluster).await?;
    // Its own requests must not count.
    target.cluster.stop(0).await?;

    eprintln!("standby: waiting for {:?}", SETTLING + WINDOW);
    let mut command = bucket.command("restore", PREFIX)?;
    command
        .args(["--follow", "--data-dir"])
        .arg(target.folder().join("standby"));
    let mut standby = command.stdout(Stdio::null()).spawn()?;
    tokio::time::sleep(SETTLING).await;
    let before = s3.requests().total();
    tokio::time::sleep(WINDOW).await;
    let requests = s3.requests().total() - before;
    let ended = standby.try_wait();
    standby.kill()?;
    standby.wait()?;
    ensure!(
        ended?.is_none() && requests > 0,
        "the standby does not follow"
    );
    let rate = measure("requests", "1/s", requests as f64 / WINDOW.as_secs_f64());
    Ok(vec![Compared::new(rate, None).demand(Demand::Below {
        must: 0.2,
        aim: 0.2,
    })])
}
