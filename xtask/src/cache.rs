//! Keeps compiled third-party crates in the user's cache folder, for the next clone.
//!
//! A fresh clone compiles some 250 third-party crates, which rarely change. Cargo identifies them
//! by name, version and settings and not by path, so their files can be reused in the `target` of
//! another clone. They are hard links where the file system supports that, otherwise copies. The
//! name of the cache folder is a hash of everything that affects the result, so a stale cache is
//! never used. Without a cache everything is compiled.

use std::collections::HashSet;
use std::ffi::OsStr;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use crate::metadata::Metadata;
use crate::shell;

/// Folders of a profile that contain a file or folder for each compiled unit.
const PARTS: [&str; 3] = ["deps", "build", ".fingerprint"];

/// The folder for all that outlives a clone: compiled crates, tools, and results of release checks.
pub(crate) fn folder(root: &Path) -> PathBuf {
    let given = std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    let home = || Some(std::env::home_dir()?.join(".cache"));
    let base = given.filter(|path| path.is_absolute()).or_else(home);
    base.unwrap_or_else(|| shell::target(root)).join("ferrod")
}

/// The cached files, and the folder where cargo uses them.
#[derive(Debug)]
pub(crate) struct Cache {
    kept: PathBuf,
    profile: PathBuf,
    /// Names of the workspace's crates, which are not cached.
    own: HashSet<String>,
}

impl Cache {
    /// # Errors
    /// If cargo or the compiler cannot be run.
    pub(crate) fn find(root: &Path) -> Result<Cache> {
        let mut hasher = DefaultHasher::new();
        std::fs::read(root.join("Cargo.lock"))?.hash(&mut hasher);
        std::fs::read(root.join("Cargo.toml"))?.hash(&mut hasher);
        shell::output(
            std::process::Command::new("rustc")
                .current_dir(root)
                .arg("-vV"),
        )?
        .hash(&mut hasher);
        for flags in ["RUSTFLAGS", "CARGO_ENCODED_RUSTFLAGS", "CFLAGS"] {
            std::env::var_os(flags).hash(&mut hasher);
        }
        let metadata = Metadata::read(root)?;
        let own = metadata
            .members()
            .flat_map(|package| package.crate_names())
            .collect();
        let kept = folder(root)
            .join("crates")
            .join(format!("{:016x}", hasher.finish()));
        Ok(Cache {
            kept,
            profile: shell::target(root).join("debug"),
            own,
        })
    }

    /// Puts the cached files into the `target` of a fresh clone. Returns whether there were any.
    ///
    /// Files that were compiled for this program itself are replaced too: cargo compiles a crate
    /// again if it is older than its dependencies.
    ///
    /// # Errors
    /// If a file cannot be linked or copied.
    pub(crate) fn restore(&self) -> Result<bool> {
        if self.profile.join("ferrod").exists() || !self.kept.exists() {
            return Ok(false);
        }
        for part in PARTS {
            link_tree(&self.kept.join(part), &self.profile.join(part), &|_| true)?;
        }
        Ok(true)
    }

    /// Replaces the cache by the files of this build.
    ///
    /// # Errors
    /// If a file cannot be linked or copied.
    pub(crate) fn store(&self) -> Result<()> {
        if self.kept.exists() {
            return Ok(());
        }
        let base = self.kept.parent().context("the cache has a parent")?;
        if base.exists() {
            std::fs::remove_dir_all(base)?;
        }
        let fresh = self.kept.with_extension("new");
        for part in PARTS {
            let foreign = |name: &OsStr| !self.own.contains(&crate_of(name));
            link_tree(&self.profile.join(part), &fresh.join(part), &foreign)?;
        }
        Ok(std::fs::rename(fresh, &self.kept)?)
    }
}

/// The name of the crate to which a file belongs, for example `serde_json` for
/// `libserde_json-0123456789abcdef.rlib`.
fn crate_of(file: &OsStr) -> String {
    let name = file.to_string_lossy();
    let stem = name.split('.').next().unwrap_or_default();
    let stem = stem
        .rsplit_once('-')
        .map_or(stem, |(name, _)| name)
        .replace('-', "_");
    stem.strip_prefix("lib")
        .filter(|_| name.contains('.'))
        .unwrap_or(&stem)
        .to_owned()
}

/// Links or copies a folder. `wanted` selects the entries of its top level.
fn link_tree(from: &Path, to: &Path, wanted: &dyn Fn(&OsStr) -> bool) -> Result<()> {
    std::fs::create_dir_all(to)?;
    for entry in std::fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if !wanted(&entry.file_name()) {
            continue;
        }
        if entry.file_type()?.is_dir() {
            link_tree(&entry.path(), &target, &|_| true)?;
            continue;
        }
        if target.exists() {
            std::fs::remove_file(&target)?;
        }
        if std::fs::hard_link(entry.path(), &target).is_err() {
            copy(&entry.path(), &target).with_context(|| format!("copy {}", target.display()))?;
        }
    }
    Ok(())
}

/// Keeps the time of the original, because cargo compares times.
fn copy(from: &Path, to: &Path) -> Result<()> {
    std::fs::copy(from, to)?;
    let modified = std::fs::metadata(from)?.modified()?;
    Ok(std::fs::File::options()
        .write(true)
        .open(to)?
        .set_modified(modified)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_known_by_their_crate() {
        for (file, name) in [
            ("libserde_json-0123456789abcdef.rlib", "serde_json"),
            ("serde_json-0123456789abcdef.d", "serde_json"),
            ("serde-json-0123456789abcdef", "serde_json"),
            ("libc-0123456789abcdef", "libc"),
            ("liblibc-0123456789abcdef.rmeta", "libc"),
            (
                "ferrod_server-0123456789abcdef.ferrod_server.1a2b-cgu.0.rcgu.o",
                "ferrod_server",
            ),
        ] {
            assert_eq!(crate_of(OsStr::new(file)), name, "{file}");
        }
    }
}
