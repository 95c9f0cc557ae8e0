//! Creates and locks the data directory and the log directory, and checks what they contain.

mod foreign;
mod owner;

use std::fs::{self, File, OpenOptions, TryLockError};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ferrod_config::Config;
use ferrod_env::RealDisk;
use ferrod_env::files::{OwnerOnly as _, permissions};
use ferrod_mvcc::backend::Lmdb;
use ferrod_peer::LocalIncarnation;
use ferrod_wal::Identity;
use parking_lot::Mutex;

use crate::error::Error;
pub(super) use foreign::clear_snap_folder;

const LOCK_FILE: &str = "ferrod.lock";
/// Only the user of the member may read the data.
const PRIVATE: u32 = 0o700;

/// A data directory that is locked while this value exists.
#[derive(Debug)]
pub(super) struct DataDir {
    /// Directory of the log.
    pub(super) wal: PathBuf,
    /// Directory of the database generations.
    pub(super) backend: PathBuf,
    /// Whether a member has used this directory before.
    pub(super) initialized: bool,
    /// The current start of the member, once it is counted.
    incarnation: Mutex<Option<Arc<LocalIncarnation>>>,
    _lock: File,
    /// The log directory may be outside of the data directory, where two members could use it by
    /// mistake. So it has its own lock.
    wal_lock: Mutex<Option<File>>,
}

impl DataDir {
    /// Creates the directories if necessary, and locks them. A member with a marker (`marked`) is
    /// recovering. It has used this directory before, even if the log is missing.
    ///
    /// # Errors
    /// If another process uses one of the directories, if they belong to etcd or to two members, or
    /// if the system reports an error. No data are changed then.
    pub(super) fn claim(config: &Config, marked: bool) -> Result<DataDir, Error> {
        let member = config.member_dir();
        let backend = member.join("db");
        let is_ours = marked || owner::is_noted(&member) || has_backend(&backend)?;
        foreign::refuse_etcds_data(config, is_ours)?;
        make(&config.data_dir)?;
        let data_lock = lock("data", &config.data_dir)?;
        let wal = config.wal_dir();
        // A recovering member may have renamed its log and not begun the next one. The directory
        // then stays missing.
        let wal_lock = if marked && !wal.exists() {
            None
        } else {
            Some(make_and_lock_wal(&wal)?)
        };
        let initialized = marked || has_log(&wal)?;
        if !initialized && has_backend(&backend)? {
            return Err(Error::Start(format!(
                "the log is missing: {} holds data, but {} holds no log; a member without its log must be removed from \
                 its cluster and added again with an empty directory",
                backend.display(),
                wal.display()
            )));
        }
        make(&member)?;
        owner::check(config, &wal, &backend)?;
        Ok(DataDir {
            wal,
            backend,
            initialized,
            incarnation: Mutex::default(),
            _lock: data_lock,
            wal_lock: Mutex::new(wal_lock),
        })
    }

    /// Counts this start, unless that was done already. It is the first write of a start, so it comes
    /// after the checks that the data are of a known version.
    ///
    /// # Errors
    /// If the count cannot be read or written.
    pub(super) fn count_start(&self, config: &Config) -> Result<Arc<LocalIncarnation>, Error> {
        let mut counted = self.incarnation.lock();
        if let Some(incarnation) = &*counted {
            return Ok(incarnation.clone());
        }
        let member = config.member_dir();
        let incarnation = LocalIncarnation::start(&member).map_err(|source| {
            Error::system(format!("count this start in {}", member.display()), source)
        })?;
        Ok(counted.insert(Arc::new(incarnation)).clone())
    }

    /// Whether there is a database.
    ///
    /// # Errors
    /// If the system reports an error.
    pub(super) fn has_backend(&self) -> Result<bool, Error> {
        has_backend(&self.backend)
    }

    /// Unlocks the log directory, so that it can be renamed: Windows does not rename a directory
    /// with an open file.
    pub(super) fn release_wal(&self) {
        *self.wal_lock.lock() = None;
    }

    /// Creates and locks the log directory again, after the locked one was renamed.
    ///
    /// # Errors
    /// If another process uses it, or the system reports an error.
    pub(super) fn claim_wal_again(&self) -> Result<(), Error> {
        let mut held = self.wal_lock.lock();
        // It may still be the same directory, which cannot be locked twice.
        *held = None;
        *held = Some(make_and_lock_wal(&self.wal)?);
        Ok(())
    }

    /// Records the member to which the directory belongs, before its log is created.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub(super) fn give_to(&self, config: &Config, identity: Identity) -> Result<(), Error> {
        owner::note(&config.member_dir(), identity)
    }
}

fn make_and_lock_wal(wal: &Path) -> Result<File, Error> {
    make(wal)?;
    lock("log", wal)
}

/// Whether a member has used the configured directory before.
pub(super) fn is_initialized(config: &Config) -> Result<bool, Error> {
    has_log(&config.wal_dir())
}

fn make(dir: &Path) -> Result<(), Error> {
    let made = fs::DirBuilder::new()
        .recursive(true)
        .owner_only()
        .create(dir);
    made.map_err(|source| Error::system(format!("create directory {}", dir.display()), source))?;
    if let Ok(Some(mode)) = permissions(dir)
        && mode != PRIVATE
    {
        tracing::warn!(
            dir = %dir.display(),
            permission = %format!("{mode:o}"),
            "recommended-permission" = "700",
            "check file permission"
        );
    }
    Ok(())
}

/// Locks a directory until the returned file is closed.
fn lock(kind: &str, dir: &Path) -> Result<File, Error> {
    let path = dir.join(LOCK_FILE);
    let file = OpenOptions::new()
        .create(true)
        .truncate(false)
        .write(true)
        .owner_only()
        .open(&path);
    let file = file.map_err(|source| Error::system(format!("open {}", path.display()), source))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(Error::Start(format!(
            "another process uses the {kind} directory {} (it holds the lock on {LOCK_FILE})",
            dir.display()
        ))),
        Err(TryLockError::Error(source)) => {
            Err(Error::system(format!("lock {}", path.display()), source))
        }
    }
}

/// Other files do not count, such as those of an interrupted first start, or `lost+found` of a new
/// file system.
fn has_log(dir: &Path) -> Result<bool, Error> {
    ferrod_wal::exists(&RealDisk, dir).map_err(|source| Error::system("look for a log", source))
}

fn has_backend(dir: &Path) -> Result<bool, Error> {
    Lmdb::exists(dir).map_err(|source| Error::system("look for a backend", source))
}

#[cfg(test)]
mod tests;
