//! `cargo xtask e2e`: compiles the workspace, and runs suites of the program `e2e` in `tests/`.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::Result;
use serde_json::Value;

use crate::{install, shell};

/// Cargo reuses compiled crates only between commands that select the same packages and kinds of
/// targets, so every suite uses these.
pub(crate) const EVERYTHING: [&str; 3] = [
    "--workspace",
    "--all-targets",
    "--features=ferrod-tests/suites",
];

/// Runs the program with `args`, after installing `tools`. Without arguments it lists the suites.
pub(crate) fn run(root: &Path, args: &[String], tools: &[String]) -> Result<()> {
    let mut program = program(root, "e2e")?;
    for tool in tools {
        // These arguments may not need it; otherwise the suite says that it is missing.
        if let Err(error) = install::ensure(root, tool) {
            eprintln!("warning: {error:#}");
        }
    }
    shell::run(program.args(args))
}

/// A program of the workspace. It is compiled first, unless this is a suite of a run that has done so.
pub(crate) fn program(root: &Path, name: &str) -> Result<Command> {
    if !std::env::current_exe()?.starts_with(folder(root)) {
        compile(root)?;
    }
    Ok(Command::new(folder(root).join(name)))
}

/// Compiles everything, and puts the programs and the tests of `tests/e2e` into [`folder`].
pub(crate) fn compile(root: &Path) -> Result<()> {
    let mut build = shell::cargo(root);
    build.args(["build", "--message-format=json-render-diagnostics"]);
    for line in shell::output(build.args(EVERYTHING).stderr(Stdio::inherit()))?.lines() {
        let unit: Value = serde_json::from_str(line)?;
        let is_wanted = match unit["profile"]["test"] == true {
            true => unit["features"][0] == "suites",
            false => unit["target"]["kind"][0] == "bin" && unit["target"]["name"] != "xtask",
        };
        let program = unit["executable"].as_str().filter(|_| is_wanted);
        if let Some((program, name)) = program.zip(unit["target"]["name"].as_str()) {
            provide(root, program.as_ref(), name)?;
        }
    }
    Ok(())
}

/// Where suites find their programs without waiting for cargo, which never replaces them there.
pub(crate) fn folder(root: &Path) -> PathBuf {
    shell::target(root).join("suites")
}

/// Gives a program a name in [`folder`].
pub(crate) fn provide(root: &Path, program: &Path, name: &str) -> Result<()> {
    std::fs::create_dir_all(folder(root))?;
    let scratch = tempfile::tempdir_in(folder(root))?;
    std::fs::hard_link(program, scratch.path().join(name))?;
    Ok(std::fs::rename(
        scratch.path().join(name),
        folder(root).join(name),
    )?)
}
