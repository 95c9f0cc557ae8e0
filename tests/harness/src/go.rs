//! The program in `tests/go/certificates`, which needs only Go's standard library.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::binaries;

/// Checks the program with `go vet`, builds it in a folder, and returns its path.
pub fn build(folder: &Path) -> Result<PathBuf> {
    let source = binaries::workspace().join("tests/go/certificates");
    let program = folder.join("certificates");
    output(Command::new("go").current_dir(&source).arg("vet"))?;
    let mut build = Command::new("go");
    build
        .current_dir(&source)
        .args(["build", "-buildvcs=false", "-o"]);
    output(build.arg(&program))?;
    Ok(program)
}

/// What a command prints, if it succeeds.
pub fn output(command: &mut Command) -> Result<String> {
    let ended = command
        .output()
        .with_context(|| format!("start {command:?}"))?;
    let complaint = String::from_utf8_lossy(&ended.stderr);
    ensure!(ended.status.success(), "{command:?}: {complaint}");
    Ok(String::from_utf8(ended.stdout)?)
}
