//! The data directory of a stopped member.

use std::path::{Path, PathBuf};

use ferrod_env::files::keep_owner;
use ferrod_mvcc::backend::{CheckDepth, Lmdb, LmdbOptions};

use crate::error::Error;
use crate::layout;
use crate::lock::DirLock;
use crate::{level_file, linked, owner, placeholder};

/// Address space for the database: larger than any quota.
const QUOTA_BYTES_MAX: u64 = 1 << 40;

/// Options for the database in a command. Whether a network file system is acceptable is decided by
/// the server.
pub fn tool_backend_options() -> LmdbOptions {
    LmdbOptions {
        remote_allowed: true,
        ..LmdbOptions::for_quota(QUOTA_BYTES_MAX)
    }
}

/// The data directory of ferrod that a path means: the directory itself, its folder `member`, or
/// `member/snap/db`. Guides name the last, because etcd has its database there.
pub fn meant_by(path: &Path) -> Option<PathBuf> {
    let path = std::path::absolute(path).ok()?;
    let levels = [("", 0), ("member", 1), ("member/snap/db", 3)];
    let levels = levels.into_iter().filter(|(end, _)| path.ends_with(end));
    let mut dirs = levels.filter_map(|(_, levels)| path.ancestors().nth(levels));
    let is_ours =
        |dir: &&Path| backend_of(dir).is_dir() || owner::is_noted(&layout::member_dir(dir));
    let found = dirs.find(is_ours);
    found.map(Path::to_owned)
}

/// The directory of the database in a data directory.
fn backend_of(data_dir: &Path) -> PathBuf {
    layout::backend_dir(&layout::member_dir(data_dir))
}

/// A data directory that no server can use for as long as this value exists.
#[derive(Debug)]
pub struct StoppedMember {
    backend: PathBuf,
    lock_file: PathBuf,
    _lock: DirLock,
}

impl StoppedMember {
    /// Locks the data directory at this path.
    ///
    /// # Errors
    /// [`Error::InUse`] if another process uses it; others if it is not ferrod's, or of a newer version.
    pub fn lock(path: &Path) -> Result<StoppedMember, Error> {
        let backend = backend_of(path);
        if !backend.is_dir() {
            return Err(not_ours(path));
        }
        level_file::refuse_newer(&layout::member_dir(path)).map_err(Error::Version)?;
        let in_use = || {
            Error::InUse(format!(
                "another process uses {}: stop the member first",
                path.display()
            ))
        };
        Ok(StoppedMember {
            backend,
            lock_file: linked::lock_file(path),
            _lock: DirLock::exclusive(path)?.ok_or_else(in_use)?,
        })
    }

    /// Opens the database.
    ///
    /// # Errors
    /// Those of the database.
    pub fn open_backend(&self) -> Result<Lmdb, Error> {
        let opened = Lmdb::recover(
            &self.backend,
            tool_backend_options(),
            CheckDepth::LastCommit,
        );
        Ok(opened?.0)
    }

    /// Gives the files that this process has made to the owner of the database.
    ///
    /// # Errors
    /// If the system reports an error.
    pub fn keep_owner(&self) -> Result<(), Error> {
        for path in [&self.backend, &self.lock_file] {
            keep_owner(&self.backend, path).map_err(|error| Error::file("chown", path, error))?;
        }
        Ok(())
    }
}

impl Drop for StoppedMember {
    fn drop(&mut self) {
        // A command that has succeeded has done this already, and reported the error.
        let _ = self.keep_owner();
        let _left_to_the_server = self.backend.parent().map(linked::refresh_link);
    }
}

/// Why the directory cannot be used. etcd's own directories have the database in a file.
#[must_use]
pub fn not_ours(path: &Path) -> Error {
    let etcds = layout::etcd_database(&layout::member_dir(path));
    if etcds.is_file() && !placeholder::stands_in(&layout::member_dir(path)) {
        return Error::Unfit(format!(
            "{} is a database of etcd, not of ferrod",
            etcds.display()
        ));
    }
    Error::file(
        "stat",
        &backend_of(path),
        std::io::ErrorKind::NotFound.into(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    /// covers: P-14
    #[test]
    fn the_directory_of_a_newer_version_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(backend_of(dir.path())).unwrap();
        level_file::record(
            &dir.path().join("member"),
            ferrod_store::ClusterLevel(u32::MAX),
        )
        .unwrap();
        let refusal = StoppedMember::lock(dir.path()).unwrap_err();
        assert!(refusal.to_string().contains("a newer version"));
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
