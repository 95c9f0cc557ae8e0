//! Kills the leader again and again while clients write.

use std::time::Duration;

use anyhow::Result;

use crate::writers::Writers;
use crate::{Cluster, Written};

/// The experience of the clients.
pub struct Endured {
    /// The longest wait of any client in each kill, the shortest first.
    pub waits: Vec<Duration>,
    /// Their writes.
    pub written: Written,
}

/// Kills the leader this many times while clients write, and checks their writes at the end.
pub async fn kill_leaders(cluster: &mut Cluster, kills: u32) -> Result<Endured> {
    let endpoints = cluster.members().map(|m| cluster.setup(m).endpoint());
    let mut writers = Writers::start(endpoints.collect());
    let mut rng = fastrand::Rng::with_seed(u64::from(kills));
    let mut waits = Vec::new();
    for _ in 0..kills {
        writers.all_write().await?;
        // Elections depend on the moment within a heartbeat.
        tokio::time::sleep(Duration::from_millis(rng.u64(0..200))).await;
        let leader = cluster.leader().await?;
        let mut member = cluster.take(leader)?;
        writers.expect_death(leader);
        member.signal_kill()?;
        writers.all_write().await?;
        waits.push(writers.longest_wait());
        member.kill()?;
        cluster.restart(leader).await?;
        writers.expect_all_running();
    }
    waits.sort_unstable();
    let written = writers.finish().await?;
    cluster.wait_in_step().await?;
    cluster.verify(&written).await?;
    Ok(Endured { waits, written })
}
