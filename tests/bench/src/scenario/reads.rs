//! Reads: single keys, one long range, pages over everything.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use ferrod_harness::clock::now;
use ferrod_harness::usage::{anonymous_memory, usage_of_all};
use ferrod_proto::etcdserverpb::{RangeRequest, RangeResponse};

use crate::link::Link;
use crate::load::{Crowd, Requests as _, THOUSAND, closed_loop, open_loop};
use crate::measure::{Measure, measure};
use crate::meter::Meter;
use crate::requests::{Gets, Lists, PREFIX, PREFIX_END, Puts, Sorts};
use crate::target::Target;

pub(super) async fn get(target: &Target, keys: u64, serializable: bool) -> Result<Vec<Measure>> {
    let meter = Meter::new();
    let load = closed_loop(&target.ports(), THOUSAND, &meter, |connection| Gets {
        rng: fastrand::Rng::with_seed(connection as u64),
        keys,
        serializable,
    })
    .await?;
    let size = target.size;
    let window = meter
        .window(&target.pids(), size.warm(), size.seconds)
        .await?;
    drop(load);
    ensure!(window.failed == 0, "{} gets were refused", window.failed);
    Ok(vec![
        measure("rate", "1/s", window.rate()),
        measure("p50", "µs", window.latency(0.5)),
        measure("p99", "µs", window.latency(0.99)),
        measure("p99.9", "µs", window.latency(0.999)),
        measure("cpu per op", "µs", window.cpu_each()),
        measure("generator per op", "µs", window.own_cpu_each()),
    ])
}

/// Gets of single keys while one client sorts everything again and again.
///
/// They leave on a schedule: callers that wait for their answers would ask most where they are not
/// held up.
pub(super) async fn get_beside_sorts(target: &Target, keys: u64) -> Result<Vec<Measure>> {
    let one = Crowd {
        callers: 1,
        connections: 1,
        pause: Duration::ZERO,
    };
    let (sorted, got) = (Meter::new(), Meter::new());
    let sorts = closed_loop(&target.ports(), one, &sorted, |_| Sorts { keys }).await?;
    let gets = open_loop(&target.ports(), 8, 1_000.0, &got, |connection| Gets {
        rng: fastrand::Rng::with_seed(connection as u64),
        keys,
        serializable: false,
    })
    .await?;
    let (size, pids) = (target.size, target.pids());
    let (sorted, got) = tokio::try_join!(
        sorted.window(&pids, size.warm(), size.seconds),
        got.window(&pids, size.warm(), size.seconds),
    )?;
    drop((sorts, gets));
    ensure!(got.failed == 0, "{} gets were refused", got.failed);
    ensure!(sorted.failed == 0, "{} sorts were refused", sorted.failed);
    Ok(vec![
        measure("p50", "µs", got.latency(0.5)),
        measure("p99", "µs", got.latency(0.99)),
        measure("rate", "1/s", got.rate()),
        measure("sorts", "1/s", sorted.rate()),
    ])
}

/// Time until everything that was written is in the database file.
const FLUSHED_AFTER: Duration = Duration::from_secs(6);

pub(super) async fn list(target: &Target, keys: u64) -> Result<Vec<Measure>> {
    // Most of what clients list was written long ago. The newest rows are still in memory, where
    // reads cost less.
    tokio::time::sleep(FLUSHED_AFTER).await;
    let meter = Meter::new();
    let (pids, before) = (target.pids(), target.memory()?);
    let crowd = Crowd {
        callers: 4,
        connections: 4,
        pause: Duration::ZERO,
    };
    let load = closed_loop(&target.ports(), crowd, &meter, |_| Lists { keys }).await?;
    let peak = tokio::task::spawn_local({
        let (meter, pids) = (meter.clone(), pids.clone());
        async move {
            let mut peak = before;
            while !meter.is_stopped() {
                tokio::time::sleep(Duration::from_millis(20)).await;
                peak = peak.max(
                    pids.iter()
                        .filter_map(|pid| anonymous_memory(*pid).ok())
                        .sum(),
                );
            }
            peak
        }
    });
    let size = target.size;
    let window = meter.window(&pids, size.warm(), size.seconds).await?;
    drop(load);
    let peak = peak.await?;
    ensure!(window.failed == 0, "{} ranges were refused", window.failed);
    // Less than a page of growth cannot be told from none.
    let extra = (peak - before).max(64 * 1024);
    Ok(vec![
        measure("throughput", "MB/s", window.megabytes()),
        measure("p50", "µs", window.latency(0.5)),
        measure("p99", "µs", window.latency(0.99)),
        measure(
            "cpu per MB",
            "µs",
            window.used.cpu_us as f64 * 1e6 / window.bytes.max(1) as f64,
        ),
        measure(
            "generator per MB",
            "µs",
            window.own_cpu_us as f64 * 1e6 / window.bytes.max(1) as f64,
        ),
        measure("extra memory", "MB", extra as f64 / 1e6),
    ])
}

pub(super) async fn pages(target: &Target, keys: u64) -> Result<Vec<Measure>> {
    walk(target, keys, false).await
}

pub(super) async fn pages_pinned(target: &Target, keys: u64) -> Result<Vec<Measure>> {
    let meter = Meter::new();
    let load = open_loop(&target.ports(), 10, 1_000.0, &meter, |connection| {
        Puts::new(connection as u64, keys, 256)
    })
    .await?;
    let measures = walk(target, keys, true).await;
    drop(load);
    measures
}

async fn walk(target: &Target, keys: u64, pinned: bool) -> Result<Vec<Measure>> {
    let mut link = Link::connect(target.port()).await?;
    let (before, started) = (usage_of_all(&target.pids())?, now());
    let (mut seen, mut pages) = (0, 0u32);
    let mut request = RangeRequest {
        key: PREFIX.into(),
        range_end: PREFIX_END.into(),
        limit: 500,
        ..Default::default()
    };
    loop {
        let page: RangeResponse = link.fetch(Lists::PATH, &request).await?;
        seen += page.kvs.len() as u64;
        pages += 1;
        let Some(last) = page.kvs.last().filter(|_| page.more) else {
            break;
        };
        request.key = Bytes::from([&last.key[..], b"\0"].concat());
        if pinned && request.revision == 0 {
            request.revision = page.header.context("an answer has a header")?.revision;
        }
    }
    let lasted = now() - started;
    ensure!(seen == keys, "the walk saw {seen} of {keys} keys");
    let cpu_us = usage_of_all(&target.pids())?.cpu_us - before.cpu_us;
    Ok(vec![
        measure("whole walk", "ms", lasted.as_secs_f64() * 1e3),
        measure(
            "per page",
            "µs",
            lasted.as_secs_f64() * 1e6 / f64::from(pages),
        ),
        measure("cpu per page", "µs", cpu_us as f64 / f64::from(pages)),
    ])
}
