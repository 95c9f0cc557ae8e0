//! etcd that is started on the data of ferrod does no harm.

use std::path::PathBuf;

use anyhow::Result;
use ferrod_harness::Program;

use crate::upgrade;

/// Options of the suite.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Options {
    /// The server to test; ferrod if not given
    #[arg(long)]
    pub subject: Option<PathBuf>,
}

/// Starts etcd on ferrod's directory, and on a log with the entry of a level.
///
/// # Errors
/// If it changes or serves anything that it should not.
pub fn run(options: &Options) -> Result<()> {
    let ferrod = Program::under_test(options.subject.as_deref())?;
    let etcd = Program::etcd()?;
    upgrade::etcd::on_our_directory(&ferrod, &etcd)?;
    upgrade::etcd::beside_our_data(&ferrod, &etcd)?;
    println!("etcd stops at ferrod's directory");
    upgrade::etcd::applies_the_level_entry(&etcd)?;
    println!("etcd applies the entry that raises the level, to no effect");
    Ok(())
}
