//! Clusters of each release are rolled forward and back while clients write.

use anyhow::{Context, Result, ensure};
use ferrod_harness::HOLD;
use ferrod_harness::binaries;
use ferrod_harness::{Cases, Cluster, Load, Program, run_test};
use ferrod_store::ClusterLevel;

use super::{stops_and_touches_nothing, wait_for_level};
use crate::continuous_backup::{Programs, lines};
use crate::life_cycle::Mode;

/// Writes between two steps.
const WRITES: u64 = 100;

/// Runs it and prints what was checked.
///
/// covers: P-16
///
/// # Errors
/// If a write is lost, members differ, or the old program is let in above its level.
pub fn run() -> Result<()> {
    let new = Program::ferrod()?;
    let programs = Programs {
        ferrod: new.path(),
        ferroctl: &binaries::ferroctl()?,
    };
    let cases = Cases::default();
    for release in ["ferrod-0.1.1", "ferrod-0.1.0"] {
        cases.run(release, || from(release, &new, Mode::Commands));
        let name = format!("{release} with a continuous backup");
        cases.run(&name, || {
            lines::an_upgrade_keeps_the_window(release, programs)
        });
    }
    cases.run("with a members file", || {
        from("ferrod-0.1.1", &new, Mode::MembersFile)
    });
    cases.run("ferrod-beta", || from_level_1(new));
    cases.finish()
}

/// As the manual says: the level is held until the way back is no longer needed.
fn from(release: &str, new: &Program, mode: Mode) -> Result<()> {
    let old = Program::new(binaries::installed(release, "ferrod")?);
    run_test(async |folder| {
        let mut cluster = Cluster::new(old.clone(), folder, 3)?;
        match mode {
            Mode::Commands => cluster.start_all().await?,
            Mode::MembersFile => cluster.init(3, &[]).await?,
        }
        let level = cluster.metric(0, "ferrod_server_supported_level").await? as u32;
        wait_for_level(&cluster, level).await?;
        let load = Load::start(cluster.endpoints(), 4);
        let held = new.clone().flag(format!("--max-cluster-level={level}"));
        roll(&mut cluster, &held, &load).await.context("forward")?;
        roll(&mut cluster, &old, &load).await.context("back")?;
        roll(&mut cluster, new, &load)
            .await
            .context("forward for good")?;
        wait_for_level(&cluster, ClusterLevel::SUPPORTED.0).await?;
        finish(&cluster, load, level).await
    })
}

fn from_level_1(new: Program) -> Result<()> {
    let old = Program::new(binaries::installed("ferrod-beta", "ferrod")?);
    crate::life_cycle::behind_an_older_member(&old, new.path())?;
    run_test(async |folder| {
        let mut cluster = Cluster::start(old.clone(), folder, 3).await?;
        let load = Load::start(cluster.endpoints(), 4);
        let held = new.clone().flag(HOLD);
        roll(&mut cluster, &held, &load).await.context("forward")?;
        wait_for_level(&cluster, 1).await?;
        roll(&mut cluster, &old, &load).await.context("back")?;
        // Without the flag, the way back is open as long as one old member is left.
        for (member, program) in [(0, &new), (1, &new), (1, &old)] {
            replace(&mut cluster, member, program, &load)
                .await
                .context("half the way")?;
        }
        roll(&mut cluster, &new, &load)
            .await
            .context("forward for good")?;
        wait_for_level(&cluster, ClusterLevel::SUPPORTED.0).await?;
        keeps_out(&mut cluster, &old, &new).await?;
        finish(&cluster, load, 1).await
    })
}

async fn finish(cluster: &Cluster, load: Load, first_level: u32) -> Result<()> {
    load.progress(WRITES).await?;
    let written = load.finish().await?;
    cluster.verify(&written).await?;
    cluster.check_same_data().await?;
    println!(
        "upgrade from level {first_level}: forward, back and forward with {} acknowledged writes",
        written.acknowledged()
    );
    Ok(())
}

async fn roll(cluster: &mut Cluster, program: &Program, load: &Load) -> Result<()> {
    for member in cluster.members() {
        replace(cluster, member, program, load).await?;
    }
    Ok(())
}

/// Replaces the program of a member, and lets it lead. The second member is killed for that, so its
/// new program replays a log that the other one wrote.
async fn replace(
    cluster: &mut Cluster,
    member: usize,
    program: &Program,
    load: &Load,
) -> Result<()> {
    match member {
        1 => cluster.kill(member)?,
        _ => drop(cluster.stop(member).await?),
    }
    load.progress(WRITES).await?;
    use_program(cluster, member, program);
    cluster.restart(member).await?;
    load.progress(WRITES).await?;
    cluster.move_leader(member).await?;
    load.progress(WRITES).await?;
    cluster.check_same_data().await
}

fn use_program(cluster: &mut Cluster, member: usize, program: &Program) {
    cluster.configure(|other, setup| {
        if other == member {
            setup.program(program.clone())
        } else {
            setup
        }
    });
}

/// Above its level, the old program can neither use a member's directory nor join.
async fn keeps_out(cluster: &mut Cluster, old: &Program, new: &Program) -> Result<()> {
    cluster.stop(0).await?;
    let rolled_back = cluster.setup(0).clone().program(old.clone());
    stops_and_touches_nothing(&rolled_back, "member/snap/db exists").await?;
    cluster.restart(0).await?;

    let id = cluster.add(0, true).await?;
    let joins = |program: &Program| program.clone().flag("--initial-cluster-state=existing");
    use_program(cluster, 3, &joins(old));
    cluster.spawn(3)?;
    cluster
        .wait_for_log(3, "it needs a newer version of ferrod")
        .await?;
    ensure!(
        !cluster.setup(3).log().contains("applied snapshot"),
        "the old program has got data"
    );
    cluster.kill(3)?;
    use_program(cluster, 3, &joins(new));
    cluster.restart(3).await?;
    ensure!(
        cluster.id(3).await? == id,
        "it has joined as another member"
    );
    wait_for_level(cluster, ClusterLevel::SUPPORTED.0).await?;
    cluster.remove(3, 0).await.map(drop)
}
