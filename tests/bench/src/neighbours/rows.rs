//! Runs both clients at the leader of three new members.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use ferrod_harness::clock::now;
use ferrod_harness::{Faults, NetworkFaults, Program};

use super::greedy::{Greedy, HURRIED_PREFIX};
use super::polite::Polite;
use super::{Options, Row};
use crate::comparison::Side;
use crate::load::{Running, finish};
use crate::measure::{Measure, incidents, measure};
use crate::meter::{Meter, follow_memory};
use crate::requests::Content;
use crate::target::{QUOTA, Size, Target};

const SLOW_LINK_BYTES_PER_SECOND: u64 = 8_000_000;
/// A run fails if it lasts this much longer than it should.
const PATIENCE: Duration = Duration::from_secs(60);

/// What happened while both clients ran.
struct Beside {
    measures: Vec<Measure>,
    /// Requests of the greedy client that succeeded in a second.
    rate: f64,
}

pub(super) async fn measure_row(row: Row, side: &Side, options: &Options) -> Result<Vec<Measure>> {
    let size = Size {
        seconds: options.seconds.into(),
        scale: options.scale,
        members: 3,
        repeats: 1,
    };
    let mut target = Target::prepare(Program::new(&side.binary).flag(QUOTA), &side.folder(), size)?;
    let is_slow = matches!(row, Row::SlowLink | Row::Deadline | Row::OverloadLink);
    let _links = is_slow.then(|| slow_links(&mut target)).transpose()?;
    target.cluster.start_all().await?;
    let keys = fill(row, &target).await?;
    let leader = target.cluster.leader().await?;
    let greedy = Greedy::new(target.cluster.setup(leader).client_port(), keys, size.scale);
    let term = target.cluster.status(leader).await?.raft_term;
    let (pids, mut memory) = (target.pids(), 0);
    let limit = Duration::from_secs_f64(size.seconds) + PATIENCE;
    let running = tokio::time::timeout(limit, run(row, &target, &greedy));
    let mut measures = tokio::select! {
        ended = running => ended.context("some requests never end")??,
        Err(error) = follow_memory(&pids, &mut memory) => bail!("a member has ended: {error}"),
    };
    let leader = target.cluster.leader().await?;
    let elections = target.cluster.status(leader).await?.raft_term - term;
    measures.push(incidents("elections", elections));
    measures.push(measure(
        "most memory of a member",
        "MB",
        memory as f64 / 1e6,
    ));
    Ok(measures)
}

fn slow_links(target: &mut Target) -> Result<NetworkFaults> {
    let links = NetworkFaults::between(&mut target.cluster, "127.0.0.1", 0)?;
    links.set_all(&Faults {
        bytes_per_second: Some(SLOW_LINK_BYTES_PER_SECOND),
        ..Faults::default()
    });
    Ok(links)
}

/// Puts the keys of the greedy client, and returns their number.
async fn fill(row: Row, target: &Target) -> Result<u64> {
    let (keys, content) = match row {
        Row::Lists | Row::SlowReaders => (1_000, Content::Pods),
        Row::Sorts => (8_000, Content::Random(64)),
        Row::PodSorts => (5_000, Content::Pods),
        Row::Restart => (18_000, Content::Pods),
        Row::SlowApplies => (60_000, Content::Random(1)),
        Row::Delete => (35_000, Content::Pods),
        _ => return Ok(0),
    };
    let keys = target.size.keys(keys);
    target.fill(keys, content).await?;
    // This brings the rows into the database.
    target.compact(true).await?;
    target.cluster.wait_in_step().await?;
    Ok(keys)
}

async fn run(row: Row, target: &Target, greedy: &Greedy) -> Result<Vec<Measure>> {
    let length = Duration::from_secs_f64(target.size.seconds);
    let meter = &Meter::new();
    let load = match row {
        Row::Alone => return beside_once(greedy, length, async { Ok(()) }).await,
        Row::Restart => return beside_once(greedy, length, greedy.restart()).await,
        Row::Delete => return beside_once(greedy, length, greedy.delete()).await,
        Row::Deadline => return deadline(target, greedy, length).await,
        Row::Overload | Row::OverloadLink => return overload(target, greedy, length).await,
        Row::Lists => beside(greedy, length, meter, greedy.lists(meter)).await,
        Row::Sorts => beside(greedy, length, meter, greedy.sorts(300, meter)).await,
        Row::PodSorts => beside(greedy, length, meter, greedy.sorts(8, meter)).await,
        Row::Writes | Row::SlowLink => beside(greedy, length, meter, greedy.writes(meter)).await,
        Row::SlowApplies => beside(greedy, length, meter, greedy.slow_applies(meter)).await,
        Row::Watchers => beside(greedy, length, meter, greedy.watchers(meter)).await,
        Row::SlowReaders => beside(greedy, length, meter, greedy.slow_readers(meter)).await,
    };
    Ok(load?.measures)
}

/// Measures the polite client beside a load that goes on until it is dropped.
async fn beside(
    greedy: &Greedy,
    length: Duration,
    meter: &Meter,
    start: impl Future<Output = Result<Running>>,
) -> Result<Beside> {
    /// The last polite requests wait this long under the load. Then it ends, and they still count.
    const LAST_REQUESTS: Duration = Duration::from_secs(3);
    let polite = Polite::start(greedy.address()).await;
    let mut load = start.await?;
    // The first third fills the queues.
    tokio::time::sleep(length / 3).await;
    meter.open_latencies();
    let (before, began) = (meter.total(), now());
    tokio::time::sleep(length * 2 / 3).await;
    let rate = (meter.total() - before) as f64 / (now() - began).as_secs_f64();
    tokio::time::timeout(LAST_REQUESTS, polite.stop())
        .await
        .ok();
    while let Some(ended) = load.try_join_next() {
        ended?.context("the greedy client")?;
    }
    drop(load);
    let mut measures = polite.finish().await?;
    measures.push(measure("greedy: done", "1/s", rate));
    let latencies = meter.latencies();
    if !latencies.is_empty() {
        measures.push(measure(
            "greedy: p50",
            "ms",
            latencies.value_at_quantile(0.5) as f64 / 1e6,
        ));
    }
    measures.push(incidents("greedy: failed", meter.refused()));
    Ok(Beside { measures, rate })
}

/// Measures the polite client until the work is done, and at least for `length`.
async fn beside_once(
    greedy: &Greedy,
    length: Duration,
    work: impl Future<Output = Result<()>>,
) -> Result<Vec<Measure>> {
    let polite = Polite::start(greedy.address()).await;
    let began = now();
    work.await?;
    let took = now() - began;
    tokio::time::sleep(length.saturating_sub(took)).await;
    let mut measures = polite.finish().await?;
    measures.push(measure("greedy: took", "ms", took.as_millis() as f64));
    Ok(measures)
}

/// A put with a short deadline in the flooded flow should be done, or fail in time and be absent.
async fn deadline(target: &Target, greedy: &Greedy, length: Duration) -> Result<Vec<Measure>> {
    let (flood, hurried) = (Meter::new(), Meter::new());
    hurried.open_latencies();
    let puts = greedy.hurried_puts(&hurried).await?;
    let mut measures = beside(greedy, length, &flood, greedy.writes(&flood))
        .await?
        .measures;
    hurried.stop();
    finish(puts).await?;
    // What is still in the log is applied before this put.
    target.cluster.put(0, "/last", "").await?;
    let applied = target.count(HURRIED_PREFIX).await?;
    let unacknowledged = applied
        .checked_sub(hurried.total())
        .context("an acknowledged put is missing")?;
    measures.extend([
        measure("with a deadline: done", "puts", hurried.total() as f64),
        measure("with a deadline: failed", "puts", hurried.refused() as f64),
        measure(
            "with a deadline: longest",
            "ms",
            hurried.waits().max() as f64 / 1e6,
        ),
        incidents("with a deadline: failed, but applied", unacknowledged),
    ]);
    Ok(measures)
}

/// Finds the rate of callers that wait for their responses, and then sends twice as much.
async fn overload(target: &Target, greedy: &Greedy, length: Duration) -> Result<Vec<Measure>> {
    const PERIOD: Duration = Duration::from_secs(10);
    let (closed, open) = (Meter::new(), Meter::new());
    let best = beside(
        greedy,
        length.min(PERIOD),
        &closed,
        greedy.saturate(&closed),
    )
    .await?
    .rate;
    ensure!(best > 0.0, "no put was answered");
    // Minutes of these puts would fill the quota.
    let _compactions = target.compact_every(PERIOD, &open).await?;
    let Beside { mut measures, rate } =
        beside(greedy, length, &open, greedy.offer(2.0 * best, &open)).await?;
    measures.push(measure("greedy: done at best", "1/s", best));
    measures.push(measure("greedy: done, to the best", "×", rate / best));
    Ok(measures)
}
