//! Packages from npm, in a folder of their own.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use crate::shell;

/// The JavaScript clients of the v3 and the v2 API.
pub(super) const CLIENTS: &str = "etcd3@1.1.2 node-etcd@7.0.0";
/// The last version that runs on Node 20.
pub(super) const AZURITE: &str = "azurite@3.35.0";
/// What drives the browser, and checks accessibility.
pub(super) const BROWSER: &str = include_str!("../../../tests/browser/package.json");

/// Installs the dependencies in the text of a `package.json`.
pub(super) fn install_manifest(folder: &Path, manifest: &str) -> Result<()> {
    std::fs::write(folder.join("package.json"), manifest)?;
    install(folder, "")
}

/// Installs the packages.
pub(super) fn install(folder: &Path, packages: &str) -> Result<()> {
    shell::run(
        Command::new("npm")
            .args([
                "install",
                "--silent",
                "--no-audit",
                "--no-fund",
                "--no-package-lock",
            ])
            // A dependency of node-etcd would compile itself, although it contains what it needs.
            .arg("--ignore-scripts")
            .arg("--prefix")
            .arg(folder)
            .args(packages.split_whitespace()),
    )
}
