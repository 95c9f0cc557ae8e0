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

use anyhow::{Context, Result};
use ferrod_harness::leader_kills::{Endured, kill_leaders};
use ferrod_harness::{Cluster, Program, run_test};

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// How often the leader is killed
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..))]
    pub kills: u32,
}

/// Runs it and prints what was checked.
///
/// covers: P-KV-03, P-KV-08, N-07
///
/// # Errors
/// If a write is lost or exists twice, or was refused by a running member.
pub fn run(options: &Options) -> Result<()> {
    let program = Program::ferrod()?;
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
