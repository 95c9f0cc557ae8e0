//! What releases have stored and offered still works.
//!
//! `tests/released/` has a folder for a release, with data directories and backups that its
//! programs wrote ([`data`]), and the list of all flags, commands, routes and metrics that were
//! ever released ([`interface`]). `cargo xtask records` checks that neither loses anything.

pub mod data;
pub mod interface;
mod programs;

use std::path::PathBuf;

use anyhow::Result;
use ferrod_harness::binaries;

pub use programs::Programs;

/// Options of the recording.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// The commit of the release, which names its folder in `tests/released`
    pub commit: String,
    /// The folder with its `ferrod` and `ferroctl`
    #[arg(long)]
    pub programs: PathBuf,
}

/// Lets the programs of a release write its fixtures, and adds what they offer to the list.
///
/// # Errors
/// If a program fails, or the release has fixtures already.
pub fn record(options: &Options) -> Result<()> {
    let programs = Programs::in_folder(&options.programs)?;
    data::record(&programs, &folder().join(&options.commit))?;
    interface::record(&programs)
}

fn folder() -> PathBuf {
    binaries::workspace().join("tests/released")
}
