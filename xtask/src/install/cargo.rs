//! Tools from crates.io, which are compiled here.

use std::path::Path;

use anyhow::Result;

use crate::shell;

/// It must know the format of rustdoc's JSON, which changes with Rust.
pub(super) const SEMVER_CHECKS: &str = "cargo-semver-checks@0.51.0";
pub(super) const FUZZ: &str = "cargo-fuzz@0.13.2";

/// Installs a package, given as `NAME@VERSION`, so that its programs are in `folder/bin`.
pub(super) fn install(folder: &Path, package: &str) -> Result<()> {
    shell::run(
        shell::cargo(folder)
            // Optimising them would take longer than they ever run.
            .args(["install", "--locked", "--debug", package, "--root"])
            .arg(folder)
            .arg(r#"--config=profile.dev.package."*".opt-level=0"#)
            .env("CARGO_PROFILE_DEV_DEBUG", "false"),
    )
}
