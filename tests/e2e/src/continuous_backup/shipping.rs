//! Who ships, which requests that takes, and that no kill leaves a gap.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::s3::{Condition, Requests, S3Server};
use ferrod_harness::{Cluster, Load, PATIENCE, run_test};

use super::{Programs, Storage, check_data, read_data, settle, wait_shipped};

/// More than two of the intervals between full backups.
const QUIET: Duration = Duration::from_millis(2500);

/// A cluster that only reads comes to rest between checks, although a full backup is due each second.
///
/// # Errors
/// If requests keep coming, or the next write is not shipped.
pub fn an_idle_cluster_makes_no_requests_between_checks(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?;
        let flags = ["--backup-interval=1s"];
        let cluster = programs.start(&bucket, folder, 3, &flags).await?;
        settle(&cluster).await?;
        let s3 = bucket.s3()?;
        let at_rest = wait_for_rest(&cluster, s3).await?;
        let mut shipping = 0.0;
        for member in cluster.members() {
            shipping += cluster.metric(member, "ferrod_backup_shipping").await?;
            let lag = cluster.metric(member, "ferrod_backup_lag_seconds").await?;
            ensure!(lag == 0.0, "member {member} reports a lag of {lag} s");
        }
        ensure!(shipping == 1.0, "{shipping} members ship");
        settle(&cluster).await?;
        ensure!(s3.requests().put > at_rest.put);
        Ok(())
    })
}

/// Between checks a member only uploads. The time of each upload can be restored.
///
/// # Errors
/// If it makes other requests, or a time gives another revision.
pub fn steady_work_only_uploads(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?;
        let cluster = programs
            .start(&bucket, folder, 1, &["--backup-check-interval=1h"])
            .await?;
        let (early, early_data) = settle(&cluster).await?;
        let early_time = bucket.check_no_gap(early).await?.last_time;

        let before = wait_for_rest(&cluster, bucket.s3()?).await?;
        let load = Load::start(cluster.endpoints(), 2);
        for _ in 0..3 {
            load.progress(20).await?;
            wait_shipped(&cluster, cluster.put(0, "key", "value").await?).await?;
        }
        load.finish().await?;
        let (revision, _) = settle(&cluster).await?;
        let after = bucket.s3()?.requests();
        ensure!(
            (after.list, after.get, after.delete) == (before.list, before.get, before.delete)
                && after.put >= before.put + 4,
            "{before:?} became {after:?}"
        );
        ensure!(bucket.check_no_gap(revision).await?.full_backups == 1);
        let to_time = format!("--to-time={early_time}");
        (programs.check_restore(&bucket, folder, &[&to_time], &early_data)).await
    })
}

/// Two leaders are killed under load, and then all members. Three new ones come from the bucket.
///
/// # Errors
/// If there is a gap, or the new cluster has other data.
pub fn killed_leaders_leave_no_gap(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?.encrypted(folder)?;
        let mut cluster = programs.start(&bucket, folder, 3, &[]).await?;
        let load = Load::start(cluster.endpoints(), 2);
        for _ in 0..2 {
            load.progress(30).await?;
            let leader = cluster.leader().await?;
            cluster.kill(leader)?;
            load.progress(30).await?;
            cluster.restart(leader).await?;
        }
        let written = load.finish().await?;
        let (revision, data) = settle(&cluster).await?;
        cluster.kill_all()?;
        bucket.check_no_gap(revision).await?;

        let restored = programs.restore(&bucket, folder, 3, &[]).await?;
        check_data(&restored, &data).await?;
        restored.verify(&written).await?;
        restored.wait_writable().await?;
        restored.check_same_data().await
    })
}

/// A single member is killed, and later stopped, with writes that it could not ship. When it stops
/// beside a bucket that works, it ships what is left.
///
/// # Errors
/// If there is a gap, or a write is missing.
pub fn a_single_member_leaves_no_gap(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?;
        let mut cluster = programs.start(&bucket, folder, 1, &[]).await?;
        for is_killed in [true, false] {
            bucket.s3()?.set(Condition::ReadOnly)?;
            put_some(&cluster).await?;
            match is_killed {
                true => cluster.kill(0)?,
                false => ensure!(cluster.stop(0).await?.code().is_none_or(|code| code == 0)),
            }
            bucket.s3()?.set(Condition::Healthy)?;
            cluster.restart(0).await?;
            let (revision, _) = settle(&cluster).await?;
            let unbroken = bucket.check_no_gap(revision).await;
            unbroken.context(if is_killed { "killed" } else { "stopped" })?;
        }
        let revision = put_some(&cluster).await?;
        let data = read_data(&cluster, 0).await?;
        cluster.stop(0).await?;
        bucket.check_no_gap(revision).await?;
        programs.check_restore(&bucket, folder, &[], &data).await
    })
}

async fn put_some(cluster: &Cluster) -> Result<i64> {
    super::put_noise(cluster, 5, 100).await
}

/// Returns the requests once there are no further ones.
async fn wait_for_rest(cluster: &Cluster, s3: &S3Server) -> Result<Requests> {
    let at_rest = poll(PATIENCE, async || {
        let before = s3.requests();
        cluster.get(0, "last").await.ok()?;
        let changed = poll(QUIET, async || (s3.requests() != before).then_some(()));
        changed.await.is_none().then_some(before)
    });
    let at_rest = at_rest.await;
    at_rest.with_context(|| format!("no end after {:?}", s3.requests()))
}
