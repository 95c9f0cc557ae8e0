//! Backups over the network, and puts beside them.

use std::io::Write as _;
use std::time::Duration;

use anyhow::{Result, ensure};
use ferrod_harness::binaries;
use ferrod_harness::clock::now;
use ferrod_harness::usage::usage_of_all;
use ferrod_harness::{Client, Setup, block_on};
use ferrod_proto::etcdserverpb::SnapshotRequest;
use hdrhistogram::Histogram;

use crate::link::Link;
use crate::load::open_loop;
use crate::measure::{Measure, measure};
use crate::meter::Meter;
use crate::requests::{Puts, key};
use crate::target::Target;

/// Puts per second: few, so that they do not fill the processor.
const RATE: f64 = 1_000.0;
/// Backups and idle times take turns, because the latency of a disk changes within a minute.
const ROUNDS: u32 = 5;

pub(super) async fn save(target: &Target, keys: u64) -> Result<Vec<Measure>> {
    let mut rounds = Vec::new();
    for _ in 0..ROUNDS {
        rounds.push(BackupRound::run(target, keys).await?);
    }
    let median = |of: fn(&BackupRound) -> f64| {
        let mut values: Vec<f64> = rounds.iter().map(of).collect();
        values.sort_by(f64::total_cmp);
        values[values.len() / 2]
    };
    let longest = |of: fn(&BackupRound) -> f64| rounds.iter().map(of).fold(0.0, f64::max);
    Ok(vec![
        measure("throughput", "MB/s", median(|round| round.throughput)),
        measure("put p99, idle", "µs", median(|round| round.idle.p99())),
        measure("put p99", "µs", median(|round| round.beside.p99())),
        measure(
            "put p99 to idle",
            "×",
            median(|round| round.beside.p99() / round.idle.p99()),
        ),
        // A median would hide a stall.
        measure(
            "longest put, idle",
            "ms",
            longest(|round| round.idle.longest_ms()),
        ),
        measure(
            "longest put",
            "ms",
            longest(|round| round.beside.longest_ms()),
        ),
        measure(
            "cpu per MB, without puts",
            "µs",
            median(|round| round.cpu_us_per_megabyte),
        ),
    ])
}

/// Puts beside backups, and then for the same time without.
struct BackupRound {
    beside: PutsBeside,
    idle: PutsBeside,
    /// In MB/s.
    throughput: f64,
    cpu_us_per_megabyte: f64,
}

impl BackupRound {
    async fn run(target: &Target, keys: u64) -> Result<BackupRound> {
        let time_min = Duration::from_secs_f64(target.size.seconds) / ROUNDS;
        let cpu_us = || Ok::<_, anyhow::Error>(usage_of_all(&target.pids())?.cpu_us);
        let (mut bytes, mut took) = (0, Duration::ZERO);
        let (mut beside_cpu_us, mut idle_cpu_us) = (0, 0);
        let beside = puts_beside(target, keys, async {
            let (used, port) = (cpu_us()?, target.port());
            // The thread that measures the puts must not be busy with the bytes of a backup.
            let reading = tokio::task::spawn_blocking(move || read_backups(port, time_min));
            (bytes, took) = reading.await??;
            beside_cpu_us = cpu_us()? - used;
            Ok(())
        });
        let beside = beside.await?;
        let idle = puts_beside(target, keys, async {
            let used = cpu_us()?;
            tokio::time::sleep(took).await;
            idle_cpu_us = cpu_us()? - used;
            Ok(())
        });
        let idle = idle.await?;
        let refused = beside.refused + idle.refused;
        ensure!(refused == 0, "{refused} puts were refused");
        let megabytes = bytes as f64 / 1e6;
        Ok(BackupRound {
            beside,
            idle,
            throughput: megabytes / took.as_secs_f64(),
            cpu_us_per_megabyte: (beside_cpu_us as f64 - idle_cpu_us as f64) / megabytes,
        })
    }
}

/// Reads backups for this time, at least a whole one. Returns the number of bytes and the duration.
fn read_backups(port: u16, time_min: Duration) -> Result<(u64, Duration)> {
    block_on(async {
        let (mut bytes, began) = (0, now());
        loop {
            let mut link = Link::connect(port).await?;
            let path = "/etcdserverpb.Maintenance/Snapshot";
            bytes += link.call(path, &SnapshotRequest {}).await?.bytes;
            let took = now() - began;
            if took >= time_min {
                return Ok((bytes, took));
            }
        }
    })
}

/// What became of puts that were sent on schedule.
pub(super) struct PutsBeside {
    /// In nanoseconds.
    pub(super) latencies: Histogram<u64>,
    pub(super) refused: u64,
}

impl PutsBeside {
    /// The 99th percentile in microseconds.
    pub(super) fn p99(&self) -> f64 {
        self.latencies.value_at_quantile(0.99) as f64 / 1e3
    }

    pub(super) fn longest_ms(&self) -> f64 {
        self.latencies.max() as f64 / 1e6
    }
}

/// Puts while `work` runs.
pub(super) async fn puts_beside(
    target: &Target,
    keys: u64,
    work: impl Future<Output = Result<()>>,
) -> Result<PutsBeside> {
    let meter = Meter::new();
    let load = open_loop(&target.ports(), 16, RATE, &meter, |connection| {
        Puts::new(connection as u64, keys, 256)
    })
    .await?;
    tokio::time::sleep(Duration::from_secs_f64(target.size.warm())).await;
    meter.open_latencies();
    work.await?;
    drop(load);
    Ok(PutsBeside {
        latencies: meter.latencies(),
        refused: meter.refused(),
    })
}

/// Restores a backup with the server's own tool, starts a member with it, and waits until that
/// answers a read.
pub(super) async fn restore(target: &Target) -> Result<Vec<Measure>> {
    let backup = target.folder().join("backup.db");
    let mut file = std::fs::File::create(&backup)?;
    let mut maintenance = target.cluster.client(0).await?.maintenance();
    let mut responses = maintenance.snapshot(SnapshotRequest {}).await?.into_inner();
    while let Some(response) = responses.message().await? {
        file.write_all(&response.blob)?;
    }
    // Backups that are restored are usually older. Without this, the restore would wait for this
    // write of the backup.
    file.sync_all()?;
    drop(file);
    let bytes = std::fs::metadata(&backup)?.len();
    let setup = Setup::new(&target.binary, &target.folder().join("restored"))?;
    let etcdutl = target.binary.with_file_name("etcdutl");
    let restorer = if etcdutl.exists() {
        etcdutl
    } else {
        binaries::ferroctl()?
    };
    let began = now();
    ferrod_harness::programs::restore(&restorer, &backup, &setup)?;
    let restored = now();
    let member = setup.spawn()?;
    // Clients of this thread go on meanwhile.
    let member = tokio::task::spawn_blocking(|| member.wait()).await??;
    let client = Client::connect(&setup.endpoint()).await?;
    let found = client.get(key(1)).await?;
    ensure!(found.is_some(), "a key is missing after the restore");
    let read = now();
    drop(member);
    Ok(vec![
        measure(
            "restore and start to first read",
            "ms",
            millis(read - began),
        ),
        measure("restore alone", "ms", millis(restored - began)),
        measure("backup", "MB", bytes as f64 / 1e6),
    ])
}

fn millis(time: Duration) -> f64 {
    time.as_secs_f64() * 1e3
}
