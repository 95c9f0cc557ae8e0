//! Very many leases that end in the same second, beside clients that keep theirs alive.

use std::convert::Infallible;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::{now, poll};
use ferrod_harness::{Client, Cluster, PATIENCE};
use ferrod_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, LeaseLeasesRequest, PutRequest, RangeRequest,
};
use futures_util::future::try_join_all;
use futures_util::{StreamExt, TryStreamExt, stream};
use tokio::task::JoinSet;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::Code;

/// Requests for leases at the same time.
const CONCURRENT: usize = 100;
/// Leases that any machine can grant or revoke in a second.
const PER_SECOND: usize = 1_000;
/// Every so many leases, one has a key.
const WITH_KEY: i64 = 10;
/// The kept leases are renewed as fast as possible, those of each member on a stream of their own.
const KEPT_EACH: i64 = 50;
const KEPT_TTL: i64 = 10;

pub(super) async fn run(cluster: &Cluster, count: usize) -> Result<()> {
    let mut clients = Vec::new();
    for member in cluster.members() {
        clients.push(cluster.client(member).await?);
    }
    let kept = (1..=KEPT_EACH * clients.len() as i64).collect::<Vec<i64>>();
    try_join_all(kept.iter().map(|id| grant(&clients[0], *id, KEPT_TTL))).await?;
    // Each in a task of its own, because one that always has something to do would not let the
    // others run.
    let mut renewing = JoinSet::new();
    for (client, ids) in clients.iter().zip(kept.chunks(KEPT_EACH as usize)) {
        renewing.spawn(renew(client.clone(), ids.to_vec()));
    }
    let ending = end_together(cluster, &clients, count, kept.len());
    tokio::select! {
        Some(ended) = renewing.join_next() => match ended?? {},
        gone = ending => gone,
    }
}

/// Grants leases that end in the same second, and waits until they are gone.
async fn end_together(
    cluster: &Cluster,
    clients: &[Client],
    count: usize,
    kept: usize,
) -> Result<()> {
    let patience = PATIENCE + Duration::from_secs((count / PER_SECOND) as u64);
    let end = now() + Duration::from_secs(3 + (count / (5 * PER_SECOND)) as u64);
    let first = kept as i64 + 1;
    let grants = stream::iter(first..first + count as i64).map(|id| {
        let client = &clients[id as usize % clients.len()];
        grant_until(client, id, end)
    });
    let grants = grants.buffer_unordered(CONCURRENT);
    grants.try_for_each(async |()| Ok(())).await?;
    println!(
        "upkeep: {count} leases, the last one granted {:.0?} before their end",
        end - now()
    );

    let expired = "etcd_debugging_server_lease_expired_total";
    let leader = cluster.leader().await?;
    let gone = poll(patience, async || {
        let expired = cluster.metric(leader, expired).await.ok()?;
        (expired >= count as f64).then_some(())
    });
    gone.await.context("some leases do not end")?;
    println!("upkeep: revoked {:.0?} after their end", now() - end);
    for client in clients {
        let leases = client.lease().lease_leases(LeaseLeasesRequest {}).await?;
        let left = leases.into_inner().leases.len();
        ensure!(left == kept, "{left} leases are left instead of {kept}");
        let request = RangeRequest {
            key: "leased/".into(),
            range_end: "leased0".into(),
            count_only: true,
            ..RangeRequest::default()
        };
        let keys = client.kv().range(request).await?.into_inner().count;
        ensure!(keys == 0, "{keys} keys have survived their leases");
    }
    Ok(())
}

async fn grant_until(client: &Client, id: i64, end: Instant) -> Result<()> {
    let left = end.saturating_duration_since(now());
    grant(client, id, left.as_secs() as i64 + 1).await?;
    if id % WITH_KEY == 0 {
        let put = PutRequest {
            key: format!("leased/{id}").into(),
            lease: id,
            ..PutRequest::default()
        };
        match client.kv().put(put).await {
            // On a slow machine, the lease may be gone already.
            Err(refused) if refused.code() != Code::NotFound => return Err(refused.into()),
            Ok(_) | Err(_) => {}
        }
    }
    Ok(())
}

async fn grant(client: &Client, id: i64, ttl: i64) -> Result<()> {
    let request = LeaseGrantRequest { id, ttl };
    client.lease().lease_grant(request).await?;
    Ok(())
}

/// Renews leases without a pause.
async fn renew(client: Client, ids: Vec<i64>) -> Result<Infallible> {
    let (requests, sent) = tokio::sync::mpsc::unbounded_channel();
    let ask = |id: &i64| requests.send(LeaseKeepAliveRequest { id: *id });
    ids.iter().try_for_each(ask)?;
    let sent = UnboundedReceiverStream::new(sent);
    let mut renewals = client.lease().lease_keep_alive(sent).await?.into_inner();
    loop {
        let renewed = renewals.message().await?.context("renewals have ended")?;
        ensure!(renewed.ttl > 0, "lease {} ended too early", renewed.id);
        ask(&renewed.id)?;
    }
}
