//! Clients write one key after the other, at all members, while the leader is killed again and
//! again.
//!
//! When the leader dies, a write that a follower has forwarded to it is lost. The client cannot
//! know that, so the members must repeat it. A client whose own member is alive must get its
//! response as soon as there is a new leader, and find its write exactly once.
//! `cargo xtask bench --members 3 --only writers-failover` measures how long such clients wait.

pub mod broken_link;
pub mod given_up;
pub mod leases;
pub mod resets;
pub(crate) mod writers;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};

use crate::harness::{Cluster, Program, Written, run_test};
use writers::Writers;

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// How often the leader is killed
    #[arg(long, default_value_t = 5)]
    pub kills: u32,
    /// The server under test; ferrod if not given
    #[arg(long)]
    pub subject: Option<PathBuf>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            kills: 5,
            subject: None,
        }
    }
}

/// The experience of the clients.
pub(crate) struct Endured {
    /// The longest wait of any client in each kill, the shortest first.
    pub(crate) waits: Vec<Duration>,
    /// Their writes.
    pub(crate) written: Written,
}

/// Runs it and prints what was checked.
///
/// covers: P-KV-03, P-KV-08, N-07
///
/// # Errors
/// If a write is lost or exists twice, or was refused by a running member.
pub fn run(options: &Options) -> Result<()> {
    let program = Program::under_test(options.subject.as_deref())?;
    run_test(async |folder| {
        let mut cluster = Cluster::start(program, folder, 3).await?;
        let endured = kill_leaders(&mut cluster, options.kills).await;
        let Endured { waits, written } =
            endured.with_context(|| format!("the members said\n{}", cluster.log_tail(8)))?;
        println!(
            "failover: {} kills, {} writes acknowledged, {} unanswered; the longest wait of a client was {:?}",
            waits.len(),
            written.acknowledged(),
            written.unanswered(),
            waits.last().copied().unwrap_or_default(),
        );
        Ok(())
    })
}

/// Kills the leader this many times while clients write, and checks their writes at the end.
pub(crate) async fn kill_leaders(cluster: &mut Cluster, kills: u32) -> Result<Endured> {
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
