//! The programs of a release, built from the history of this repository.

use std::path::Path;

use anyhow::Result;

use crate::{released, shell};

/// Builds `ferrod` and `ferroctl` into `folder`. No suite judges their speed, so they are optimised
/// only a little.
pub(super) fn install(root: &Path, commit: &str, folder: &Path) -> Result<()> {
    let (source, target) = (folder.join("source"), shell::target(root).join("releases"));
    released::unpack(root, commit, &source)?;
    shell::run(
        shell::cargo(&source)
            .args(["build", "--release", "--locked", "-pferrod", "-pferroctl"])
            .env("CARGO_TARGET_DIR", &target)
            .env("CARGO_PROFILE_RELEASE_OPT_LEVEL", "1")
            .env("CARGO_PROFILE_RELEASE_LTO", "off")
            .env("FERROD_GIT_SHA", commit),
    )?;
    for name in ["ferrod", "ferroctl"] {
        std::fs::copy(target.join("release").join(name), folder.join(name))?;
    }
    Ok(std::fs::remove_dir_all(source)?)
}
