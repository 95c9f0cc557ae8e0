//! Keeps the data of a removed member under another name, so that a new member can take its place.
//!
//! `member` becomes `member.removing-N` first, and `member.removed-N` last. In between, a separate log
//! moves into a folder of that name inside its own directory, which is often a mount point. If
//! `member` is one too, both names are inside it. Nothing deletes these folders.

use std::fs;
use std::io::ErrorKind::{CrossesDevices, ResourceBusy};
use std::path::{Path, PathBuf};

use ferrod_env::files::sync_dir;

use crate::claim::{lock, make};
use crate::directories::Directories;
use crate::error::Error;
use crate::layout::{LOST_AND_FOUND, REMOVED, REMOVING};

/// Sets the data aside, and returns where they are. Nobody may have the directories open.
///
/// # Errors
/// If they are in use, or the system refuses. [`finish_setting_aside`] then continues.
pub fn set_aside(dirs: &Directories) -> Result<PathBuf, Error> {
    let (member, wal) = (dirs.member_dir(), dirs.wal_dir());
    let _lock = lock("data", &dirs.data_dir)?;
    let taken = [&dirs.data_dir, &member, &wal].map(|dir| numbers(dir, REMOVED));
    let number = taken
        .into_iter()
        .flatten()
        .max()
        .unwrap_or(0)
        .saturating_add(1);
    let name = format!("{REMOVING}{number}");
    let place = match fs::rename(&member, dirs.data_dir.join(&name)) {
        Ok(()) => &dirs.data_dir,
        Err(error) if matches!(error.kind(), ResourceBusy | CrossesDevices) => {
            make(&member.join(name)).map(|()| &member)?
        }
        Err(error) => return Err(Error::file("rename", &member, error)),
    };
    sync(place)?;
    finish(dirs, place, number)
}

/// Completes what a crash has interrupted, if anything.
///
/// # Errors
/// As [`set_aside`].
pub fn finish_setting_aside(dirs: &Directories) -> Result<(), Error> {
    // If somebody has put a member there since, the log is that member's.
    let place = Some(dirs.member_dir())
        .filter(|member| member.exists())
        .unwrap_or_else(|| dirs.data_dir.clone());
    if let Some(number) = numbers(&place, REMOVING).next() {
        let _lock = lock("data", &dirs.data_dir)?;
        finish(dirs, &place, number)?;
    }
    Ok(())
}

fn finish(dirs: &Directories, place: &Path, number: u64) -> Result<PathBuf, Error> {
    let (name, wal) = (format!("{REMOVED}{number}"), dirs.wal_dir());
    let removing = place.join(format!("{REMOVING}{number}"));
    if place != dirs.data_dir {
        move_files(place, &removing, |name| {
            ![REMOVED, REMOVING, LOST_AND_FOUND]
                .iter()
                .any(|it| name.starts_with(it))
        })?;
    }
    if wal.exists() {
        let _lock = lock("log", &wal)?;
        // The operator may keep other files there.
        move_files(&wal, &wal.join(&name), |name| {
            [".wal", ".tmp", ".free"]
                .iter()
                .any(|it| name.ends_with(it))
        })?;
    }
    let kept = place.join(name);
    rename(&removing, &kept)?;
    sync(place)?;
    Ok(kept)
}

fn move_files(dir: &Path, kept: &Path, is_chosen: fn(&str) -> bool) -> Result<(), Error> {
    make(kept)?;
    let entries = fs::read_dir(dir).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    for entry in entries.map_err(|error| Error::file("open", dir, error))? {
        if is_chosen(&entry.file_name().to_string_lossy()) {
            rename(&entry.path(), &kept.join(entry.file_name()))?;
        }
    }
    sync(kept)?;
    sync(dir)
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
