//! What happens between the comparison and the last write.

use anyhow::{Context, Result, ensure};
use ferrod_client::KeyRange;
use ferrod_harness::clock::poll;
use ferrod_harness::{PATIENCE, run_test};

use super::relay::Relay;
use super::run::Run;
use super::testbed::{Content, Programs, Testbed, content, numbered};

/// More than two transactions.
const KEYS: usize = 300;

/// Keys that change while the command asks are reported and left alone, and all others are set
/// back, although the history is compacted meanwhile.
///
/// # Errors
/// If not.
pub fn changed_keys(programs: &Programs) -> Result<()> {
    programs.test(async |testbed| {
        let client = &testbed.client;
        testbed.fill("/a/", KEYS, "old").await?;
        let (revision, mut expected) = (testbed.revision().await?, testbed.content().await?);
        testbed.delete("/a/").await?;
        testbed.fill("/a/", 100, "wrong").await?;
        testbed.fill("/a/new", 3, "wrong").await?;
        let line = format!("--prefix /a/ --to-revision {revision}");
        let run = testbed.undo_until_question(&line).await?;

        // The plan wants to revert, restore and delete these.
        for key in ["/a/0000005", "/a/0000200", "/a/new0000000"] {
            client.put(key, "newer").await?;
            expected.insert(key.into(), ("newer".into(), 0));
        }
        client.delete(KeyRange::single("/a/0000006")).await?;
        expected.remove(&b"/a/0000006"[..]);
        // These become what the plan wants.
        client.put("/a/0000201", "old").await?;
        client.delete(KeyRange::single("/a/new0000001")).await?;
        testbed.compact().await?;

        run.answer("y").await?.check(
            1,
            &[
                "200 to restore, 100 to revert, 3 to delete, 0 unchanged.",
                "skipped \"/a/0000005\" (changed after the comparison)",
                "skipped \"/a/0000006\"",
                "skipped \"/a/0000200\"",
                "skipped \"/a/new0000000\"",
                "Set 299 keys back",
                "Error: skipped 4 keys that changed",
            ],
        )?;
        testbed.check(&expected).await
    })
}

/// A key gets its lease again. If that has ended before the comparison or after it, the key is
/// skipped or detached, and the command says so.
///
/// # Errors
/// If not.
pub fn lost_leases(programs: &Programs) -> Result<()> {
    programs.test(async |testbed| {
        let kept = testbed.grant().await?;
        let undo = async |flags: &str| {
            let (early, late) = (testbed.grant().await?, testbed.grant().await?);
            for (key, lease) in [
                ("early", early),
                ("kept", kept),
                ("late", late),
                ("none", 0),
            ] {
                testbed.put_leased(key, "old", lease).await?;
            }
            let revision = testbed.revision().await?;
            testbed.delete("").await?;
            testbed.client.lease_revoke(early).await?;
            let line = format!("--all --to-revision {revision} {flags}");
            let run = testbed.undo_until_question(&line).await?;
            testbed.client.lease_revoke(late).await?;
            run.answer("yes").await
        };

        undo("").await?.check(
            0,
            &[
                "skip    \"early\" (its lease is gone)",
                "Skipping 1 key whose lease is gone; --lost-leases=detach",
                "skipped \"late\" (its lease has ended)",
                "Set 2 keys back",
                "Skipped 2 keys whose lease is gone.",
            ],
        )?;
        let mut expected = content(&[("kept", "old", kept), ("none", "old", 0)]);
        testbed.check(&expected).await?;

        undo("--lost-leases=detach").await?.check(
            0,
            &[
                "restore \"early\" (without its lease, which is gone)",
                "Detaching 1 key whose lease is gone",
                "detached \"late\" (its lease has ended)",
                "Set 4 keys back",
                "Detached 2 keys whose lease is gone.",
            ],
        )?;
        expected.extend(content(&[("early", "old", 0), ("late", "old", 0)]));
        testbed.check(&expected).await
    })
}

/// The plan points out keys whose owner has come since, and may still run.
///
/// # Errors
/// If not.
pub fn newer_leases(programs: &Programs) -> Result<()> {
    programs.test(async |testbed| {
        let (old, new) = (testbed.grant().await?, testbed.grant().await?);
        testbed.put_leased("same", "old", old).await?;
        testbed.put_leased("taken", "old", old).await?;
        let revision = testbed.revision().await?;
        for (key, lease) in [("lock", new), ("plain", 0), ("same", old), ("taken", new)] {
            testbed.put_leased(key, "new", lease).await?;
        }
        let line = format!("--all --to-revision {revision} --dry-run");
        let said = [
            "delete  \"lock\" (it has a newer lease)",
            "revert  \"taken\" (it has a newer lease)",
            "Changing 2 keys with a newer lease",
        ];
        testbed.undo(&line).await?.check(0, &said)
    })
}

/// A transaction takes effect, and its connection breaks before the answer. The command goes on,
/// writes no key twice, and does not take its own write for that of another client.
///
/// # Errors
/// If not.
pub fn lost_answer(programs: &Programs) -> Result<()> {
    programs.test(async |testbed| {
        let stuck = Stuck::new(testbed).await?;
        stuck.relay.heal();
        stuck.run.end().await?.check(0, &["Set 300 keys back"])?;
        check_written_once(testbed, &stuck.expected).await
    })
}

/// After Ctrl-C the command says how to go on, and that does only the rest.
///
/// # Errors
/// If not.
pub fn interruption(programs: &Programs) -> Result<()> {
    programs.test(async |testbed| {
        let stuck = Stuck::new(testbed).await?;
        stuck.run.interrupt()?;
        let moment = format!("--to-revision={}", stuck.revision);
        let said = ["repeat the command", &moment, "Error: interrupted"];
        stuck.run.end().await?.check(5, &said)?;

        let repeat = testbed
            .undo(&format!("--prefix /a/ --yes {moment}"))
            .await?;
        let rest = "172 to restore, 0 to revert, 0 to delete, 128 unchanged.";
        repeat.check(0, &[rest, "Set 172 keys back"])?;
        check_written_once(testbed, &stuck.expected).await
    })
}

/// The leader of three members is killed while the command writes, and it goes on.
pub(super) fn dead_leader(programs: &Programs) -> Result<()> {
    run_test(async |folder| {
        let mut testbed = programs.start(folder, 3).await?;
        testbed.fill("/a/", 3000, "old").await?;
        let (revision, expected) = (testbed.revision().await?, testbed.content().await?);
        testbed.delete("/a/").await?;
        let leader = testbed.cluster.leader().await?;
        let line = format!("--prefix /a/ --yes --max-txn-ops 1 --to-revision {revision}");
        let run = Run::start(testbed.command(&line))?;
        wait_for_first_key(&testbed).await?;
        testbed.cluster.kill(leader)?;
        run.end().await?.check(0, &["Set 3000 keys back"])?;
        check_written_once(&testbed, &expected).await
    })
}

/// An undo that waits for the answer to its first transaction, which has taken effect.
struct Stuck {
    run: Run,
    relay: Relay,
    revision: i64,
    expected: Content,
}

impl Stuck {
    async fn new(testbed: &Testbed) -> Result<Stuck> {
        testbed.fill("/a/", KEYS, "old").await?;
        let (revision, expected) = (testbed.revision().await?, testbed.content().await?);
        testbed.delete("/a/").await?;
        let relay = Relay::start(testbed.cluster.setup(0).client_port()).await?;
        let line = format!("--prefix /a/ --to-revision {revision}");
        let mut run = Run::until_question(testbed.command_at(&relay.endpoint, &line)).await?;
        relay.lose_answers();
        run.type_line("y")?;
        wait_for_first_key(testbed).await?;
        Ok(Stuck {
            run,
            relay,
            revision,
            expected,
        })
    }
}

async fn wait_for_first_key(testbed: &Testbed) -> Result<()> {
    let applied = poll(PATIENCE, async || {
        let first = KeyRange::single(numbered("/a/", 0));
        testbed.client.get(first).await.ok()?.kvs.pop()
    });
    applied.await.map(drop).context("nothing is written")
}

async fn check_written_once(testbed: &Testbed, expected: &Content) -> Result<()> {
    let all = testbed.client.get(KeyRange::all()).await?.kvs;
    let twice = all.iter().find(|kv| kv.version != 1);
    ensure!(twice.is_none(), "written twice: {twice:?}");
    testbed.check(expected).await
}
