//! The differential test: a random client sends the same requests to ferrod and to the real etcd,
//! and compares every response, error, watch event and hash.
//!
//! A seed determines the whole run. Operations run one at a time, so both servers go through the
//! same revisions. Watch streams are asynchronous, so they are compared before each compaction and
//! at the end. `differences.rs` lists the intended differences with their reasons; any other
//! difference is an error.

mod answer;
mod compare;
mod differences;
mod directed;
pub(crate) mod generate;
pub(crate) mod op;
mod pair;
mod side;
pub(crate) mod users;
mod watchers;

use std::path::PathBuf;

use anyhow::{Context, Result, bail};
use ferrod_harness::block_on;

use answer::Answer;
use generate::Generator;
use op::Op;
use pair::Pair;

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// The first seed
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// How many seeds, each on fresh data
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    pub seeds: u64,
    /// Random operations for each seed, after the fixed ones
    #[arg(long, default_value_t = 3000)]
    pub ops: usize,
    /// Random operations of users with changing rights, after those
    #[arg(long, default_value_t = 1500)]
    pub user_ops: usize,
    /// The server that is right; the etcd of `cargo xtask install` if not given
    #[arg(long)]
    pub reference: Option<PathBuf>,
    /// Shows each operation as it is made
    #[arg(long)]
    pub verbose: bool,
}

/// Operations that are shown when one is answered differently.
const SHOWN: usize = 12;

/// Runs the chosen seeds, and prints how much was compared.
///
/// # Errors
/// The first difference, with the operations before it and the command that repeats it.
pub fn run(options: &Options) -> Result<()> {
    for seed in options.seed..options.seed + options.seeds {
        let done = block_on(run_seed(options, seed));
        let repeat = format!(
            "repeat with: cargo xtask e2e differential --seed {seed} --ops {}",
            options.ops
        );
        println!("seed {seed}: {}", done.context(repeat)?);
    }
    Ok(())
}

async fn run_seed(options: &Options, seed: u64) -> Result<String> {
    let mut pair = Pair::start(options.reference.as_deref()).await?;
    let mut generator = Generator::new(seed);
    let mut trace: Vec<(Op, Answer)> = Vec::new();
    let fixed = directed::ops();
    let total = fixed.len() + options.ops;
    let mut fixed = fixed.into_iter();
    for _ in 0..total {
        let op = match fixed.next() {
            Some(op) => op,
            None => generator.next(&pair),
        };
        if options.verbose {
            eprintln!("{op:?}");
        }
        match pair.step(&op).await {
            Ok(answer) => {
                generator.learn(&op, &answer);
                trace.push((op, answer));
            }
            Err(error) => {
                let seen = show(&trace);
                let text = format!("{error:#}\nin operation {}: {op:?}\n{seen}", trace.len());
                bail!("{}", shorten(&text));
            }
        }
    }
    if let Err(error) = pair.settle().await {
        bail!(
            "{}",
            shorten(&format!("{error:#}\nat the end\n{}", show(&trace)))
        );
    }
    users::compare(pair.clients(), seed, options.user_ops).await?;
    let (user_ops, summary) = (options.user_ops, pair.summary());
    Ok(format!(
        "{total} operations, {user_ops} with users, {summary}"
    ))
}

fn show(trace: &[(Op, Answer)]) -> String {
    let mut text = String::from("the operations before it:\n");
    let first = trace.len().saturating_sub(SHOWN);
    for (at, (op, answer)) in trace.iter().enumerate().skip(first) {
        text.push_str(&format!("{at:>6} {op:?}\n       -> {}\n", answer.brief()));
    }
    text
}

/// Cuts long keys and values in `text`, which are quoted.
fn shorten(text: &str) -> String {
    const LONGEST: usize = 60;
    let mut out = String::new();
    for (at, part) in text.split('"').enumerate() {
        if at > 0 {
            out.push('"');
        }
        match part.char_indices().nth(LONGEST) {
            Some((cut, _)) if at % 2 == 1 => {
                out.push_str(&format!("{}… {} characters", &part[..cut], part.len()));
            }
            _ => out.push_str(part),
        }
    }
    out
}
