//! Monitoring: how long a member takes to show its metrics while it has much to count.

use anyhow::{Result, ensure};
use ferrod_harness::clock::now;
use ferrod_harness::pages;
use ferrod_proto::etcdserverpb::LeaseGrantRequest;

use crate::load::{Running, finish};
use crate::measure::{Measure, measure};
use crate::meter::Meter;
use crate::target::Target;
use crate::watchers::{watch_link, watcher_of_all};

const WATCHERS: u32 = 10_000;
const WATCH_STREAMS: u32 = 100;
const LEASES: i64 = 100_000;
/// Callers that grant them.
const CALLERS: i64 = 50;

pub(super) async fn metrics(target: &Target) -> Result<Vec<Measure>> {
    let mut links = Vec::new();
    for _ in 0..WATCH_STREAMS {
        links.push(watch_link(target.port(), watcher_of_all(), WATCHERS / WATCH_STREAMS).await?);
    }
    grant_leases(target).await?;
    let meter = Meter::new();
    let mut running = Running::new();
    running.spawn_local(scrape(target.cluster.setup(0).endpoint(), meter.clone()));
    let size = target.size;
    let window = meter
        .window(&target.pids(), size.warm(), size.seconds)
        .await?;
    finish(running).await?;
    ensure!(window.count > 0, "no scrape was answered");
    Ok(vec![
        measure("p50", "ms", window.latency(0.5) / 1e3),
        measure("p99", "ms", window.latency(0.99) / 1e3),
        measure("cpu per scrape", "µs", window.cpu_each()),
    ])
}

async fn grant_leases(target: &Target) -> Result<()> {
    let client = target.cluster.client(0).await?;
    let mut granting = Running::new();
    for caller in 0..CALLERS {
        let mut lease = client.lease();
        granting.spawn_local(async move {
            for id in (caller + 1..=LEASES).step_by(CALLERS as usize) {
                lease
                    .lease_grant(LeaseGrantRequest { ttl: 3600, id })
                    .await?;
            }
            Ok(())
        });
    }
    finish(granting).await
}

/// Reads the page again and again, without a pause.
async fn scrape(url: String, meter: Meter) -> Result<()> {
    while !meter.is_stopped() {
        let start = now();
        let page = pages::get(&url, "/metrics").await?;
        ensure!(page.status == 200, "status {}", page.status);
        meter.done(start, page.body.len() as u64);
    }
    Ok(())
}
