//! Renames the damaged log and database, so that they are kept and new ones can take their places.

use std::fs;
use std::path::Path;

use ferrod_datadir::DataDir;
use ferrod_datadir::layout::kept_at;
use ferrod_env::files::sync_dir;

use super::system;
use crate::error::Error;

/// Returns the lowest number that no kept directory has.
pub(super) fn free_number(dir: &DataDir) -> u32 {
    let is_free = |number: &u32| {
        let all = [&dir.wal, &dir.backend];
        let mut kept = all.iter().flat_map(|path| kept_at(path, *number));
        !kept.any(|path| path.exists())
    };
    (1..).find(is_free).unwrap_or(u32::MAX)
}

/// Renames the log and the database. Continues an earlier attempt that was interrupted.
///
/// # Errors
/// If a directory cannot be renamed or synced.
pub(super) fn quarantine(dir: &DataDir, number: u32) -> Result<(), Error> {
    dir.release_wal();
    put_aside(&dir.wal, number)?;
    put_aside(&dir.backend, number)
}

/// Renames one directory, if it exists.
///
/// # Errors
/// As [`quarantine`].
pub(super) fn put_aside(path: &Path, number: u32) -> Result<(), Error> {
    let [beside, inside] = kept_at(path, number);
    if !path.exists() {
        return Ok(());
    }
    let kept = match fs::rename(path, &beside) {
        Ok(()) => beside,
        Err(error) if is_mount_point(&error) => {
            move_inside(path, &inside).map_err(|source| system("empty", path, source))?;
            inside
        }
        Err(source) => return Err(system("rename", path, source)),
    };
    tracing::warn!(
        path = %path.display(),
        kept = %kept.display(),
        "put damaged data aside; remove them when the damage needs no investigation"
    );
    let parent = path.parent().unwrap_or(Path::new("/"));
    sync_dir(parent).map_err(|source| system("sync", parent, source))
}

fn is_mount_point(error: &std::io::Error) -> bool {
    use std::io::ErrorKind::{CrossesDevices, ResourceBusy};
    matches!(error.kind(), CrossesDevices | ResourceBusy)
}

/// Moves the contents of a directory into another one inside it.
fn move_inside(path: &Path, inside: &Path) -> std::io::Result<()> {
    fs::create_dir_all(inside)?;
    for entry in fs::read_dir(path)? {
        let entry = entry?;
        let is_kept = entry.file_name().to_string_lossy().starts_with("damaged-");
        if !is_kept {
            fs::rename(entry.path(), inside.join(entry.file_name()))?;
        }
    }
    sync_dir(inside)?;
    sync_dir(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// covers: D-02
    #[test]
    fn the_files_of_a_mount_point_are_moved_inside_it() {
        let dir = tempfile::tempdir().unwrap();
        let [_, inside] = kept_at(dir.path(), 2);
        fs::create_dir(dir.path().join("damaged-1")).unwrap();
        fs::write(dir.path().join("a"), "1").unwrap();
        move_inside(dir.path(), &inside).unwrap();
        // An interrupted attempt is continued.
        fs::write(dir.path().join("b"), "2").unwrap();
        move_inside(dir.path(), &inside).unwrap();
        let names = |dir: &Path| {
            let entries = fs::read_dir(dir).unwrap();
            let mut names: Vec<_> = entries.map(|entry| entry.unwrap().file_name()).collect();
            names.sort();
            names
        };
        assert_eq!(names(dir.path()), ["damaged-1", "damaged-2"]);
        assert_eq!(names(&inside), ["a", "b"]);
    }
}
