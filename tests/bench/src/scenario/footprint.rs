//! Memory for a million keys, and the time that a member with them needs to start.

use std::time::Duration;

use anyhow::{Context, Result};
use ferrod_harness::clock::{now, poll};
use ferrod_proto::etcdserverpb::RangeRequest;

use crate::measure::{Measure, measure};
use crate::requests::key;
use crate::target::Target;

pub(super) async fn footprint(target: &mut Target) -> Result<Vec<Measure>> {
    let filled = target.memory()?;
    target.cluster.stop(0).await?;
    // After the stop, when everything has reached its file.
    let file = target.file_size()?;
    let started = now();
    target.cluster.restart(0).await?;
    let read = async || {
        let client = target.cluster.client(0).await.ok()?;
        let request = RangeRequest {
            key: key(1),
            ..Default::default()
        };
        client.kv().range(request).await.ok()
    };
    poll(Duration::from_secs(120), read)
        .await
        .context("no read was answered after a start")?;
    let first_read = now() - started;
    Ok(vec![
        measure("memory", "MB", filled as f64 / 1e6),
        measure("memory after start", "MB", target.memory()? as f64 / 1e6),
        measure("start to first read", "ms", first_read.as_secs_f64() * 1e3),
        measure("file size", "MB", file as f64 / 1e6),
    ])
}
