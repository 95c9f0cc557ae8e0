//! A cluster that changes its own members. Its store is small, so transfers take next to no time.

use std::time::Duration;

use anyhow::{Context, Result};
use ferrod_harness::clock::now;
use ferrod_harness::programs::output;
use ferrod_harness::usage::usage_of_all;
use ferrod_harness::{Cluster, PATIENCE, Program};
use tokio::time::{sleep, timeout};

use super::KEYS;
use crate::load::{Running, finish, open_loop};
use crate::measure::{Measure, incidents, measure};
use crate::meter::Meter;
use crate::requests::Puts;
use crate::target::{QUOTA, Target};

/// Puts per second.
const RATE: f64 = 1000.0;
/// The kernel counts processor time in hundredths of a second, so an idle cluster needs longer.
const IDLE_WINDOWS: f64 = 3.0;

pub(crate) async fn replace(target: &mut Target) -> Result<Vec<Measure>> {
    let meter = Meter::new();
    let load = found_and_load(target, &meter).await?;
    let took = replace_third(&mut target.cluster).await?;
    stop(load, &meter).await?;
    Ok(vec![measure("until it votes", "s", took.as_secs_f64())])
}

/// One of the members that leave is the leader.
pub(crate) async fn resize(target: &mut Target) -> Result<Vec<Measure>> {
    let meter = Meter::new();
    let load = found_and_load(target, &meter).await?;
    meter.open_latencies();
    let cluster = &mut target.cluster;
    cluster.list_voters(5)?;
    (3..5).try_for_each(|member| cluster.spawn(member))?;
    cluster.wait_for_members(&[0, 1, 2, 3, 4], &[]).await?;
    cluster.move_leader(4).await?;
    cluster.list_voters(3)?;
    cluster.wait_for_members(&[0, 1, 2], &[]).await?;
    (3..5).try_for_each(|member| cluster.kill(member))?;
    replace_third(cluster).await?;
    stop(load, &meter).await?;
    Ok(vec![
        measure("longest wait", "ms", meter.latencies().max() as f64 / 1e6),
        incidents("requests lost", meter.refused()),
    ])
}

pub(crate) async fn recover(target: &mut Target) -> Result<Vec<Measure>> {
    let _load = found_and_load(target, &Meter::new()).await?;
    let cluster = &mut target.cluster;
    cluster.kill(0)?;
    cluster.kill(2)?;
    let began = now();
    output(cluster.cluster_command(1, &["recover", "--lost=m1,m3", "--yes"])?).await?;
    cluster.put(1, "first", "put").await?;
    Ok(vec![measure(
        "until the first put",
        "s",
        (now() - began).as_secs_f64(),
    )])
}

pub(crate) async fn idle(target: &mut Target) -> Result<Vec<Measure>> {
    if !target.is_etcd() {
        found(target).await?;
    }
    sleep(Duration::from_secs_f64(target.size.warm())).await;
    let (before, seconds) = (
        usage_of_all(&target.pids())?,
        target.size.seconds * IDLE_WINDOWS,
    );
    sleep(Duration::from_secs_f64(seconds)).await;
    let used_us = usage_of_all(&target.pids())?.cpu_us - before.cpu_us;
    Ok(vec![measure("cpu", "ms/s", used_us as f64 / 1e3 / seconds)])
}

/// Replaces the cluster by three members with a file. Two more are prepared.
async fn found(target: &mut Target) -> Result<()> {
    let program = Program::new(&target.binary).flag(QUOTA);
    target.cluster = Cluster::new(program, &target.folder().join("with-file"), 5)?;
    target.cluster.init(3, &[]).await
}

/// The load goes to the first two members.
async fn found_and_load(target: &mut Target, meter: &Meter) -> Result<Running> {
    found(target).await?;
    let puts = |connection| Puts::new(connection as u64, KEYS, 256);
    let load = open_loop(&target.ports()[..2], 10, RATE, meter, puts).await?;
    sleep(Duration::from_secs_f64(target.size.seconds)).await;
    Ok(load)
}

/// Returns the time from the start of the empty process until it votes.
async fn replace_third(cluster: &mut Cluster) -> Result<Duration> {
    cluster.move_leader(0).await?;
    cluster.wipe(2)?;
    let began = now();
    cluster.spawn(2)?;
    cluster.wait_for_members(&[0, 1, 2], &[]).await?;
    Ok(now() - began)
}

async fn stop(load: Running, meter: &Meter) -> Result<()> {
    meter.stop();
    timeout(PATIENCE, finish(load))
        .await
        .context("some puts were never answered")?
}
