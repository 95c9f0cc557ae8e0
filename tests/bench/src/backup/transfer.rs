//! A full backup of a large store and its restore: first on a good network, and then on a bad one
//! under the traffic of Kubernetes. The store is filled once, and the disk holds at most one backup
//! and one restored copy beside it.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::now;
use ferrod_harness::s3::{Condition, Network, Requests, S3Server};
use ferrod_harness::usage::{anonymous_memory, disk_use};
use ferrod_harness::{Cluster, Setup};

use super::bucket::{BackupBucket, BucketService, DISTANT, gaps, run_ferroctl, wait_shipped};
use super::{BackupBench, Compared, EXTRA_MEMORY};
use crate::kubernetes::LargeStore;
use crate::measure::{Demand, measure};

/// At full scale.
const BYTES: f64 = 10e9;
const FAULTY: Network = Network {
    failing_share: 0.05,
    ..DISTANT
};
const OUTAGE: Duration = Duration::from_secs(30);
const PREFIX: &str = "transfer";
const THROUGHPUT: Demand = Demand::Above {
    must: 100.0,
    aim: 300.0,
};
const BYTES_MOVED: Demand = Demand::Below {
    must: 1.3,
    aim: 1.3,
};
const SAMPLE_EVERY: Duration = Duration::from_millis(20);
const PHASE_MAX: Duration = Duration::from_secs(15 * 60);

/// Adds each line when it is known, because a later phase may fail.
pub(super) async fn run(bench: &BackupBench<'_>, lines: &mut Vec<Compared>) -> Result<()> {
    let began = now();
    let say = |phase| eprintln!("transfer, after {:.0?}: {phase}", now() - began);
    let mut add = |name, unit, value, demand| {
        eprintln!("  {name}: {value:.2} ({unit})");
        let line = Compared::new(measure(name, unit, value), None);
        lines.push(Compared { demand, ..line });
    };
    say("filling the store");
    let (folder, bytes) = (
        bench.folder.join("members"),
        (BYTES * bench.options.scale) as u64,
    );
    let mut store =
        LargeStore::fill(&bench.subject, &folder, bench.options.nodes.into(), bytes).await?;
    store.cluster().stop(0).await?;
    let plain = store.cluster().setup(0).clone();

    say("backup");
    let bucket = start_with_bucket(bench, store.cluster(), &plain).await?;
    let (seconds, extra_bytes) = timed_backup(store.cluster(), bucket.s3()?).await?;
    store.cluster().stop(0).await?;
    let full_bytes = disk_use(&bucket.s3()?.directory(), "log")?;
    let megabytes = full_bytes as f64 / 1e6;
    add("full backup", "MB", megabytes, None);
    add("backup", "MB/s", megabytes / seconds, Some(THROUGHPUT));
    add(
        "extra memory",
        "MB",
        extra_bytes as f64 / 1e6,
        Some(EXTRA_MEMORY),
    );
    say("restore");
    let (_, seconds) = restore(bench, &bucket).await?;
    add("restore", "MB/s", megabytes / seconds, Some(THROUGHPUT));
    drop(bucket);

    say("backup with faults, under traffic");
    let bucket = start_with_bucket(bench, store.cluster(), &plain).await?;
    let s3 = bucket.s3()?;
    s3.set_network(FAULTY);
    let backup = store.under_traffic(async |cluster| {
        s3.set(Condition::Healthy)?;
        let began = now();
        outage_at(s3, |requests| requests.bytes_in > full_bytes / 3).await?;
        let shipped = wait_shipped(cluster).await?;
        Ok((shipped, (now() - began).as_secs_f64(), gaps(cluster).await?))
    });
    let (shipped, seconds, gaps) = backup.await?;
    let needed = (full_bytes + disk_use(&s3.directory(), "full")?) as f64;
    let before = s3.requests();
    add(
        "bytes sent with faults",
        "×",
        before.bytes_in as f64 / needed,
        Some(BYTES_MOVED),
    );
    add("backup with faults", "s", seconds, None);
    add("gaps", "1", gaps, None);

    say("restore with faults");
    let received = |requests: Requests| requests.bytes_out - before.bytes_out;
    let outage = outage_at(s3, |requests| received(requests) > full_bytes / 3);
    let ((revision, seconds), ()) = tokio::try_join!(restore(bench, &bucket), outage)?;
    ensure!(
        revision >= shipped,
        "restored revision {revision} of {shipped}"
    );
    add(
        "bytes received with faults",
        "×",
        received(s3.requests()) as f64 / needed,
        Some(BYTES_MOVED),
    );
    add("restore with faults", "s", seconds, None);
    add("failed requests", "1", s3.requests().faults as f64, None);
    Ok(())
}

/// The new bucket is away, so that the backup begins when the caller is ready.
async fn start_with_bucket(
    bench: &BackupBench<'_>,
    cluster: &mut Cluster,
    plain: &Setup,
) -> Result<BackupBucket> {
    let bucket = bench.bucket(BucketService::DistantS3)?;
    bucket.s3()?.set(Condition::Away)?;
    cluster.configure(|_, _| bucket.used_by_member(plain.clone(), PREFIX));
    cluster.restart(0).await?;
    Ok(bucket)
}

/// The seconds from the first upload until the full backup is in the bucket, and by how many bytes
/// the member's memory has grown at most.
async fn timed_backup(cluster: &Cluster, s3: &S3Server) -> Result<(f64, u64)> {
    let pid = cluster.process(0)?.pid();
    let before = anonymous_memory(pid)?;
    s3.set(Condition::Healthy)?;
    until(|| Ok(s3.requests().put > 0)).await?;
    let (began, mut peak) = (now(), before);
    let written = until(|| {
        peak = peak.max(anonymous_memory(pid)?);
        Ok(cluster.setup(0).log().contains("wrote a full backup"))
    });
    written.await.with_context(|| cluster.log_tail(5))?;
    Ok(((now() - began).as_secs_f64(), peak - before))
}

/// The revision and the seconds of a whole run of `ferroctl backup restore`.
async fn restore(bench: &BackupBench<'_>, bucket: &BackupBucket) -> Result<(i64, f64)> {
    let folder = tempfile::tempdir_in(&bench.folder)?;
    let mut command = bucket.command("restore", PREFIX)?;
    command.arg("--data-dir").arg(folder.path().join("data"));
    let began = now();
    let revision = tokio::task::spawn_blocking(move || run_ferroctl(&mut command)).await??;
    Ok((revision, (now() - began).as_secs_f64()))
}

async fn outage_at(s3: &S3Server, is_due: impl Fn(Requests) -> bool) -> Result<()> {
    until(|| Ok(is_due(s3.requests()))).await?;
    s3.set(Condition::Away)?;
    tokio::time::sleep(OUTAGE).await;
    s3.set(Condition::Healthy)
}

async fn until(mut holds: impl FnMut() -> Result<bool>) -> Result<()> {
    let deadline = now() + PHASE_MAX;
    while !holds()? {
        ensure!(now() < deadline, "no end after {PHASE_MAX:?}");
        tokio::time::sleep(SAMPLE_EVERY).await;
    }
    Ok(())
}
