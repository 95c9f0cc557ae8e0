//! A data directory that is replaced by an older copy: the member has forgotten its votes and
//! acknowledgements, although its files are valid.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use ferrod_harness::member_files::member_dir;
use ferrod_harness::{Cluster, Program};

use super::{PROGRESS, finish, health, start};

/// The other members know a later start of this member than it remembers. With one of them there is
/// a majority, but this member has no vote in it. It recovers when all of them are running.
///
/// covers: D-17, P-M-02, P-M-05, P-KV-03, Q-20
pub(super) async fn after_another_start(program: Program, folder: &Path) -> Result<()> {
    let (mut cluster, load) = start(program, folder, 3).await?;
    let older = cluster.follower().await?;
    cluster.stop(older).await?;
    let copy = Copy::of(cluster.setup(older).data_dir(), folder)?;
    cluster.restart(older).await?;
    load.progress(PROGRESS).await?;
    let away = cluster.other_than(older);
    let other = cluster.other_than(away);
    cluster.kill(older)?;
    cluster.kill(away)?;
    copy.roll_back()?;
    // If there is no leader, the number of the start shows the rollback.
    let reason = "it reports start 2, but another start 2 of it was seen before";
    stops_and_is_marked(&mut cluster, older, reason).await?;
    cluster.spawn(older)?;
    let waits = "there is no leader that a majority confirms";
    cluster.wait_for_log(older, waits).await?;
    let health = health(&cluster, older).await?;
    ensure!(
        health.contains("RECOVERING") && health.contains("restored from an older copy"),
        "its health is {health}"
    );
    ensure!(
        cluster.status(other).await?.leader == 0,
        "a leader was elected with its vote"
    );
    cluster.start_all().await?;
    finish(cluster, load).await
}

/// The copy is of the very start that the others have met last: only the leader knows that there
/// was more.
///
/// covers: D-17, P-M-02, P-M-05, P-KV-03, Q-20
pub(super) async fn within_a_start(program: Program, folder: &Path) -> Result<()> {
    let (mut cluster, load) = start(program, folder, 3).await?;
    let older = cluster.follower().await?;
    cluster.process(older)?.pause()?;
    let copy = Copy::of(cluster.setup(older).data_dir(), folder)?;
    cluster.process(older)?.resume()?;
    load.progress(PROGRESS).await?;
    cluster.kill(older)?;
    copy.roll_back()?;
    let reason = "of this member, whose log ends at";
    stops_and_is_marked(&mut cluster, older, reason).await?;
    cluster.restart(older).await?;
    finish(cluster, load).await
}

/// Checks that a member stops soon after its start with this reason, and has the marker of a
/// recovering member.
async fn stops_and_is_marked(cluster: &mut Cluster, member: usize, reason: &str) -> Result<()> {
    cluster.spawn(member)?;
    let status = cluster.wait_end(member).await?;
    ensure!(!status.success(), "it ended as if nothing was wrong");
    let setup = cluster.setup(member);
    ensure!(setup.log().contains(reason), "it does not say why");
    ensure!(
        member_dir(setup).join("recovering").exists(),
        "it is not marked"
    );
    Ok(())
}

/// Two members cannot recover from each other, so the one that was rolled back stops at each start
/// with that reason.
///
/// covers: D-17, P-M-02, P-M-05
pub(super) async fn of_two(program: Program, folder: &Path) -> Result<()> {
    let mut cluster = Cluster::start(program, folder, 2).await?;
    cluster.stop(1).await?;
    let setup = cluster.setup(1).clone();
    let copy = Copy::of(setup.data_dir(), folder)?;
    cluster.restart(1).await?;
    cluster.put(1, "a", "").await?;
    cluster.kill(1)?;
    copy.roll_back()?;
    for _ in 0..2 {
        cluster.spawn(1)?;
        let status = cluster.wait_end(1).await?;
        ensure!(!status.success(), "it ended as if nothing was wrong");
        let said = setup.log_tail(8);
        ensure!(said.contains("cannot recover"), "it says {said}");
    }
    ensure!(
        !member_dir(&setup).join("recovering").exists(),
        "it waits to recover"
    );
    Ok(())
}

/// An older copy of a data directory.
struct Copy {
    dir: PathBuf,
    copy: PathBuf,
}

impl Copy {
    fn of(dir: PathBuf, folder: &Path) -> Result<Copy> {
        let copy = folder.join("copy");
        copy_all(&dir, &copy)?;
        Ok(Copy { dir, copy })
    }

    fn roll_back(self) -> Result<()> {
        std::fs::remove_dir_all(&self.dir)?;
        std::fs::rename(&self.copy, &self.dir)?;
        Ok(())
    }
}

fn copy_all(from: &Path, to: &Path) -> Result<()> {
    std::fs::create_dir(to)?;
    std::fs::set_permissions(to, std::fs::metadata(from)?.permissions())?;
    for entry in std::fs::read_dir(from)? {
        let (from, to) = (entry?.path(), to.to_owned());
        let to = to.join(from.file_name().context("it has a name")?);
        if from.is_dir() {
            copy_all(&from, &to)?;
        } else {
            std::fs::copy(&from, &to).with_context(|| format!("copy {}", from.display()))?;
        }
    }
    Ok(())
}
