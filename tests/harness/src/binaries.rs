//! Finds the programs under test. ferrod is built if necessary, and `cargo xtask install` provides
//! etcd.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use crate::not_run::NotRun;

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
        format!(
            "{program} has not been built: run `cargo xtask compile`, or let {variable} name one"
        )
    })
}

/// A program of the real etcd: `etcd`, `etcdctl` or `etcdutl`.
pub fn etcd(program: &str) -> Result<PathBuf> {
    match std::env::var_os("REAL_ETCD_DIR") {
        Some(folder) => Ok(PathBuf::from(folder).join(program)),
        None => installed("etcd", program),
    }
}

/// A program of other software: the one in the search path, or else that of the tool.
pub fn of_tool(tool: &str, program: &str) -> Result<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut places = std::env::split_paths(&path).map(|folder| folder.join(program));
    let found = places.find(|path| path.is_file());
    found.map_or_else(|| installed(tool, &format!("bin/{program}")), Ok)
}

/// A file of a tool, such as `ferroctl` of the release `ferrod-0.1.0`.
///
/// # Errors
/// [`NotRun`] unless `cargo xtask install` has brought it.
pub fn installed(tool: &str, file: &str) -> Result<PathBuf> {
    let path = target_dir().join("tools").join(tool).join(file);
    let advice = format!("{file} is missing: run `cargo xtask install {tool}`");
    ensure!(path.exists(), NotRun(advice));
    Ok(path)
}
