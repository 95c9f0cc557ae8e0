//! What comes from the system: Debian's packages, parts of the toolchain, and rights.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};

use super::in_path;
use crate::not_run::NotRun;
use crate::shell;

/// Installs a package on this machine, unless its program is in the search path.
pub(super) fn install(program: &str, package: &str) -> Result<()> {
    if in_path(program).is_some() {
        return Ok(());
    }
    let args = ["install", "--yes", "--no-install-recommends", package];
    apt(Path::new("/"), &args).context(NotRun(format!("the package {package} is missing")))
}

/// Keeps the programs of a package in `folder/bin`, without installing its service.
pub(super) fn unpack(folder: &Path, package: &str) -> Result<()> {
    apt(folder, &["download", package])?;
    let script = "dpkg-deb --extract *.deb . && rm *.deb && mv usr/bin bin";
    shell::run(shell::command("sh", folder).args(["-c", script]))
}

fn apt(folder: &Path, args: &[&str]) -> Result<()> {
    let apt = |args: &[&str]| shell::run(shell::command("apt-get", folder).arg("-qq").args(args));
    // The lists of packages may be missing or old.
    apt(args).or_else(|_| apt(&["update"]).and_then(|()| apt(args)))
}

/// Installs what builds static programs with a profile.
pub(super) fn install_musl(root: &Path) -> Result<()> {
    install("musl-gcc", "musl-tools")?;
    let library = format!("rust-std-{}-unknown-linux-musl", std::env::consts::ARCH);
    shell::run(shell::command("rustup", root).args(["component", "add", "llvm-tools", &library]))
        .context(NotRun(format!("Rust lacks llvm-tools or {library}")))
}

/// Installs what checks a Debian package, and makes a Debian system.
pub(super) fn install_debian_tools() -> Result<()> {
    install("systemd-analyze", "systemd")?;
    install("man", "man-db")?;
    install("mmdebstrap", "mmdebstrap")?;
    install("debootstrap", "debootstrap")
}

pub(super) fn check_root() -> Result<()> {
    shell::wait(Command::new("unshare").args(["--mount", "true"]))
        .context(NotRun::because("only root may mount disks"))
}
