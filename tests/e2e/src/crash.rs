//! The crash test: kills a member under load at random moments, restarts it, and checks its
//! history.
//!
//! After each start a watch reads the history since the last one. It must contain every
//! acknowledged write at its revision. An unanswered write may be there, once and completely, and
//! nothing else. Revisions have no gaps and are never reused. Events that were delivered before the
//! crash are still part of the history, and leases and compactions are kept.

pub mod failpoints;
mod history;
mod ledger;
pub mod shrink;
mod workload;

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::{Client, Program, Setup, run_test};

use ledger::Ledger;

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// How often the member is killed
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(1..))]
    pub rounds: u32,
    /// Chooses the moments and the work
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// Callers at the same time
    #[arg(long, default_value_t = 8)]
    pub callers: u32,
    /// Longest life in milliseconds
    #[arg(long, default_value_t = 400)]
    pub life: u64,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            rounds: 200,
            seed: 1,
            callers: 8,
            life: 400,
        }
    }
}

/// Compactions come every so many rounds.
const COMPACT_EVERY: u32 = 9;

/// Runs the rounds and prints what was checked.
///
/// # Errors
/// The first broken promise, with the command that repeats the run.
pub fn run(options: &Options) -> Result<()> {
    let program = Program::ferrod()?;
    let summary = run_test(async |folder| {
        let setup = Setup::new(program, folder)?;
        run_rounds(options, &setup).await
    });
    let Options { seed, rounds, .. } = options;
    let repeat = format!("repeat with: cargo xtask e2e crash --seed {seed} --rounds {rounds}");
    println!("crash: {}", summary.context(repeat)?);
    Ok(())
}

async fn run_rounds(options: &Options, setup: &Setup) -> Result<String> {
    let mut rng = fastrand::Rng::with_seed(options.seed);
    let mut ledger = Ledger::default();
    for round in 0..=options.rounds {
        let member = setup
            .start()
            .with_context(|| format!("start of round {round}"))?;
        let client = Client::connect(&setup.endpoint()).await?;
        history::check(&client, &mut ledger)
            .await
            .with_context(|| format!("round {round}"))?;
        if round == options.rounds {
            break;
        }
        if round % COMPACT_EVERY == COMPACT_EVERY - 1 {
            ledger.compact(&client).await?;
        }
        // The member works for a while, and is killed.
        let load = workload::start(setup.endpoint(), options.callers, round, rng.fork());
        let seen = history::listen(&setup.endpoint(), ledger.verified() + 1).await?;
        tokio::time::sleep(Duration::from_millis(rng.u64(20..=options.life))).await;
        member.kill()?;
        ledger.add(load.stop().await?)?;
        ledger.delivered(seen.finish().await);
    }
    ensure!(ledger.acknowledged() > 0, "no write was ever acknowledged");
    Ok(ledger.summary(options.rounds))
}
