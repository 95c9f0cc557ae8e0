//! `ferroctl cluster recover`. The survivor is the last leader, so not even here may a write be lost.

use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_datadir::layout::FORCING;
use ferrod_harness::clock::{poll, poll_slowly};
use ferrod_harness::programs::output;
use ferrod_harness::{Cluster, PATIENCE, Program, member_files, run_test};
use ferrod_proto::etcdserverpb::RangeRequest;

use super::testbed::{
    BRIEFLY, THREE, all_wait, check_set_aside, on_three, refused, revision_at, under_load, waits,
};
use crate::model::RECOVERY_BUMP;

const WITHOUT_TWO: &[&str] = &["recover", "--lost=m1,m2", "--yes"];

/// Two disks are lost while the third member is down. Nothing happens, even when it returns, until a
/// person decides.
pub(super) fn two_lost() -> Result<()> {
    on_three(async |cluster, _| {
        cluster.move_leader(2).await?;
        (0..2).try_for_each(|member| cluster.wipe(member))?;
        cluster.kill(2)?;
        (0..2).try_for_each(|member| cluster.spawn(member))?;
        all_wait(cluster).await?;
        refused(cluster.cluster_command(0, &["init", BRIEFLY])?, &["m3"]).await?;
        refused(
            cluster.cluster_command(0, &["recover", "--lost=m3", "--yes"])?,
            &["restore"],
        )
        .await?;
        cluster.spawn(2)?;
        all_wait(cluster).await?;
        refused(
            cluster.cluster_command(0, &["init", BRIEFLY])?,
            &["recover"],
        )
        .await?;
        output(cluster.cluster_command(0, &["recover", "--yes"])?).await?;
        cluster.wait_for_members(THREE, &[]).await?;
        check_recovered_once(cluster).await
    })
}

/// Only the exact list of silent members, without a quorum and with `--yes`, changes anything.
pub(super) fn recover_refusals() -> Result<()> {
    on_three(async |cluster, _| {
        let before = cluster.membership(0).await?;
        cluster.move_leader(2).await?;
        let healthy = ["lead", "majority", "quorum"];
        refused(cluster.cluster_command(2, WITHOUT_TWO)?, &healthy).await?;
        cluster.kill(0)?;
        refused(
            cluster.cluster_command(2, &["recover", "--lost=m1", "--yes"])?,
            &healthy,
        )
        .await?;
        cluster.kill(1)?;
        for lost in [
            &[][..],
            &["--lost=m1"],
            &["--lost=m1,m2,m3"],
            &["--lost=m1,m9"],
        ] {
            let words = [&["recover", "--yes"], lost].concat();
            refused(cluster.cluster_command(2, &words)?, &["--lost=m1,m2"]).await?;
        }
        let plan = output(cluster.cluster_command(2, &["recover", "--lost=m1,m2"])?).await?;
        ensure!(
            plan.contains("--lost=m1,m2 --yes"),
            "no line to run: {plan}"
        );
        (0..2).try_for_each(|member| cluster.spawn(member))?;
        ensure!(
            cluster.wait_for_members(THREE, &[]).await? == before,
            "members were replaced"
        );
        Ok(())
    })
}

/// The two that were given up return together. They serve nothing of their own, and rejoin.
pub(super) fn old_majority() -> Result<()> {
    on_three(async |cluster, _| {
        leave_third_alone(cluster).await?;
        output(cluster.cluster_command(2, WITHOUT_TWO)?).await?;
        (0..2).try_for_each(|member| cluster.spawn(member))?;
        let first_read = async |member| {
            poll_slowly(PATIENCE, async || revision_at(cluster.setup(member)).await).await
        };
        let (one, other) = tokio::join!(first_read(0), first_read(1));
        ensure!(
            one.min(other) > Some(RECOVERY_BUMP),
            "they serve revisions {one:?} and {other:?}"
        );
        cluster.wait_for_members(THREE, &[]).await?;
        (0..2).try_for_each(|member| check_set_aside(&cluster.setup(member).data_dir(), 1))?;
        check_recovered_once(cluster).await
    })
}

/// After a power cut they boot before the survivor, and serve until it answers.
pub(super) fn lost_ones_first() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::new(Program::ferrod()?, folder, 3)?;
        cluster.init(3, &[]).await?;
        leave_third_alone(&mut cluster).await?;
        output(cluster.cluster_command(2, WITHOUT_TWO)?).await?;
        cluster.put(2, "newer", "write").await?;
        cluster.kill(2)?;
        cluster.spawn(0)?;
        cluster.restart(1).await?;
        cluster.restart(2).await?;
        cluster.wait_for_members(THREE, &[]).await?;
        ensure!(cluster.get(0, "newer").await?.is_some());
        Ok(())
    })
}

/// A spare has a newer log than the last voter, and is chosen.
pub(super) fn spare_survives() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::new(Program::ferrod()?, folder, 4)?;
        cluster.init(3, &[]).await?;
        cluster.distribute(&cluster.members_file(3, 0..4))?;
        cluster.spawn(3)?;
        cluster.wait_for_members(THREE, &[3]).await?;
        cluster.kill(2)?;
        let written = under_load(&mut cluster, async |_| Ok(())).await?;
        cluster.spawn(3)?;
        let newest = cluster.put(0, "last", "put").await?;
        let caught_up = poll_slowly(PATIENCE, async || {
            (cluster.status(3).await.ok()?.header?.revision == newest).then_some(())
        });
        caught_up.await.context("the spare stays behind")?;
        (0..2).try_for_each(|member| cluster.kill(member))?;
        cluster.spawn(2)?;
        waits(cluster.setup(2)).await?;
        output(cluster.cluster_command(2, WITHOUT_TWO)?).await?;
        cluster.wait_for_members(&[2, 3], &[]).await?;
        cluster.verify(&written).await
    })
}

/// The survivor is killed once it has accepted the command, and then ever later in each start.
pub(super) fn killed_recovery() -> Result<()> {
    on_three(async |cluster, _| {
        leave_third_alone(cluster).await?;
        let marker = member_files::member_dir(cluster.setup(2)).join(FORCING);
        let mut command = cluster.cluster_command(2, WITHOUT_TWO)?;
        let mut command = command
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()?;
        let accepted = poll(PATIENCE, async || marker.exists().then_some(())).await;
        command.kill().and_then(|()| command.wait())?;
        accepted.context("the survivor writes no marker")?;
        let mut lifetime = Duration::from_millis(10);
        while marker.exists() {
            ensure!(lifetime < PATIENCE, "the recovery never ends");
            cluster.kill(2)?;
            cluster.spawn(2)?;
            tokio::time::sleep(lifetime).await;
            lifetime += lifetime / 8;
        }
        cluster.kill(2)?;
        cluster.restart(2).await?;
        (0..2).try_for_each(|member| cluster.spawn(member))?;
        let recovered = cluster.wait_for_members(THREE, &[]).await?;
        cluster.kill(2)?;
        cluster.restart(2).await?;
        ensure!(
            cluster.membership(2).await? == recovered,
            "it has recovered again"
        );
        check_recovered_once(cluster).await
    })
}

async fn leave_third_alone(cluster: &mut Cluster) -> Result<()> {
    cluster.move_leader(2).await?;
    (0..2).try_for_each(|member| cluster.kill(member))
}

/// The revision was raised once, and no earlier one can be read.
async fn check_recovered_once(cluster: &Cluster) -> Result<()> {
    let revision = cluster.put(0, "recovered", "once").await?;
    // Raised twice, it would be a billion ahead of the microseconds since 2026.
    let clock = std::fs::metadata(cluster.setup(0).log_path())?
        .modified()?
        .duration_since(std::time::UNIX_EPOCH)?;
    let micros = i64::try_from(clock.as_micros())? - 1_767_225_600_000_000;
    ensure!(
        (revision - micros).abs() < RECOVERY_BUMP / 2,
        "the revision is {revision}"
    );
    for member in 0..3 {
        let request = RangeRequest {
            key: "any".into(),
            revision: 2,
            ..RangeRequest::default()
        };
        let answer = cluster.client(member).await?.kv().range(request).await;
        let is_compacted = answer
            .as_ref()
            .is_err_and(|status| status.message().contains("compacted"));
        ensure!(is_compacted, "an old revision gives {answer:?}");
    }
    Ok(())
}
