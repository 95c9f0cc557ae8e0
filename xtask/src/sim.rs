//! `cargo xtask sim`: compiles the simulator with optimisations, and runs seeds.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;

use crate::shell;

/// Runs the simulator with `args`.
pub(crate) fn run(root: &Path, args: &[String]) -> Result<()> {
    shell::run(Command::new(build(root)?.join("sim")).args(args))
}

/// Builds the simulator, and with it the benchmark that trains the packaged server: they share most
/// crates. Returns their folder.
pub(crate) fn build(root: &Path) -> Result<PathBuf> {
    let mut build = shell::cargo(root);
    build.args(["build", "--profile=sim", "-pferrod-sim", "-pferrod-bench"]);
    // Mutants are off unless they are asked for, so one build serves all runs.
    shell::run(build.arg("--features=ferrod-sim/mutants"))?;
    Ok(shell::target(root).join("sim"))
}
