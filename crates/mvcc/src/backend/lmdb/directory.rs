//! The directory of generations: `DIR/N/`, each a whole store; the highest `N` is the one in use.
//!
//! A generation is built as `DIR/N.tmp`, and renamed when everything in it is durable, so a
//! directory whose name is only a number is always complete. `DIR/N/FORMAT` is a line of text with
//! the version of the layout. It is read before LMDB opens the directory, so nothing is written to
//! a store of an unknown version. [`received`] handles the directories of received snapshots.

mod received;

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};

use ferrod_env::files::{OwnerOnly as _, drop_cache, sync_dir};

pub(super) use super::at_path::at;
use super::format;
use super::pages::{self, Age};
use crate::Error;

/// The name that LMDB gives its data file.
pub(super) const DATA_FILE: &str = "data.mdb";
const TEMPORARY_SUFFIX: &str = ".tmp";
/// Exists if a commit to the generation has failed: see [`mark_unsynced`].
const UNSYNCED_FILE: &str = "UNSYNCED";

/// Number of a generation. The first one is 1, and each defragmentation or installed snapshot
/// increments it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct GenerationNumber(u64);

impl GenerationNumber {
    pub(super) const FIRST: Self = Self(1);

    pub(super) fn next(self) -> Self {
        Self(self.0 + 1)
    }

    /// Accepts a number only in the form in which `Display` writes it.
    fn parse(name: &str) -> Option<Self> {
        let number = name.parse().ok()?;
        (format!("{number}") == name).then_some(Self(number))
    }
}

/// The place of all generations of one store.
#[derive(Debug, Clone)]
pub(super) struct GenerationDirectory {
    root: PathBuf,
}

impl GenerationDirectory {
    /// Creates the directory if it is missing.
    pub(super) fn open(root: &Path) -> Result<Self, Error> {
        if !root.is_dir() {
            let create = || {
                DirBuilder::new()
                    .recursive(true)
                    .owner_only()
                    .create(root)?;
                root.parent()
                    .filter(|parent| !parent.as_os_str().is_empty())
                    .map_or(Ok(()), sync_dir)
            };
            create().map_err(at("create directory", root))?;
        }
        Ok(Self {
            root: root.to_owned(),
        })
    }

    /// Returns the directory and its generation in use, if both exist. Creates nothing.
    pub(super) fn find(root: &Path) -> Result<Option<(Self, GenerationNumber)>, Error> {
        if !fs::exists(root).map_err(at("find directory", root))? {
            return Ok(None);
        }
        let directory = Self {
            root: root.to_owned(),
        };
        Ok(directory.latest()?.map(|number| (directory, number)))
    }

    pub(super) fn root(&self) -> &Path {
        &self.root
    }

    /// A path at which to ask for free space. It outlasts the directory, so that a store whose
    /// files were deleted can still be flushed and copied.
    pub(super) fn volume(&self) -> &Path {
        let existing = self.root.ancestors().find(|path| path.exists());
        existing.unwrap_or(Path::new("."))
    }

    /// The path of a finished generation.
    pub(super) fn path(&self, number: GenerationNumber) -> PathBuf {
        self.root.join(number.0.to_string())
    }

    /// The path of a generation that is being built.
    pub(super) fn temporary_path(&self, number: GenerationNumber) -> PathBuf {
        self.root.join(format!("{}{TEMPORARY_SUFFIX}", number.0))
    }

    /// Returns the number of the generation in use.
    pub(super) fn latest(&self) -> Result<Option<GenerationNumber>, Error> {
        let names = self.names()?;
        Ok(names
            .iter()
            .filter_map(|name| GenerationNumber::parse(name))
            .max())
    }

    /// Returns an error if the generation is open or of an unknown version, or if files are missing
    /// or truncated. Writes nothing.
    pub(super) fn check(&self, number: GenerationNumber) -> Result<(), Error> {
        check(&self.path(number))
    }

    /// Returns an error if the generation is open or of an unknown version. Its data are not
    /// checked.
    pub(super) fn check_format(&self, number: GenerationNumber) -> Result<(), Error> {
        check_format(&self.path(number))
    }

    /// Drops the generation's pages from the page cache if a commit to it [has
    /// failed](mark_unsynced). It must not be open.
    pub(super) fn drop_unsynced_cache(&self, number: GenerationNumber) -> Result<(), Error> {
        let mark = self.path(number).join(UNSYNCED_FILE);
        let data = self.data_file(number);
        if !fs::exists(&mark).map_err(at("look for a failed commit", &mark))? {
            return Ok(());
        }
        let read_anew = || {
            let file = OpenOptions::new().read(true).write(true).open(&data)?;
            // The kernel can drop only clean pages.
            file.sync_all()?;
            drop_cache(&file)?;
            fs::remove_file(&mark)
        };
        read_anew().map_err(at("drop the cache of", &data))
    }

    /// LMDB's data file of a finished generation.
    pub(super) fn data_file(&self, number: GenerationNumber) -> PathBuf {
        self.path(number).join(DATA_FILE)
    }

    /// Creates the directory in which a generation is built. It contains only the file with the
    /// version.
    pub(super) fn create_temporary(&self, number: GenerationNumber) -> Result<PathBuf, Error> {
        let path = self.temporary_path(number);
        create(&path, &self.path(number)).map_err(at("create generation", &path))?;
        Ok(path)
    }

    /// Copies a data file as the first generation. The newest format includes all others.
    pub(super) fn adopt(&self, file: &Path) -> Result<(), Error> {
        let path = self.create_temporary(GenerationNumber::FIRST)?;
        let copy = || {
            io::copy(
                &mut File::open(file)?,
                &mut File::create_new(path.join(DATA_FILE))?,
            )?;
            format::write(&path, format::PACKED)
        };
        copy().map_err(at("copy", file))?;
        self.install(GenerationNumber::FIRST)
    }

    /// Removes the files of an interrupted build.
    pub(super) fn remove_temporary(&self, number: GenerationNumber) -> Result<(), Error> {
        let path = self.temporary_path(number);
        remove(&path).map_err(at("remove unfinished generation", &path))
    }

    /// Makes the names in a built generation durable: the last step before
    /// [`GenerationDirectory::install`].
    pub(super) fn sync_temporary(&self, number: GenerationNumber) -> Result<(), Error> {
        let path = self.temporary_path(number);
        sync_dir(&path).map_err(at("sync generation", &path))
    }

    /// Makes the built generation the one that the next start uses. None of its files may be open.
    ///
    /// After an error it is unknown which generation the next start will use.
    pub(super) fn install(&self, number: GenerationNumber) -> Result<(), Error> {
        let path = self.path(number);
        fs::rename(self.temporary_path(number), &path)
            .and_then(|()| sync_dir(&self.root))
            .map_err(at("install generation", &path))
    }

    /// Removes unfinished generations, and those before `latest`. Files with other names stay.
    pub(super) fn remove_leftovers(&self, latest: GenerationNumber) -> Result<(), Error> {
        for name in self.names()? {
            let unfinished = name
                .strip_suffix(TEMPORARY_SUFFIX)
                .and_then(GenerationNumber::parse)
                .is_some();
            let unfinished = unfinished || received::is_unfinished(&name);
            let superseded = GenerationNumber::parse(&name).is_some_and(|number| number < latest);
            if unfinished || superseded {
                let path = self.root.join(name);
                remove(&path).map_err(at("remove old generation", &path))?;
            }
        }
        Ok(())
    }

    fn names(&self) -> Result<Vec<String>, Error> {
        let list = || {
            let entries = fs::read_dir(&self.root)?;
            let names = entries.map(|entry| Ok(entry?.file_name().into_string().ok()));
            // Names that are not valid text are not from this crate.
            Ok::<_, io::Error>(
                names
                    .collect::<io::Result<Vec<_>>>()?
                    .into_iter()
                    .flatten()
                    .collect(),
            )
        };
        list().map_err(at("list generations", &self.root))
    }
}

/// Records that a commit to the generation in this directory has failed.
///
/// After a failed sync, Linux marks pages as clean although they never reached the disk. So the
/// next process would read data that are lost when the machine restarts. The file itself need not
/// be durable, because such a restart also empties the page cache.
pub(super) fn mark_unsynced(generation: &Path) {
    // If not even a file can be created, the file system has failed. It must be mounted again
    // before this store can be used.
    let _noted = File::create(generation.join(UNSYNCED_FILE));
}

/// Creates the directory in which `last` is built. It contains only the file with the version.
fn create(path: &Path, last: &Path) -> io::Result<()> {
    // If the name were found to be taken only after the copy, the error would look like a rename
    // that had half happened.
    if fs::exists(last)? {
        return Err(io::ErrorKind::AlreadyExists.into());
    }
    remove(path)?;
    DirBuilder::new().owner_only().create(path)?;
    format::write(path, format::FIRST)
}

/// Returns an error if the generation is open or of an unknown version, or if files are missing or
/// truncated. Writes nothing.
fn check(path: &Path) -> Result<(), Error> {
    check_format(path)?;
    // LMDB would create a missing file, and an empty store must not be taken for the lost one.
    let data = path.join(DATA_FILE);
    if !pages::is_full_length(&data)? {
        // The missing pages may be free ones. If they are not, LMDB would end the process by a
        // signal.
        pages::check(&data, Age::Newest)?;
    }
    Ok(())
}

fn check_format(path: &Path) -> Result<(), Error> {
    let canonical = path.canonicalize().map_err(at("open generation", path))?;
    // This must be checked before any file is opened: closing a second handle of a file may drop
    // LMDB's locks on it.
    if heed::env_closing_event(&canonical).is_some() {
        return Err(at("open generation", path)("store is already open"));
    }
    format::read(path).map(drop)
}

/// Removes a generation's directory, or a file with its name. It is no error if there is none.
pub(super) fn remove(path: &Path) -> io::Result<()> {
    let removed = match fs::remove_dir_all(path) {
        Err(error) if error.kind() == io::ErrorKind::NotADirectory => fs::remove_file(path),
        result => result,
    };
    match removed {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}
