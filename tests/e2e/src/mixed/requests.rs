//! Requests that a follower passes on to its leader, or that all members must understand.

use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use ferrod_config::check_peer_release;
use ferrod_harness::clock::poll;
use ferrod_harness::users::{Admin, log_in};
use ferrod_harness::{Client, Cluster, PATIENCE, binaries, pages};
use ferrod_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, LeaseTimeToLiveRequest, MemberPromoteRequest,
    PutRequest,
};
use futures_util::{TryStreamExt as _, stream};
use tonic::Request;

use super::Programs;
use super::replacement::add_learner;

/// More than a member has connections for, because an etcd takes one renewal in each request.
const LEASES: i64 = 150;
const TTL: i64 = 600;

/// A cluster that begins mixed. The etcds run their own checks of the hashes all the time.
pub(super) async fn at_each_member(programs: &Programs, folder: &Path) -> Result<()> {
    let programs = programs
        .flag("--bcrypt-cost=4")
        .flag("--corrupt-check-time=300ms");
    let mut cluster = programs.cluster(folder, 2)?;
    cluster.start_all().await?;
    let client = cluster.client(0).await?;
    for id in 1..=LEASES {
        client
            .lease()
            .lease_grant(LeaseGrantRequest { id, ttl: TTL })
            .await?;
    }
    let attached = PutRequest {
        key: "attached".into(),
        lease: 1,
        ..PutRequest::default()
    };
    client.kv().put(attached).await?;
    for leader in [0, 2] {
        cluster.move_leader(leader).await?;
        cluster.wait_writable().await?;
        // The etcd is compared only while it follows.
        shows_the_programs(&cluster).await?;
        for member in cluster.members() {
            let served = serves(&cluster, member).await;
            served.with_context(|| format!("at member {member}, while {leader} leads"))?;
        }
    }
    cluster
        .wait_for_log(2, r#""number-of-peers-checked":2"#)
        .await?;
    ensure!(
        cluster.status(0).await?.errors.is_empty(),
        "there is an alarm"
    );
    promotion_with_token(&mut cluster, &programs).await
}

async fn shows_the_programs(cluster: &Cluster) -> Result<()> {
    let (endpoint, etcd) = (cluster.setup(0).endpoint(), cluster.id(2).await?);
    let equal = poll(PATIENCE, async || {
        let page = pages::get(&endpoint, "/dashboard/members").await.ok()?;
        let overview: serde_json::Value = serde_json::from_slice(&page.body).ok()?;
        let mut members = overview["members"].as_array()?.iter();
        let etcd = members.find(|member| member["program"] == "etcd")?;
        (etcd["is_connected"] == true && etcd["equal_at"].is_i64()).then_some(())
    });
    equal
        .await
        .context("the dashboard does not show the etcd as equal")?;
    for command in [&["member", "list"][..], &["top"]] {
        let mut ferroctl = Command::new(binaries::ferroctl()?);
        let output = ferroctl
            .args(["--endpoints", &endpoint])
            .args(command)
            .output()?;
        let said = String::from_utf8([output.stdout, output.stderr].concat())?;
        let words = [
            &format!("{etcd:x} runs etcd 3."),
            "found equal",
            "runs ferrod",
            "last etcd has left: a delete",
        ];
        ensure!(words.iter().all(|words| said.contains(words)), "{said}");
    }
    let mut etcdctl = Command::new(binaries::ferroctl()?);
    let etcdctl = etcdctl.arg0("etcdctl").args(["--endpoints", &endpoint]);
    let output = etcdctl.args(["member", "list"]).output()?;
    ensure!(
        output.status.success() && output.stderr.is_empty(),
        "{output:?}"
    );
    Ok(())
}

async fn serves(cluster: &Cluster, member: usize) -> Result<()> {
    let value = cluster.put(member, "key", "value").await?.to_string();
    cluster
        .put(cluster.other_than(member), "key", value.clone())
        .await?;
    let client = cluster.client(member).await?;
    ensure!(
        client.get("key").await?.is_some_and(|kv| kv.value == value),
        "the read is stale"
    );

    // The last one does not exist.
    let renewals = (1..=LEASES + 1).map(async |id| {
        let renewals = stream::iter([LeaseKeepAliveRequest { id }]);
        let mut responses = client
            .lease()
            .lease_keep_alive(renewals)
            .await?
            .into_inner();
        let ttl = responses.try_next().await?.context("no response")?.ttl;
        ensure!(
            ttl == if id > LEASES { 0 } else { TTL },
            "lease {id} was renewed for {ttl} s"
        );
        Ok(())
    });
    futures_util::future::try_join_all(renewals).await?;
    let time_to_live = async |id| {
        let found = client
            .lease()
            .lease_time_to_live(LeaseTimeToLiveRequest { id, keys: true })
            .await?;
        anyhow::Ok(found.into_inner())
    };
    let found = time_to_live(1).await?;
    ensure!(
        found.ttl > 0 && found.granted_ttl == TTL && found.keys == ["attached"],
        "{found:?}"
    );
    ensure!(
        time_to_live(LEASES + 1).await?.ttl == -1,
        "a lease that does not exist has time left"
    );
    Ok(())
}

/// An etcd leads, and checks the token that a ferrod passes on to it.
async fn promotion_with_token(cluster: &mut Cluster, programs: &Programs) -> Result<()> {
    let (_, id) = add_learner(cluster, &programs.ferrod, 0).await?;
    let client = cluster.client(0).await?;
    // ferrod does not support authentication beside the oldest etcds, which ignore that token.
    if check_peer_release(&cluster.status(2).await?.version, true).is_err() {
        return promote(&client, id, None).await;
    }
    Admin::enable(client.clone()).await?;
    for issuer in [0, 2] {
        let token = log_in(&cluster.client(issuer).await?, "root").await?;
        for member in 0..3 {
            let put = put_with(&cluster.client(member).await?, &token).await;
            put.with_context(|| format!("the token of member {issuer} at member {member}"))?;
        }
    }
    let token = log_in(&client, "root").await?;
    promote(&client, id, Some(&token)).await
}

async fn promote(client: &Client, id: u64, token: Option<&str>) -> Result<()> {
    let promoted = poll(PATIENCE, async || {
        let request = match token {
            Some(token) => with_token(MemberPromoteRequest { id }, token).ok()?,
            None => Request::new(MemberPromoteRequest { id }),
        };
        match client.cluster().member_promote(request).await {
            Err(status) if status.message().contains("in sync with leader") => None,
            outcome => Some(outcome),
        }
    });
    let members = promoted
        .await
        .context("the learner does not catch up")??
        .into_inner()
        .members;
    ensure!(
        members.len() == 4 && members.iter().all(|member| !member.is_learner),
        "{members:?}"
    );
    Ok(())
}

async fn put_with(client: &Client, token: &str) -> Result<()> {
    let put = PutRequest {
        key: "key".into(),
        ..PutRequest::default()
    };
    client.kv().put(with_token(put, token)?).await?;
    Ok(())
}

fn with_token<T>(message: T, token: &str) -> Result<Request<T>> {
    let mut request = Request::new(message);
    request.metadata_mut().insert("token", token.parse()?);
    Ok(request)
}

/// A proposal for an etcd is not repeated, so a member that lost its first would wait for a timeout.
pub(super) async fn after_restarts(programs: &Programs, folder: &Path) -> Result<()> {
    const FERROD: usize = 0;
    let mut cluster = programs.cluster(folder, 1)?;
    cluster.start_all().await?;
    for _ in 0..10 {
        cluster.move_leader(1).await?;
        let term = cluster.status(1).await?.raft_term;
        cluster.kill(FERROD)?;
        cluster.put(1, "key", "value").await?;
        cluster.restart(FERROD).await?;
        let lost = cluster
            .metric(FERROD, "etcd_server_proposals_failed_total")
            .await?;
        let has_other_leader = cluster.status(1).await?.raft_term > term;
        ensure!(lost == 0.0 || has_other_leader, "a proposal was lost");
    }
    Ok(())
}
