//! Damaged disks. A member of three whose files are damaged recovers from the others, without an
//! operator and under the same identity, and no acknowledged write is lost. The same holds for two
//! of five, and for a member whose files were replaced by an older copy. A member that has lost
//! everything is not accepted again. If a power failure interrupts a commit of the backend, the
//! member repairs it from its own log.
//!
//! The members are real processes on loopback. Clients write through all of them while one is
//! stopped, its files are damaged, and it is started again. At the end all members must have every
//! acknowledged write, and the same hash.

mod rollback;
mod segments;
mod torn;

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::member_files::{
    data_file, first_segment, flip_in_place, flip_in_the_middle, flip_marked, member_dir,
    put_marked, read_marked_until_refused, used_segments,
};
use ferrod_harness::{Cases, Cluster, Load, PATIENCE, Program, run_test};

/// Options of the suite.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Options {
    /// Only scenarios whose name contains one of these
    #[arg(long, value_delimiter = ',')]
    pub only: Vec<String>,
}

/// The response of a member that cannot recover yet, because other members are damaged too.
const WAITED: &str = "others are damaged too and wait";

/// Number of writes that must succeed before a scenario continues.
const PROGRESS: u64 = 300;

/// Runs all chosen scenarios, each on a cluster of its own.
///
/// # Errors
/// When one found a fault; its data are kept.
pub fn run(options: &Options) -> Result<()> {
    let scenarios = Scenarios(Cases::only(&options.only));
    scenarios.run("a flipped bit in the log", flipped_log);
    scenarios.run("rot in a log that is written", flipped_while_running);
    scenarios.run("segments lost and exchanged", segments::lost_and_exchanged);
    scenarios.run("two of five logs", two_of_five);
    scenarios.run("a flipped bit in the backend", flipped_backend);
    scenarios.run("damage that is read while running", read_damage);
    scenarios.run("damage while the others are stopped", others_are_stopped);
    scenarios.run("damage again while healing", killed_while_recovering);
    scenarios.run("a wiped directory", wiped);
    scenarios.run(
        "a wiped directory while the others are stopped",
        wiped_unseen,
    );
    scenarios.run("an older copy", rollback::after_another_start);
    scenarios.run("an older copy of the same start", rollback::within_a_start);
    scenarios.run("an older copy of one of two", rollback::of_two);
    scenarios.run("a torn commit", torn::commit);
    scenarios.0.finish()
}

struct Scenarios(Cases);

impl Scenarios {
    fn run(&self, name: &str, scenario: impl AsyncFnOnce(Program, &Path) -> Result<()>) {
        let test = async |folder: &Path| scenario(Program::ferrod()?, folder).await;
        self.0.run(name, || run_test(test));
    }
}

/// Starts members, and clients that write through all of them.
async fn start(program: Program, folder: &Path, count: usize) -> Result<(Cluster, Load)> {
    let cluster = Cluster::start(program, folder, count).await?;
    put_marked(&cluster.client(0).await?).await?;
    let load = Load::start(cluster.endpoints(), 4);
    load.progress(PROGRESS).await?;
    Ok((cluster, load))
}

/// Checks that all members have every acknowledged write, and the same data, and that a recovered
/// one counts again.
async fn finish(cluster: Cluster, load: Load) -> Result<()> {
    load.progress(PROGRESS).await?;
    cluster.verify(&load.finish().await?).await?;
    check_recovered(cluster).await
}

/// Checks that all members have the same data, and that each of them can be a part of a majority.
async fn check_recovered(mut cluster: Cluster) -> Result<()> {
    cluster.check_same_data().await?;
    for member in cluster.running() {
        let mark = member_dir(cluster.setup(member)).join("recovering");
        ensure!(!mark.exists(), "{} is there", mark.display());
    }
    let count = cluster.members().len();
    if cluster.running().len() < count {
        return Ok(());
    }
    let minority = (count - 1) / 2;
    for first in (0..count).step_by(minority) {
        for missing in first..first + minority {
            cluster.kill(missing % count)?;
        }
        let present = (first + minority) % count;
        let key = format!("without {first}");
        let put = cluster.put(present, &key, "").await;
        put.with_context(|| format!("no majority without {first}"))?;
        cluster.start_all().await?;
    }
    cluster.check_same_data().await
}

/// covers: D-02, D-03, P-KV-03, P-KV-06, P-M-05
async fn flipped_log(program: Program, folder: &Path) -> Result<()> {
    let (mut cluster, load) = start(program, folder, 3).await?;
    // The leader is damaged, because its acknowledgements matter most.
    let damaged = cluster.leader().await?;
    cluster.kill(damaged)?;
    flip_in_the_middle(&first_segment(cluster.setup(damaged))?)?;
    load.progress(PROGRESS).await?;
    cluster.restart(damaged).await?;
    found_and_kept(&cluster, damaged)?;
    finish(cluster, load).await
}

/// A member has said that its log is damaged, and has put it aside.
fn found_and_kept(cluster: &Cluster, damaged: usize) -> Result<()> {
    let setup = cluster.setup(damaged);
    ensure!(
        setup.log().contains("corrupt data in segment"),
        "it does not say what it found"
    );
    ensure!(
        member_dir(setup).join("wal.damaged-1").exists(),
        "the damaged log was not kept"
    );
    Ok(())
}

/// The disk is damaged while the member runs. It does not read its old log, so only the next start
/// notices this.
///
/// covers: D-02, P-KV-03, P-M-05
async fn flipped_while_running(program: Program, folder: &Path) -> Result<()> {
    let (mut cluster, load) = start(program, folder, 3).await?;
    let damaged = cluster.leader().await?;
    let wal = member_dir(cluster.setup(damaged)).join("wal");
    flip_in_place(&used_segments(&wal)?.swap_remove(0))?;
    load.progress(PROGRESS).await?;
    cluster.kill(damaged)?;
    load.progress(PROGRESS).await?;
    cluster.restart(damaged).await?;
    found_and_kept(&cluster, damaged)?;
    finish(cluster, load).await
}

/// Each of two needs the answers of all others, and the other one has none: it says that it waits,
/// too.
///
/// covers: D-02, P-KV-03, P-M-02, P-M-05
async fn two_of_five(program: Program, folder: &Path) -> Result<()> {
    let (mut cluster, load) = start(program, folder, 5).await?;
    let leader = cluster.leader().await?;
    let damaged = [leader, cluster.other_than(leader)];
    for member in damaged {
        cluster.kill(member)?;
        flip_in_the_middle(&first_segment(cluster.setup(member))?)?;
    }
    load.progress(PROGRESS).await?;
    cluster.start_all().await?;
    for member in damaged {
        found_and_kept(&cluster, member)?;
    }
    let waited = |member: &usize| cluster.setup(*member).log().contains(WAITED);
    ensure!(
        damaged.iter().any(waited),
        "none has recovered beside the other"
    );
    finish(cluster, load).await
}

/// covers: D-06, P-KV-03, P-M-05
async fn flipped_backend(program: Program, folder: &Path) -> Result<()> {
    let (mut cluster, load) = start(program, folder, 3).await?;
    let damaged = cluster.follower().await?;
    cluster.stop(damaged).await?;
    flip_marked(&data_file(cluster.setup(damaged))?)?;
    load.progress(PROGRESS).await?;
    cluster.restart(damaged).await?;
    ensure!(
        cluster.setup(damaged).log().contains("corrupt row"),
        "it does not say what it found"
    );
    finish(cluster, load).await
}

/// A row that is damaged under a running member is not served: the member stops, and recovers at
/// its next start.
///
/// covers: D-06, P-KV-06, P-M-05
async fn read_damage(program: Program, folder: &Path) -> Result<()> {
    let (mut cluster, load) = start(program, folder, 3).await?;
    let damaged = cluster.follower().await?;
    cluster.verify(&load.finish().await?).await?;
    cluster.stop(damaged).await?;
    cluster.restart(damaged).await?;
    flip_marked(&data_file(cluster.setup(damaged))?)?;
    read_marked_until_refused(&cluster.client(damaged).await?).await?;
    let status = cluster.wait_end(damaged).await?;
    ensure!(!status.success(), "it ended as if nothing was wrong");
    ensure!(
        member_dir(cluster.setup(damaged))
            .join("recovering")
            .exists(),
        "it is not marked"
    );
    cluster.restart(damaged).await?;
    check_recovered(cluster).await
}

/// While the others are stopped, a damaged member changes nothing on its disk and serves no
/// requests.
///
/// covers: D-02, P-M-02, P-KV-06
async fn others_are_stopped(program: Program, folder: &Path) -> Result<()> {
    let (mut cluster, load) = start(program, folder, 3).await?;
    let damaged = cluster.follower().await?;
    cluster.verify(&load.finish().await?).await?;
    cluster.kill_all()?;
    let segment = first_segment(cluster.setup(damaged))?;
    flip_in_the_middle(&segment)?;
    let before = std::fs::read(&segment)?;
    cluster.spawn(damaged)?;
    cluster.wait_for_log(damaged, "cannot recover yet").await?;
    let health = health(&cluster, damaged).await?;
    ensure!(health.contains("RECOVERING"), "its health is {health}");
    // With one more there is a majority, but not without the damaged one.
    cluster.spawn(cluster.other_than(damaged))?;
    let waits = "there is no leader that a majority confirms";
    cluster.wait_for_log(damaged, waits).await?;
    ensure!(cluster.is_running(damaged), "it gave up");
    ensure!(
        std::fs::read(&segment)? == before,
        "the damaged file was touched"
    );
    cluster.start_all().await?;
    check_recovered(cluster).await
}

/// The text of a member's health page.
async fn health(cluster: &Cluster, member: usize) -> Result<String> {
    let url = cluster.setup(member).endpoint();
    Ok(ferrod_harness::pages::get(&url, "/health").await?.text())
}

/// If a member crashes while it recovers, it continues at its next start.
///
/// covers: D-02, P-M-05
async fn killed_while_recovering(program: Program, folder: &Path) -> Result<()> {
    let (mut cluster, load) = start(program, folder, 3).await?;
    let damaged = cluster.follower().await?;
    cluster.kill(damaged)?;
    flip_in_the_middle(&first_segment(cluster.setup(damaged))?)?;
    for line in [
        "this member is recovering",
        "put damaged data aside",
        "restarting local member",
    ] {
        cluster.spawn(damaged)?;
        cluster.wait_for_log(damaged, line).await?;
        cluster.kill(damaged)?;
    }
    cluster.restart(damaged).await?;
    let second = member_dir(cluster.setup(damaged)).join("wal.damaged-2");
    ensure!(!second.exists(), "what was new was taken for damaged");
    finish(cluster, load).await
}

/// A member that has lost everything may have voted or acknowledged anything. It is not accepted
/// again, whatever its flags say.
///
/// covers: D-18, P-M-02
async fn wiped(program: Program, folder: &Path) -> Result<()> {
    let (mut cluster, load) = start(program, folder, 3).await?;
    let wiped = cluster.follower().await?;
    cluster.kill(wiped)?;
    for state in ["new", "existing"] {
        let setup = cluster.setup(wiped).clone();
        std::fs::remove_dir_all(setup.data_dir())?;
        let setup = setup.flag(format!("--initial-cluster-state={state}"));
        let process = setup.spawn()?;
        let status = tokio::task::spawn_blocking(|| process.end()).await??;
        ensure!(!status.success(), "it ended with {status}");
        let text = setup.log_tail(20);
        ensure!(
            text.contains("has already been bootstrapped"),
            "{state}: {text}"
        );
        ensure!(
            !member_dir(&setup).join("wal").exists(),
            "{state}: a log was begun"
        );
        std::fs::create_dir_all(setup.data_dir())?;
    }
    finish(cluster, load).await
}

/// The member starts while the others are stopped, and takes itself for one of a new cluster. The
/// first other member that starts stops it, before its vote can count.
///
/// covers: D-18, P-M-02
async fn wiped_unseen(program: Program, folder: &Path) -> Result<()> {
    let (mut cluster, load) = start(program, folder, 3).await?;
    let wiped = cluster.follower().await?;
    cluster.verify(&load.finish().await?).await?;
    cluster.kill_all()?;
    std::fs::remove_dir_all(cluster.setup(wiped).data_dir())?;
    cluster.spawn(wiped)?;
    let wal = member_dir(cluster.setup(wiped)).join("wal");
    let begun = poll(PATIENCE, async || {
        let segments = ferrod_harness::member_files::files(&wal, ".wal").ok()?;
        (!segments.is_empty()).then_some(())
    });
    begun.await.context("it begins no log")?;
    cluster.kill(wiped)?;
    // It still takes itself for a member of a new cluster after a kill.
    cluster.spawn(wiped)?;
    let others = cluster.members().filter(|member| *member != wiped);
    let others: Vec<_> = others.collect();
    for other in &others {
        cluster.spawn(*other)?;
    }
    for other in &others {
        cluster.wait_ready(*other).await?;
    }
    let accepted = cluster.wait_ready(wiped).await;
    ensure!(accepted.is_err(), "it was taken back");
    let refusal = "has already been bootstrapped";
    cluster.wait_for_log(wiped, refusal).await?;
    check_recovered(cluster).await
}
