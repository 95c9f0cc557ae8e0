//! Processes that must not be admitted, and clusters in which the leader must not act.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use ferrod_harness::programs::output;
use ferrod_harness::users::{Admin, password_of};
use ferrod_harness::{Cluster, Member, Program, Setup, binaries, free_port, pages, run_test};

use super::testbed::{
    THREE, check_set_aside, holds, on_three, refused, stays, under_load, wait_blocked, waits,
};

/// The URL of a dead voter leads to an empty process with another name, to one with another file, and
/// to a member of another cluster.
pub(super) fn stale_address() -> Result<()> {
    on_three(async |cluster, folder| {
        let before = cluster.membership(0).await?;
        cluster.kill(2)?;
        let port = cluster.setup(2).peer_port();
        let misnamed = outsider("m2", port, &cluster.members_file(3, 0..3), folder).await?;
        stays(cluster, &before).await.context("another name")?;
        waits(misnamed.setup()).await?;
        misnamed.kill()?;

        // With the dead voter's own URL, it would rightly refuse to be a second cluster.
        let file = format!("voters: 1\nmembers:\n  m3: http://localhost:{port}\n");
        let foreign = outsider("m3", port, &file, folder).await?;
        stays(cluster, &before).await.context("another file")?;
        output(cluster.cluster_command(2, &["init"])?).await?;
        stays(cluster, &before).await.context("another cluster")?;
        let health = pages::get(&foreign.setup().endpoint(), "/health")
            .await?
            .text();
        ensure!(health.contains(r#""health":"true""#), "{health}");
        check_set_aside(&foreign.setup().data_dir(), 0)?;
        foreign.kill()?;
        cluster.restart(2).await
    })
}

/// An empty twin answers at the URL of a member that is connected through its own calls.
pub(super) fn twin() -> Result<()> {
    on_three(async |cluster, folder| {
        let before = cluster.membership(0).await?;
        let elsewhere = format!("--listen-peer-urls=http://127.0.0.1:{}", free_port()?);
        cluster.kill(2)?;
        cluster.configure_one(2, |setup| setup.flag(&elsewhere));
        cluster.restart(2).await?;
        let port = cluster.setup(2).peer_port();
        let twin = outsider("m3", port, &cluster.members_file(3, 0..3), folder).await?;
        stays(cluster, &before).await?;
        waits(twin.setup()).await
    })
}

/// A process lists itself in its own file. Neither that nor `member add` admits it.
pub(super) fn stranger() -> Result<()> {
    on_three(async |cluster, _| {
        let before = cluster.membership(0).await?;
        fs::write(
            cluster.setup(3).members_file(),
            cluster.members_file(3, 0..4),
        )?;
        cluster.spawn(3)?;
        waits(cluster.setup(3)).await?;
        let url = format!("--peer-urls={}", cluster.setup(3).peer_url());
        refused(
            ferroctl(cluster, &["member", "add", "m4", "--learner", &url])?,
            &["members file", "members-file"],
        )
        .await?;
        stays(cluster, &before).await?;
        waits(cluster.setup(3)).await
    })
}

/// With passwords and without peer certificates, anybody at a listed URL would get all data.
pub(super) fn passwords() -> Result<()> {
    on_three(async |cluster, _| {
        let before = cluster.membership(0).await?;
        let admin = Admin::enable(cluster.client(0).await?).await?;
        cluster.wipe(2)?;
        cluster.spawn(2)?;
        wait_blocked(cluster).await?;
        holds(async || waits(cluster.setup(2)).await).await?;
        let root = format!("--user=root:{}", password_of("root"));
        let listed = output(ferroctl(cluster, &[&root, "member", "list"])?).await?;
        ensure!(
            listed.contains(&format!("{:x}", before.voters[&2])),
            "m3 was removed: {listed}"
        );
        let said = refused(
            ferroctl(cluster, &[&root, "doctor", "-w", "json"])?,
            &["autopilot-blocked"],
        )
        .await?;
        ensure!(
            said.contains("certificate"),
            "doctor does not say why: {said}"
        );
        admin.disable().await?;
        cluster.wait_for_members(THREE, &[]).await.map(drop)
    })
}

pub(super) fn adoption() -> Result<()> {
    adopt_beside(&Program::ferrod()?)
}

pub(super) fn beside_etcd() -> Result<()> {
    adopt_beside(&Program::etcd()?)
}

pub(super) fn beside_release() -> Result<()> {
    adopt_beside(&Program::new(binaries::installed(
        "ferrod-0.1.0",
        "ferrod",
    )?))
}

/// A cluster adopts the file by a rolling restart. Until the last member has it, the leader takes no
/// step, and manual commands work.
fn adopt_beside(last: &Program) -> Result<()> {
    run_test(async |folder| {
        let ferrod = Program::ferrod()?;
        let mut cluster = Cluster::new(last.clone(), folder, 3)?;
        cluster.start_all().await?;
        let adopt = async |cluster: &mut Cluster, member| {
            cluster.stop(member).await?;
            cluster.configure_one(member, |setup| {
                setup.program(ferrod.clone()).with_members_file()
            });
            cluster.restart(member).await
        };
        let scenario = async |cluster: &mut Cluster| {
            let before = cluster.membership(0).await?;
            let spare = cluster.prepare_joining()?;
            cluster.configure_one(spare, |setup| {
                setup.program(ferrod.clone()).with_members_file()
            });
            cluster.distribute(&cluster.members_file(3, 0..4))?;
            adopt(cluster, 0).await?;
            adopt(cluster, 1).await?;
            cluster.move_leader(0).await?;
            cluster.spawn(spare)?;
            wait_blocked(cluster).await?;
            stays(cluster, &before).await?;

            let url = format!("--peer-urls={}", cluster.setup(spare).peer_url());
            output(ferroctl(
                cluster,
                &["member", "add", "m4", "--learner", &url],
            )?)
            .await?;
            let added = cluster.membership(0).await?.learners.remove(&spare);
            let id = format!("{:x}", added.context("it was not added")?);
            output(ferroctl(cluster, &["member", "remove", &id])?).await?;

            adopt(cluster, 2).await?;
            let after = cluster.wait_for_members(THREE, &[spare]).await?;
            ensure!(after.voters == before.voters, "voters were replaced");
            Ok(())
        };
        under_load(&mut cluster, scenario).await.map(drop)
    })
}

/// Starts an empty process at the peer port of a member.
async fn outsider(name: &str, peer_port: u16, file: &str, folder: &Path) -> Result<Member> {
    let setup = Setup::new(Program::ferrod()?, &folder.join(format!("other-{name}")))?;
    let (host, ports) = (setup.host().to_owned(), [setup.client_port(), peer_port]);
    let setup = setup.at(name, host, ports).with_members_file();
    fs::write(setup.members_file(), file)?;
    let process = setup.spawn()?;
    waits(&setup).await?;
    Ok(process)
}

/// A command at the client port of the first member.
fn ferroctl(cluster: &Cluster, words: &[&str]) -> Result<Command> {
    let mut command = Command::new(binaries::ferroctl()?);
    command.arg(format!("--endpoints={}", cluster.setup(0).endpoint()));
    command
        .args(["--command-timeout=20s", "--dial-timeout=20s"])
        .args(words);
    Ok(command)
}
