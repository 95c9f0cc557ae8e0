//! ferrod and etcd cannot form one cluster. Both must log that, and neither may harm the other's data.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::{Member, PATIENCE, Program, Setup, block_on};

use crate::upgrade;

/// Options of the suite.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Options {
    /// The server to test; ferrod if not given
    #[arg(long)]
    pub subject: Option<PathBuf>,
}

/// Starts each of them as a member of the other's cluster.
///
/// # Errors
/// If one of them waits for the other without an error message.
pub fn run(options: &Options) -> Result<()> {
    let ferrod = Program::under_test(options.subject.as_deref())?;
    let etcd = Program::etcd()?;
    upgrade::etcd::on_our_directory(&ferrod, &etcd)?;
    upgrade::etcd::beside_our_data(&ferrod, &etcd)?;
    println!("etcd stops at ferrod's directory");
    upgrade::etcd::applies_the_level_entry(&etcd)?;
    println!("etcd applies the entry that raises the level, to no effect");
    let folder = tempfile::tempdir()?;
    let running = Setup::new(etcd.clone(), &folder.path().join("etcd"))?.start()?;
    for state in ["new", "existing"] {
        let member = beside(&running, ferrod.clone(), &folder.path().join(state))?;
        let member = member.flag(format!("--initial-cluster-state={state}"));
        let ended = member.spawn()?.end()?;
        let said = member.log_tail(3);
        ensure!(
            !ended.success() && said.contains("the peers speak etcd's protocol"),
            "{state}: {ended}\n{said}"
        );
        println!("ferrod ends beside etcd ({state})");
    }
    let running = Setup::new(ferrod, &folder.path().join("ferrod"))?.start()?;
    let stranger = beside(&running, etcd, &folder.path().join("stranger"))?;
    let _stranger = stranger.spawn()?;
    let reason = "due to server version incompatibility";
    let says = async || stranger.log().contains(reason).then_some(());
    let said = block_on(async { Ok(poll(PATIENCE, says).await) })?;
    said.with_context(|| format!("etcd does not say why\n{}", stranger.log_tail(8)))?;
    println!("etcd says beside ferrod that it is not understood");
    Ok(())
}

/// A member that takes a running one for another member of its own cluster.
fn beside(running: &Member, program: Program, folder: &Path) -> Result<Setup> {
    let others = vec![running.setup().name_and_url()];
    Ok(Setup::named("stranger", program, folder)?.others(others))
}
