//! `ferroctl snapshot save` that is ended by a signal.

use std::net::TcpListener;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use ferrod_harness::PATIENCE;
use ferrod_harness::clock::poll;
use rustix::process::{Pid, Signal, kill_process};

/// It removes the incomplete file.
pub(super) async fn leaves_nothing(ferroctl: &Path) -> Result<()> {
    // A server that accepts connections and never answers.
    let server = TcpListener::bind("127.0.0.1:0")?;
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("backup.db");
    let part = folder.path().join("backup.db.part");
    let mut saving = Command::new(ferroctl)
        .arg(format!("--endpoints={}", server.local_addr()?))
        .args(["snapshot", "save"])
        .arg(&file)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()?;
    let begun = poll(PATIENCE, async || part.exists().then_some(()));
    begun.await.context("it does not begin")?;
    kill_process(Pid::from_child(&saving), Signal::TERM)?;
    let ended = poll(PATIENCE, async || saving.try_wait().ok()?).await;
    let status = ended.context("it does not end")?;
    let left = std::fs::read_dir(folder.path())?.count();
    ensure!(
        left == 0 && status.code() == Some(5),
        "{status}, {left} files"
    );
    Ok(())
}
