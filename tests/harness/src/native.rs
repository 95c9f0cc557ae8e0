//! Builds the C programs in `tests/native`.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::binaries;

/// Compiles `tests/native/NAME.c` to `path`, with more flags for the compiler.
///
/// # Errors
/// If there is no C compiler, or it fails.
pub fn build(name: &str, path: &Path, flags: &[&str]) -> Result<()> {
    let source = binaries::workspace().join(format!("tests/native/{name}.c"));
    let built = Command::new("cc")
        .args(["-O2", "-Wall", "-o"])
        .args([path, &source])
        .args(flags)
        .status()
        .context("run cc, the C compiler")?;
    ensure!(built.success(), "building {} failed", source.display());
    Ok(())
}
