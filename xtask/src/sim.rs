//! `cargo xtask sim`: compiles the simulator with optimisations, and runs seeds.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use crate::shell;

/// Runs the simulator with `args`.
pub(crate) fn run(root: &Path, args: &[String]) -> Result<()> {
    let mut build = shell::cargo(root);
    build.args(["build", "--profile=sim", "--quiet"]);
    build.args(["--package=ferrod-sim", "--bin=sim"]);
    // Mutants are off unless they are asked for, so one build serves all runs.
    build.arg("--features=mutants");
    shell::run(&mut build)?;
    let sim = shell::target(root).join("sim/sim");
    shell::run(Command::new(sim).args(args))
}
