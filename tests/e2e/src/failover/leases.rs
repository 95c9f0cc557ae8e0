//! Leases while the leader's machine vanishes, without an end of its connections.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::now;
use ferrod_harness::{Cluster, run_test};
use ferrod_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, LeaseTimeToLiveRequest,
};

/// Time to live in seconds. A new leader gives each lease its full time again.
const TTL: i64 = 3;
/// A lease that is not renewed ends before this time is over.
const SILENCE: Duration = Duration::from_secs(9);
const RENEWAL_INTERVAL: Duration = Duration::from_millis(200);

/// A client that renews its lease at a follower keeps it, although the leader's machine has
/// vanished.
///
/// # Errors
/// If the lease is lost.
pub fn survive_a_vanished_leader(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let cluster = Cluster::start(binary, folder, 3).await?;
        let leader = cluster.leader().await?;
        let client = cluster.client(cluster.other_than(leader)).await?;
        let grant = LeaseGrantRequest { ttl: TTL, id: 7 };
        client.lease().lease_grant(grant).await?;
        let requests = futures_util::stream::unfold((), |()| async {
            tokio::time::sleep(RENEWAL_INTERVAL).await;
            Some((LeaseKeepAliveRequest { id: 7 }, ()))
        });
        let mut renewals = client
            .lease()
            .lease_keep_alive(requests)
            .await?
            .into_inner();
        renewals.message().await?.context("the stream has ended")?;
        cluster.process(leader)?.pause()?;
        let began = now();
        while began.elapsed() < SILENCE {
            let renewed = renewals.message().await?.context("the stream has ended")?;
            ensure!(renewed.ttl == TTL, "the lease has ended");
        }
        let request = LeaseTimeToLiveRequest { id: 7, keys: false };
        let left = client.lease().lease_time_to_live(request).await?;
        ensure!(left.into_inner().ttl >= 0, "the lease has ended");
        Ok(())
    })
}
