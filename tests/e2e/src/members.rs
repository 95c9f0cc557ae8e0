//! The membership test: a cluster grows and shrinks under load, one member at a time, without
//! losing data.
//!
//! Voters and learners are added and removed, including the leader, while clients write through all
//! members. At the end the remaining members must have every acknowledged write. A removed member
//! must exit normally by itself, and must not be accepted again. The last member must survive a
//! kill, and `--force-new-cluster`.

mod learner;

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::{Cluster, Load, PATIENCE, Program, Setup, run_test};
use ferrod_proto::etcdserverpb::{
    MemberListRequest, MemberPromoteRequest, MemberUpdateRequest, MoveLeaderRequest,
};
use tonic::Code;

/// Writes that must succeed after a change.
const PROGRESS: u64 = 20;

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Members at the height of it
    #[arg(long, default_value_t = 5)]
    pub members: usize,
    /// Callers at the same time
    #[arg(long, default_value_t = 4)]
    pub callers: usize,
    /// The server under test; ferrod if not given
    #[arg(long)]
    pub subject: Option<PathBuf>,
}

/// Runs it and prints what was checked.
///
/// # Errors
/// The first broken promise; the data are kept.
pub fn run(options: &Options) -> Result<()> {
    let program = Program::under_test(options.subject.as_deref())?;
    run_test(async |folder| {
        let grown = Cluster::new(program.clone(), folder, 1)?;
        let grown = grow_and_shrink(options, grown).await?;
        let alone = Cluster::new(program, &folder.join("alone"), 1)?;
        println!("members: {grown}; {}", lose_all_but_one(alone).await?);
        Ok(())
    })
}

// covers: M-02, M-03, M-09, P-M-01, P-M-02, P-KV-03, M-04, M-05, R-050, R-051, R-052, S-03
async fn grow_and_shrink(options: &Options, mut cluster: Cluster) -> Result<String> {
    cluster.start_all().await?;
    let load = Load::start(cluster.endpoints(), options.callers);
    let mut steps = 0;
    while cluster.members().len() < options.members {
        if cluster.members().len() % 2 == 1 {
            add_learner_and_promote(&mut cluster).await?;
        } else {
            add_voter(&mut cluster).await?;
        }
        steps += 1;
        all_vote(&cluster, &load).await?;
    }
    move_leader(&cluster).await?;
    while cluster.members().len() > 1 {
        let leader = cluster.leader().await?;
        // The leader is removed by its own hand, a follower by that of another member.
        let removed = match cluster.members().len() % 2 {
            1 => leader,
            _ => cluster.other_than(leader),
        };
        remove(&mut cluster, removed, leader).await?;
        steps += 1;
        all_vote(&cluster, &load).await?;
    }
    let written = load.finish().await?;
    ensure!(written.acknowledged() > 0, "no write was ever acknowledged");
    cluster.verify(&written).await?;
    cluster.kill_all()?;
    cluster.start_all().await?;
    cluster.verify(&written).await?;
    Ok(format!(
        "{steps} changes, {} writes acknowledged, {} unanswered",
        written.acknowledged(),
        written.unanswered()
    ))
}

/// Two of three members are lost forever. The third one continues alone, with all of its data.
// covers: M-08
async fn lose_all_but_one(mut cluster: Cluster) -> Result<String> {
    cluster.start_all().await?;
    add_voter(&mut cluster).await?;
    add_voter(&mut cluster).await?;
    let load = Load::start(cluster.endpoints(), 1);
    all_vote(&cluster, &load).await?;
    let written = load.finish().await?;

    cluster.kill_all()?;
    let lost = cluster.setup(2).clone();
    let survivor = cluster.setup(0).clone();
    survivor
        .clone()
        .flag("--force-new-cluster")
        .start()?
        .kill()?;
    // The flag is for one start only.
    cluster.restart(0).await?;
    let request = MemberListRequest { linearizable: true };
    let list = cluster
        .client(0)
        .await?
        .cluster()
        .member_list(request)
        .await?;
    let members = list.into_inner().members;
    ensure!(members.len() == 1, "others are still there: {members:?}");
    // A member that was left out is told so when it starts again.
    is_not_accepted(lost).await?;
    cluster.verify(&written).await?;
    cluster.kill(0)?;
    cluster.restart(0).await?;
    cluster.verify(&written).await?;
    Ok(format!("a survivor kept {} writes", written.acknowledged()))
}

/// Adds a member with a vote through the last one: any member takes the request.
async fn add_voter(cluster: &mut Cluster) -> Result<()> {
    let new = cluster.members().len();
    cluster.add(new - 1, false).await?;
    cluster.restart(new).await
}

/// Adds a member without a vote, starts it, and gives it one once it has caught up. Until then, and
/// after an update, it is a learner.
async fn add_learner_and_promote(cluster: &mut Cluster) -> Result<()> {
    let new = cluster.members().len();
    let id = cluster.add(new - 1, true).await?;
    let mut voter = cluster.client(0).await?.cluster();
    let early = voter.member_promote(MemberPromoteRequest { id }).await;
    let early = early
        .err()
        .context("a learner that never ran was promoted")?;
    ensure!(early.code() == Code::FailedPrecondition, "{early}");
    cluster.restart(new).await?;
    let update = MemberUpdateRequest {
        id,
        peer_urls: vec![cluster.setup(new).peer_url()],
    };
    voter.member_update(update).await?;
    learner::serves_little(&cluster.client(new).await?).await?;
    let promoted = poll(PATIENCE, async || {
        match voter.member_promote(MemberPromoteRequest { id }).await {
            Err(status) if status.message().contains("in sync with leader") => None,
            outcome => Some(outcome),
        }
    });
    promoted.await.context("a learner never catches up")??;
    Ok(())
}

/// Hands leadership to another member, which then has it.
async fn move_leader(cluster: &Cluster) -> Result<()> {
    let leader = cluster.leader().await?;
    let next = cluster.other_than(leader);
    let request = MoveLeaderRequest {
        target_id: cluster.id(next).await?,
    };
    let mut maintenance = cluster.client(leader).await?.maintenance();
    maintenance.move_leader(request).await?;
    ensure!(cluster.leader().await? == next, "another member leads");
    let refused = maintenance.move_leader(request).await;
    let refused = refused.err().context("a follower handed over")?;
    ensure!(refused.message() == "etcdserver: not leader", "{refused}");
    Ok(())
}

/// Removes a member, which then ends by itself.
async fn remove(cluster: &mut Cluster, member: usize, through: usize) -> Result<()> {
    let setup = cluster.setup(member).clone();
    let removed = cluster.remove(member, through).await?;
    // It waits for its clients to close their connections, so they must go on meanwhile.
    let status = tokio::task::spawn_blocking(|| removed.end()).await?;
    let status = status.context("a removed member")?;
    ensure!(status.success(), "a removed member ended with {status}");
    is_not_accepted(setup).await
}

/// A member that was removed is not accepted again: it ends by itself.
async fn is_not_accepted(removed: Setup) -> Result<()> {
    let status = tokio::task::spawn_blocking(move || removed.spawn()?.end()).await?;
    let status = status.context("a removed member that came back")?;
    ensure!(status.success(), "it ended with {status}");
    Ok(())
}

/// Checks after a change that all members have the same list of members, and that writes succeed.
async fn all_vote(cluster: &Cluster, load: &Load) -> Result<()> {
    load.progress(PROGRESS).await?;
    let count = cluster.members().len();
    for member in cluster.members() {
        let mut client = cluster.client(member).await?.cluster();
        let request = MemberListRequest { linearizable: true };
        let members = client.member_list(request).await?.into_inner().members;
        let all_vote = members.iter().all(|member| !member.is_learner);
        ensure!(
            members.len() == count && all_vote,
            "instead of {count} voters: {members:?}"
        );
    }
    Ok(())
}
