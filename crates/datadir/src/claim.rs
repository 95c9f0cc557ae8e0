//! Creates and locks the data directory and the log directory, and checks what they contain.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError};

use ferrod_env::RealDisk;
use ferrod_env::files::{OwnerOnly as _, permissions};
use ferrod_mvcc::backend::Lmdb;
use ferrod_wal::Identity;
use parking_lot::Mutex;

use crate::directories::Directories;
use crate::error::Error;
use crate::layout::{self, LOCK_FILE};
use crate::lock::DirLock;
use crate::watched::WatchedDirectories;
use crate::{foreign, owner};

/// Only the user of the member may read the data.
const PRIVATE: u32 = 0o700;

/// A data directory that is locked while this value exists.
#[derive(Debug)]
pub struct DataDir {
    /// Directory of the log.
    pub wal: PathBuf,
    /// Directory of the database generations.
    pub backend: PathBuf,
    /// Whether a member has used this directory before.
    pub initialized: bool,
    member: PathBuf,
    _lock: DirLock,
    /// The log directory may be outside of the data directory, where two members could use it by
    /// mistake. So it has its own lock.
    wal_lock: Mutex<Option<DirLock>>,
    /// This kind of mutex keeps the type unwind safe.
    watched: std::sync::Mutex<Option<Arc<WatchedDirectories>>>,
}

impl DataDir {
    /// Creates the directories if necessary, and locks them. A member with a marker (`marked`) is
    /// recovering. It has used this directory before, even if the log is missing.
    ///
    /// # Errors
    /// If another process uses one of the directories, if they belong to etcd or to two members, or
    /// if the system reports an error. No data are changed then.
    pub fn claim(dirs: &Directories, marked: bool) -> Result<DataDir, Error> {
        let member = dirs.member_dir();
        let backend = dirs.backend_dir();
        foreign::refuse_etcds_data(dirs, marked || is_ours(dirs)?)?;
        make(&dirs.data_dir)?;
        let data_lock = lock("data", &dirs.data_dir)?;
        foreign::refuse_half_converted(dirs)?;
        let wal = dirs.wal_dir();
        // A recovering member may have renamed its log and not begun the next one. The directory
        // then stays missing.
        let wal_lock = if marked && !wal.exists() {
            None
        } else {
            Some(make_and_lock_wal(&wal)?)
        };
        let initialized = marked || has_log(&wal)?;
        if !initialized && has_backend(&backend)? {
            return Err(Error::Unfit(format!(
                "the log is missing: {} holds data, but {} holds no log; check --wal-dir and its volume. If the log is \
                 lost and the other members have a quorum, remove this member and add it again with a new directory; {}",
                backend.display(),
                wal.display(),
                dirs.last_resort()
            )));
        }
        make(&member)?;
        owner::check(dirs, &wal, &backend)?;
        Ok(DataDir {
            wal,
            backend,
            initialized,
            member,
            _lock: data_lock,
            wal_lock: Mutex::new(wal_lock),
            watched: std::sync::Mutex::default(),
        })
    }

    /// Whether there is a database.
    ///
    /// # Errors
    /// If the system reports an error.
    pub fn has_backend(&self) -> Result<bool, Error> {
        has_backend(&self.backend)
    }

    /// Unlocks the log directory, so that it can be renamed: Windows does not rename a directory
    /// with an open file.
    pub fn release_wal(&self) {
        *self.wal_lock.lock() = None;
    }

    /// Creates and locks the log directory again, after the locked one was renamed.
    ///
    /// # Errors
    /// If another process uses it, or the system reports an error.
    pub fn claim_wal_again(&self) -> Result<(), Error> {
        let mut held = self.wal_lock.lock();
        // It may still be the same directory, which cannot be locked twice.
        *held = None;
        *held = Some(make_and_lock_wal(&self.wal)?);
        Ok(())
    }

    /// Begins to watch the files as they are now, for a log that is about to be opened.
    ///
    /// # Errors
    /// If the system reports an error.
    #[doc(hidden)]
    pub fn watch(&self) -> Result<Arc<WatchedDirectories>, Error> {
        let watched = WatchedDirectories::new(&self.member, &self.wal, &self.backend);
        let watched = Arc::new(watched.map_err(|error| Error::file("open", &self.wal, error))?);
        *self.watched.lock().unwrap_or_else(PoisonError::into_inner) = Some(watched.clone());
        Ok(watched)
    }

    /// The latest result of [`DataDir::watch`].
    #[doc(hidden)]
    pub fn watched(&self) -> Option<Arc<WatchedDirectories>> {
        self.watched
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    /// Records the member to which the directory belongs, before its log is created.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn give_to(&self, identity: Identity) -> Result<(), Error> {
        owner::note(&self.member, identity)
    }
}

fn make_and_lock_wal(wal: &Path) -> Result<DirLock, Error> {
    make(wal)?;
    lock("log", wal)
}

/// Whether a member has used these directories before.
///
/// # Errors
/// If the system reports an error.
pub fn is_initialized(dirs: &Directories) -> Result<bool, Error> {
    has_log(&dirs.wal_dir())
}

/// Whether the data directory has etcd's database, and no data of ferrod.
///
/// # Errors
/// If the system reports an error.
pub fn is_etcds(dirs: &Directories) -> Result<bool, Error> {
    let member = dirs.member_dir();
    let is_marked = member.join(layout::RECOVERING).exists();
    Ok(layout::etcd_database(&member).is_file() && !is_marked && !is_ours(dirs)?)
}

/// Whether the directories have no data, neither of ferrod nor of etcd, and not even a part of them.
///
/// # Errors
/// If the system reports an error.
pub fn is_vacant(dirs: &Directories) -> Result<bool, Error> {
    Ok(!is_initialized(dirs)?
        && !has_backend(&dirs.backend_dir())?
        && !dirs.member_dir().join(layout::RECOVERING).exists()
        && foreign::refuse_etcds_data(dirs, is_ours(dirs)?).is_ok()
        && foreign::refuse_half_converted(dirs).is_ok())
}

/// Whether there is only a database or only a separate log, as when one of two volumes is lost.
///
/// # Errors
/// If the system reports an error.
pub fn is_half(dirs: &Directories) -> Result<bool, Error> {
    Ok(match is_initialized(dirs)? {
        true => !dirs.member_dir().exists(),
        false => {
            has_backend(&dirs.backend_dir())?
                && !dirs.member_dir().join(layout::RECOVERING).exists()
        }
    })
}

fn is_ours(dirs: &Directories) -> Result<bool, Error> {
    Ok(owner::is_noted(&dirs.member_dir())
        || crate::linked::has_layout_2(&dirs.member_dir())
        || has_backend(&dirs.backend_dir())?)
}

pub(crate) fn make(dir: &Path) -> Result<(), Error> {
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

pub(crate) fn lock(kind: &str, dir: &Path) -> Result<DirLock, Error> {
    DirLock::exclusive(dir)?.ok_or_else(|| {
        Error::InUse(format!(
            "another process uses the {kind} directory {} (it holds the lock on {LOCK_FILE}): stop it, or give each member its own",
            dir.display()
        ))
    })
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
