//! Kills all members under load, and restores from the bucket.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use ferrod_harness::clock::now;
use ferrod_harness::{Client, Cluster, Setup};
use tokio::task::JoinSet;

use super::bucket::{BackupBucket, wait_shipped};
use super::fresh_puts::FreshPuts;
use super::{BackupBench, Compared, quantile};
use crate::load::Requests;
use crate::measure::{Demand, measure};

const CALLERS: usize = 64;
/// The load lasts for a random time in this range, so that the kills hit all phases of an upload.
/// A loss can be no longer than the load.
const LOAD_MILLIS: std::ops::Range<u64> = 3_000..4_000;

/// A put that a caller knows to be durable.
struct AcknowledgedPut {
    revision: i64,
    at: Instant,
    key: Bytes,
}

/// What one kill has cost.
struct LostWrites {
    /// From the acknowledgement of the oldest missing put until the kill.
    seconds: f64,
    puts: usize,
    /// Puts per second before the kill.
    rate: f64,
}

pub(super) async fn run(bench: &BackupBench<'_>) -> Result<Vec<Compared>> {
    let bucket = bench.bucket(bench.options.bucket)?;
    let mut trials = Vec::new();
    for number in 1..=bench.options.trials {
        eprintln!("loss: trial {number} of {}", bench.options.trials);
        trials.push(trial(bench, &bucket, &format!("loss-{number}")).await?);
    }
    let line = |name, unit, of: fn(&LostWrites) -> f64, share| {
        let value = quantile(trials.iter().map(of), share);
        Compared::new(measure(name, unit, value), None)
    };
    let demand = Demand::Below {
        must: 2.0,
        aim: 1.0,
    };
    Ok(vec![
        line("oldest lost write, p99", "s", |t| t.seconds, 0.99).demand(demand),
        line("oldest lost write, median", "s", |t| t.seconds, 0.5),
        line("lost puts, median", "1", |t| t.puts as f64, 0.5),
        line("load, median", "1/s", |t| t.rate, 0.5),
    ])
}

async fn trial(bench: &BackupBench<'_>, bucket: &BackupBucket, prefix: &str) -> Result<LostWrites> {
    let program = bucket.used_by(bench.plain(), prefix);
    let mut target = bench.start(program, bench.options.members).await?;
    wait_shipped(&target.cluster).await?;
    let mut callers = JoinSet::new();
    for caller in 0..CALLERS {
        let client = target.cluster.client(caller % target.size.members).await?;
        callers.spawn_local(put_until_it_fails(client, FreshPuts::small(caller)));
    }
    let load = Duration::from_millis(fastrand::u64(LOAD_MILLIS));
    tokio::time::sleep(load).await;
    ensure!(
        callers.try_join_next().is_none(),
        "a put failed before the kill"
    );
    let killed = kill_at_once(&mut target.cluster)?;
    let puts: Vec<AcknowledgedPut> = callers.join_all().await.into_iter().flatten().collect();

    let restored = Setup::new(bench.plain(), &target.folder().join("restored"))?;
    let flags = [
        format!("--name={}", restored.name()),
        format!("--initial-cluster={}", restored.initial_cluster()),
        format!("--initial-advertise-peer-urls={}", restored.peer_url()),
        format!("--data-dir={}", restored.data_dir().display()),
    ];
    let revision = bucket.ferroctl("restore", prefix, &flags)?;
    let (kept, lost): (Vec<_>, Vec<_>) = puts.iter().partition(|put| put.revision <= revision);
    let newest = kept.into_iter().max_by_key(|put| put.revision);
    check_present(&restored, newest.context("all puts are lost")?).await?;
    let ages = lost
        .iter()
        .map(|put| killed.saturating_duration_since(put.at));
    Ok(LostWrites {
        seconds: ages.max().unwrap_or_default().as_secs_f64(),
        puts: lost.len(),
        rate: puts.len() as f64 / load.as_secs_f64(),
    })
}

async fn put_until_it_fails(client: Client, mut puts: FreshPuts) -> Vec<AcknowledgedPut> {
    let mut acknowledged = Vec::new();
    loop {
        let put = puts.next();
        let Ok(revision) = client.put(put.key.clone(), put.value).await else {
            return acknowledged;
        };
        acknowledged.push(AcknowledgedPut {
            revision,
            at: now(),
            key: put.key,
        });
    }
}

/// Signals all members before it waits for any, so that none takes over from another.
fn kill_at_once(cluster: &mut Cluster) -> Result<Instant> {
    let members = cluster.members().map(|member| cluster.take(member));
    let mut members = members.collect::<Result<Vec<_>>>()?;
    for member in &mut members {
        member.signal_kill()?;
    }
    Ok(now())
}

/// Starts the restored member, so that the result does not rest on what `ferroctl` says.
async fn check_present(restored: &Setup, put: &AcknowledgedPut) -> Result<()> {
    let member = restored.spawn()?;
    let _member = tokio::task::spawn_blocking(|| member.wait()).await??;
    let client = Client::connect(&restored.endpoint()).await?;
    let found = client.get(put.key.clone()).await?;
    ensure!(
        found.is_some_and(|found| found.mod_revision >= put.revision),
        "the put of revision {} was not restored",
        put.revision
    );
    Ok(())
}
