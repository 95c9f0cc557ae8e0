//! The memory of a member with a large store, with the backup against without it.
//!
//! Under a steady load the buffer fills, then the bucket hangs until the buffer has overflowed, and
//! then a new full backup is uploaded. A member without the backup gets the same load for the same
//! times.

use std::time::Duration;

use anyhow::{Result, ensure};
use ferrod_harness::Program;
use ferrod_harness::clock::now;

use super::bucket::{BackupBucket, BucketService, gaps, wait_shipped};
use super::fresh_puts::FreshPuts;
use super::{BackupBench, Compared, EXTRA_MEMORY};
use crate::load::{Running, finish, open_loop};
use crate::measure::measure;
use crate::meter::Meter;
use crate::requests::Content;
use crate::target::Target;

/// 1 GB at full scale.
const KEYS: u64 = 100_000;
const VALUE_LEN: usize = 10 << 10;
/// Puts per second at full scale.
const RATE: f64 = 1_000.0;
/// The default of `--backup-buffer-bytes`.
const BUFFER_BYTES: f64 = (32 << 20) as f64;
/// In this time the load writes three buffers.
const OVERFLOW: Duration = Duration::from_secs(10);
const SAMPLE_EVERY: Duration = Duration::from_millis(10);

/// The names of the peak and of the difference in each phase.
const PHASES: [(&str, &str); 3] = [
    ("peak under load", "extra under load"),
    ("peak in an outage", "extra in an outage"),
    ("peak in a full backup", "extra in a full backup"),
];

/// The highest memory during some time.
struct PeakMemory {
    megabytes: f64,
    lasted: Duration,
}

pub(super) async fn run(bench: &BackupBench<'_>) -> Result<Vec<Compared>> {
    // A directory has no outage, and needs no buffers for uploads.
    let bucket = bench.bucket(match bench.options.bucket {
        BucketService::File => BucketService::S3,
        service => service,
    })?;
    let mut target = bench.start(bench.plain(), 1).await?;
    eprintln!("memory: filling the store");
    target
        .fill(target.size.keys(KEYS), Content::Random(VALUE_LEN))
        .await?;

    eprintln!("memory: with the backup");
    let buffer = (BUFFER_BYTES * target.size.scale) as u64;
    let program = bucket.used_by(bench.plain(), "memory");
    let program = program.flag(format!("--backup-buffer-bytes={buffer}"));
    restart_as(&mut target, program).await?;
    let on = with_backup(&target, &bucket).await?;

    eprintln!("memory: without the backup");
    restart_as(&mut target, bench.plain()).await?;
    let load = SteadyLoad::start(&target).await?;
    let mut lines = Vec::new();
    for ((peak_name, extra_name), on) in PHASES.into_iter().zip(on) {
        let off = peak(&target, wait(on.lasted)).await?;
        let (on, off) = (on.megabytes, off.megabytes);
        lines.push(Compared::new(measure(peak_name, "MB", on), off));
        lines.push(Compared::new(measure(extra_name, "MB", on - off), None).demand(EXTRA_MEMORY));
    }
    load.finish().await?;
    Ok(lines)
}

async fn with_backup(target: &Target, bucket: &BackupBucket) -> Result<[PeakMemory; 3]> {
    wait_shipped(&target.cluster).await?;
    let load = SteadyLoad::start(target).await?;
    let filled = peak(target, wait(OVERFLOW)).await?;
    bucket.set_hanging(true)?;
    let outage = peak(target, wait(OVERFLOW)).await?;
    bucket.set_hanging(false)?;
    let full_backup = peak(target, wait_shipped(&target.cluster)).await?;
    load.finish().await?;
    ensure!(
        gaps(&target.cluster).await? > 0.0,
        "the buffer did not overflow, so there was no full backup"
    );
    Ok([filled, outage, full_backup])
}

/// Both sides begin with a new process, without the buffers that the fill has left.
async fn restart_as(target: &mut Target, program: Program) -> Result<()> {
    let cluster = &mut target.cluster;
    cluster.stop(0).await?;
    cluster.configure(|_, setup| setup.program(program.clone()));
    cluster.restart(0).await
}

async fn wait(time: Duration) -> Result<()> {
    tokio::time::sleep(time).await;
    Ok(())
}

async fn peak<T>(target: &Target, work: impl Future<Output = Result<T>>) -> Result<PeakMemory> {
    let (mut work, began) = (std::pin::pin!(work), now());
    let mut bytes = target.memory()?;
    loop {
        let ended = tokio::time::timeout(SAMPLE_EVERY, &mut work).await;
        bytes = bytes.max(target.memory()?);
        if let Ok(ended) = ended {
            return ended.map(|_| PeakMemory {
                megabytes: bytes as f64 / 1e6,
                lasted: now() - began,
            });
        }
    }
}

/// Overwrites of the large values at a fixed rate.
struct SteadyLoad {
    meter: Meter,
    running: Running,
}

impl SteadyLoad {
    async fn start(target: &Target) -> Result<SteadyLoad> {
        let (meter, size) = (Meter::new(), target.size);
        let puts = |connection| FreshPuts::new(connection, size.keys(KEYS), VALUE_LEN);
        let running = open_loop(&target.ports(), 8, RATE * size.scale, &meter, puts).await?;
        Ok(SteadyLoad { meter, running })
    }

    async fn finish(self) -> Result<()> {
        self.meter.stop();
        finish(self.running).await?;
        let refused = self.meter.refused();
        ensure!(refused == 0, "{refused} puts were refused");
        Ok(())
    }
}
