//! A cluster with a members file and writing clients, and the checks that scenarios share.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use ferrod_harness::clock::poll_slowly;
use ferrod_harness::programs::{ends, refuses, text};
use ferrod_harness::{
    Client, Cluster, Load, Membership, PATIENCE, Program, Setup, Written, pages, run_test,
};
use ferrod_proto::etcdserverpb::RangeRequest;

use crate::continuous_backup::wait_for_metric;

pub(super) const THREE: &[usize] = &[0, 1, 2];
/// For an `init` that may wait until its time is up.
pub(super) const BRIEFLY: &str = "--command-timeout=8s";
/// How long a scenario watches for what must not happen: longer than any step waits.
const DWELL: Duration = Duration::from_secs(8);

/// Founds a cluster of three, prepares two more members, and runs the scenario under load.
pub(super) fn on_three(
    scenario: impl AsyncFnOnce(&mut Cluster, &Path) -> Result<()>,
) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::new(Program::ferrod()?, folder, 5)?;
        cluster.init(3, &[]).await?;
        under_load(&mut cluster, async |cluster| {
            scenario(cluster, folder).await
        })
        .await
        .map(drop)
    })
}

/// Clients write before, during and after the scenario. Then each running voter must have all
/// acknowledged writes.
pub(super) async fn under_load(
    cluster: &mut Cluster,
    scenario: impl AsyncFnOnce(&mut Cluster) -> Result<()>,
) -> Result<Written> {
    let load = Load::with_pause(cluster.endpoints(), 3, Duration::from_millis(200));
    load.progress(6).await?;
    scenario(cluster).await?;
    load.progress(6).await?;
    let written = load.finish().await?;
    let voters = cluster.membership(cluster.leader().await?).await?.voters;
    for member in cluster.running() {
        if !voters.contains_key(&member) {
            cluster.kill(member)?;
        }
    }
    cluster.check_same_data().await?;
    cluster.verify(&written).await?;
    Ok(written)
}

/// Three members with their file. None runs yet.
pub(super) fn three_listed(program: Program, folder: &Path) -> Result<Cluster> {
    let mut cluster = Cluster::new(program, folder, 3)?;
    cluster.configure(|_, setup| setup.with_members_file());
    cluster.list_voters(3)?;
    Ok(cluster)
}

/// Checks that a condition holds for a while.
pub(super) async fn holds(mut check: impl AsyncFnMut() -> Result<()>) -> Result<()> {
    for _ in 0..DWELL.as_secs() {
        tokio::time::sleep(Duration::from_secs(1)).await;
        check().await?;
    }
    Ok(())
}

/// Checks that the members stay as they are, as the first one knows them.
pub(super) async fn stays(cluster: &Cluster, before: &Membership) -> Result<()> {
    holds(async || {
        let now = cluster.membership(0).await?;
        ensure!(now == *before, "{before:x?} has become {now:x?}");
        Ok(())
    })
    .await
}

/// Checks that a process is alive, is not ready, and serves no read.
pub(super) async fn waits(setup: &Setup) -> Result<()> {
    let (name, endpoint) = (setup.name(), setup.endpoint());
    let status = async |path| anyhow::Ok(pages::get(&endpoint, path).await?.status);
    let alive = poll_slowly(PATIENCE, async || {
        (status("/livez").await.ok()? == 200).then_some(())
    });
    alive
        .await
        .with_context(|| format!("{name} is not alive\n{}", setup.log_tail(4)))?;
    ensure!(status("/readyz").await? != 200, "{name} is ready");
    match revision_at(setup).await {
        Some(revision) => bail!("{name} serves revision {revision}"),
        None => Ok(()),
    }
}

/// Checks that all running members go on waiting.
pub(super) async fn all_wait(cluster: &Cluster) -> Result<()> {
    tokio::time::sleep(DWELL).await;
    for member in cluster.running() {
        waits(cluster.setup(member)).await?;
    }
    Ok(())
}

/// The revision of a linearizable read, if the member answers one soon.
pub(super) async fn revision_at(setup: &Setup) -> Option<i64> {
    let request = RangeRequest {
        key: "any".into(),
        ..Default::default()
    };
    let mut kv = Client::connect(&setup.endpoint()).await.ok()?.kv();
    let answer = tokio::time::timeout(Duration::from_secs(2), kv.range(request));
    Some(answer.await.ok()?.ok()?.into_inner().header?.revision)
}

/// Waits until a member reports that it may take no step.
pub(super) async fn wait_blocked(cluster: &Cluster) -> Result<()> {
    wait_for_metric(cluster, "ferrod_autopilot_blocked", |count| count > 0.0).await
}

/// Runs a command that must fail with one of these reasons, and returns all that it says.
pub(super) async fn refused(mut command: Command, reasons: &[&str]) -> Result<String> {
    let line = format!("{:?}", command.get_args().collect::<Vec<_>>());
    let ended = tokio::task::spawn_blocking(move || ends(&mut command)).await?;
    let said = ended.and_then(|ended| refuses(&ended, reasons).map(|()| text(&ended)));
    said.context(line)
}

/// Checks how many directories were set aside in a folder, and that none is empty.
pub(super) fn check_set_aside(folder: &Path, wanted: usize) -> Result<()> {
    let mut count = 0;
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().contains(".removed-") {
            ensure!(
                fs::read_dir(entry.path())?.next().is_some(),
                "{entry:?} is empty"
            );
            count += 1;
        }
    }
    ensure!(
        count == wanted,
        "{count} are set aside in {folder:?}, not {wanted}"
    );
    Ok(())
}
