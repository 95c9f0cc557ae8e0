//! Keeps a running member to the directories that it has locked.
//!
//! Open files go on working when they are moved or deleted, while their paths may lead to other data,
//! such as a restored directory. So the log reaches the disk through [`WatchedDirectories`], which
//! refuses such paths, and knows which files must exist.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fmt, io};

use ferrod_env::files::Anchor;
use ferrod_env::{Disk, DiskFile, OpenMode, RealDisk};
use parking_lot::Mutex;

/// What has happened to the files of a running member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Displacement {
    /// What had this path still exists, under another one.
    Moved(PathBuf),
    /// What had this path exists only for as long as the process has it open.
    Deleted(PathBuf),
}

/// The directories of a running member, and the disk of its log.
#[derive(Debug)]
pub struct WatchedDirectories {
    member: Anchor,
    wal: Anchor,
    backend: PathBuf,
    /// A segment leaves before the log renames or removes it.
    segments: Mutex<BTreeMap<PathBuf, Arc<Anchor>>>,
    /// The newest generation of the database that was seen, and its data file.
    generation: Mutex<Option<(u64, Anchor)>>,
}

impl WatchedDirectories {
    pub(crate) fn new(member: &Path, wal: &Path, backend: &Path) -> io::Result<WatchedDirectories> {
        let watched = WatchedDirectories {
            member: Anchor::new(member)?,
            wal: Anchor::new(wal)?,
            backend: backend.to_owned(),
            segments: Mutex::default(),
            generation: Mutex::default(),
        };
        for name in RealDisk.list(wal)? {
            watched.note(&wal.join(name));
        }
        Ok(watched)
    }

    /// Looks whether all files are in their places. The database is watched from the first call on.
    /// Waits for the disk.
    pub fn displacement(&self) -> Option<Displacement> {
        let segments: Vec<_> = self.segments.lock().values().cloned().collect();
        let segments = segments.iter().filter_map(|segment| {
            let found = Displacement::of(segment)?;
            Arc::ptr_eq(self.segments.lock().get(segment.path())?, segment).then_some(found)
        });
        let dirs = [&self.member, &self.wal]
            .into_iter()
            .filter_map(Displacement::of);
        let found = dirs.chain(self.of_database()).chain(segments);
        found.min_by_key(|found| matches!(found, Displacement::Moved(_)))
    }

    /// A generation may disappear, but only after a later one has taken its place.
    fn of_database(&self) -> Option<Displacement> {
        let mut known = self.generation.lock();
        let found = known.as_ref().and_then(|(_, file)| Displacement::of(file));
        let Ok(newest) = self.newest_generation() else {
            // Without a free descriptor, for example, nothing can be told.
            return found.filter(|_| self.member.is_displaced());
        };
        let is_later =
            newest > known.as_ref().map(|(number, _)| *number) && !self.member.is_displaced();
        let Some(number) = newest.filter(|_| is_later) else {
            return found;
        };
        let path = self.backend.join(number.to_string()).join("data.mdb");
        match Anchor::new(&path) {
            Ok(file) => *known = Some((number, file)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let is_newest = self.newest_generation().is_ok_and(|now| now == newest);
                return is_newest.then_some(Displacement::Deleted(path));
            }
            Err(_) => {}
        }
        None
    }

    fn newest_generation(&self) -> io::Result<Option<u64>> {
        let names = match RealDisk.list(&self.backend) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            names => names?,
        };
        Ok(names.iter().filter_map(|name| name.parse().ok()).max())
    }

    fn note(&self, path: &Path) {
        // A lack of descriptors must not fail the log. The segment is then not watched.
        if path.extension().is_some_and(|extension| extension == "wal")
            && let Ok(segment) = Anchor::new(path)
        {
            self.segments
                .lock()
                .insert(path.to_owned(), Arc::new(segment));
        }
    }

    fn forget(&self, path: &Path) {
        self.segments.lock().remove(path);
    }
}

impl Disk for WatchedDirectories {
    fn available_bytes(&self, dir: &Path) -> Option<u64> {
        RealDisk.available_bytes(dir)
    }

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        self.wal.check()?;
        let file = RealDisk.open(path, mode)?;
        if mode == OpenMode::CreateNew {
            self.note(path);
        }
        Ok(file)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        self.wal.check()?;
        RealDisk.list(dir)
    }

    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.wal.check()?;
        RealDisk.create_dir_all(dir)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.wal.check()?;
        RealDisk.sync_dir(dir)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.wal.check()?;
        self.forget(from);
        self.forget(to);
        RealDisk.rename(from, to)?;
        self.note(to);
        Ok(())
    }

    fn unlink(&self, path: &Path) -> io::Result<()> {
        self.wal.check()?;
        self.forget(path);
        RealDisk.unlink(path)
    }
}

impl Displacement {
    fn of(anchor: &Anchor) -> Option<Displacement> {
        anchor.is_displaced().then(|| match anchor.is_deleted() {
            true => Displacement::Deleted(anchor.path().to_owned()),
            false => Displacement::Moved(anchor.path().to_owned()),
        })
    }
}

impl fmt::Display for Displacement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Displacement::Moved(path) => write!(
                f,
                "{} was moved or replaced while this member ran",
                path.display()
            ),
            Displacement::Deleted(path) => {
                write!(f, "{} was deleted while this member ran", path.display())
            }
        }
    }
}

#[cfg(all(test, unix))]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn the_log_may_recycle_its_files_but_not_follow_its_path_elsewhere() {
        let dir = tempfile::tempdir().unwrap();
        let (dir, wal) = (dir.path(), dir.path().join("wal"));
        fs::create_dir(&wal).unwrap();
        let watched = WatchedDirectories::new(dir, &wal, &dir.join("db")).unwrap();
        let create = |name| watched.open(&wal.join(name), OpenMode::CreateNew);
        create("1.wal").unwrap();
        watched
            .rename(&wal.join("1.wal"), &wal.join("2.wal"))
            .unwrap();
        assert_eq!(watched.displacement(), None);
        fs::rename(&wal, dir.join("old")).unwrap();
        fs::create_dir(&wal).unwrap();
        assert!(create("3.wal").is_err());
        assert_eq!(
            watched.displacement(),
            Some(Displacement::Moved(wal.clone()))
        );
        fs::remove_file(dir.join("old/2.wal")).unwrap();
        assert_eq!(
            watched.displacement(),
            Some(Displacement::Deleted(wal.join("2.wal")))
        );
    }
}
