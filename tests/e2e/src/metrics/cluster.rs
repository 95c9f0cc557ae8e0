//! The metrics that need several members, and those that dashboards and alerts read.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::pages;
use ferrod_harness::{Cluster, PATIENCE, Program, run_test};
use ferrod_proto::etcdserverpb::{MemberPromoteRequest, PutRequest, RangeRequest};
use tonic::Request;

use super::queries;
use super::scrape::Scrape;

/// Series that the dashboards and alert rules for etcd read, with the labels by which they choose
/// and group.
const READ: &str = include_str!("read_by_tools.txt");

/// Each metric changes at a member that sees its reason: messages, a new leader, a learner, and the
/// loss of the others.
///
/// # Errors
/// Names the first metric that does not.
pub fn run(binary: &Path) -> Result<()> {
    let program = Program::from(binary).flag("--metrics=extensive");
    // Without the check, members can be added right after the start.
    let program = program.flag("--election-timeout=500");
    let program = program.flag("--strict-reconfig-check=false");
    run_test(async |folder| {
        let mut cluster = Cluster::start(program, folder, 3).await?;
        for member in cluster.members() {
            cluster.put(member, "key", "value").await?;
        }
        for member in cluster.members() {
            let name = |short: &str| format!("etcd_network_{short}");
            at_least(&cluster, member, &name("known_peers"), 3.0).await?;
            for short in [
                "active_peers",
                "peer_sent_bytes_total",
                "peer_received_bytes_total",
                "peer_round_trip_time_seconds_count",
            ] {
                at_least(&cluster, member, &name(short), 2.0).await?;
            }
        }
        new_leader(&cluster).await?;
        learner(&mut cluster).await?;
        others_die(&mut cluster).await
    })
}

async fn new_leader(cluster: &Cluster) -> Result<()> {
    const CHANGES: &str = "etcd_server_leader_changes_seen_total";
    let next = cluster.follower().await?;
    let before = cluster.metric(next, CHANGES).await?;
    cluster.move_leader(next).await?;
    at_least(cluster, next, CHANGES, before + 1.0).await?;
    at_least(cluster, next, "etcd_server_is_leader", 1.0).await?;
    at_least(cluster, next, "etcd_server_has_leader", 1.0).await
}

async fn learner(cluster: &mut Cluster) -> Result<()> {
    const FAILURES: &str = "etcd_server_learner_promote_failures";
    const SUCCESSES: &str = "etcd_server_learner_promote_successes";
    let id = cluster.add(0, true).await?;
    let learner = cluster.members().len() - 1;
    cluster.restart(learner).await?;
    at_least(cluster, learner, "etcd_server_is_learner", 1.0).await?;
    let mut promoter = cluster.client(0).await?.cluster();
    let unknown = MemberPromoteRequest { id: 7 };
    let refused = promoter.member_promote(unknown).await.err();
    refused.context("a member that does not exist was promoted")?;
    counted_somewhere(cluster, FAILURES).await?;
    let promoted = poll(PATIENCE, async || {
        promoter
            .member_promote(MemberPromoteRequest { id })
            .await
            .ok()
    });
    promoted.await.context("the learner is not promoted")?;
    counted_somewhere(cluster, SUCCESSES).await?;
    ensure!(cluster.metric(learner, "etcd_server_is_learner").await? == 0.0);
    Ok(())
}

/// The member that was asked counts a promotion, or the leader if it was asked in turn.
async fn counted_somewhere(cluster: &Cluster, name: &str) -> Result<()> {
    let mut counted = 0.0;
    for member in cluster.members() {
        counted += cluster.metric(member, name).await?;
    }
    ensure!(counted >= 1.0, "{name} does not rise");
    Ok(())
}

/// One of four members is left, which can neither write nor read.
async fn others_die(cluster: &mut Cluster) -> Result<()> {
    let lonely = cluster.leader().await?;
    let url = cluster.setup(lonely).endpoint();
    let client = cluster.client(lonely).await?;
    for member in cluster.members().filter(|member| *member != lonely) {
        cluster.kill(member)?;
    }
    let gone = async || {
        let known = cluster.metric(lonely, "etcd_server_has_leader").await;
        (known.ok()? == 0.0).then_some(())
    };
    let gone = poll(PATIENCE, gone).await;
    gone.context("etcd_server_has_leader stays 1")?;
    let mut put = Request::new(PutRequest {
        key: "key".into(),
        ..PutRequest::default()
    });
    put.set_timeout(Duration::from_secs(1));
    let mut range = Request::new(RangeRequest {
        key: "key".into(),
        ..RangeRequest::default()
    });
    range.set_timeout(Duration::from_secs(1));
    let mut kv = client.kv();
    let (put, range) = (kv.put(put).await, client.kv().range(range).await);
    ensure!(put.is_err() && range.is_err(), "{put:?} {range:?}");
    pages::get(&url, "/health").await?;
    for name in [
        "etcd_server_proposals_failed_total",
        "etcd_server_health_failures",
        "etcd_network_disconnected_peers_total",
        "etcd_network_peer_sent_failures_total",
    ] {
        at_least(cluster, lonely, name, 1.0).await?;
    }
    let scrape = Scrape::of(&url).await?;
    for line in READ.lines() {
        let mut words = line.split(' ');
        let name = words.next().context("a series has a name")?;
        let labels: Vec<&str> = words.collect();
        ensure!(scrape.has(name, &labels), "{line} finds nothing");
    }
    queries::check(&scrape)
}

/// Waits until a metric, summed over its labels, is this high.
async fn at_least(cluster: &Cluster, member: usize, name: &str, value: f64) -> Result<()> {
    let risen = poll(PATIENCE, async || {
        let found = cluster.metric(member, name).await.ok()?;
        (found >= value).then_some(())
    });
    let text = || format!("{name} stays below {value} at member {member}");
    risen.await.with_context(text)
}
