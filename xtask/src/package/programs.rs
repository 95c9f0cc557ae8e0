//! The programs that packages contain.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, bail};

use super::profile;
use crate::{install, shell};

/// The server and the client, in one folder.
pub(super) struct Programs {
    pub(super) ferrod: PathBuf,
    pub(super) ferroctl: PathBuf,
    /// Whether they run without the libraries of this machine, so that the packages can be tried.
    pub(super) are_static: bool,
}

/// Names under which the programs replace those of etcd, and the programs.
pub(super) const LINKS: [(&str, &str); 3] = [
    ("etcd", "ferrod"),
    ("etcdctl", "ferroctl"),
    ("etcdutl", "ferroctl"),
];

impl Programs {
    /// Copies the programs without debug information to `folder`. Builds them, unless
    /// `ready` is a folder that has them.
    pub(super) fn prepare(root: &Path, folder: &Path, ready: Option<&Path>) -> Result<Programs> {
        let source = ready.map_or_else(|| build(root), |ready| Ok(ready.to_owned()))?;
        std::fs::create_dir_all(folder)?;
        for name in ["ferrod", "ferroctl"] {
            let mut strip = Command::new("strip");
            strip.arg("-o").arg(folder.join(name));
            shell::run(strip.arg(source.join(name)))?;
        }
        let ferrod = folder.join("ferrod");
        let are_static = is_static(&std::fs::read(&ferrod)?);
        Ok(Programs {
            ferrod,
            ferroctl: folder.join("ferroctl"),
            are_static,
        })
    }
}

/// Builds static programs for the architecture of this machine, and returns their folder.
fn build(root: &Path) -> Result<PathBuf> {
    if !cfg!(target_os = "linux") {
        bail!("packages are for Linux, and can only be built there");
    }
    install::ensure(root, "musl")?;
    let target = format!("{}-unknown-linux-musl", std::env::consts::ARCH);
    let folder = shell::target(root).join(&target).join("release");
    let build = |package: &str, flags: &[&str]| {
        let mut cargo = shell::cargo(root);
        cargo.args(["build", "--locked", "--release", "--target", &target]);
        let given = std::env::var("RUSTFLAGS").unwrap_or_default();
        let flags: Vec<&str> = given
            .split_whitespace()
            .chain(flags.iter().copied())
            .collect();
        cargo.env("CARGO_ENCODED_RUSTFLAGS", flags.join("\x1f"));
        shell::run(cargo.args(["--package", package]))
    };
    profile::build_trained(root, &folder.join("ferrod"), build)?;
    Ok(folder)
}

/// A program that needs libraries names near its beginning what loads them, such as
/// `/lib64/ld-linux-x86-64.so.2`.
fn is_static(program: &[u8]) -> bool {
    let beginning = program.get(..4096).unwrap_or(program);
    !beginning.windows(4).any(|bytes| bytes == b"/ld-")
}

/// The architecture of the packages, as Debian and containers call it.
pub(super) fn architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}
