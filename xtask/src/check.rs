//! `cargo xtask check`: quick checks to run while you work.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use crate::install;
use crate::metadata::Metadata;
use crate::{deps, e2e, shell, tidy};

/// Runs the rules, the lints, and the unit tests of the crates that were changed by the last commit
/// or since.
///
/// # Errors
/// The first error.
pub(crate) fn run(root: &Path) -> Result<()> {
    rules(root)?;
    shell::run(&mut clippy(root))?;
    let changed = changed_packages(root)?;
    if changed.is_empty() {
        return Ok(());
    }
    let mut test = shell::cargo(root);
    test.args(["test", "--quiet", "--lib", "--bins"]);
    shell::run(test.args(changed.iter().map(|name| format!("--package={name}"))))
}

/// Checks that need no compiler: format, dependencies between crates, shell scripts, links.
///
/// # Errors
/// The first error.
pub(crate) fn rules(root: &Path) -> Result<()> {
    shell::run(shell::cargo(root).args(["fmt", "--all", "--check"]))?;
    deps::run(root, deps::Alone::Nothing)?;
    shellcheck(root)?;
    tidy::run(root)
}

fn shellcheck(root: &Path) -> Result<()> {
    let mut check = Command::new(install::program(root, "shellcheck", "shellcheck")?);
    check.current_dir(root).arg("--external-sources");
    for script in std::fs::read_dir(root.join("tests/manual"))? {
        check.arg(script?.path());
    }
    shell::wait(check.arg("tests/image/commands.sh"))
}

/// Clippy for the whole workspace.
pub(crate) fn clippy(root: &Path) -> Command {
    let mut clippy = shell::cargo(root);
    clippy.args(["clippy", "--quiet"]).args(e2e::EVERYTHING);
    clippy.args(["--", "-D", "warnings"]);
    clippy
}

fn changed_packages(root: &Path) -> Result<Vec<String>> {
    let mut git = Command::new("git");
    let diff = shell::output(
        git.current_dir(root)
            .args(["diff", "--name-only", "HEAD~1"]),
    )?;
    let mut git = Command::new("git");
    let new = git
        .current_dir(root)
        .args(["ls-files", "--others", "--exclude-standard"]);
    let files = diff + &shell::output(new)?;
    let metadata = Metadata::read(root)?;
    let changed = metadata.members().filter(|package| {
        let folder = Path::new(&package.manifest_path).parent();
        files
            .lines()
            .any(|file| folder.is_some_and(|folder| root.join(file).starts_with(folder)))
    });
    Ok(changed.map(|package| package.name.clone()).collect())
}
