//! Checks third-party packages with cargo-deny, which reads its rules from `deny.toml`.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};

use crate::not_run::NotRun;
use crate::{install, shell};

/// Checks licences, banned packages and sources.
///
/// # Errors
/// If a rule is violated.
pub(super) fn check(root: &Path) -> Result<()> {
    let program = install::program(root, "deny", "cargo-deny")?;
    shell::run(deny(&program, root).args(["check", "bans", "licenses", "sources"]))
}

/// `cargo xtask advisories`: checks that no package has a known vulnerability.
///
/// # Errors
/// If one has; [`NotRun`] if the database of advisories is out of reach.
pub(crate) fn advisories(root: &Path) -> Result<()> {
    let program = install::program(root, "deny", "cargo-deny")?;
    fetch_and_check(|| deny(&program, root))
}

fn fetch_and_check(deny: impl Fn() -> Command) -> Result<()> {
    shell::run(deny().args(["fetch", "db"]))
        .context(NotRun::because("the advisories cannot be fetched"))?;
    shell::run(deny().args(["check", "advisories"]))
}

fn deny(program: &Path, root: &Path) -> Command {
    let mut deny = Command::new(program);
    deny.current_dir(root)
        .args(["--log-level=error", "--all-features"]);
    deny
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The outcome with a program that fails in this step.
    fn failing_in(step: &str) -> Result<()> {
        fetch_and_check(|| {
            let mut program = Command::new("sh");
            program.args(["-c", r#"test "$1" != "$0""#, step]);
            program
        })
    }

    /// covers: S-13
    #[test]
    fn advisories_pass_only_if_they_were_fetched_and_checked() {
        failing_in("none").unwrap();
        assert!(failing_in("fetch").unwrap_err().is::<NotRun>());
        assert!(!failing_in("check").unwrap_err().is::<NotRun>());
    }
}
