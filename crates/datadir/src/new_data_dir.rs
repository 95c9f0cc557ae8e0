//! A data directory that is being made.
//!
//! Everything is built under temporary names inside its final directory, which may be a volume of
//! its own, and renamed at the end. So after an error, for example on a full disk, no files are
//! left, and a server never finds an incomplete member.

use std::ffi::OsString;
use std::fs::{self, DirBuilder, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

use ferrod_env::files::{OwnerOnly as _, keep_owner, open_dir, sync_dir};

use crate::error::Error;
use crate::layout::{self, LOCK_FILE, LOST_AND_FOUND};
use crate::lock::DirLock;
use crate::restored_from::RestoredFrom;
use crate::state_file::StateFile;

const BUILT_WAL: &str = "wal.tmp";

/// A data directory that is being made. Dropped before [`NewDataDir::finish`], it leaves nothing
/// behind.
#[derive(Debug)]
pub struct NewDataDir {
    data_dir: PathBuf,
    built_member: PathBuf,
    built_wal: PathBuf,
    /// The directory of the log, if it is outside of `member`.
    wal_dir: Option<PathBuf>,
    /// What must be removed after an error, with all that is in it.
    unfinished: Vec<PathBuf>,
    /// Directories that did not exist before, the outermost first.
    created: Vec<PathBuf>,
    /// The outermost of these for each of the two directories, after the directory whose owner it
    /// gets.
    heirs: Vec<(PathBuf, PathBuf)>,
    /// Keeps other processes from making the same directory.
    _lock: File,
}

impl NewDataDir {
    /// Begins to make a directory, which must not exist or be empty. The log has its place in it,
    /// unless `wal_dir` is given, for which the same holds.
    ///
    /// # Errors
    /// [`Error::Unfit`], with the texts of etcdutl if there are files already.
    pub fn begin(data_dir: &Path, wal_dir: Option<&Path>) -> Result<NewDataDir, Error> {
        NewDataDir::claim(data_dir, wal_dir, false)
    }

    /// As [`NewDataDir::begin`], but an unused standby may be there until
    /// [`NewDataDir::remove_standby`].
    #[doc(hidden)]
    pub fn begin_beside_standby(
        data_dir: &Path,
        wal_dir: Option<&Path>,
    ) -> Result<NewDataDir, Error> {
        let standby = RestoredFrom::of_unused_standby(&layout::member_dir(data_dir));
        NewDataDir::claim(data_dir, wal_dir, standby.is_some())
    }

    /// Removes the standby, unless a member has started with it meanwhile.
    #[doc(hidden)]
    pub fn remove_standby(&self) -> Result<(), Error> {
        let member = layout::member_dir(&self.data_dir);
        let lock = DirLock::exclusive(&self.data_dir)?;
        if lock.is_none() || RestoredFrom::of_unused_standby(&member).is_none() {
            return Err(Error::InUse(format!(
                "a member has started in {}",
                self.data_dir.display()
            )));
        }
        let unlink = |path: PathBuf| {
            fs::remove_file(&path).map_err(|error| Error::file("remove", &path, error))
        };
        if let Some(dir) = &self.wal_dir {
            let names = names(dir).map_err(|error| Error::file("open", dir, error))?;
            names
                .iter()
                .map(|name| dir.join(name))
                .filter(|path| path.extension().is_some_and(|it| it == "wal"))
                .try_for_each(unlink)?;
        }
        // After a crash, no half of a member is left.
        let old = self.built_member.join("standby");
        fs::rename(&member, &old).map_err(|error| Error::file("rename", &member, error))?;
        remove(&old)?;
        // It may belong to another user than the member's.
        unlink(self.data_dir.join(LOCK_FILE))
    }

    fn claim(
        data_dir: &Path,
        wal_dir: Option<&Path>,
        has_standby: bool,
    ) -> Result<NewDataDir, Error> {
        let (given, data_dir) = (data_dir, plain(data_dir)?);
        let member = layout::member_dir(&data_dir);
        let wal = wal_dir.map_or_else(|| Ok(layout::wal_dir(&member, None)), plain)?;
        let built_member = layout::built_member_dir(&data_dir);
        let (built_wal, outside) = match wal.strip_prefix(&member) {
            Ok(inside) => (built_member.join(inside), None),
            Err(_) => (wal.join(BUILT_WAL), Some(wal.clone())),
        };
        let created = create(&data_dir)?;
        let heir = |dir: &PathBuf| Some((dir.parent()?.to_owned(), dir.clone()));
        let mut new = NewDataDir {
            _lock: lock(&data_dir)?,
            data_dir,
            built_member,
            built_wal,
            wal_dir: outside,
            unfinished: Vec::new(),
            heirs: created.first().and_then(heir).into_iter().collect(),
            created,
        };
        let mut own = vec![&new.built_member, &wal];
        own.extend((has_standby || has_only_a_refusal(&member)).then_some(&member));
        if !is_empty(&new.data_dir, &own) {
            let message = format!("data-dir {given:?} not empty or could not be read");
            return Err(Error::Unfit(message));
        }
        // A member that has used a log leaves its lock file there.
        let is_of_standby = has_standby
            && !wal.join(LOCK_FILE).exists()
            && (new.wal_dir.is_none() || !layout::wal_dir(&member, None).exists());
        if let Some(given) =
            wal_dir.filter(|_| !is_of_standby && wal.exists() && !is_empty(&wal, &[&new.built_wal]))
        {
            return Err(Error::Unfit(format!("wal-dir {given:?} exists")));
        }
        new.build_in(new.built_member.clone())?;
        if new.wal_dir.is_some() {
            let created = create(&wal)?;
            let heir = created
                .first()
                .map(|dir| (new.data_dir.clone(), dir.clone()));
            new.heirs.extend(heir);
            new.created.extend(created);
            new.build_in(new.built_wal.clone())?;
        }
        Ok(new)
    }

    fn build_in(&mut self, dir: PathBuf) -> Result<(), Error> {
        // An earlier attempt may have been killed. The lock says that it is over.
        remove(&dir)?;
        create(&dir)?;
        self.unfinished.push(dir);
        Ok(())
    }

    /// Where the files of the member are built, except for its log.
    pub fn member(&self) -> &Path {
        &self.built_member
    }

    /// Where the log is built. The directory may not exist yet.
    pub fn wal(&self) -> &Path {
        &self.built_wal
    }

    /// Gives all that is new to the owner of the directory around it. A new directory for the log
    /// gets the owner of the data directory.
    ///
    /// # Errors
    /// [`Error::File`]. The files can be used nevertheless, by the user of this process.
    pub fn keep_owner(&self) -> Result<(), Error> {
        let heirs = self.heirs.iter().map(|(model, dir)| (model, dir));
        let member = (&self.data_dir, &self.built_member);
        let wal = self.wal_dir.as_ref().map(|dir| (dir, &self.built_wal));
        for (model, dir) in heirs.chain([member]).chain(wal) {
            keep_owner(model, dir).map_err(|error| Error::file("chown", dir, error))?;
        }
        Ok(())
    }

    /// Gives everything its final name, durably. The member comes last.
    ///
    /// # Errors
    /// [`Error::File`]: nothing is left then.
    pub fn finish(mut self) -> Result<(), Error> {
        if let Some(wal_dir) = self.wal_dir.clone() {
            let built = self.built_wal.clone();
            let names = names(&built).map_err(|error| Error::file("open", &built, error))?;
            for name in names {
                self.rename(&built.join(&name), wal_dir.join(name))?;
            }
            remove(&built)?;
            sync(&wal_dir)?;
        }
        sync(&self.built_member)?;
        let member = layout::member_dir(&self.data_dir);
        // Only now, because after a failed restore the member must still refuse to begin empty.
        if has_only_a_refusal(&member) {
            remove(&member)?;
        }
        self.rename(&self.built_member.clone(), member)?;
        sync(&self.data_dir)?;
        let mut parents = self.created.iter().filter_map(|dir| dir.parent());
        parents.try_for_each(sync)?;
        self.unfinished.clear();
        self.created.clear();
        Ok(())
    }

    fn rename(&mut self, built: &Path, path: PathBuf) -> Result<(), Error> {
        fs::rename(built, &path).map_err(|error| Error::file("rename", built, error))?;
        self.unfinished.push(path);
        Ok(())
    }
}

impl Drop for NewDataDir {
    fn drop(&mut self) {
        for path in &self.unfinished {
            // The error that led here is the one to report.
            let _ = fs::remove_dir_all(path).or_else(|_| fs::remove_file(path));
        }
        for created in self.created.iter().rev() {
            let _ = fs::remove_dir(created);
        }
    }
}

/// One spelling for a path: absolute, without `.` and without a slash at its end.
fn plain(path: &Path) -> Result<PathBuf, Error> {
    let absolute = std::path::absolute(path).map_err(|error| Error::file("open", path, error))?;
    Ok(absolute.components().collect())
}

/// Whether a directory has nothing but these paths, and what a new volume or a server without data
/// leaves there.
fn is_empty(dir: &Path, own: &[&PathBuf]) -> bool {
    let is_harmless = |name: &OsString| {
        name == LOST_AND_FOUND
            || name == LOCK_FILE
            || name == layout::FIXTURES
            || name.to_string_lossy().starts_with(layout::REMOVED)
            || name.to_string_lossy().starts_with(layout::RESCUED)
            || own.contains(&&dir.join(name))
    };
    names(dir).is_ok_and(|names| names.iter().all(is_harmless))
}

/// Whether a member's folder has no data, but only the note that its first start was refused.
fn has_only_a_refusal(member: &Path) -> bool {
    let note = StateFile::named(layout::OTHER_CLUSTER);
    let (path, spare) = (note.path(member), note.spare_path(member));
    let is_note = |name: &OsString| [&path, &spare].contains(&&member.join(name));
    names(member).is_ok_and(|names| !names.is_empty() && names.iter().all(is_note))
}

fn names(dir: &Path) -> io::Result<Vec<OsString>> {
    let entries = fs::read_dir(dir)?;
    entries.map(|entry| Ok(entry?.file_name())).collect()
}

/// Creates a directory, and returns those of it and its parents that did not exist, the outermost
/// first.
fn create(dir: &Path) -> Result<Vec<PathBuf>, Error> {
    let missing = dir.ancestors().take_while(|dir| !dir.exists());
    let mut missing: Vec<PathBuf> = missing.map(Path::to_owned).collect();
    missing.reverse();
    let created = DirBuilder::new().recursive(true).owner_only().create(dir);
    created.map_err(|error| Error::file("mkdir", dir, error))?;
    Ok(missing)
}

fn lock(dir: &Path) -> Result<File, Error> {
    let file = open_dir(dir).map_err(|error| Error::file("open", dir, error))?;
    match file.try_lock() {
        Err(TryLockError::WouldBlock) => Err(Error::InUse(format!(
            "another process is writing to {}",
            dir.display()
        ))),
        // Some file systems have no locks.
        Ok(()) | Err(TryLockError::Error(_)) => Ok(file),
    }
}

fn remove(dir: &Path) -> Result<(), Error> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(Error::file("remove", dir, error))
        }
        _ => Ok(()),
    }
}

/// Makes the names in a directory durable.
fn sync(dir: &Path) -> Result<(), Error> {
    sync_dir(dir).map_err(|error| Error::file("sync", dir, error))
}
