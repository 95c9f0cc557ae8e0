//! When the command writes nothing.

use anyhow::{Result, ensure};
use ferrod_harness::run_test;
use ferrod_harness::users::{Admin, password_of};
use ferrod_proto::authpb::permission::Type;

use super::run::Ended;
use super::testbed::Programs;

/// The command shows keys safely and values never, and writes only after a yes.
///
/// # Errors
/// If not.
pub fn question(programs: &Programs) -> Result<()> {
    programs.test(async |testbed| {
        testbed.fill("/a/", 30, "secret").await?;
        testbed
            .client
            .put(&b"/a/\x1b[2J\n\xff"[..], "secret")
            .await?;
        let (revision, expected) = (testbed.revision().await?, testbed.content().await?);
        testbed.delete("/a/").await?;
        let line = format!("--prefix /a/ --to-revision {revision}");

        let listed = testbed.undo(&format!("{line} --dry-run --yes")).await?;
        let (first, last) = (r#"restore "/a/\x1b[2J\n\xff""#, "restore \"/a/0000029\"");
        listed.check(0, &[first, last, "31 to restore", "Nothing was written."])?;
        ensure!(!listed.printed.contains("secret"), "a value is shown");

        let unasked = testbed.undo(&line).await?;
        unasked.check(1, &[first, "and 11 more", "no terminal", "--yes"])?;
        ensure!(!unasked.printed.contains(last), "all keys are listed");
        for answer in ["", "n", "yesterday"] {
            let run = testbed.undo_until_question(&line).await?;
            let said = ["Change 31 keys? [y/N]", "nothing was written"];
            run.answer(answer).await?.check(1, &said)?;
        }
        let run = testbed.undo_until_question(&line).await?;
        run.interrupt()?;
        run.end().await?.check(5, &["nothing was written"])?;
        ensure!(testbed.revision().await? == revision + 1, "it has written");

        let run = testbed.undo_until_question(&line).await?;
        run.answer("Y").await?.check(0, &["Set 31 keys back"])?;
        testbed.check(&expected).await
    })
}

/// Wrong arguments, and revisions that the cluster does not have, get errors that say what to do.
///
/// # Errors
/// If not.
pub fn bad_input(programs: &Programs) -> Result<()> {
    programs.test(async |testbed| {
        for value in ["1", "2", "3"] {
            testbed.client.put("k", value).await?;
        }
        testbed.compact().await?;
        testbed.client.put("k", "4").await?;
        for (line, code, said) in [
            ("--to-revision 4", 128, "needs --prefix or a key"),
            ("--prefix= --to-revision 4", 128, "use --all"),
            ("k --all --to-revision 4", 128, "--all excludes"),
            ("k --to-time 14:05 IST", 128, "in quotes"),
            ("k --to-time 2:05 PM", 128, "in quotes"),
            ("k", 128, "needs --to-revision or --to-time"),
            ("k --to-revision 0", 128, "at least 1"),
            ("k --to-revision -4", 128, "at least 1"),
            (
                "k --to-revision 4 --to-time 12:00",
                128,
                "exclude each other",
            ),
            ("k --to-revision 4 --generation 1", 128, "needs --from"),
            ("k --to-revision 4 --prefix --dry-run", 128, "needs a value"),
            ("k --to-revision 4 --prefix -y", 128, "needs a value"),
            ("--prefix typo --to-revision 4", 0, "No such key exists"),
            ("k --to-revision 4 --lost-leases keep", 1, "skip or detach"),
            ("k --to-revision 4 --max-txn-ops 0", 1, "invalid argument"),
            ("k --to-revision 4 -w json", 4, "output format"),
            ("k --to-revision 2", 1, "revision 2 has been compacted"),
            ("unknown --to-revision 2", 1, "--from"),
            ("k --to-revision 99", 1, "has not reached revision 99"),
        ] {
            let ended = testbed.undo(&format!("--yes {line}")).await?;
            ended.check(code, &[said])?;
        }
        let mut command = testbed.command("--yes k --to-revision 4");
        command.env("TMPDIR", testbed.cluster.setup(0).data_dir().join("none"));
        let ended = Ended::without_terminal(command).await?;
        ended.check(1, &["temporary file", "TMPDIR"])?;
        ensure!(testbed.revision().await? == 5, "it has written");
        Ok(())
    })
}

/// The right to read and write the keys is enough, and the error names a key for which it is missing.
///
/// # Errors
/// If not.
pub fn missing_rights(programs: &Programs) -> Result<()> {
    let programs = programs.with_flag("--bcrypt-cost=4");
    programs.test(async |testbed| {
        testbed.fill("/a/", 10, "old").await?;
        testbed.fill("/b/", 10, "old").await?;
        let lease = testbed.grant().await?;
        testbed.put_leased("/a/leased", "old", lease).await?;
        let (revision, mut expected) = (testbed.revision().await?, testbed.content().await?);
        testbed.delete("/").await?;
        let admin = Admin::enable(testbed.cluster.client(0).await?).await?;
        { admin.add_user_with("ann", Type::Readwrite, "/a/", "/a0") }.await?;
        admin.grant("ann", Type::Read, "/b/", "/b0").await?;
        let undo = async |prefixes: &str| {
            let user = format!("--user ann:{}", password_of("ann"));
            let line = format!("{prefixes} {user} --yes --to-revision {revision}");
            let ended = testbed.undo(&line).await?;
            ensure!(!ended.printed.contains("canary"), "the password is shown");
            Ok(ended)
        };

        let anonymous = format!("--prefix /a/ --yes --to-revision {revision}");
        testbed.undo(&anonymous).await?.check(1, &["--user"])?;
        let unreadable = "may not read all keys from \"/c/\" on";
        let ended = undo("--prefix /a/ --prefix /c/").await?;
        ended.check(1, &[unreadable, "readwrite"])?;
        let said = ["may not write \"/b/0000000\"", "at least 11 of 21 keys"];
        undo("--prefix /a/ --prefix /b/").await?.check(1, &said)?;
        undo("--prefix /a/").await?.check(0, &["11 unchanged"])?;

        admin.disable().await?;
        expected.retain(|key, _| key.starts_with(b"/a/"));
        testbed.check(&expected).await
    })
}

/// An endpoint of another cluster is refused, and left out while it does not answer.
///
/// # Errors
/// If not.
pub fn two_clusters(programs: &Programs) -> Result<()> {
    run_test(async |folder| {
        let own = programs.start(&folder.join("own"), 1).await?;
        let other = programs.start(&folder.join("other"), 1).await?;
        for testbed in [&own, &other] {
            testbed.client.put("k", "old").await?;
            testbed.client.put("k", "wrong").await?;
        }
        let endpoints = [&own, &other].map(|testbed| testbed.cluster.setup(0).endpoint());
        let command = || own.command_at(&endpoints.join(","), "k --yes --to-revision 2");
        let ended = Ended::without_terminal(command()).await?;
        ended.check(1, &["different clusters", &endpoints[0], &endpoints[1]])?;
        ensure!(own.revision().await? == 3 && other.revision().await? == 3);

        // It refuses the call at once, where a dead member would take the whole timeout.
        Admin::enable(other.cluster.client(0).await?).await?;
        let ended = Ended::without_terminal(command()).await?;
        ended.check(0, &["Warning: not using", &endpoints[1], "Set 1 key back"])?;
        ensure!(own.revision().await? == 4, "it has not written");
        Ok(())
    })
}
