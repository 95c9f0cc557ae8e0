//! Leases whose clients are connected to a follower.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::{Cluster, PATIENCE};
use ferrod_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, LeaseTimeToLiveRequest,
};
use tonic::Status;

use super::testbed::Testbed;

const LEASE: i64 = 815;
/// Long enough for any trouble here.
const TTL: i64 = 120;

/// A follower that has lost its connection to the leader, but not to the third member, cannot renew
/// leases. It can do so again when it is connected to the leader.
// covers: P-L-04, P-L-06, N-02
pub(super) async fn cut_off(testbed: &Testbed) -> Result<()> {
    let Testbed {
        cluster, network, ..
    } = testbed;
    let leader = cluster.leader().await?;
    let follower = cluster.other_than(leader);
    grant(cluster, follower, TTL).await?;
    let renewed = renew(cluster, follower).await??;
    ensure!(renewed == TTL, "a follower renewed for {renewed} s");

    for (from, to) in [(leader, follower), (follower, leader)] {
        network.lose(from, to)?;
    }
    // Requests that are under way when the network breaks may still arrive, so only the second
    // response counts.
    let _either = renew(cluster, follower).await?;
    let renewed = renew(cluster, follower).await?;
    ensure!(
        renewed.is_err(),
        "without the leader a follower renewed for {renewed:?} s"
    );
    let renewed = renew(cluster, leader).await??;
    ensure!(renewed == TTL, "the leader renewed for {renewed} s");
    for (from, to) in [(leader, follower), (follower, leader)] {
        network.find(from, to)?;
    }
    let again = poll(PATIENCE, async || {
        let renewed = renew(cluster, follower).await.ok()?.ok()?;
        (renewed == TTL).then_some(())
    });
    again.await.context("a follower renews nothing any more")?;
    let left = left(cluster, cluster.other_than(follower)).await?;
    ensure!((1..=TTL).contains(&left), "{left} s are left");
    Ok(())
}

/// Long enough that the remaining time is recorded twice.
const LONG_TTL: i64 = 1500;
/// When that has happened: it is recorded every five minutes.
const RECORDED_AFTER: Duration = Duration::from_secs(310);

/// The remaining time of a long lease keeps falling when the leader changes, and after a restart of
/// all members. A renewal restores the full TTL, whichever member leads.
///
/// covers: P-L-01, P-L-03, P-L-06, R-041
pub(super) async fn recorded(cluster: &mut Cluster) -> Result<()> {
    let leader = cluster.leader().await?;
    grant(cluster, leader, LONG_TTL).await?;
    tokio::time::sleep(RECORDED_AFTER).await;
    let before = left(cluster, leader).await?;
    cluster.move_leader(cluster.other_than(leader)).await?;
    let after = left(cluster, leader).await?;
    // The new leader knows the recorded time, which is less than the whole time to live.
    let recorded = LONG_TTL - 300 + 5;
    ensure!(
        before < after && after <= recorded,
        "{before} s were left, and {after} s with another leader"
    );

    cluster.kill_all()?;
    cluster.start_all().await?;
    cluster.wait_writable().await?;
    let restarted = left(cluster, leader).await?;
    ensure!(
        restarted <= recorded,
        "{after} s were left, and {restarted} s after a restart"
    );

    let renewed = renew(cluster, cluster.other_than(leader)).await??;
    ensure!(renewed == LONG_TTL, "renewed for {renewed} s");
    let leads = cluster.leader().await?;
    cluster.move_leader(cluster.other_than(leads)).await?;
    let full = left(cluster, leader).await?;
    ensure!(full > recorded, "{full} s are left after a renewal");
    Ok(())
}

async fn grant(cluster: &Cluster, member: usize, ttl: i64) -> Result<()> {
    let client = cluster.client(member).await?;
    let grant = LeaseGrantRequest { id: LEASE, ttl };
    let granted = client.lease().lease_grant(grant).await?.into_inner();
    ensure!(granted.ttl == ttl, "{granted:?}");
    Ok(())
}

/// Renews the lease through a member: for how long, or why not.
async fn renew(cluster: &Cluster, member: usize) -> Result<Result<i64, Status>> {
    let client = cluster.client(member).await?;
    let request = tokio_stream::once(LeaseKeepAliveRequest { id: LEASE });
    let asking = async {
        let mut answers = client.lease().lease_keep_alive(request).await?.into_inner();
        let answer = answers.message().await?;
        answer.map_or_else(
            || Err(Status::aborted("no answer")),
            |answer| Ok(answer.ttl),
        )
    };
    let asked = tokio::time::timeout(PATIENCE, asking).await;
    asked.context("a renewal is neither made nor refused")
}

/// Seconds that the lease has left.
async fn left(cluster: &Cluster, member: usize) -> Result<i64> {
    let request = LeaseTimeToLiveRequest {
        id: LEASE,
        keys: false,
    };
    let found = poll(PATIENCE, async || {
        let client = cluster.client(member).await.ok()?;
        client.lease().lease_time_to_live(request).await.ok()
    });
    let found = found.await.context("no member knows the remaining time")?;
    Ok(found.into_inner().ttl)
}
