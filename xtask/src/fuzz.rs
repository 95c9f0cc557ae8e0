//! `cargo xtask fuzz`: runs a target of `fuzz/` for some minutes.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::install::{self, Tool};
use crate::not_run::NotRun;
use crate::shell;

/// The names of all targets.
pub(crate) fn targets(root: &Path) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for file in std::fs::read_dir(root.join("fuzz/fuzz_targets"))? {
        let name = file?.file_name().to_string_lossy().into_owned();
        names.extend(name.strip_suffix(".rs").map(str::to_owned));
    }
    names.sort();
    Ok(names)
}

/// Runs `target`, or only compiles all targets if there is none. The inputs that it has found stay
/// in `target/fuzz` for the next run.
///
/// # Errors
/// If it finds a fault; [`NotRun`] without a nightly compiler.
pub(crate) fn run(root: &Path, target: Option<&str>, minutes: u64) -> Result<()> {
    shell::output(nightly(root).args(["rustc", "--version"])).context(NotRun::because(
        "fuzzing needs `rustup toolchain install nightly`",
    ))?;
    install::ensure(root, Tool::Fuzz)?;
    let mut fuzz = nightly(root);
    fuzz.arg(install::folder(root, Tool::Fuzz).join("bin/cargo-fuzz"));
    let Some(target) = target else {
        return shell::run(fuzz.arg("build"));
    };
    // To libFuzzer, no time means no limit.
    ensure!(minutes > 0, "a run takes at least a minute");
    let folder = shell::target(root).join("fuzz").join(target);
    std::fs::create_dir_all(folder.join("corpus"))?;
    shell::run(
        fuzz.args(["run", target])
            .arg(folder.join("corpus"))
            .args(["--", &format!("-max_total_time={}", 60 * minutes)])
            .arg(format!("-artifact_prefix={}/", folder.display())),
    )
}

fn nightly(root: &Path) -> Command {
    let mut rustup = Command::new("rustup");
    rustup.current_dir(root).args(["run", "nightly"]);
    rustup
}
