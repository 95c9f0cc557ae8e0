//! A member that may lack data, and with them the users, sends no backup when it has no majority.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_proto::etcdserverpb::SnapshotRequest;
use tonic::Code;

use super::Operation::{Backup, RestoreOnOne};
use super::operator::{Operator, ends_with};
use crate::damage::files::member_dir;
use crate::harness::{Cluster, Program, run_test};

/// A member joins a restored one of a release that sends it only the log.
///
/// # Errors
/// If it sends a backup when it restarts alone.
pub(crate) fn behind_an_older_member(old: &Program, new: &Path) -> Result<()> {
    run_test(async |folder| {
        let mut operator = Operator::begin(old, folder, 1).await?;
        operator.take_all(&[Backup, RestoreOnOne]).await?;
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
        cluster.kill(0)?;
        refuses_a_backup_alone(cluster, 1).await
    })
}

/// The mark of such a member lasts until it serves.
///
/// # Errors
/// If it has no effect, or stays.
pub fn an_unconfirmed_member_sends_no_backup(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(Program::new(binary), folder, 2).await?;
        cluster.kill_all()?;
        let mark = member_dir(cluster.setup(1)).join("unconfirmed");
        std::fs::write(&mark, "")?;
        refuses_a_backup_alone(&mut cluster, 1).await?;
        cluster.restart(0).await?;
        cluster.put(1, "key", "value").await?;
        ensure!(!mark.exists(), "the mark stays");
        Ok(())
    })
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
