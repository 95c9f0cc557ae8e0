//! One plausible mistake or change, which must not stop the cluster.

use std::fs;

use anyhow::{Result, ensure};
use ferrod_harness::disk::SmallDisk;
use ferrod_harness::{Cluster, Program, binaries, run_test};

use super::testbed::{THREE, check_set_aside, on_three, waits};

/// ferrod has once run on a listed machine without its flags. That store boots first.
pub(super) fn stray_store() -> Result<()> {
    on_three(async |cluster, folder| {
        let mut stray = Cluster::start(Program::ferrod()?, &folder.join("stray"), 1).await?;
        stray.stop(0).await?;
        cluster.kill_all()?;
        fs::remove_dir_all(cluster.setup(2).data_dir())?;
        fs::rename(stray.setup(0).data_dir(), cluster.setup(2).data_dir())?;
        cluster.spawn(2)?;
        cluster.wait_for_log(2, "unconfigured").await?;
        cluster.spawn(0)?;
        cluster.restart(1).await?;
        waits(cluster.setup(2)).await?;
        cluster.wipe(2)?;
        cluster.spawn(2)?;
        cluster.wait_for_members(THREE, &[]).await.map(drop)
    })
}

/// All members restart while the file is invalid.
pub(super) fn invalid_at_restart() -> Result<()> {
    on_three(async |cluster, _| {
        let before = cluster.membership(0).await?;
        cluster.kill_all()?;
        cluster.distribute("voters: [")?;
        (0..3).try_for_each(|member| cluster.spawn(member))?;
        cluster.wait_ready(0).await?;
        cluster
            .wait_for_log(0, "the members file is invalid")
            .await?;
        cluster.list_voters(3)?;
        ensure!(cluster.wait_for_members(THREE, &[]).await? == before);
        Ok(())
    })
}

/// The file changes to `https`, and the members restart with certificates, the leader last.
pub(super) fn peer_tls() -> Result<()> {
    on_three(async |cluster, _| {
        let secure = Program::ferrod()?.peers_over_tls().flag("--peer-auto-tls");
        cluster.move_leader(2).await?;
        cluster.distribute(&cluster.members_file(3, 0..3).replace("http:", "https:"))?;
        for member in 0..3 {
            cluster.stop(member).await?;
            cluster.configure_one(member, |setup| setup.program(secure.clone()));
            cluster.restart(member).await?;
        }
        cluster.wait_for_members(THREE, &[]).await.map(drop)
    })
}

/// A cluster of one gets a `member add` for a listed process.
pub(super) fn added_by_hand() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::new(Program::ferrod()?, folder, 2)?;
        cluster.init(1, &[]).await?;
        cluster.list_voters(2)?;
        crate::continuous_backup::wait_for_metric(
            &cluster,
            "ferrod_autopilot_differences",
            |count| count > 0.0,
        )
        .await?;
        let mut add = std::process::Command::new(binaries::ferroctl()?);
        add.args([
            "member",
            "add",
            "m2",
            "--peer-urls",
            &cluster.setup(1).peer_url(),
            "--endpoints",
            &cluster.setup(0).endpoint(),
        ]);
        ferrod_harness::programs::output(add).await?;
        cluster.spawn(1)?;
        cluster.wait_for_members(&[0, 1], &[]).await.map(drop)
    })
}

/// A member whose folder `member` is a volume leaves, and joins again.
pub(super) fn mount_point() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::new(Program::ferrod()?, folder, 3)?;
        let member = cluster.setup(2).data_dir().join("member");
        fs::create_dir_all(&member)?;
        let _disk = SmallDisk::mount(&member, "256m")?;
        cluster.init(3, &[]).await?;
        cluster.list_voters(2)?;
        cluster
            .wait_for_log(2, "set the data of this member aside")
            .await?;
        cluster.list_voters(3)?;
        cluster.wait_for_members(THREE, &[]).await?;
        cluster.kill_all()?;
        check_set_aside(&member, 1)
    })
}

/// Members of 0.1.1 and of this release replace each other, and each goes back to 0.1.1.
pub(super) fn back_to_0_1_1() -> Result<()> {
    run_test(async |folder| {
        let (old, new) = (
            Program::new(binaries::installed("ferrod-0.1.1", "ferrod")?),
            Program::ferrod()?,
        );
        let mut cluster = Cluster::new(old.clone(), folder, 3)?;
        cluster.init(3, &[]).await?;
        let held = new.clone().flag("--max-cluster-level=5");
        for (member, program, is_wiped) in [
            (0, &new, false),
            (1, &new, true),
            (2, &old, true),
            (0, &old, false),
            (1, &held, false),
            (1, &old, false),
        ] {
            cluster.move_leader((member + 1) % 3).await?;
            if is_wiped {
                cluster.wipe(member)?
            } else {
                cluster.kill(member)?
            }
            cluster.configure_one(member, |setup| setup.program(program.clone()));
            cluster.restart(member).await?;
            cluster.wait_for_members(THREE, &[]).await?;
        }
        Ok(())
    })
}
