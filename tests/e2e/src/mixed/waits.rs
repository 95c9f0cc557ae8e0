//! Requests that must not wait for a timeout because of an etcd.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use ferrod_harness::clock::{now, poll};
use ferrod_harness::{Client, Cluster, PATIENCE};
use ferrod_proto::etcdserverpb::alarm_request::AlarmAction;
use ferrod_proto::etcdserverpb::{
    AlarmRequest, AlarmType, LeaseGrantRequest, LeaseKeepAliveRequest, LeaseTimeToLiveRequest,
};
use futures_util::{TryStreamExt as _, stream};

use super::Programs;

/// That of a member with default flags.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(7);

/// Both followers are converted, and then the leader ends with a proposal.
pub(super) async fn during_a_move(programs: &Programs, folder: &Path) -> Result<()> {
    let mut cluster = programs.cluster(folder, 0)?;
    cluster.start_all().await?;
    let leader = cluster.leader().await?;
    let term = cluster.status(leader).await?.raft_term;
    for member in cluster.members().filter(|member| *member != leader) {
        convert_slowly(&mut cluster, member, programs).await?;
        let lost = cluster
            .metric(member, "etcd_server_proposals_failed_total")
            .await?;
        let has_other_leader = cluster.status(leader).await?.raft_term > term;
        ensure!(lost == 0.0 || has_other_leader, "a first proposal was lost");
    }
    cluster.move_leader(leader).await?;
    let client = cluster.client(cluster.other_than(leader)).await?;
    cluster.process(leader)?.pause()?;
    let began = now();
    let _may_be_unknown = client.put("key", "value").await;
    ensure!(
        now() - began < REQUEST_TIMEOUT,
        "a put has waited for its timeout"
    );
    client.put("key", "value").await?;
    Ok(())
}

/// Lets the requests of the etcds queue up at the port, as during a long conversion.
async fn convert_slowly(cluster: &mut Cluster, member: usize, programs: &Programs) -> Result<()> {
    let has_version = poll(PATIENCE, async || {
        let status = cluster.status(member).await.ok()?;
        (!status.storage_version.is_empty()).then_some(())
    });
    has_version.await.context("the cluster has no version")?;
    cluster.stop(member).await?;
    cluster.configure(|other, setup| match other == member {
        true => setup.program(programs.ferrod.clone()),
        false => setup,
    });
    cluster.spawn(member)?;
    while cluster.is_running(member) && !cluster.setup(member).log().contains("converting") {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    cluster.process(member)?.pause()?;
    tokio::time::sleep(Duration::from_secs(1)).await;
    cluster.process(member)?.resume()?;
    cluster.wait_ready(member).await
}

/// The renewal of an expired lease waits for its revocation, and no other one waits with it.
pub(super) async fn behind_an_expired_lease(programs: &Programs, folder: &Path) -> Result<()> {
    const LONG: i64 = 1;
    let mut cluster = programs.cluster(folder, 1)?;
    cluster.start_all().await?;
    let long = LeaseGrantRequest { id: LONG, ttl: 600 };
    cluster.client(0).await?.lease().lease_grant(long).await?;
    for (leader, follower, id) in [(1, 0, 2), (0, 1, 3)] {
        cluster.move_leader(leader).await?;
        cluster.wait_writable().await?;
        let client = cluster.client(follower).await?;
        client
            .lease()
            .lease_grant(LeaseGrantRequest { id, ttl: 3 })
            .await?;
        // It keeps the leader from revoking the lease.
        let member_id = cluster.id(2).await?;
        let alarm = |action: AlarmAction| AlarmRequest {
            action: action.into(),
            member_id,
            alarm: AlarmType::Corrupt.into(),
        };
        client
            .maintenance()
            .alarm(alarm(AlarmAction::Activate))
            .await?;
        let expired = poll(PATIENCE, async || {
            let request = LeaseTimeToLiveRequest { id, keys: false };
            let found = client.lease().lease_time_to_live(request).await.ok()?;
            (found.get_ref().ttl < 0).then_some(())
        });
        expired.await.context("the lease does not expire")?;
        let others = async {
            for _ in 0..10 {
                ensure!(
                    renew(&client, LONG).await? == long.ttl,
                    "the long lease has ended"
                );
            }
            Ok(())
        };
        tokio::select! {
            late = renew(&client, id) => bail!("while {leader} leads, the expired lease was answered first: {late:?}"),
            renewed = others => renewed?,
        }
        client
            .maintenance()
            .alarm(alarm(AlarmAction::Deactivate))
            .await?;
    }
    Ok(())
}

pub(super) async fn renew(client: &Client, id: i64) -> Result<i64> {
    let renewals = stream::iter([LeaseKeepAliveRequest { id }]);
    let mut responses = client
        .lease()
        .lease_keep_alive(renewals)
        .await?
        .into_inner();
    Ok(responses.try_next().await?.context("no response")?.ttl)
}
