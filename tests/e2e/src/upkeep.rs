//! What members must do beside the requests of clients: end leases, compact, defragment, compare
//! each other, and send backups.
//!
//! However much of it there is at the same time, the leader stays the leader, and no write waits
//! for seconds.

mod all_at_once;
mod expiry;

use anyhow::{Context, Result, ensure};
use ferrod_harness::{Cluster, Load, Program, run_test};

/// Clients that write all the time.
const WRITERS: usize = 4;

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Leases that end in the same second
    #[arg(long, default_value_t = 2_000)]
    pub leases: usize,
    /// Keys that are overwritten before each round of maintenance
    #[arg(long, default_value_t = 2_000)]
    pub keys: usize,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            leases: 2_000,
            keys: 2_000,
        }
    }
}

/// Runs both tests.
///
/// # Errors
/// Those of [`expiry`] and [`all_at_once`].
pub fn run(options: &Options) -> Result<()> {
    expiry(options)?;
    all_at_once(options)
}

/// Very many leases end in the same second.
///
/// # Errors
/// When that disturbs the cluster, or the wrong leases end.
pub fn expiry(options: &Options) -> Result<()> {
    undisturbed(async |cluster| expiry::run(cluster, options.leases).await)
}

/// All members compact, defragment, compare their data and send backups.
///
/// # Errors
/// When that disturbs the cluster, or something fails.
pub fn all_at_once(options: &Options) -> Result<()> {
    undisturbed(async |cluster| all_at_once::run(cluster, options.keys).await)
}

/// Runs a test beside clients that write, and checks that they have noticed nothing.
async fn beside_writers(
    cluster: &Cluster,
    test: impl AsyncFnOnce(&Cluster) -> Result<()>,
) -> Result<()> {
    let leader = cluster.leader().await?;
    let term = cluster.status(leader).await?.raft_term;
    let load = Load::start(cluster.endpoints(), WRITERS);
    load.progress(10).await?;
    test(cluster).await?;
    load.progress(10).await?;
    let gap = load.longest_gap();
    let written = load.finish().await?;
    println!(
        "upkeep: {} writes, the longest pause was {gap:.0?}",
        written.acknowledged()
    );
    let late = written.unanswered();
    ensure!(late == 0, "{late} writes were refused, or took too long");
    let now = cluster.status(leader).await?;
    let is_same = now.raft_term == term && cluster.leader().await? == leader;
    ensure!(is_same, "there was an election");
    cluster.verify(&written).await?;
    cluster.check_same_data().await
}

fn undisturbed(test: impl AsyncFnOnce(&Cluster) -> Result<()>) -> Result<()> {
    let program = Program::ferrod()?
        // Members compare their data all the time.
        .flag("--corrupt-check-time=1s")
        .flag("--compact-hash-check-time=1s");
    run_test(async |folder| {
        let cluster = Cluster::start(program, folder, 3).await?;
        let tested = beside_writers(&cluster, test).await;
        tested.with_context(|| format!("the members said\n{}", cluster.log_tail(8)))
    })
}
