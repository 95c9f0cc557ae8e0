//! Kills the leader again and again while clients write.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::{Cluster, Load, Written};

const CLIENTS: usize = 4;

/// The experience of the clients.
pub struct Endured {
    /// The longest wait of any client in each kill, the shortest first.
    pub waits: Vec<Duration>,
    /// Their writes.
    pub written: Written,
}

/// Kills the leader this many times while clients write, and checks their writes at the end.
pub async fn kill_leaders(cluster: &mut Cluster, kills: u32) -> Result<Endured> {
    let mut rng = fastrand::Rng::with_seed(u64::from(kills));
    let (mut waits, mut written) = (Vec::new(), Written::default());
    for kill in 0..kills as usize {
        let mut writers = Vec::new();
        for number in 0..CLIENTS {
            let home = number % cluster.members().len();
            writers.push((
                home,
                start_writer(cluster, kill * CLIENTS + number, home).await?,
            ));
        }
        // Elections depend on the moment within a heartbeat.
        tokio::time::sleep(Duration::from_millis(rng.u64(0..200))).await;
        let leader = cluster.leader().await?;
        let mut member = cluster.take(leader)?;
        member.signal_kill()?;
        for (_, writer) in &writers {
            // The first one may have begun earlier.
            writer.progress(2).await?;
        }
        waits.extend(writers.iter().map(|(_, writer)| writer.longest_gap()).max());
        member.kill()?;
        cluster.restart(leader).await?;
        for (home, writer) in writers {
            let (errors, keys) = (writer.errors(), writer.finish().await?);
            let allowed = usize::from(home == leader);
            ensure!(
                keys.unanswered() <= allowed,
                "a living member fails a put: {errors:?}"
            );
            written.join(keys);
        }
    }
    waits.sort_unstable();
    cluster.wait_in_step().await?;
    cluster.verify(&written).await?;
    Ok(Endured { waits, written })
}

/// A client that writes at `home`, and after a failure at the next member.
async fn start_writer(cluster: &Cluster, number: usize, home: usize) -> Result<Load> {
    let next = cluster.other_than(home);
    let members = [cluster.client(home).await?, cluster.client(next).await?];
    let (mut load, at) = (Load::default(), Arc::new(AtomicUsize::new(0)));
    load.add_writer(number, Duration::ZERO, move |put| {
        let (mut kv, at) = (members[at.load(Ordering::Relaxed)].kv(), at.clone());
        async move {
            let sent = kv
                .put(put)
                .await
                .inspect_err(|_| at.store(1, Ordering::Relaxed));
            Ok(sent?.into_inner())
        }
    });
    load.progress(2).await?;
    Ok(load)
}
