//! A follower whose disk needs a second for each sync, and its effect on the others.

use anyhow::Result;

use super::Both;
use crate::measure::{Measure, incidents, measure};
use crate::slow_sync;
use crate::target::Target;

const DELAY_MS: u32 = 1_000;

pub(crate) async fn slow_disk(target: &mut Target) -> Result<Vec<Measure>> {
    let launcher = slow_sync::launcher(&target.folder().join("slow_sync"), DELAY_MS)?;
    let leader = target.cluster.leader().await?;
    let slow = target.cluster.other_than(leader);
    let others: Vec<u16> = {
        let ports = target.ports();
        let others = (0..ports.len()).filter(|at| *at != slow);
        others.map(|at| ports[at]).collect()
    };
    let healthy = Both::measure(target, &others).await?;

    target.cluster.stop(slow).await?;
    target
        .cluster
        .configure(|member, setup| match member == slow {
            true => setup.launcher(launcher.clone()),
            false => setup,
        });
    target.cluster.restart(slow).await?;
    let before = target.cluster.status(leader).await?.raft_term;
    let hurt = Both::measure(target, &others).await?;
    let after = target.cluster.status(leader).await?.raft_term;

    let loss = 1.0 - hurt.puts.rate() / healthy.puts.rate();
    Ok(vec![
        measure("put rate, healthy", "1/s", healthy.puts.rate()),
        measure("put rate", "1/s", hurt.puts.rate()),
        measure("loss of put rate", "%", loss.max(0.0) * 100.0),
        measure("get p99, healthy", "µs", healthy.gets.latency(0.99)),
        measure("get p99", "µs", hurt.gets.latency(0.99)),
        measure(
            "get p99 to healthy",
            "×",
            hurt.gets.latency(0.99) / healthy.gets.latency(0.99),
        ),
        // Every change of leader begins a term.
        incidents("leader changes", after - before),
    ])
}
