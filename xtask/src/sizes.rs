//! `cargo xtask sizes`: prints how large the programs for users are.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};

use crate::shell;

/// The build of the programs for users, which packages and benchmarks use too.
pub(crate) fn build(root: &Path) -> Command {
    let mut build = shell::cargo(root);
    build.args([
        "build",
        "--profile=dist",
        "--package=ferrod",
        "--package=ferroctl",
    ]);
    build
}

/// Builds the programs if necessary, and prints their sizes without symbols.
///
/// # Errors
/// If they cannot be built.
pub(crate) fn run(root: &Path) -> Result<()> {
    shell::run(&mut build(root))?;
    let folder = shell::target(root).join("dist");
    for name in ["ferrod", "ferroctl"] {
        let stripped = folder.join(format!("{name}.stripped"));
        let mut strip = Command::new("strip");
        shell::run(strip.arg("-o").arg(&stripped).arg(folder.join(name)))?;
        let metadata = std::fs::metadata(&stripped);
        let size = metadata.context("measure a program")?.len();
        println!("{name}: {size} bytes");
    }
    Ok(())
}
