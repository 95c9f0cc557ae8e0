//! Defragmentation: how long a put waits for it, and how much it leaves.

use std::time::Duration;

use anyhow::Result;
use ferrod_harness::PATIENCE;
use ferrod_harness::clock::{now, poll};
use ferrod_proto::etcdserverpb::DefragmentRequest;

use super::backups::puts_beside;
use crate::measure::{Measure, incidents, measure};
use crate::requests::Content;
use crate::target::Target;

/// How often each key is written.
const VERSIONS: u32 = 10;

pub(super) async fn stall(target: &Target, keys: u64) -> Result<Vec<Measure>> {
    let seconds = Duration::from_secs_f64(target.size.seconds);
    let idle = puts_beside(target, keys, async {
        tokio::time::sleep(seconds).await;
        Ok(())
    });
    let idle = idle.await?;
    let mut took = Duration::ZERO;
    let beside = puts_beside(target, keys, async {
        let began = now();
        defragment(target).await?;
        took = now() - began;
        // Puts that had to wait are answered now, and freeing the old file may delay further ones.
        wait_until_freed(target).await
    });
    let beside = beside.await?;
    Ok(vec![
        measure("longest put", "ms", beside.longest_ms()),
        measure("longest put, idle", "ms", idle.longest_ms()),
        measure("put p99", "µs", beside.p99()),
        measure("put p99, idle", "µs", idle.p99()),
        // etcd refuses most of them.
        incidents("refused puts", beside.refused),
        measure("defragmentation", "ms", took.as_secs_f64() * 1e3),
    ])
}

/// Waits until the files have not shrunk for a second.
async fn wait_until_freed(target: &Target) -> Result<()> {
    let mut before = target.file_size()?;
    loop {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let size = target.file_size()?;
        if size >= before {
            return Ok(());
        }
        before = size;
    }
}

pub(super) async fn overwritten(
    target: &Target,
    keys: u64,
    value_len: usize,
) -> Result<Vec<Measure>> {
    // The first version was written before the scenario began.
    for _version in 1..VERSIONS {
        target.fill(keys, Content::Random(value_len)).await?;
    }
    target.compact(true).await?;
    let before = target.file_size()?;
    defragment(target).await?;
    // The old file shrinks step by step after its last readers have finished.
    const STEPS: Duration = Duration::from_millis(200);
    let mut last = before;
    let shrunk = poll(PATIENCE, async || {
        tokio::time::sleep(STEPS).await;
        let size = target.file_size().ok()?;
        let is_final = size < before && size == std::mem::replace(&mut last, size);
        is_final.then_some(size)
    });
    let after = shrunk.await.unwrap_or(before);
    Ok(vec![
        measure("file size", "MB", after as f64 / 1e6),
        measure("before defragmentation", "MB", before as f64 / 1e6),
        measure("values", "MB", (keys * value_len as u64) as f64 / 1e6),
    ])
}

async fn defragment(target: &Target) -> Result<()> {
    let mut maintenance = target.cluster.client(0).await?.maintenance();
    maintenance.defragment(DefragmentRequest {}).await?;
    Ok(())
}
