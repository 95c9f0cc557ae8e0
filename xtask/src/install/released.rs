//! The programs of a release, built from the history of this repository.

use std::path::Path;

use anyhow::Result;

use crate::{released, shell};

/// Builds `ferrod` and `ferroctl` into `folder`.
pub(super) fn install(root: &Path, commit: &str, folder: &Path) -> Result<()> {
    let source = folder.join("source");
    released::unpack(root, commit, &source)?;
    shell::run(
        shell::cargo(&source)
            .args(["build", "--release", "--locked", "--target-dir=target"])
            .args(["--package=ferrod", "--package=ferroctl"]),
    )?;
    for name in ["ferrod", "ferroctl"] {
        std::fs::copy(source.join("target/release").join(name), folder.join(name))?;
    }
    Ok(std::fs::remove_dir_all(source)?)
}
