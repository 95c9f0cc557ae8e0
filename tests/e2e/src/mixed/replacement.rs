//! Members are replaced by the other program, with etcd's own commands.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::certificates::{issue, new_ca};
use ferrod_harness::clock::poll;
use ferrod_harness::member_files::data_file;
use ferrod_harness::{Cluster, Load, PATIENCE, Program, pages};
use ferrod_proto::etcdserverpb::MemberPromoteRequest;
use ferrod_store::ClusterLevel;
use ferrod_tls::sets::Purpose;

use super::Programs;
use crate::upgrade::wait_for_level;

const RECEIVED: &str = "etcd_network_snapshot_receive_success";

/// Each new member gets a snapshot, and leads for a while. The members that are removed lead, too.
///
/// covers: P-E-02
pub(super) async fn there_and_back(programs: &Programs, folder: &Path) -> Result<()> {
    let programs = with_tls(programs, folder)?
        .flag("--snapshot-count=10")
        .flag("--snapshot-catchup-entries=100");
    let programs = Programs {
        // This keeps the way back open for etcd 3.6, and lowers no version.
        ferrod: programs.ferrod.flag("--max-cluster-version=3.6"),
        ..programs
    };
    let mut cluster = Cluster::start(programs.etcd.clone(), folder, 3).await?;
    let load = Load::start(cluster.endpoints(), 4);
    load.progress(300).await?;
    for program in [&programs.ferrod, &programs.etcd] {
        for turn in 0..3 {
            let new = join(&mut cluster, program, turn).await?;
            ensure!(
                cluster.metric(new, RECEIVED).await? > 0.0,
                "the new member has got no snapshot"
            );
            cluster.move_leader(new).await?;
            load.progress(100).await?;
            // A snapshot comes from the program that this one replaces, and then from its own.
            cluster.move_leader(if turn == 0 { 1 } else { 0 }).await?;
            remove_first(&mut cluster).await?;
            load.progress(100).await?;
        }
        cluster.check_same_data().await?;
    }
    // An etcd must also start from what a ferrod has sent it.
    cluster.kill_all()?;
    cluster.start_all().await?;
    cluster.verify(&load.finish().await?).await?;
    cluster.check_same_data().await
}

/// The rows from an etcd are packed at once, unless the level is held. The level follows when the etcd
/// has left.
pub(super) async fn formats(programs: &Programs, folder: &Path) -> Result<()> {
    let programs = programs
        .flag("--snapshot-count=5")
        .flag("--snapshot-catchup-entries=1");
    for (level, format) in [
        (ClusterLevel::ETCD_PEERS, "format 2\n"),
        (ClusterLevel::PACKED_ROWS, "format 3\n"),
    ] {
        let folder = folder.join(level.to_string());
        let mut cluster = Cluster::start(programs.etcd.clone(), &folder, 1).await?;
        for key in 0..20 {
            cluster.put(0, &key.to_string(), vec![7; 4200]).await?;
        }
        let ferrod = programs
            .ferrod
            .clone()
            .flag(format!("--max-cluster-level={level}"));
        let new = join(&mut cluster, &ferrod, 0).await?;
        let file = data_file(cluster.setup(new))?.with_file_name("FORMAT");
        let found = std::fs::read_to_string(file)?;
        ensure!(found.ends_with(format), "level {level}: {found}");
        cluster.move_leader(new).await?;
        cluster.remove(0, new).await?;
        wait_for_level(&cluster, level.0).await?;
    }
    Ok(())
}

fn with_tls(programs: &Programs, folder: &Path) -> Result<Programs> {
    let (ca, ca_file) = (new_ca("peers")?, folder.join("ca.pem"));
    std::fs::write(&ca_file, ca.pem())?;
    let pair = issue(&ca, Purpose::Both, 1, folder, "peer")?;
    let programs = Programs {
        ferrod: programs.ferrod.clone().peers_over_tls(),
        etcd: programs.etcd.clone().peers_over_tls(),
    };
    Ok(programs
        .flag("--peer-client-cert-auth")
        .flag(&format!("--peer-trusted-ca-file={}", ca_file.display()))
        .flag(&format!("--peer-cert-file={}", pair.cert.display()))
        .flag(&format!("--peer-key-file={}", pair.key.display())))
}

/// Adds a learner with this program, and promotes it through a member. Returns its number.
pub(super) async fn join(
    cluster: &mut Cluster,
    program: &Program,
    through: usize,
) -> Result<usize> {
    let (new, id) = add_learner(cluster, program, through).await?;
    let client = cluster.client(through).await?;
    let promoted = poll(PATIENCE, async || {
        match client
            .cluster()
            .member_promote(MemberPromoteRequest { id })
            .await
        {
            Err(status) if status.message().contains("in sync with leader") => None,
            outcome => Some(outcome),
        }
    });
    promoted
        .await
        .context("the learner does not catch up")?
        .context("promote")?;
    cluster.wait_writable().await?;
    Ok(new)
}

/// Adds and starts a learner with this program. Returns its number and its id.
pub(super) async fn add_learner(
    cluster: &mut Cluster,
    program: &Program,
    through: usize,
) -> Result<(usize, u64)> {
    let id = cluster.add(through, true).await?;
    let new = cluster.members().len() - 1;
    let joining = program.clone().flag("--initial-cluster-state=existing");
    cluster.configure(|member, setup| match member == new {
        true => setup.program(joining.clone()),
        false => setup,
    });
    // An etcd asks only one member, and ends if that one has not applied the addition yet.
    for member in 0..new {
        cluster.get(member, "any").await?;
    }
    cluster.restart(new).await?;
    Ok((new, id))
}

/// Removes the oldest member, which must end by itself.
async fn remove_first(cluster: &mut Cluster) -> Result<()> {
    let removed = cluster.remove(0, 1).await?;
    let setup = removed.setup().clone();
    tokio::task::spawn_blocking(|| removed.end()).await??;
    ensure!(
        setup.log().contains("permanently removed"),
        "it has not noticed its removal\n{}",
        setup.log_tail(8)
    );
    cluster.wait_writable().await
}

/// With etcd 3.6 this shows that the version rises when the last one has left, unless the flag keeps it.
pub(super) async fn versions(programs: &Programs, folder: &Path) -> Result<()> {
    trial(programs, &folder.join("flag"), false).await?;
    trial(programs, &folder.join("etcd"), true).await
}

/// `is_ended_by_etcd`: the flag stays, and an etcd 3.7 joins.
async fn trial(programs: &Programs, folder: &Path, is_ended_by_etcd: bool) -> Result<()> {
    let mut cluster = Cluster::start(programs.etcd.clone(), folder, 1).await?;
    cluster.put(0, "before", "1").await?;
    cluster.wait_for_version(0).await?;
    let before = version(&cluster).await?;
    let held = programs.ferrod.clone().flag("--max-cluster-version=3.6");
    let new = join(&mut cluster, &held, 0).await?;
    ensure!(
        cluster.metric(new, RECEIVED).await? == 0.0,
        "it has got a snapshot, and not the log"
    );
    cluster.move_leader(new).await?;
    remove_first(&mut cluster).await?;
    // The leader looks at the versions once a second.
    tokio::time::sleep(std::time::Duration::from_millis(2500)).await;
    ensure!(version(&cluster).await? == before, "the version has risen");

    match is_ended_by_etcd {
        true => drop(add_learner(&mut cluster, &Program::etcd()?, 0).await?),
        false => {
            cluster.kill(0)?;
            cluster.configure(|_, setup| setup.flag("--max-cluster-version="));
            cluster.restart(0).await?;
        }
    }
    let risen = poll(PATIENCE, async || {
        version(&cluster)
            .await
            .ok()
            .filter(|version| version == "3.7.0")
    });
    risen.await.context("the version does not rise")?;
    ensure!(cluster.get(0, "before").await?.is_some(), "the key is lost");
    Ok(())
}

async fn version(cluster: &Cluster) -> Result<String> {
    let page = pages::get(&cluster.setup(0).endpoint(), "/version").await?;
    let versions: serde_json::Value = serde_json::from_slice(&page.body)?;
    Ok(versions["etcdcluster"]
        .as_str()
        .context("no version")?
        .to_owned())
}
