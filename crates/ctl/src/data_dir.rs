//! The data directory of a stopped member.

use std::fs::{File, OpenOptions, TryLockError};
use std::path::{Path, PathBuf};
use std::time::Duration;

use ferrod_env::files::{OwnerOnly as _, keep_owner};
use ferrod_mvcc::backend::{CheckDepth, Lmdb, LmdbOptions};
use ferrod_recovery::level_file;
use tokio::time::{Instant, sleep};

use crate::error::chain;

/// A running server holds the lock on this file.
pub(crate) const LOCK_FILE: &str = "ferrod.lock";
const LOCK_RETRY: Duration = Duration::from_millis(100);

/// Address space for the database: larger than any quota.
const QUOTA_BYTES_MAX: u64 = 1 << 40;

/// Options for the database in a command. Whether a network file system is acceptable is decided by
/// the server.
pub(crate) fn backend_options() -> LmdbOptions {
    LmdbOptions {
        remote_allowed: true,
        ..LmdbOptions::for_quota(QUOTA_BYTES_MAX)
    }
}

/// The data directory of ferrod that a path means: the directory itself, its folder `member`, or
/// `member/snap/db`. Guides name the last, because etcd has its database there. If such a file
/// exists beside ferrod's database, an etcd has left it that was started by mistake.
pub(crate) fn meant_by(path: &Path) -> Option<PathBuf> {
    let path = std::path::absolute(path).ok()?;
    let levels = [("", 0), ("member", 1), ("member/snap/db", 3)];
    let levels = levels.into_iter().filter(|(end, _)| path.ends_with(end));
    let mut dirs = levels.filter_map(|(_, levels)| path.ancestors().nth(levels));
    let found = dirs.find(|dir| backend_of(dir).is_dir());
    found.map(Path::to_owned)
}

/// The directory of the database in a data directory.
pub(crate) fn backend_of(data_dir: &Path) -> PathBuf {
    data_dir.join("member").join("db")
}

/// A data directory that no server can use for as long as this value exists.
pub(crate) struct StoppedMember {
    backend: PathBuf,
    lock_file: PathBuf,
    _lock: File,
}

impl StoppedMember {
    /// Waits until no other process uses the directory. A limit of zero means that there is none.
    ///
    /// # Errors
    /// The reason as text, which names the path.
    pub(crate) async fn lock(path: &Path, limit: Duration) -> Result<StoppedMember, String> {
        let backend = backend_of(path);
        if !backend.is_dir() {
            return Err(not_ours(path));
        }
        level_file::refuse_newer(&path.join("member")).map_err(|error| chain(&error))?;
        let lock_file = path.join(LOCK_FILE);
        let failed = |error: std::io::Error| format!("lock {}: {error}", lock_file.display());
        let file = OpenOptions::new()
            .create(true)
            .truncate(false)
            .write(true)
            .owner_only()
            .open(&lock_file)
            .map_err(failed)?;
        let begin = Instant::now();
        loop {
            match file.try_lock() {
                Ok(()) => break,
                Err(TryLockError::Error(error)) => return Err(failed(error)),
                Err(TryLockError::WouldBlock) if !limit.is_zero() && begin.elapsed() >= limit => {
                    return Err(format!(
                        "another process uses {}: stop the member first",
                        path.display()
                    ));
                }
                Err(TryLockError::WouldBlock) => sleep(LOCK_RETRY).await,
            }
        }
        Ok(StoppedMember {
            backend,
            lock_file,
            _lock: file,
        })
    }

    /// Opens the database.
    ///
    /// # Errors
    /// The reason as text.
    pub(crate) fn open_backend(&self) -> Result<Lmdb, String> {
        let opened = Lmdb::recover(&self.backend, backend_options(), CheckDepth::LastCommit);
        opened.map(|(lmdb, _)| lmdb).map_err(|error| chain(&error))
    }

    /// Gives the files that this process has made to the owner of the database.
    ///
    /// # Errors
    /// The reason as text.
    pub(crate) fn keep_owner(&self) -> Result<(), String> {
        for path in [&self.backend, &self.lock_file] {
            keep_owner(&self.backend, path)
                .map_err(|error| format!("chown {}: {error}", path.display()))?;
        }
        Ok(())
    }
}

impl Drop for StoppedMember {
    fn drop(&mut self) {
        // A command that has succeeded has done this already, and reported the error.
        let _ = self.keep_owner();
    }
}

/// Why the directory cannot be used. etcd's own directories have the database in a file.
pub(crate) fn not_ours(path: &Path) -> String {
    let etcds = path.join("member").join("snap").join("db");
    if etcds.is_file() {
        return format!("{} is a database of etcd, not of ferrod", etcds.display());
    }
    format!(
        "stat {}: no such file or directory",
        backend_of(path).display()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    /// covers: P-14
    #[tokio::test]
    async fn the_directory_of_a_newer_version_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(backend_of(dir.path())).unwrap();
        level_file::record(
            &dir.path().join("member"),
            ferrod_store::ClusterLevel(u32::MAX),
        )
        .unwrap();
        let refusal = StoppedMember::lock(dir.path(), Duration::ZERO).await.err();
        assert!(refusal.unwrap().contains("a newer version"));
    }

    #[test]
    fn a_data_directory_has_several_names() {
        let folder = tempfile::tempdir().unwrap();
        let dir = folder.path().join("m1");
        std::fs::create_dir_all(backend_of(&dir)).unwrap();
        let check = || {
            for name in ["", ".", "member", "member/", "member/snap/db"] {
                assert_eq!(meant_by(&dir.join(name)).as_ref(), Some(&dir), "{name}");
            }
        };
        check();
        let snap = dir.join("member/snap");
        std::fs::write(&snap, "").unwrap();
        check();
        std::fs::remove_file(&snap).unwrap();
        std::fs::create_dir(&snap).unwrap();
        std::fs::write(snap.join("db"), "").unwrap();
        check();
        for name in ["backup.db", "member/snap/backup.db", "other/snap/db"] {
            assert_eq!(meant_by(&dir.join(name)), None, "{name}");
        }
    }
}
