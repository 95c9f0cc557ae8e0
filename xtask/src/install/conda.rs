//! Programs from conda-forge, in a folder of their own. Its packages are builds of the published
//! source, and need no rights of root.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};

use crate::not_run::NotRun;
use crate::shell;

/// Programs that install such packages. All take the same arguments.
const INSTALLERS: [&str; 3] = ["micromamba", "mamba", "conda"];

/// Installs packages, each given as `NAME=VERSION`, so that their programs are in `folder/bin`.
pub(super) fn install(folder: &Path, packages: &str) -> Result<()> {
    let installer = INSTALLERS.into_iter().find_map(super::in_path);
    let missing = NotRun(format!("install micromamba, which fetches {packages}"));
    shell::run(
        Command::new(installer.context(missing)?)
            .args(["create", "--yes", "--quiet", "--override-channels"])
            .args(["--channel", "conda-forge", "--prefix"])
            .arg(folder)
            .args(packages.split(' ')),
    )
}
