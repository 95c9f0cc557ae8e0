//! Puts: many callers, one caller, beside compaction, of large values.

use std::time::Duration;

use anyhow::{Result, ensure};

use crate::json;
use crate::load::{Crowd, THOUSAND, closed_loop, open_loop};
use crate::measure::{Measure, measure};
use crate::meter::{Meter, Window};
use crate::requests::Puts;
use crate::target::Target;

/// Puts per second where the rate is given: a quarter of what etcd can do on two cores.
const STEADY_RATE: f64 = 2_000.0;

/// Puts per second of random overwrites: about half of what etcd can do with a million keys on two
/// cores.
const CHURN_RATE: f64 = 6_000.0;

pub(super) async fn many(target: &Target) -> Result<Vec<Measure>> {
    let (window, measures) = many_despite_refusals(target).await?;
    check(&window)?;
    Ok(measures)
}

/// The measures count only the puts that were acknowledged.
pub(super) async fn many_despite_refusals(target: &Target) -> Result<(Window, Vec<Measure>)> {
    let (meter, size) = (Meter::with_device_of(target.folder()), target.size);
    let load = closed_loop(&target.ports(), THOUSAND, &meter, |connection| {
        Puts::new(connection as u64, 1_000_000, 256)
    })
    .await?;
    let pids = target.pids();
    let (window, memory) = tokio::try_join!(
        meter.window(&pids, size.warm(), size.seconds),
        memory_at_equal_work(target, &meter),
    )?;
    drop(load);
    ensure!(window.count > 0, "no put was answered");
    let mut measures = common(target, &window)?;
    if let Some(bytes) = memory {
        let megabytes = bytes as f64 / 1e6;
        measures.push(measure("memory after 30,000 puts", "MB", megabytes));
    }
    measures.extend(written_each(&window));
    Ok((window, measures))
}

pub(super) async fn one(target: &Target) -> Result<Vec<Measure>> {
    let crowd = Crowd {
        callers: 1,
        connections: 1,
        pause: Duration::ZERO,
    };
    let leader = target.cluster.leader().await?;
    let ports = [target.ports()[leader]];
    let window = closed(
        target,
        &ports,
        crowd,
        1_000_000,
        256,
        None,
        target.size.seconds,
    )
    .await?;
    common(target, &window)
}

/// Puts by callers that use the JSON gateway.
pub(super) async fn json(target: &Target) -> Result<Vec<Measure>> {
    let (meter, size) = (Meter::new(), target.size);
    let load = json::puts(&target.ports(), 100, 1_000_000, 256, &meter).await?;
    let window = meter
        .window(&target.pids(), size.warm(), size.seconds)
        .await?;
    drop(load);
    check(&window)?;
    common(target, &window)
}

pub(super) async fn churn(target: &Target, keys: u64) -> Result<Vec<Measure>> {
    let seconds = target.size.seconds * 12.0;
    let every = Some(Duration::from_secs(10));
    let window = closed(target, &target.ports(), THOUSAND, keys, 256, every, seconds).await?;
    let mut measures = common(target, &window)?;
    measures.extend(written_each(&window));
    measures.push(measure("file size", "MB", target.file_size()? as f64 / 1e6));
    Ok(measures)
}

pub(super) async fn churn_steady(target: &Target, keys: u64) -> Result<Vec<Measure>> {
    let meter = Meter::new();
    let load = open_loop(&target.ports(), 100, CHURN_RATE, &meter, |connection| {
        Puts::new(connection as u64, keys, 256)
    })
    .await?;
    let compactor = target
        .compact_every(Duration::from_secs(10), &meter)
        .await?;
    let seconds = target.size.seconds * 12.0;
    let window = meter
        .window(&target.pids(), target.size.warm(), seconds)
        .await?;
    let file = target.file_size()?;
    drop((load, compactor));
    check(&window)?;
    let mut measures = vec![
        measure("file size", "MB", file as f64 / 1e6),
        measure("puts", "1", meter.total() as f64),
    ];
    measures.extend(common(target, &window)?);
    Ok(measures)
}

pub(super) async fn large(target: &Target, keys: u64, len: usize) -> Result<Vec<Measure>> {
    let crowd = Crowd {
        callers: 64,
        connections: 16,
        pause: Duration::ZERO,
    };
    let every = Some(Duration::from_secs(5));
    let window = closed(
        target,
        &target.ports(),
        crowd,
        keys,
        len,
        every,
        target.size.seconds * 2.0,
    )
    .await?;
    let mut measures = vec![measure("throughput", "MB/s", window.megabytes())];
    measures.extend(common(target, &window)?);
    measures.extend(written_each(&window));
    measures.push(measure("file size", "MB", target.file_size()? as f64 / 1e6));
    Ok(measures)
}

pub(super) async fn compacting(target: &Target, keys: u64) -> Result<Vec<Measure>> {
    let meter = Meter::new();
    let load = open_loop(&target.ports(), 50, STEADY_RATE, &meter, |connection| {
        Puts::new(connection as u64, keys, 256)
    })
    .await?;
    let compactor = target.compact_every(Duration::from_secs(2), &meter).await?;
    let size = target.size;
    let window = meter
        .window(&target.pids(), size.warm(), size.seconds * 2.0)
        .await?;
    drop((load, compactor));
    check(&window)?;
    common(target, &window)
}

/// The memory under load when both servers have stored equally much. Returns `None` if the load ends
/// before.
async fn memory_at_equal_work(target: &Target, meter: &Meter) -> Result<Option<u64>> {
    while meter.total() < 30_000 {
        if meter.is_stopped() {
            return Ok(None);
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    target.memory().map(Some)
}

async fn closed(
    target: &Target,
    ports: &[u16],
    crowd: Crowd,
    keys: u64,
    value_len: usize,
    compact_every: Option<Duration>,
    seconds: f64,
) -> Result<Window> {
    let meter = Meter::with_device_of(target.folder());
    let load = closed_loop(ports, crowd, &meter, |connection| {
        Puts::new(connection as u64, keys, value_len)
    })
    .await?;
    let compactor = match compact_every {
        Some(every) => Some(target.compact_every(every, &meter).await?),
        None => None,
    };
    let window = meter
        .window(&target.pids(), target.size.warm(), seconds)
        .await?;
    drop((load, compactor));
    check(&window)?;
    Ok(window)
}

fn check(window: &Window) -> Result<()> {
    ensure!(window.failed == 0, "{} puts were refused", window.failed);
    ensure!(window.count > 0, "no put was answered");
    Ok(())
}

fn common(target: &Target, window: &Window) -> Result<Vec<Measure>> {
    Ok(vec![
        measure("rate", "1/s", window.rate()),
        measure("p50", "µs", window.latency(0.5)),
        measure("p99", "µs", window.latency(0.99)),
        measure("p99.9", "µs", window.latency(0.999)),
        measure("cpu per op", "µs", window.cpu_each()),
        measure("generator per op", "µs", window.own_cpu_each()),
        measure("memory", "MB", target.memory()? as f64 / 1e6),
    ])
}

fn written_each(window: &Window) -> Option<Measure> {
    let bytes = window.written? as f64 / window.count.max(1) as f64;
    Some(measure("written per op", "B", bytes))
}
