//! A ferrod that starts on a copy of the directory of an etcd.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};

use super::Programs;

pub(super) async fn of_etcd(programs: &Programs, folder: &Path) -> Result<()> {
    let mut cluster = programs.cluster(folder, 1)?;
    cluster.start_all().await?;
    cluster.put(1, "key", "value").await?;
    cluster.wait_for_version(1).await?;
    cluster.stop(1).await?;
    cluster.kill_all()?;
    let (real, copy) = (cluster.setup(1).data_dir(), cluster.setup(0).data_dir());
    std::fs::remove_dir_all(&copy)?;
    ensure!(
        Command::new("cp")
            .arg("-a")
            .args([real, copy])
            .status()?
            .success()
    );
    cluster.spawn(0)?;
    cluster.wait_for_log(0, "waiting for the owner").await?;
    cluster.spawn(1)?;
    cluster
        .wait_for_log(0, "is a copy of the directory")
        .await?;
    ensure!(!cluster.wait_end(0).await?.success());
    cluster.restart(2).await?;
    cluster.wait_ready(1).await?;
    cluster.put(1, "key", "afterwards").await.map(drop)
}
