//! Finds the programs under test. ferrod is built if necessary, and `cargo xtask install` provides
//! etcd.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};

use crate::not_judged::NotJudged;

/// The workspace this crate was built in.
pub fn workspace() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .ancestors()
        .nth(2)
        .expect("tests lies in the workspace")
}

/// The folder `target` of this build.
pub fn target_dir() -> PathBuf {
    match std::env::var_os("CARGO_TARGET_DIR") {
        Some(dir) => workspace().join(dir),
        None => workspace().join("target"),
    }
}

/// The server: `FERROD_BIN` if set, else the one that cargo built beside this program, which has
/// failpoints.
///
/// # Errors
/// When it has not been built.
pub fn ferrod() -> Result<PathBuf> {
    named("FERROD_BIN", "ferrod-under-test")
}

/// The server with failpoints that cargo built beside this program.
///
/// # Errors
/// When it has not been built.
pub fn ferrod_with_failpoints() -> Result<PathBuf> {
    named("FERROD_FAILPOINTS_BIN", "ferrod-under-test")
}

/// The command line client: `FERROCTL_BIN` if set, else the one that cargo built beside this
/// program.
///
/// # Errors
/// When it has not been built.
pub fn ferroctl() -> Result<PathBuf> {
    named("FERROCTL_BIN", "ferroctl")
}

fn named(variable: &str, program: &str) -> Result<PathBuf> {
    if let Some(path) = std::env::var_os(variable) {
        return Ok(path.into());
    }
    let own = std::env::current_exe().context("find this program")?;
    // Programs of tests lie one folder deeper.
    let folders = own.ancestors().skip(1).take(2);
    let found = folders
        .map(|folder| folder.join(program))
        .find(|path| path.is_file());
    found.with_context(|| {
        format!("{program} has not been built: run `cargo build --workspace --all-targets`, or let {variable} name one")
    })
}

/// A program of the real etcd: `etcd`, `etcdctl` or `etcdutl`.
///
/// # Errors
/// When `cargo xtask install` has not been run here.
pub fn etcd(program: &str) -> Result<PathBuf> {
    match std::env::var_os("REAL_ETCD_DIR") {
        Some(folder) => installed(PathBuf::from(folder).join(program), "etcd"),
        None => installed(target_dir().join("tools/etcd").join(program), "etcd"),
    }
}

/// The server of etcd 3.4.
///
/// # Errors
/// When `cargo xtask install etcd-3.4` has not been run here.
pub fn etcd_3_4() -> Result<PathBuf> {
    installed(target_dir().join("tools/etcd-3.4/bin/etcd"), "etcd-3.4")
}

/// A program of etcd 3.5: `etcd` or `etcdctl`.
///
/// # Errors
/// When `cargo xtask install` has not been run here.
pub fn etcd_3_5(program: &str) -> Result<PathBuf> {
    let folder = target_dir().join("tools/etcd-3.5");
    installed(folder.join(program), "etcd-3.5")
}

/// A program of etcd 3.6: `etcd` or `etcdutl`.
///
/// # Errors
/// When `cargo xtask install` has not been run here.
pub fn etcd_3_6(program: &str) -> Result<PathBuf> {
    let folder = target_dir().join("tools/etcd-3.6");
    installed(folder.join(program), "etcd-3.6")
}

/// A program of the last release that knows no levels: `ferrod` or `ferroctl`.
///
/// # Errors
/// When `cargo xtask install` has not built it here.
pub fn released(program: &str) -> Result<PathBuf> {
    installed(
        target_dir().join("tools/released").join(program),
        "released",
    )
}

/// A program of the newest release: `ferrod` or `ferroctl`.
///
/// # Errors
/// When `cargo xtask install` has not built it here.
pub fn newest_release(program: &str) -> Result<PathBuf> {
    let folder = target_dir().join("tools/newest-release");
    installed(folder.join(program), "newest-release")
}

/// The blob service of Azurite.
///
/// # Errors
/// [`NotJudged`] when `cargo xtask install azurite` has not been run here.
pub fn azurite() -> Result<PathBuf> {
    let program = target_dir().join("tools/azurite/node_modules/.bin/azurite-blob");
    installed(program, "azurite").map_err(|error| NotJudged(error.to_string()).into())
}

/// The program of SeaweedFS.
///
/// # Errors
/// [`NotJudged`] when `cargo xtask install seaweedfs` has not been run here.
pub fn seaweedfs() -> Result<PathBuf> {
    let installed = installed(target_dir().join("tools/seaweedfs/bin/weed"), "seaweedfs");
    installed.map_err(|error| NotJudged(error.to_string()).into())
}

/// A program of other software: the one in the search path, or else that of the tool which
/// `cargo xtask users` has installed.
///
/// # Errors
/// If there is neither.
pub fn of_tool(tool: &str, program: &str) -> Result<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let found = std::env::split_paths(&path).map(|folder| folder.join(program));
    if let Some(path) = { found }.find(|path| path.is_file()) {
        return Ok(path);
    }
    let folder = target_dir().join("tools").join(tool);
    installed(folder.join("bin").join(program), tool)
}

fn installed(path: PathBuf, tool: &str) -> Result<PathBuf> {
    if !path.is_file() {
        let path = path.display();
        bail!("{path} is missing: run `cargo xtask install {tool}`");
    }
    Ok(path)
}
