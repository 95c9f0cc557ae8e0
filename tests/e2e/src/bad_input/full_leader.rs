//! The disk of a leader fills up while clients write through the others.

use anyhow::{Context, Result, bail, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::disk::SmallDisk;
use ferrod_harness::pages;
use ferrod_harness::{Client, Cluster, PATIENCE, Setup, block_on};
use ferrod_proto::etcdserverpb::{LeaseGrantRequest, LeaseLeasesRequest};

use super::Ground;

/// More than the small disk takes.
const PUTS_MAX: usize = 400;

const VALUE_BYTES: usize = 1 << 20;

/// A leader with a full disk transfers the leadership, and the others continue. It catches up when
/// it has space.
///
/// covers: D-11, P-A-09
pub(super) fn hands_over(ground: &Ground) -> Result<()> {
    let mut cluster = Cluster::new(ground.program.clone(), ground.path(), 3)?;
    let disk = SmallDisk::mount(&ground.path().join("m1"), "220m")?;
    block_on(async {
        cluster.start_all().await?;
        fill_up(&cluster).await?;
        disk.grow("2000m")?;
        goes_on(&cluster).await?;
        for member in cluster.members() {
            cluster.stop(member).await?;
        }
        Ok(())
    })?;
    drop((cluster, disk));
    Ok(())
}

/// Puts through another member until the first one has no room, and some more.
async fn fill_up(cluster: &Cluster) -> Result<()> {
    let other = cluster.client(1).await?;
    let led = poll(PATIENCE, async || cluster.move_leader(0).await.ok());
    led.await
        .context("the first member cannot be made to lead")?;
    let mut more = None;
    for number in 0..PUTS_MAX {
        let logs = || [0, 1].map(|at| cluster.setup(at).log_tail(12)).join("\n\n");
        put(&other, number).await.with_context(logs)?;
        if more.is_none() && !is_healthy(cluster.setup(0)).await? {
            let status = cluster.status(0).await?;
            let leads = status.header.is_some_and(|h| h.member_id == status.leader);
            more = (!leads).then_some(number + 10);
        }
        if more == Some(number) {
            break;
        }
    }
    ensure!(
        more.is_some(),
        "{PUTS_MAX} puts, and the member with the small disk still leads\n{}",
        cluster.setup(0).log_tail(10)
    );
    for member in [1, 2] {
        let found = cluster.get(member, "kept/00000").await?;
        ensure!(found.is_some(), "member {member} does not find a key");
    }
    a_lease_ends(&other).await
}

/// The health of a member as a load balancer sees it.
async fn is_healthy(setup: &Setup) -> Result<bool> {
    let page = pages::get(&setup.endpoint(), "/health").await?;
    match page.status {
        200 => Ok(true),
        503 => {
            ensure!(page.text().contains("DISK"), "{}", page.text());
            Ok(false)
        }
        _ => bail!("{} {}", page.status, page.text()),
    }
}

/// Each of these may be tried again, but not for long.
async fn put(client: &Client, number: usize) -> Result<()> {
    let attempt = async || {
        let (key, value) = (
            format!("kept/{number:05}"),
            super::noise(number, VALUE_BYTES),
        );
        client.put(key, value).await.ok()
    };
    poll(PATIENCE / 3, attempt)
        .await
        .map(drop)
        .with_context(|| format!("put {number} is not taken"))
}

/// Waits until the lease of a client that no longer exists has ended.
async fn a_lease_ends(client: &Client) -> Result<()> {
    let request = LeaseGrantRequest { id: 0, ttl: 2 };
    let id = client.lease().lease_grant(request).await?.into_inner().id;
    let gone = async || {
        let request = LeaseLeasesRequest::default();
        let leases = client.lease().lease_leases(request).await.ok()?;
        let is_there = leases
            .into_inner()
            .leases
            .iter()
            .any(|lease| lease.id == id);
        (!is_there).then_some(())
    };
    poll(PATIENCE, gone).await.context("a lease never ends")
}

/// The member that had no room says that it is well, and takes writes.
async fn goes_on(cluster: &Cluster) -> Result<()> {
    let setup = cluster.setup(0);
    let healthy = async || is_healthy(setup).await.ok().filter(|healthy| *healthy);
    poll(PATIENCE, healthy)
        .await
        .with_context(|| format!("it does not get well\n{}", setup.log_tail(10)))?;
    let client = Client::connect(&setup.endpoint()).await?;
    put(&client, PUTS_MAX).await
}
