//! Programs from conda-forge, in a folder of their own. Its packages are builds of the published
//! source, and need no rights of root.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, bail, ensure};

use crate::not_run::NotRun;
use crate::shell;

/// Programs that install such packages. All take the same arguments.
const INSTALLERS: [&str; 3] = ["micromamba", "mamba", "conda"];

/// Installs packages, each given as `NAME=VERSION`, so that their programs are in `folder/bin`.
pub(super) fn install(folder: &Path, packages: &str) -> Result<()> {
    let Some(installer) = installer() else {
        bail!(
            "install micromamba, which fetches {packages}, or put the programs of these packages into the search path"
        );
    };
    shell::run(
        Command::new(installer)
            .args(["create", "--yes", "--quiet", "--override-channels"])
            .args(["--channel", "conda-forge", "--prefix"])
            .arg(folder)
            .args(packages.split(' ')),
    )
}

/// Like [`install`], but without an installer the suites that need the packages are not run.
pub(super) fn install_if_possible(folder: &Path, packages: &str) -> Result<()> {
    let reason = format!("install micromamba, which fetches {packages}");
    ensure!(installer().is_some(), NotRun::because(reason));
    install(folder, packages)
}

fn installer() -> Option<&'static str> {
    let runs = |program: &&str| shell::output(Command::new(program).arg("--version")).is_ok();
    INSTALLERS.into_iter().find(runs)
}
