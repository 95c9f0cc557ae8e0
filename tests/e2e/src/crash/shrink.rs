//! Kills a member at each call to the disk with which it shrinks its database by itself, while
//! clients write.
//!
//! LMDB does not use the simulated disk, so `tests/native/kill_in_shrink.c` counts the real calls.
//! What was written before the kill stays, synced or not.

use std::ffi::OsString;
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::member_files::member_dir;
use ferrod_harness::{Cluster, Load, PATIENCE, Program, native, run_test};
use ferrod_proto::etcdserverpb::CompactionRequest;

/// With fewer, the calls are not counted properly.
const CALLS_MIN: u32 = 20;
const SIGKILL: i32 = 9;

/// Kills one member after the other, each one call later, until one has shrunk its file.
///
/// covers: D-22, P-01
///
/// # Errors
/// If a member does not start again, has lost a write, or does not shrink its file then.
pub fn run() -> Result<()> {
    let tools = tempfile::tempdir()?;
    let killer = tools.path().join("kill_in_shrink");
    native::build("kill_in_shrink", &killer, &[])?;
    // With a small quota, little free space is worth a copy.
    let program = Program::ferrod()?
        .flag("--quota-backend-bytes=16777216")
        .flag("--auto-defrag-delay=200ms")
        .flag("--index-checkpoint-bytes=1000");
    let mut kills = 0;
    loop {
        let launcher = vec![killer.clone().into(), (kills + 1).to_string().into()];
        let was_killed = run_test(async |folder| shrink(&program, launcher, folder).await);
        if !was_killed.with_context(|| format!("at call {}", kills + 1))? {
            break;
        }
        kills += 1;
    }
    ensure!(kills >= CALLS_MIN, "a shrink has only {kills} calls");
    println!("shrink-kills: a kill at each of {kills} calls, and no write is lost");
    Ok(())
}

/// Returns whether the member was killed before the old file was gone.
async fn shrink(program: &Program, launcher: Vec<OsString>, folder: &Path) -> Result<bool> {
    let mut cluster = Cluster::start(program.clone().launcher(launcher), folder, 1).await?;
    let mut large = vec![0; 1 << 20];
    fastrand::Rng::with_seed(1).fill(&mut large);
    let kept = large[..50_000].to_vec();
    cluster.put(0, "large", large).await?;
    let revision = cluster.put(0, "large", kept.clone()).await?;
    let compaction = CompactionRequest {
        revision,
        physical: false,
    };
    cluster.client(0).await?.kv().compact(compaction).await?;
    let load = Load::start(cluster.endpoints(), 1);
    let old = member_dir(cluster.setup(0)).join("db/1");
    let ended = poll(PATIENCE, async || match cluster.is_running(0) {
        true => (!old.exists()).then_some(false),
        false => Some(true),
    });
    let was_killed = ended.await.context("the file has not shrunk")?;
    if was_killed {
        let status = cluster.wait_end(0).await?;
        ensure!(status.signal() == Some(SIGKILL), "it ended with {status}");
    }
    cluster.kill_all()?;
    let written = load.finish().await?;
    cluster.configure(|_, setup| setup.launcher(Vec::new()));
    cluster.start_all().await?;
    let shrunk = poll(PATIENCE, async || (!old.exists()).then_some(()));
    shrunk.await.context("the old file stays")?;
    cluster.verify(&written).await?;
    ensure!(cluster.get(0, "large").await? == Some(kept.into()));
    Ok(was_killed)
}
