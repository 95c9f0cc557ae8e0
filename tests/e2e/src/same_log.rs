//! Same log, same state: a real etcd and a ferrod are the members of one cluster, and must apply
//! each entry alike.
//!
//! First come the cases in which ferrod once had rules of its own. Then several clients send random
//! requests to both members at once, in rounds that the two lead in turn. After each case and each
//! round, the backups of both are compared row by row.
//!
//! A seed determines the kinds of requests, but not their order in the log.

mod cases;
mod compare;
mod load;
mod mixed;
mod own_clusters;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use ferrod_harness::{binaries, run_test};

use load::Load;
use mixed::{ETCD, FERROD, Mixed};

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// The seed of the random requests
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// How many random requests
    #[arg(long, default_value_t = 4000)]
    pub requests: usize,
    /// The server of etcd 3.6 or 3.7; that of `cargo xtask install` if not given
    #[arg(long)]
    pub etcd: Option<PathBuf>,
    /// Leaves out the cases that need a cluster of their own
    #[arg(long)]
    pub quick: bool,
}

/// Limit of the requests between two comparisons.
const ROUND_MAX: usize = 5000;

/// Runs the cases and the random requests, and prints how much was compared.
///
/// covers: P-E-01
///
/// # Errors
/// The first difference, or a member that has stopped.
pub fn run(options: &Options) -> Result<()> {
    let etcd = options.etcd.clone();
    let etcd = etcd.map_or_else(|| binaries::etcd("etcd"), Ok)?;
    run_test(async |folder| one_cluster(options, &etcd, folder).await)?;
    if !options.quick {
        own_clusters::run(&etcd)?;
    }
    Ok(())
}

async fn one_cluster(options: &Options, etcd: &Path, folder: &Path) -> Result<()> {
    let mut mixed = Mixed::start(etcd, folder, 2, &[]).await?;
    let done = async {
        cases::run(&mixed, options.seed).await?;
        random_rounds(&mixed, options).await
    };
    let done = done.await;
    mixed.explain(done)
}

async fn random_rounds(mixed: &Mixed, options: &Options) -> Result<()> {
    let mut load = Load::new(options.seed);
    let rounds = options.requests.div_ceil(ROUND_MAX).max(2);
    let mut rows = 0;
    for round in 0..rounds {
        let done = async {
            mixed.cluster.move_leader([ETCD, FERROD][round % 2]).await?;
            load.round(mixed, options.requests.div_ceil(rounds)).await?;
            compare::members(mixed, ETCD, FERROD).await
        };
        rows += done.await.with_context(|| format!("in round {round}"))?;
    }
    let (version, counts) = (&mixed.version, load.counts());
    println!("etcd {version}: {counts}; {rows} rows were equal in {rounds} rounds");
    ensure!(
        counts.succeeded >= options.requests / 5,
        "too few requests succeed to prove anything"
    );
    Ok(())
}
