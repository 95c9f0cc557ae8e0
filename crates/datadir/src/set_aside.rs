//! Keeps the data of a removed member under another name, so that a new member can take its place.
//!
//! `member` becomes `member.removing-N` first, and `member.removed-N` last. In between, a separate log
//! moves into a folder of that name inside its own directory, which is often a mount point. Nothing
//! deletes these folders.

use std::fs;
use std::path::{Path, PathBuf};

use ferrod_env::files::sync_dir;

use crate::claim::{lock, make};
use crate::directories::Directories;
use crate::error::Error;
use crate::layout::{REMOVED, REMOVING};

/// Sets the data aside, and returns where they are. Nobody may have the directories open.
///
/// # Errors
/// If they are in use, or the system refuses. [`finish_setting_aside`] then continues.
pub fn set_aside(dirs: &Directories) -> Result<PathBuf, Error> {
    // Only the log may be left.
    make(&dirs.member_dir())?;
    let _lock = lock("data", &dirs.data_dir)?;
    let taken = numbers(&dirs.data_dir, REMOVED).chain(numbers(&dirs.wal_dir(), REMOVED));
    let number = taken.max().unwrap_or(0).saturating_add(1);
    rename(
        &dirs.member_dir(),
        &dirs.data_dir.join(format!("{REMOVING}{number}")),
    )?;
    sync(&dirs.data_dir)?;
    finish(dirs, number)
}

/// Completes what a crash has interrupted, if anything.
///
/// # Errors
/// As [`set_aside`].
pub fn finish_setting_aside(dirs: &Directories) -> Result<(), Error> {
    let number = numbers(&dirs.data_dir, REMOVING).next();
    // If somebody has put a member there since, the log is that member's.
    if let Some(number) = number.filter(|_| !dirs.member_dir().exists()) {
        let _lock = lock("data", &dirs.data_dir)?;
        finish(dirs, number)?;
    }
    Ok(())
}

fn finish(dirs: &Directories, number: u64) -> Result<PathBuf, Error> {
    let (name, wal) = (format!("{REMOVED}{number}"), dirs.wal_dir());
    if wal.exists() {
        move_log(&wal, &wal.join(&name))?;
    }
    let kept = dirs.data_dir.join(name);
    rename(&dirs.data_dir.join(format!("{REMOVING}{number}")), &kept)?;
    sync(&dirs.data_dir)?;
    Ok(kept)
}

fn move_log(wal: &Path, kept: &Path) -> Result<(), Error> {
    let _lock = lock("log", wal)?;
    make(kept)?;
    let entries = fs::read_dir(wal).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    for entry in entries.map_err(|error| Error::file("open", wal, error))? {
        // The operator may keep other files there.
        if entry
            .path()
            .extension()
            .is_some_and(|it| it == "wal" || it == "tmp" || it == "free")
        {
            rename(&entry.path(), &kept.join(entry.file_name()))?;
        }
    }
    sync(kept)?;
    sync(wal)
}

/// The numbers that follow this prefix in the names of a directory.
fn numbers(dir: &Path, prefix: &'static str) -> impl Iterator<Item = u64> + use<> {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    entries.filter_map(move |entry| {
        entry
            .file_name()
            .to_str()?
            .strip_prefix(prefix)?
            .parse()
            .ok()
    })
}

fn rename(from: &Path, to: &Path) -> Result<(), Error> {
    fs::rename(from, to).map_err(|error| Error::file("rename", from, error))
}

fn sync(dir: &Path) -> Result<(), Error> {
    sync_dir(dir).map_err(|error| Error::file("sync", dir, error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::claim::is_vacant;
    use crate::new_data_dir::NewDataDir;

    #[test]
    fn a_separate_log_follows_also_after_a_crash_and_a_restore_may_come() {
        let root = tempfile::tempdir().unwrap();
        let dirs = Directories {
            data_dir: root.path().join("data"),
            wal_dir: Some(root.path().join("log")),
        };
        let fill = |folder: &str, text: &str| {
            for dir in [dirs.data_dir.join(folder), dirs.wal_dir()] {
                fs::create_dir_all(&dir).unwrap();
                fs::write(dir.join("1.wal"), text).unwrap();
            }
            fs::write(dirs.data_dir.join(folder).join("recovering"), "").unwrap();
        };
        fill("member", "1");
        assert!(!is_vacant(&dirs).unwrap());
        let running = lock("data", &dirs.data_dir).unwrap();
        assert!(matches!(set_aside(&dirs), Err(Error::InUse(_))));
        drop(running);
        set_aside(&dirs).unwrap();
        fill("member.removing-2", "2");
        finish_setting_aside(&dirs).unwrap();
        for (dir, number) in [("data", "1"), ("log", "1"), ("data", "2"), ("log", "2")] {
            let path = root
                .path()
                .join(format!("{dir}/member.removed-{number}/1.wal"));
            assert_eq!(fs::read_to_string(path).unwrap(), number);
        }
        assert!(is_vacant(&dirs).unwrap());
        NewDataDir::begin(&dirs.data_dir, dirs.wal_dir.as_deref()).unwrap();
    }
}
