//! The lock that keeps a server and the tools, or two of either, out of one directory.

use std::fs::{File, OpenOptions, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

use ferrod_env::files::OwnerOnly as _;

use crate::directories::Directories;
use crate::error::Error;
use crate::layout::{self, LOCK_FILE};
use crate::linked::lock_file;

/// Holds the lock on a directory while it exists.
#[derive(Debug)]
pub struct DirLock {
    _file: Option<File>,
}

impl DirLock {
    /// Locks a directory for writing. Returns `None` if another process has it.
    ///
    /// # Errors
    /// If the system reports an error.
    pub fn exclusive(dir: &Path) -> Result<Option<DirLock>, Error> {
        let path = lock_file(dir);
        let file = OpenOptions::new()
            .create(true)
            .truncate(false)
            .write(true)
            .owner_only()
            .open(&path);
        let file = file.map_err(|error| Error::file("open", &path, error))?;
        // Its holder may just have moved the file.
        Ok(DirLock::of(file.try_lock(), file, &path)?.filter(|_| lock_file(dir) == path))
    }

    /// Locks a directory for reading. Needs no right to write, and creates no file. Returns `None` if
    /// another process writes to it.
    ///
    /// # Errors
    /// If the system reports an error.
    pub fn shared(dir: &Path) -> Result<Option<DirLock>, Error> {
        let path = lock_file(dir);
        match File::open(&path) {
            Ok(file) => DirLock::of(file.try_lock_shared(), file, &path),
            // No server has used this directory at this place.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                Ok(Some(DirLock { _file: None }))
            }
            Err(error) => Err(Error::file("open", &path, error)),
        }
    }

    fn of(
        locked: Result<(), TryLockError>,
        file: File,
        path: &Path,
    ) -> Result<Option<DirLock>, Error> {
        match locked {
            Ok(()) => Ok(Some(DirLock { _file: Some(file) })),
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(error)) => Err(Error::file("lock", path, error)),
        }
    }
}

/// A file in these directories that another process has locked: a ferrod, an etcd, or a tool.
#[must_use]
pub fn held_lock(dirs: &Directories) -> Option<PathBuf> {
    let is_held = |file: File| matches!(file.try_lock(), Err(TryLockError::WouldBlock));
    let files = [
        lock_file(&dirs.data_dir),
        dirs.wal_dir().join(LOCK_FILE),
        layout::etcd_database(&dirs.member_dir()),
    ];
    files
        .into_iter()
        .find(|path| File::open(path).is_ok_and(is_held))
}
