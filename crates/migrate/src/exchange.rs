//! Replaces the files of one program by those of the other, so that a kill at any moment loses
//! nothing and never lets the old files run again.
//!
//! `member` and the directory of the log stay where they are, because each may be a volume of its
//! own. So no single rename can do it. Each of the two gets a working folder, and then:
//!
//! 1. The new files are built in `new`. The old program can still start.
//! 2. The guard is written, at which etcd stops. ferrod calls [`resume`] before anything else.
//! 3. The old files move to `old`.
//! 4. `new` in `member` is renamed to `ready`. **This decides.**
//! 5. The new files move into place, and the guard is removed. The new program can start.
//! 6. The old files are deleted. Of etcd's, the database stays as a backup.
//!
//! After an interruption, [`resume`] undoes the steps before the fourth, or does those after it.

use std::ffi::OsString;
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};

use ferrod_datadir::internal::{is_placeholder, lock_file, use_layout_1};
use ferrod_datadir::layout;
use ferrod_datadir::{DirLock, Directories};
use ferrod_env::files::{OwnerOnly as _, keep_owner, sync_dir};
use ferrod_gotext::format_size;

use crate::error::Error;

const NEW: &str = "new";
const READY: &str = "ready";
const OLD: &str = "old";

const GUARD_TEXT: &str = "This file keeps etcd out while the data directory is converted. Do not remove it.\n\
    If the conversion was interrupted, start ferrod or run `ferroctl migrate --to-etcd`.\n";

/// Space for the first segments of a log, and for other programs.
const SPARE_BYTES: u64 = 32 << 20;

/// What a conversion reports while it works.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum ConversionStep {
    /// So much of the database is copied.
    Copied {
        /// Bytes so far.
        bytes: u64,
        /// Bytes of the database.
        total: u64,
    },
    /// A file or a folder was made, moved or removed.
    Changed,
}

/// Is told of each step of a conversion.
pub type ConversionProgress<'p> = &'p mut dyn FnMut(ConversionStep);

/// Locks the data directory against servers and other tools.
pub(crate) fn lock(dirs: &Directories) -> Result<DirLock, Error> {
    let dir = &dirs.data_dir;
    let in_use = || format!("another process uses {}: stop it first", dir.display());
    let lock = DirLock::exclusive(dir)?.ok_or_else(|| ferrod_datadir::Error::InUse(in_use()))?;
    give(&dirs.member_dir(), &lock_file(dir))?;
    Ok(lock)
}

/// Completes or undoes a conversion that was interrupted. Returns whether there was one.
///
/// # Errors
/// If another process uses the directory, the conversion had another log directory, or files cannot
/// be moved.
pub fn resume(dirs: &Directories, progress: ConversionProgress<'_>) -> Result<bool, Error> {
    let places = Places::of(dirs);
    if !places.guard.is_file() && !places.member.work.exists() {
        return Ok(false);
    }
    let _lock = lock(dirs)?;
    if places.guard.is_file() && !places.log.work.exists() {
        return Err(Error::Unsupported(format!(
            "a conversion of {} was interrupted, and its log is not in {}: give the same --wal-dir as before",
            dirs.data_dir.display(),
            places.log.dir.display()
        )));
    }
    places.settle(progress).map(|()| true)
}

/// A conversion that builds its files. The caller holds the lock on the data directory.
pub(crate) struct Exchange {
    places: Places,
}

impl Exchange {
    /// Lets `build` write the new files, and puts them in place. They need about this many bytes
    /// for the database and for the log.
    pub(crate) fn run(
        dirs: &Directories,
        [member_bytes, log_bytes]: [u64; 2],
        progress: ConversionProgress<'_>,
        build: impl FnOnce(&Exchange, ConversionProgress<'_>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let exchange = Exchange {
            places: Places::of(dirs),
        };
        let places = &exchange.places;
        if places.guard.is_file() {
            let text = "another conversion of this directory was interrupted just now: try again";
            return Err(ferrod_datadir::Error::InUse(text.to_owned()).into());
        }
        if places.guard.is_dir() && !names(&places.guard)?.is_empty() {
            return Err(Error::Unsupported(format!(
                "the conversion needs the name {}, which only the proxy of etcd 2 used: move it away",
                places.guard.display()
            )));
        }
        check_space(&places.member.dir, member_bytes.saturating_add(log_bytes))?;
        check_space(&places.log.dir, log_bytes)?;
        let decided = places
            .prepare(progress)
            .and_then(|()| build(&exchange, progress))
            // The lock must not move with the old files, nor the link pass for etcd's database.
            .and_then(|()| {
                use_layout_1(&dirs.data_dir)
                    .map_err(|error| Error::file("change", &dirs.data_dir, error))
            })
            .and_then(|()| places.decide(progress));
        let settled = places.settle(progress);
        decided.and(settled)
    }

    /// Where the new files of `member` are built.
    pub(crate) fn member(&self) -> PathBuf {
        self.places.member.work.join(NEW)
    }

    /// Where the new log is built.
    pub(crate) fn log(&self) -> PathBuf {
        self.places.log.work.join(NEW)
    }

    /// Makes a folder among the new files.
    pub(crate) fn make_dir(&self, dir: &Path) -> Result<(), Error> {
        make_dir(&self.places.member.dir, dir)
    }
}

/// The free space that a conversion asks for, to copy so many bytes.
#[must_use]
pub fn space_needed(bytes: u64) -> u64 {
    bytes.saturating_add(SPARE_BYTES)
}

/// Checks that a copy of this size fits on the disk of a directory.
///
/// # Errors
/// [`Error::Unsupported`] with both numbers.
pub fn check_space(dir: &Path, bytes: u64) -> Result<(), Error> {
    let free = fs4::available_space(dir).map_err(|error| Error::file("statfs", dir, error))?;
    let needed = space_needed(bytes);
    if needed <= free {
        return Ok(());
    }
    Err(Error::Unsupported(format!(
        "a conversion needs {} of free space in {}, and there is only {}: make room, or compact and defragment the member first",
        format_size(needed),
        dir.display(),
        format_size(free)
    )))
}

struct Places {
    guard: PathBuf,
    member: Place,
    log: Place,
}

/// A directory whose files are replaced.
struct Place {
    dir: PathBuf,
    work: PathBuf,
    /// Whether a file belongs to the data of either program. All others stay.
    is_data: fn(&Path) -> bool,
}

impl Places {
    fn of(dirs: &Directories) -> Places {
        let place = |dir: PathBuf, work, is_data| Place {
            work: dir.join(work),
            dir,
            is_data,
        };
        Places {
            guard: dirs.data_dir.join(layout::CONVERSION_GUARD),
            member: place(dirs.member_dir(), layout::CONVERTING, is_of_member),
            log: place(dirs.wal_dir(), layout::CONVERTING_LOG, is_of_log),
        }
    }

    fn prepare(&self, progress: ConversionProgress<'_>) -> Result<(), Error> {
        // The log comes first: an earlier conversion may have left files there, which must never be
        // taken for those of this one.
        for place in [&self.log, &self.member] {
            remove(&place.work)?;
            sync(&place.dir)?;
            for dir in [
                place.work.clone(),
                place.work.join(OLD),
                place.work.join(NEW),
            ] {
                make_dir(&place.dir, &dir)?;
                progress(ConversionStep::Changed);
            }
        }
        Ok(())
    }

    /// Steps 2 to 4.
    fn decide(&self, progress: ConversionProgress<'_>) -> Result<(), Error> {
        for place in [&self.member, &self.log] {
            // Mostly root runs the tool, but the server runs as another user.
            give(&place.dir, &place.work)?;
            sync(&place.work.join(NEW))?;
            sync(&place.work)?;
            sync(&place.dir)?;
        }
        progress(ConversionStep::Changed);
        self.write_guard()?;
        progress(ConversionStep::Changed);
        for place in [&self.member, &self.log] {
            move_files(&place.dir, &place.work.join(OLD), place.is_data, progress)?;
        }
        let work = &self.member.work;
        rename(&work.join(NEW), &work.join(READY))?;
        progress(ConversionStep::Changed);
        Ok(())
    }

    fn write_guard(&self) -> Result<(), Error> {
        // Some packages make this folder, and leave it empty.
        let _absent = fs::remove_dir(&self.guard);
        let mut options = OpenOptions::new();
        let file = options.write(true).create_new(true).open(&self.guard);
        file.and_then(|mut file| file.write_all(GUARD_TEXT.as_bytes()))
            .map_err(|error| Error::file("write", &self.guard, error))?;
        self.guard.parent().map_or(Ok(()), sync)
    }

    /// Leaves either the old files or the new ones. May be interrupted and repeated.
    fn settle(&self, progress: ConversionProgress<'_>) -> Result<(), Error> {
        let (member, log) = (&self.member, &self.log);
        let ready = member.work.join(READY);
        let is_decided = match fs::exists(&ready) {
            Ok(exists) => exists,
            // Another user has made the folder, and was killed before any file was moved.
            Err(_) if !self.guard.is_file() => return Ok(()),
            Err(error) => return Err(Error::file("stat", &ready, error)),
        };
        let sources = match is_decided {
            true => {
                sync(&member.work)?;
                [ready, log.work.join(NEW)]
            }
            false => [member.work.join(OLD), log.work.join(OLD)],
        };
        for (source, place) in sources.iter().zip([member, log]) {
            if source.exists() {
                move_files(source, &place.dir, |_| true, progress)?;
            }
        }
        if self.guard.is_file() {
            remove(&self.guard)?;
            self.guard.parent().map_or(Ok(()), sync)?;
            progress(ConversionStep::Changed);
        }
        if is_decided {
            self.delete_old(progress)?;
        }
        for place in [log, member] {
            // What is left is never read. If it cannot be removed, the next conversion names it.
            let _ = remove(&place.work);
            progress(ConversionStep::Changed);
        }
        Ok(())
    }

    /// Step 6. It must be durable before `ready` disappears, or the old files would be moved back.
    fn delete_old(&self, progress: ConversionProgress<'_>) -> Result<(), Error> {
        let old = self.member.work.join(OLD);
        let database = layout::etcd_database(&old);
        if is_placeholder(&database) {
            remove(&database)?;
        }
        // What a link leads to is on another volume, and stays there.
        if database.is_file() && !layout::etcd_snap_dir(&old).is_symlink() {
            rename(&database, &self.member.dir.join(layout::ETCD_BACKUP))?;
            sync(&self.member.dir)?;
            progress(ConversionStep::Changed);
        }
        self.keep_strangers(&layout::etcd_snap_dir(&old))?;
        for place in [&self.log, &self.member] {
            if place.work.exists() {
                remove(&place.work.join(OLD))?;
                sync(&place.work)?;
                progress(ConversionStep::Changed);
            }
        }
        Ok(())
    }

    /// Saves the files that an operator has put among etcd's snapshots.
    fn keep_strangers(&self, snap_dir: &Path) -> Result<(), Error> {
        if !snap_dir.is_dir() || snap_dir.is_symlink() {
            return Ok(());
        }
        for name in names(snap_dir)? {
            let text = name.to_string_lossy();
            let is_etcds = ["tmp", "db.tmp"]
                .iter()
                .any(|start| text.starts_with(start))
                || [".snap", ".snap.db", ".broken"]
                    .iter()
                    .any(|end| text.ends_with(end));
            if !is_etcds {
                let places =
                    (1_u32..).map(|n| self.member.dir.join(format!("snap.etcd-{n}.{text}")));
                if let Some(free) = { places }.find(|path| path.symlink_metadata().is_err()) {
                    rename(&snap_dir.join(&name), &free)?;
                }
            }
        }
        sync(&self.member.dir)
    }
}

/// The databases, and ferrod's small files. The counts of starts stay: without them, the other members
/// would take one that returns to ferrod for an older copy.
fn is_of_member(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    match name.strip_suffix(".tmp").unwrap_or(&name) {
        layout::BOOTS | layout::MET => false,
        layout::SNAP | layout::DEATHS => true,
        _ if name == layout::ETCD_SNAPSHOT => true,
        _ if path == layout::backend_dir(path.parent().unwrap_or(path)) => true,
        name => {
            let expected = format!("ferrod {name} ");
            let mut head = vec![0; expected.len()];
            let read = |mut file: File| file.read_exact(&mut head);
            path.is_file() && File::open(path).and_then(read).is_ok() && head == expected.as_bytes()
        }
    }
}

/// Segments, and those that are prepared, recycled or were repaired.
fn is_of_log(path: &Path) -> bool {
    let extensions = ["wal", "tmp", "free", "broken"];
    let extension = path.extension().unwrap_or_default();
    path.is_file() && extensions.iter().any(|known| extension == *known)
}

/// Moves the chosen files and folders from one directory to another, durably.
fn move_files(
    from: &Path,
    to: &Path,
    is_chosen: fn(&Path) -> bool,
    progress: ConversionProgress<'_>,
) -> Result<(), Error> {
    for name in names(from)? {
        let path = from.join(&name);
        if is_chosen(&path) {
            rename(&path, &to.join(name))?;
            progress(ConversionStep::Changed);
        }
    }
    sync(to)?;
    sync(from)
}

fn names(dir: &Path) -> Result<Vec<OsString>, Error> {
    let names = fs::read_dir(dir).and_then(|entries| {
        let names = entries.map(|entry| Ok(entry?.file_name()));
        names.collect::<io::Result<Vec<_>>>()
    });
    let mut names = names.map_err(|error| Error::file("open", dir, error))?;
    names.sort_unstable();
    Ok(names)
}

fn make_dir(model: &Path, dir: &Path) -> Result<(), Error> {
    let made = DirBuilder::new().owner_only().create(dir);
    made.map_err(|error| Error::file("mkdir", dir, error))?;
    give(model, dir)
}

/// Gives a file or a folder to the owner of `model`.
pub(crate) fn give(model: &Path, path: &Path) -> Result<(), Error> {
    keep_owner(model, path).map_err(|error| Error::file("chown", path, error))
}

fn rename(from: &Path, to: &Path) -> Result<(), Error> {
    fs::rename(from, to).map_err(|error| Error::file("rename", from, error))
}

/// Removes a file, or a folder with all that is in it.
fn remove(path: &Path) -> Result<(), Error> {
    let removed = match path.is_dir() {
        // An empty folder can be removed even if it cannot be read.
        true => fs::remove_dir(path).or_else(|_| fs::remove_dir_all(path)),
        false => fs::remove_file(path),
    };
    match removed {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(Error::file("remove", path, error))
        }
        _ => Ok(()),
    }
}

pub(crate) fn sync(dir: &Path) -> Result<(), Error> {
    sync_dir(dir).map_err(|error| Error::file("sync", dir, error))
}
