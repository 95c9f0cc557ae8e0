//! Three members elect a leader, replicate, continue without one member, and accept it again.

mod imposter;
mod one_way;
mod peer_pages;
mod quorum;
mod slow_links;

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::{Cluster, Program, run_test};
use ferrod_proto::etcdserverpb::MemberListRequest;

pub use one_way::a_member_that_cannot_be_called_counts;
pub use slow_links::large_entries_cross_slow_links;

/// Runs the scenario with members of this binary.
///
/// # Errors
/// When they do not agree.
pub fn run(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(binary, folder, 3).await?;
        all_serve(&cluster, "first").await?;
        identities_agree(&cluster).await?;
        cluster.wait_for_log(0, r#""framing":"bare""#).await?;
        imposter::is_refused(&cluster).await?;
        all_serve(&cluster, "after the imposter").await?;
        quorum::pages_with(&cluster, &[0, 1, 2]).await?;

        let leader = cluster.leader().await?;
        let follower = cluster.setup(cluster.other_than(leader));
        peer_pages::answer(cluster.setup(leader), follower).await?;
        cluster.kill(leader)?;
        all_serve(&cluster, "without the leader").await?;
        cluster.restart(leader).await?;
        all_serve(&cluster, "with the old leader back").await?;
        cluster.check_same_data().await?;

        cluster.kill_all()?;
        // The flags for a new cluster have no effect on a restart.
        cluster.configure(|_, setup| setup.flag("--initial-cluster-token=another"));
        cluster.start_all().await?;
        all_serve(&cluster, "after a restart of all").await?;
        quorum::lost(&mut cluster).await?;
        all_serve(&cluster, "after the loss of a quorum").await?;
        let new = Cluster::new(binary, &folder.join("new"), 3)?;
        quorum::pages_before(new.setup(0)).await
    })
}

/// Runs members with the shortest times that are allowed: they elect, serve, and do so again
/// without their leader, again and again.
///
/// # Errors
/// When they do not agree.
pub fn with_the_shortest_times(binary: &Path) -> Result<()> {
    let program = Program::from(binary).flag("--heartbeat-interval=10");
    let program = program.flag("--election-timeout=100");
    run_test(async |folder| {
        let mut cluster = Cluster::start(program, folder, 3).await?;
        all_serve(&cluster, "first").await?;
        for round in 0..3 {
            let leader = cluster.leader().await?;
            cluster.kill(leader)?;
            all_serve(&cluster, &format!("without a leader {round}")).await?;
            cluster.restart(leader).await?;
            all_serve(&cluster, &format!("all again {round}")).await?;
        }
        cluster.check_same_data().await
    })
}

/// Puts a key at each running member, and checks that each shows all keys immediately.
async fn all_serve(cluster: &Cluster, round: &str) -> Result<()> {
    for member in cluster.running() {
        let key = format!("{round}/{member}");
        cluster.put(member, &key, "value").await?;
        for reader in cluster.running() {
            let value = cluster.get(reader, &key).await?;
            ensure!(
                value.as_deref() == Some(b"value"),
                "{round}: {key} is missing at member {reader}"
            );
        }
    }
    Ok(())
}

/// Checks that all members return the same cluster and the same members, and that each returns
/// itself as the local one.
async fn identities_agree(cluster: &Cluster) -> Result<()> {
    let mut seen = Vec::new();
    for member in cluster.members() {
        let client = cluster.client(member).await?;
        let request = MemberListRequest::default();
        let list = client.cluster().member_list(request).await?.into_inner();
        let header = list.header.context("no header")?;
        let mut members: Vec<_> = list.members.iter().map(|m| (m.id, &m.name)).collect();
        members.sort();
        seen.push((header.cluster_id, header.member_id, format!("{members:?}")));
    }
    let (id, _, members) = seen[0].clone();
    ensure!(
        seen.iter().all(|(c, _, m)| (*c, m) == (id, &members)),
        "they differ: {seen:?}"
    );
    let mut ids: Vec<u64> = seen.iter().map(|seen| seen.1).collect();
    ids.sort_unstable();
    ids.dedup();
    ensure!(ids.len() == 3, "two members are one: {seen:?}");
    Ok(())
}
