//! Time without a leader after a kill, and after a transfer of leadership.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::now;
use ferrod_harness::leader_kills::kill_leaders;
use ferrod_harness::{Cluster, Program};
use hdrhistogram::Histogram;
use tokio::task::JoinSet;

use super::KEYS;
use crate::link::{Call, Event, Keep, Link};
use crate::load::{Requests, finish, open_loop};
use crate::measure::{Measure, incidents, measure};
use crate::meter::Meter;
use crate::requests::Puts;
use crate::target::Target;

/// Interval of puts at each remaining member, whether or not earlier ones have succeeded.
const PROBE_EVERY: Duration = Duration::from_millis(5);
/// How long a cluster may take to serve again.
const LIMIT: Duration = Duration::from_secs(60);
/// Puts per second while leaders are moved.
const MOVING_RATE: f64 = 500.0;
/// Time between two moves.
const MOVE_EVERY: Duration = Duration::from_millis(500);

/// Kills the leader again and again.
pub(crate) async fn killed(target: &mut Target) -> Result<Vec<Measure>> {
    let mut waits = Histogram::<u64>::new(3)?;
    for _ in 0..target.size.repeats {
        let leader = target.cluster.leader().await?;
        let survivors = probes(target, leader).await?;
        let mut member = target.cluster.take(leader)?;
        let killed = now();
        member.signal_kill()?;
        let waited = first_of(survivors, killed).await?;
        waits.record(u64::try_from(waited.as_micros())?)?;
        drop(member);
        target.cluster.restart(leader).await?;
        target.cluster.wait_in_step().await?;
    }
    Ok(measures(&waits))
}

/// The same for members behind proxies, which go on accepting connections for a dead one.
pub(crate) async fn killed_behind_proxy(target: &mut Target) -> Result<Vec<Measure>> {
    let program = Program::new(&target.binary).behind_proxy();
    target.cluster = Cluster::new(
        program,
        &target.folder().join("proxied"),
        target.size.members,
    )?;
    target.cluster.start_all().await?;
    killed(target).await
}

/// Waits in microseconds, one for each kill.
fn measures(waits: &Histogram<u64>) -> Vec<Measure> {
    let at = |quantile| waits.value_at_quantile(quantile) as f64 / 1e3;
    vec![
        measure("p50", "ms", at(0.5)),
        measure("p99", "ms", at(0.99)),
        measure("longest", "ms", waits.max() as f64 / 1e3),
        measure("kills", "1", waits.len() as f64),
    ]
}

/// Kills the leader several times while clients write, and checks their writes.
pub(crate) async fn killed_beside_writers(target: &mut Target) -> Result<Vec<Measure>> {
    let endured = kill_leaders(&mut target.cluster, target.size.repeats).await?;
    let mut waits = Histogram::<u64>::new(3)?;
    for wait in endured.waits {
        waits.record(u64::try_from(wait.as_micros())?)?;
    }
    Ok(measures(&waits))
}

/// A connection to each member but the one at `leader`.
async fn probes(target: &Target, leader: usize) -> Result<Vec<Link>> {
    let mut links = Vec::new();
    for (at, port) in target.ports().into_iter().enumerate() {
        if at != leader {
            links.push(Link::connect(port).await?);
        }
    }
    Ok(links)
}

/// Time from `killed` until the first of the members has acknowledged a put that was sent since.
async fn first_of(links: Vec<Link>, killed: Instant) -> Result<Duration> {
    let mut probing = JoinSet::new();
    for (at, link) in links.into_iter().enumerate() {
        probing.spawn_local(first_put(link, Puts::new(at as u64, KEYS, 256)));
    }
    let first = tokio::time::timeout(LIMIT, probing.join_next()).await;
    let first = first.context("no put was acknowledged after a kill")?;
    first.context("a member survives")???;
    Ok(now() - killed)
}

async fn first_put(mut link: Link, mut puts: Puts) -> Result<()> {
    let (mut events, mut due) = (Vec::new(), now());
    let call = Call {
        path: Puts::PATH,
        tag: 0,
        unary: true,
        keep: Keep::Nothing,
    };
    loop {
        while due <= now() {
            link.start(call, &puts.next());
            due += PROBE_EVERY;
        }
        tokio::select! {
            turned = link.turn(&mut events) => turned?,
            () = tokio::time::sleep_until(due.into()) => {}
        }
        // Refused requests are part of the waiting time.
        let acknowledged = |event| matches!(event, Event::Closed(ending) if ending.good);
        if events.drain(..).any(acknowledged) {
            return Ok(());
        }
    }
}

/// Moves the leader around while puts arrive everywhere.
pub(crate) async fn moved(target: &mut Target) -> Result<Vec<Measure>> {
    let meter = Meter::new();
    let load = open_loop(&target.ports(), 30, MOVING_RATE, &meter, |connection| {
        Puts::new(connection as u64, KEYS, 256)
    })
    .await?;
    tokio::time::sleep(Duration::from_secs(1)).await;
    meter.open_latencies();
    for _ in 0..target.size.repeats {
        let leader = target.cluster.leader().await?;
        let next = target.cluster.other_than(leader);
        target.cluster.move_leader(next).await?;
        tokio::time::sleep(MOVE_EVERY).await;
    }
    meter.stop();
    let drained = tokio::time::timeout(LIMIT, finish(load)).await;
    drained.context("some puts were never answered")??;
    let latencies = meter.latencies();
    ensure!(!latencies.is_empty(), "no put was answered");
    Ok(vec![
        incidents("requests lost", meter.refused()),
        measure("longest stall", "ms", latencies.max() as f64 / 1e6),
        measure("p99", "ms", latencies.value_at_quantile(0.99) as f64 / 1e6),
        measure("moves", "1", f64::from(target.size.repeats)),
    ])
}
