//! The output of `cargo metadata`: packages of the workspace and their dependencies.

use std::path::Path;

use anyhow::{Context, Result};
use serde::Deserialize;

use crate::shell;

/// The parts of `cargo metadata` that xtask uses.
#[derive(Debug, Deserialize)]
pub(crate) struct Metadata {
    pub(crate) packages: Vec<Package>,
}

/// One package.
#[derive(Debug, Deserialize)]
pub(crate) struct Package {
    pub(crate) name: String,
    pub(crate) dependencies: Vec<Dependency>,
    /// Absent for members of the workspace.
    pub(crate) source: Option<String>,
    pub(crate) manifest_path: String,
    #[serde(default)]
    pub(crate) targets: Vec<Target>,
}

/// A library or program of a package.
#[derive(Debug, Deserialize)]
pub(crate) struct Target {
    pub(crate) name: String,
    /// Whether `cargo test` runs its tests.
    pub(crate) test: bool,
    pub(crate) src_path: std::path::PathBuf,
}

impl Package {
    /// The name as it is in the tables of dependencies, without `ferrod-`.
    pub(crate) fn short_name(&self) -> &str {
        self.name.strip_prefix("ferrod-").unwrap_or(&self.name)
    }

    /// Names of the package and of its targets, in the form of crate names.
    pub(crate) fn crate_names(&self) -> impl Iterator<Item = String> {
        let names = std::iter::once(&self.name).chain(self.targets.iter().map(|t| &t.name));
        names.map(|name| name.replace('-', "_"))
    }
}

/// A dependency in a manifest.
#[derive(Debug, Deserialize)]
pub(crate) struct Dependency {
    pub(crate) name: String,
    /// `None` for normal dependencies, otherwise `dev` or `build`.
    pub(crate) kind: Option<String>,
    /// Whether only a feature enables it.
    #[serde(default)]
    pub(crate) optional: bool,
}

impl Metadata {
    /// Runs `cargo metadata`.
    pub(crate) fn read(root: &Path) -> Result<Self> {
        let mut cargo = shell::cargo(root);
        cargo.args(["metadata", "--format-version=1", "--all-features"]);
        serde_json::from_str(&shell::output(&mut cargo)?).context("read cargo metadata")
    }

    /// Members of the workspace.
    pub(crate) fn members(&self) -> impl Iterator<Item = &Package> {
        self.packages.iter().filter(|p| p.source.is_none())
    }
}
