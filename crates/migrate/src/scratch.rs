//! Temporary copies of a cluster's data, which are not encrypted and must not outlive their command.

mod database;

use std::fs::{self, DirBuilder, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

use ferrod_env::files::{OwnerOnly as _, open_dir};

use crate::error::Error;
pub use database::ScratchDatabase;

const PREFIX: &str = ".ferroctl-scratch-";

/// A directory that only its owner may enter. It is removed when it is dropped or, if the process is
/// killed, when the next one is created beside it.
#[derive(Debug)]
pub struct ScratchDir {
    path: PathBuf,
    /// Tells other processes that the directory is in use.
    _lock: File,
}

impl ScratchDir {
    /// Creates one in `parent`.
    ///
    /// # Errors
    /// If `parent` cannot be written.
    pub fn new(parent: &Path) -> Result<ScratchDir, Error> {
        remove_abandoned(parent);
        let mut names = tempfile::Builder::new();
        let created = names
            .prefix(PREFIX)
            .disable_cleanup(true)
            .make_in(parent, ScratchDir::create);
        Ok(created
            .map_err(|error| Error::file("mkdir in", parent, error))?
            .into_file())
    }

    fn create(path: &Path) -> io::Result<ScratchDir> {
        DirBuilder::new().owner_only().create(path)?;
        let lock = open_dir(path);
        let is_taken = |dir: &File| matches!(dir.try_lock(), Err(TryLockError::WouldBlock));
        // Until it is locked, another process can take it for abandoned. This error asks for a new name.
        if lock.as_ref().is_ok_and(is_taken) || !path.exists() {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        Ok(ScratchDir {
            path: path.to_owned(),
            _lock: lock?,
        })
    }

    /// Where it is.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for ScratchDir {
    fn drop(&mut self) {
        let _left_to_the_next = fs::remove_dir_all(&self.path);
    }
}

/// Skips what cannot be locked: directories in use, those of other users, and all on a file system
/// without locks.
fn remove_abandoned(parent: &Path) {
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        if entry.file_name().to_string_lossy().starts_with(PREFIX)
            && entry.file_type().is_ok_and(|kind| kind.is_dir())
            && let Ok(dir) = open_dir(&entry.path())
            && dir.try_lock().is_ok()
        {
            let _left_to_the_next = fs::remove_dir_all(entry.path());
        }
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn a_directory_is_private_and_removes_only_abandoned_ones() {
        let parent = tempfile::tempdir().unwrap();
        let used = ScratchDir::new(parent.path()).unwrap();
        assert_eq!(
            ferrod_env::files::permissions(used.path()).unwrap(),
            Some(0o700)
        );
        let [abandoned, foreign] =
            [".ferroctl-scratch-killed/db", ".ferroctl-notes"].map(|name| parent.path().join(name));
        fs::create_dir_all(&abandoned).unwrap();
        fs::create_dir_all(&foreign).unwrap();
        drop(ScratchDir::new(parent.path()).unwrap());
        assert!(used.path().exists() && foreign.exists());
        assert_eq!(fs::read_dir(parent.path()).unwrap().count(), 2);
    }
}
