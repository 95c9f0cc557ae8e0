//! The moment is a time in the history of the cluster.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_client::{Client, Config};
use ferrod_harness::clock::poll;
use ferrod_harness::programs::tool;
use ferrod_harness::users::{Admin, password_of};
use ferrod_harness::{PATIENCE, run_test};
use ferrod_proto::authpb::permission::Type;

use super::run::Ended;
use super::testbed::{Programs, Testbed, content};

/// Keys go back to a time, for any user, also if one of the members was away then. That member says
/// since when it knows.
///
/// # Errors
/// If not.
pub fn to_a_time(programs: &Programs) -> Result<()> {
    run_test(async |folder| {
        let programs = programs.with_flag("--bcrypt-cost=4");
        let mut testbed = programs.start(folder, 3).await?;
        testbed.client.put("/a/k", "older").await?;
        let away = testbed.cluster.follower().await?;
        let (at_away, other) = (
            testbed.cluster.setup(away).endpoint(),
            testbed.cluster.other_than(away),
        );
        testbed.cluster.stop(away).await?;
        testbed.cluster.put(other, "/a/k", "old").await?;
        let at_other = testbed.cluster.setup(other).endpoint();
        let time = noted_time(&testbed, &at_other).await?;
        testbed.cluster.put(other, "/a/k", "wrong").await?;
        testbed.cluster.restart(away).await?;
        noted_time(&testbed, &at_away).await?;

        let line = format!("--prefix /a/ --yes --to-time {time}");
        let alone = Ended::without_terminal(testbed.command_at(&at_away, &line)).await?;
        alone.check(
            1,
            &[
                "no endpoint knows the revision",
                "next known time",
                "--from",
            ],
        )?;
        for (time, code, said) in [
            ("2999-01-01", 1, "future"),
            ("teatime", 128, "teatime"),
            ("2026-12-28 14:05", 128, "whole time in quotes"),
            ("14:05 UTC", 128, "whole time in quotes"),
            ("1h 30m ago", 128, "whole time in quotes"),
        ] {
            let ended = testbed
                .undo(&format!("/a/k --yes --to-time {time}"))
                .await?;
            ended.check(code, &[said])?;
        }

        let admin = Admin::enable(testbed.cluster.client(other).await?).await?;
        { admin.add_user_with("ann", Type::Readwrite, "/a/", "/a0") }.await?;
        let as_ann = format!("{line} --user ann:{}", password_of("ann"));
        let understood = format!(" at {}Z.", &time[.."2026-12-28T14:05:00".len()]);
        let said = ["The past is revision 3", &understood, "Set 1 key back"];
        testbed.undo(&as_ann).await?.check(0, &said)?;
        let anonymous = Client::connect(Config::new([at_other])).await?;
        let anonymous = anonymous.revision_at(0).await;
        ensure!(anonymous.is_err(), "no user is needed: {anonymous:?}");
        admin.disable().await?;
        testbed.cluster.wait_in_step().await?;
        testbed.check(&content(&[("/a/k", "old", 0)])).await
    })
}

/// A server that knows no times gets an error that names the other ways.
pub(super) fn without_times(programs: &Programs) -> Result<()> {
    programs.test(async |testbed| {
        let ended = testbed.undo("k --yes --to-time 2001-01-01").await?;
        ended.check(1, &["has no times", "--to-revision", "--from"])
    })
}

/// Waits for a time at which the member at an endpoint has noted the present revision.
async fn noted_time(testbed: &Testbed, endpoint: &str) -> Result<String> {
    let wanted = format!("back to {}:", testbed.revision().await?);
    let noted = poll(PATIENCE, async || {
        tokio::time::sleep(Duration::from_millis(200)).await;
        let time = tool("date".as_ref(), &["--utc", "+%FT%T.%6NZ"]).ok()?;
        let line = format!("/a/k --dry-run --to-time {time}");
        let ended = Ended::without_terminal(testbed.command_at(endpoint, &line));
        let is_noted = ended.await.ok()?.printed.contains(&wanted);
        is_noted.then(|| time.trim().to_owned())
    });
    noted.await.context("the revision is not noted")
}
