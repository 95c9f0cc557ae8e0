//! `cargo xtask deps`: checks the dependencies between crates, and the licences and versions of
//! third-party ones.

mod arrows;
mod deny;

use std::path::Path;

use anyhow::{Result, ensure};

use crate::metadata::{Metadata, Package};
use crate::shell;
pub(crate) use arrows::UNPUBLISHED;
pub(crate) use deny::advisories;

/// Crates that are useful without the server.
const LIBRARIES: [&str; 6] = ["client", "lease", "mvcc", "node", "wal", "watch"];

/// The crates that are compiled on their own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Alone {
    /// None.
    Nothing,
    /// Those that are useful without the server.
    Libraries,
    /// All.
    Everything,
}

/// Checks the manifests, and compiles some crates on their own, if any.
pub(crate) fn run(root: &Path, alone: Alone) -> Result<()> {
    let metadata = Metadata::read(root)?;
    let mut faults = arrows::faults(&metadata);
    faults.extend(ferroctl_faults(root)?);
    for fault in &faults {
        eprintln!("deps: {fault}");
    }
    ensure!(
        faults.is_empty(),
        "{} faults in the manifests",
        faults.len()
    );
    deny::check(root)?;
    let is_wanted = |package: &Package| match alone {
        Alone::Nothing => false,
        Alone::Libraries => LIBRARIES.contains(&package.short_name()),
        Alone::Everything => package.manifest_path.contains("/crates/"),
    };
    metadata
        .members()
        .filter(|package| is_wanted(package))
        .try_for_each(|package| build_alone(root, package))
}

/// ferroctl must build quickly and anywhere, so without raft-rs, whose build needs protoc.
fn ferroctl_faults(root: &Path) -> Result<Vec<String>> {
    let mut tree = shell::cargo(root);
    tree.args([
        "tree",
        "--package=ferroctl",
        "--edges=normal,build",
        "--prefix=none",
        "--format={p}",
    ]);
    let tree = shell::output(&mut tree)?;
    let packages = tree
        .lines()
        .filter_map(|line| line.split_whitespace().next());
    let unwanted = packages.filter(|name| ["raft", "protobuf", "protobuf-build"].contains(name));
    let mut unwanted: Vec<&str> = unwanted.collect();
    unwanted.sort_unstable();
    unwanted.dedup();
    Ok(unwanted
        .iter()
        .map(|name| format!("ferroctl may not depend on {name}, not even indirectly"))
        .collect())
}

/// Compiles a crate with default features, and with none.
fn build_alone(root: &Path, package: &Package) -> Result<()> {
    for features in [&[][..], &["--no-default-features"][..]] {
        let mut check = shell::cargo(root);
        check
            .args(["check", "--quiet", "--package", &package.name])
            .args(features);
        shell::run(&mut check)?;
    }
    Ok(())
}
