//! Missing and exchanged segments of the log.

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use ferrod_harness::member_files::{add_absent_learner, member_dir, put_bulk, swap, used_segments};
use ferrod_harness::{Cluster, Load, Program};

use super::{PROGRESS, finish, start};

/// Segments that a log has when something happens to one of them: it is neither the first nor the
/// last.
const SEGMENTS: usize = 3;

/// covers: D-05, P-KV-03, P-M-05
pub(super) async fn lost_and_exchanged(program: Program, folder: &Path) -> Result<()> {
    let (mut cluster, load) = start(program, folder, 3).await?;
    add_absent_learner(&cluster.client(0).await?).await?;
    let lose = |segments: &[PathBuf]| Ok(std::fs::remove_file(&segments[1])?);
    damage_leader(&mut cluster, &load, lose, "is missing").await?;
    let exchange = |segments: &[PathBuf]| swap(&segments[0], &segments[1]);
    damage_leader(&mut cluster, &load, exchange, "holds segment").await?;
    finish(cluster, load).await
}

/// Damages the segments of the leader's log, which must recover, and say why.
async fn damage_leader(
    cluster: &mut Cluster,
    load: &Load,
    damage: impl Fn(&[PathBuf]) -> Result<()>,
    says: &str,
) -> Result<()> {
    let leader = fill_segments(cluster).await?;
    let setup = cluster.setup(leader).clone();
    cluster.kill(leader)?;
    damage(&used_segments(&member_dir(&setup).join("wal"))?)?;
    load.progress(PROGRESS).await?;
    cluster.restart(leader).await?;
    ensure!(
        setup.log().contains(says),
        "it does not say that something {says}"
    );
    Ok(())
}

/// Writes until the leader's log has enough segments. Returns the leader.
async fn fill_segments(cluster: &Cluster) -> Result<usize> {
    loop {
        let leader = cluster.leader().await?;
        let wal = member_dir(cluster.setup(leader)).join("wal");
        if used_segments(&wal)?.len() >= SEGMENTS {
            return Ok(leader);
        }
        put_bulk(&cluster.client(leader).await?).await?;
    }
}
