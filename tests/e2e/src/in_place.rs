//! Members of a real etcd become ferrod by a start on their directories, and go back by
//! `ferroctl migrate --to-etcd`.

mod interrupted;
mod refusals;
mod restored;
mod round_trips;

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};
use clap::ValueEnum;
use ferrod_harness::{Program, Setup, binaries};

use crate::program_pair::{ProgramPair, succeeds};

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// The etcd to convert; that of `cargo xtask install` if not given
    #[arg(long)]
    pub etcd: Option<PathBuf>,
    /// Only these parts
    #[arg(long, value_enum, value_delimiter = ',')]
    pub only: Vec<InPlacePart>,
    /// Chooses the work
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
}

/// A part of the suite.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum InPlacePart {
    /// One member changes its program several times, with writes in between
    RoundTrips,
    /// What speaks against a conversion is found before a file is touched
    Refusals,
    /// Both programs are started on what each step of a conversion leaves
    Interrupted,
    /// Three members change one at a time under load, and conversions are killed
    ThreeMembers,
    /// etcdutl restores a backup on one running ferrod member after another
    Restored,
}

/// Runs the parts.
///
/// covers: P-E-03
///
/// # Errors
/// If a program is missing, or a member loses anything.
pub fn run(options: &Options) -> Result<()> {
    let parts = match options.only.is_empty() {
        true => InPlacePart::value_variants(),
        false => &options.only,
    };
    let etcd = options.etcd.as_ref().map(Program::new);
    let pair = ProgramPair::of(etcd.map_or_else(Program::etcd, Ok)?)?;
    for part in parts {
        let summary = match part {
            InPlacePart::RoundTrips => round_trips::run(&pair.quick(), options.seed),
            InPlacePart::Refusals => refusals::run(&pair.quick()),
            InPlacePart::Interrupted => interrupted::run(&pair.quick(), options.seed),
            InPlacePart::Restored => restored::run(),
            InPlacePart::ThreeMembers => crate::cluster::conversions::run(&pair, options.seed),
        };
        let summary = summary.with_context(|| format!("{part:?} with etcd {}", pair.version))?;
        println!("in place, etcd {}: {summary}", pair.version);
    }
    Ok(())
}

/// `ferroctl` for a running member.
fn ferroctl(member: &Setup, words: &[&str]) -> Result<Command> {
    let mut command = Command::new(binaries::ferroctl()?);
    command.arg(format!("--endpoints={}", member.endpoint()));
    command
        .args(["--dial-timeout=60s", "--command-timeout=60s"])
        .args(words);
    Ok(command)
}
