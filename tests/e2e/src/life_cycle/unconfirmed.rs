//! A member that may lack data, and with them the users, neither serves nor sends a backup.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::member_files::member_dir;
use ferrod_harness::{Cluster, PATIENCE, Program, Setup, binaries, run_test};
use ferrod_proto::etcdserverpb::SnapshotRequest;
use ferrod_recovery::unconfirmed;
use tonic::Code;

use super::Operation::Backup;
use super::operator::{Operator, ends_with};

const WAITS: &str = "serving no client until these members agree";

/// A member joins a restored one of a release that sends it only the log.
///
/// # Errors
/// If it sends a backup when it restarts alone.
pub(crate) fn behind_an_older_member(old: &Program, new: &Path) -> Result<()> {
    run_test(async |folder| {
        let mut operator = Operator::begin(old, folder, 1).await?;
        operator.take_all(&[Backup]).await?;
        let tool = binaries::installed("ferrod-beta", "ferroctl")?;
        operator.serve_backup(old.path(), &tool, 1).await?;
        let joining = operator.program.clone().binary(new);
        let joining = joining.flag("--initial-cluster-state=existing");
        let cluster = &mut operator.cluster;
        cluster.add(0, true).await?;
        cluster.configure(|member, setup| match member {
            0 => setup,
            _ => setup.program(joining.clone()),
        });
        cluster.spawn(1)?;
        ends_with(cluster, 1, "runs an older release").await?;
        let ahead = unconfirmed::ahead(&member_dir(cluster.setup(1)))?;
        ensure!(ahead.len() == 1, "it remembers {ahead:?} as ahead");
        // The first run may have ended before the commit of its name was on its disk.
        cluster.spawn(1)?;
        let log = || cluster.setup(1).log();
        let waits_again = poll(PATIENCE, async || {
            (log().matches(WAITS).count() > 1).then_some(())
        });
        waits_again
            .await
            .context("it does not wait after a restart")?;
        cluster.stop(1).await?;
        cluster.kill(0)?;
        refuses_a_backup_alone(cluster, 1).await?;
        cluster.kill(1)?;
        refuses_to_be_forced(cluster, 1).await
    })
}

/// A member has found another one ahead, which then stops. A third agrees with the first.
///
/// # Errors
/// If one of the two serves before the one that is ahead is back.
pub fn unconfirmed_members_do_not_confirm_each_other(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(Program::new(binary), folder, 3).await?;
        let ahead = BTreeSet::from([cluster.id(0).await?]);
        cluster.kill_all()?;
        let dirs = [1, 2].map(|member| member_dir(cluster.setup(member)));
        unconfirmed::mark_behind(&dirs[0], &ahead)?;
        refuses_to_be_forced(&mut cluster, 1).await?;
        cluster.spawn(1)?;
        cluster.spawn(2)?;
        for (member, dir) in (1..).zip(&dirs) {
            cluster.wait_for_log(member, WAITS).await?;
            ensure!(unconfirmed::ahead(dir)? == ahead);
        }
        cluster.restart(0).await?;
        for (member, dir) in (1..).zip(&dirs) {
            cluster.wait_ready(member).await?;
            ensure!(!unconfirmed::is_marked(dir), "the mark stays");
        }
        Ok(())
    })
}

/// A damaged mark of wrong data counts like that of a member which may lack data, until it serves.
///
/// # Errors
/// If it has no effect, or stays.
pub fn an_unconfirmed_member_sends_no_backup(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(Program::new(binary), folder, 2).await?;
        cluster.kill_all()?;
        let dir = member_dir(cluster.setup(1));
        std::fs::write(dir.join("replacing"), "damaged")?;
        refuses_a_backup_alone(&mut cluster, 1).await?;
        cluster.restart(0).await?;
        cluster.put(1, "key", "value").await?;
        let is_marked = unconfirmed::is_marked(&dir) || dir.join("replacing").exists();
        ensure!(!is_marked, "a mark stays");
        Ok(())
    })
}

/// The first start of a member that joins ends right after it has created its log.
///
/// # Errors
/// If it counts as compared afterwards, or cannot join.
pub fn an_interrupted_joiner_stays_unconfirmed(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(Program::new(binary), folder, 1).await?;
        cluster.put(0, "key", "value").await?;
        cluster.add(0, true).await?;
        let dir = member_dir(cluster.setup(1));
        // A start reads this file after it has opened the log.
        let obstacle = dir.join("met");
        std::fs::create_dir_all(&obstacle)?;
        cluster.spawn(1)?;
        ends_with(&mut cluster, 1, "read the starts of other members").await?;
        ensure!(unconfirmed::is_marked(&dir), "it has a log, and no mark");
        std::fs::remove_dir(obstacle)?;
        cluster.restart(1).await?;
        ensure!(!unconfirmed::is_marked(&dir), "the mark stays");
        cluster.wait_in_step().await
    })
}

async fn refuses_to_be_forced(cluster: &mut Cluster, member: usize) -> Result<()> {
    let usual = cluster.setup(member).clone();
    let forced = usual.clone().flag("--force-new-cluster");
    let set = |cluster: &mut Cluster, new: &Setup| {
        cluster.configure(|other, setup| if other == member { new.clone() } else { setup });
    };
    set(cluster, &forced);
    cluster.spawn(member)?;
    ends_with(cluster, member, "may lack data").await?;
    set(cluster, &usual);
    Ok(())
}

async fn refuses_a_backup_alone(cluster: &mut Cluster, member: usize) -> Result<()> {
    cluster.spawn(member)?;
    let words = "answering only requests for backups";
    cluster.wait_for_log(member, words).await?;
    let mut maintenance = cluster.client(member).await?.maintenance();
    let first_piece = async {
        let pieces = maintenance.snapshot(SnapshotRequest {}).await?;
        pieces.into_inner().message().await
    };
    let refusal = first_piece.await.err().context("it sends a backup")?;
    ensure!(
        refusal.code() == Code::FailedPrecondition && refusal.message().contains("may lack data"),
        "{refusal}"
    );
    Ok(())
}
