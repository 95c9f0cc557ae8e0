//! Breaks the connections to the leader while a follower forwards a write.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::{Cluster, Faults, NetworkFaults, run_test};

/// How long the others cannot reach the leader.
const BROKEN: Duration = Duration::from_millis(300);

/// A put that a follower takes while its way to the leader is broken is written once, and answered
/// as soon as there is a way again.
///
/// # Errors
/// If it is refused, lost, or written twice, or the read after it fails.
pub fn loses_no_write(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::new(binary, folder, 3)?;
        let network = NetworkFaults::between(&mut cluster, "127.0.0.1", 1)?;
        cluster.start_all().await?;
        for round in 0..3 {
            break_and_put(&cluster, &network, round).await?;
        }
        Ok(())
    })
}

async fn break_and_put(cluster: &Cluster, network: &NetworkFaults, round: usize) -> Result<()> {
    let leader = cluster.leader().await?;
    let follower = cluster.client(cluster.other_than(leader)).await?;
    let key = format!("written while it was broken {round}");
    network.set_towards(leader, &Faults::refused());
    let (putting, written) = (follower.clone(), key.clone());
    let put = tokio::spawn(async move { putting.put(written, "").await });
    tokio::time::sleep(BROKEN).await;
    network.clear();
    put.await?.context("the follower refuses a put")?;
    let found = follower.get(key).await;
    let found = found.context("the follower refuses a get")?;
    let times = found.map_or(0, |kv| kv.version);
    ensure!(times == 1, "it was written {times} times");
    Ok(())
}
