//! The past comes from a continuous backup.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::programs::tool;
use ferrod_harness::proxy::Proxy;
use ferrod_harness::{PATIENCE, run_test};

use super::run::Ended;
use super::testbed::{Programs, Testbed};

/// Keys come back from the backup after the history was compacted, by revision and by time. The
/// backup of another cluster is refused unless it is named.
///
/// # Errors
/// If not.
pub fn from_backup(programs: &Programs) -> Result<()> {
    run_test(async |folder| {
        let url = format!("file://{}", folder.join("bucket").display());
        let with_backup = programs.with_flag(format!("--backup-url={url}"));
        let testbed = &with_backup.start(&folder.join("own"), 1).await?;
        wait_for_backup(testbed).await?;
        let (kept, lost) = (testbed.grant().await?, testbed.grant().await?);
        testbed.fill("/a/", 300, "old").await?;
        testbed.put_leased("/a/kept", "old", kept).await?;
        testbed.put_leased("/a/lost", "old", lost).await?;
        testbed.client.put("/single", "old").await?;
        testbed.client.put("/single/not", "old").await?;
        let (revision, mut expected) = (testbed.revision().await?, testbed.content().await?);
        wait_for_backup(testbed).await?;
        let time = time_between_writes().await?;

        let damage = async || {
            testbed.delete("/").await?;
            testbed.fill("/a/", 10, "wrong").await?;
            testbed.client.put("/a/new", "wrong").await?;
            testbed.compact().await?;
            wait_for_backup(testbed).await
        };
        testbed.client.lease_revoke(lost).await?;
        expected.retain(|key, _| key != "/a/lost" && key != "/single/not");
        damage().await?;
        let keys = "--yes --prefix /a/ /single";
        let by_revision = format!("--to-revision {revision}");
        let ended = testbed.undo(&format!("{keys} {by_revision}")).await?;
        ended.check(1, &["compacted", "--from"])?;
        let done = format!("Set 303 keys back to revision {revision}.");
        for moment in [&by_revision, &format!("--to-time {time}")] {
            let ended = testbed
                .undo(&format!("{keys} {moment} --from {url}"))
                .await?;
            let counts = "292 to restore, 10 to revert, 1 to delete";
            ended.check(0, &[counts, ", generation 1.", &done, "Skipped 1 key"])?;
            testbed.check(&expected).await?;
            damage().await?;
        }

        let before = testbed.revision().await?;
        for moment in ["--to-revision 9999", "--to-time 2001-01-01T00:00:00Z"] {
            let ended = testbed
                .undo(&format!("{keys} {moment} --from {url}"))
                .await?;
            ended.check(1, &["Error: "])?;
        }
        ensure!(testbed.revision().await? == before, "it has written");
        let other = programs.start(&folder.join("other"), 1).await?;
        let ended = other
            .undo(&format!("{keys} {by_revision} --from {url}"))
            .await?;
        ended.check(1, &["the backup of cluster", "--cluster-id="])?;
        ensure!(other.revision().await? == 1, "it has written");
        let own = testbed.client.status().await?.header.unwrap_or_default();
        let line = format!(
            "/single --yes {by_revision} --from {url} --cluster-id {:x}",
            own.cluster_id
        );
        other.undo(&line).await?.check(0, &["Set 1 key back"])?;
        Ok(())
    })
}

/// A proxy with a namespace is refused, also if none of its keys is as old as the past. A plain one is not.
///
/// # Errors
/// If not.
pub fn behind_a_proxy(programs: &Programs) -> Result<()> {
    run_test(async |folder| {
        let url = format!("file://{}", folder.join("bucket").display());
        let testbed = &programs
            .with_flag(format!("--backup-url={url}"))
            .start(folder, 1)
            .await?;
        let members = [testbed.cluster.setup(0).endpoint()];
        let proxy = |flags| Proxy::start(programs.server.path(), "grpc-proxy", &members, flags);
        let (plain, tenant) = (proxy(&[])?, proxy(&["--namespace=blue/"])?);
        wait_for_backup(testbed).await?;
        testbed.fill("app/", 1, "of another tenant").await?;
        testbed.fill("blue/app/", 3, "good").await?;
        let (revision, good) = (testbed.revision().await?, testbed.content().await?);
        wait_for_backup(testbed).await?;
        let undo = async |proxy: &Proxy, flags: &str| {
            let line = format!("--yes --from {url} --to-revision {revision} {flags}");
            Ended::without_terminal(testbed.command_at(&proxy.endpoint(), &line)).await
        };
        // The second round has only keys that were created after the past.
        for _ in 0..2 {
            testbed.fill("blue/app/", 2, "wrong").await?;
            let before = testbed.content().await?;
            undo(&tenant, "--prefix app/").await?.check(1, &[])?;
            undo(&tenant, "--prefix app/ --generation 1")
                .await?
                .check(1, &["--namespace"])?;
            testbed.check(&before).await?;
            testbed.delete("blue/").await?;
        }
        undo(&plain, "--prefix blue/app/")
            .await?
            .check(0, &["3 to restore"])?;
        testbed.check(&good).await
    })
}

/// Waits until the backup has the present revision.
pub(super) async fn wait_for_backup(testbed: &Testbed) -> Result<()> {
    let revision = testbed.revision().await? as f64;
    let shipped = poll(PATIENCE, async || {
        let end = testbed
            .cluster
            .metric(0, "ferrod_backup_window_end_revision");
        (end.await.ok()? >= revision).then_some(())
    });
    shipped.await.context("the backup does not follow")
}

/// A time that is clearly after the last write and before the next.
async fn time_between_writes() -> Result<String> {
    const MARGIN: Duration = Duration::from_millis(200);
    tokio::time::sleep(MARGIN).await;
    let time = tool("date".as_ref(), &["--utc", "+%FT%T.%3NZ"])?;
    tokio::time::sleep(MARGIN).await;
    Ok(time.trim().to_owned())
}
