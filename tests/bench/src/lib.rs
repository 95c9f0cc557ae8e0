//! The benchmark: the same work on ferrod and on etcd, one after the other, on the same disk.
//!
//! On a small machine the rate depends on the load generator as much as on the server. So the
//! benchmark also measures the server's processor time per operation, its memory and its writes to
//! disk, and reports everything as a ratio to etcd. Start reading in `scenario.rs`; `link.rs`
//! explains why the benchmark has a client of its own.

mod backup;
mod comparison;
mod figure;
mod general;
mod json;
mod kubernetes;
mod link;
mod load;
mod measure;
mod meter;
mod neighbours;
mod objects;
mod page;
mod report;
mod requests;
mod scenario;
mod sick_member;
mod slow_sync;
mod suite;
mod target;
mod watchers;

use anyhow::Result;

/// Measures ferrod and a peer with the same work.
#[derive(Debug, clap::Parser)]
#[command(name = "bench", args_conflicts_with_subcommands = true)]
pub struct Command {
    /// Measures all figures of docs/benchmarks.md, and rewrites its tables and its chart. Takes an
    /// hour, and needs root
    #[arg(long, exclusive = true)]
    page: bool,
    #[command(flatten)]
    suite: suite::Suite,
}

impl Command {
    /// Runs the benchmark and prints its tables.
    ///
    /// # Errors
    /// When a server does not start, refuses the work or ends.
    pub fn run(&self) -> Result<()> {
        match self.page {
            true => page::write(),
            false => self.suite.run().map(drop),
        }
    }
}
