//! The file `differs`: the verdict that the state of this member is not that of the others.
//!
//! It is stored before it is acted on, and ends only with proof of equality or with new data. Its first
//! version is 2, at which earlier releases refuse to start.

use std::io;
use std::path::{Path, PathBuf};

use ferrod_datadir::{Contents, StateFile, layout};
use serde::{Deserialize, Serialize};

const FILE: StateFile = StateFile::named(layout::DIFFERS);

#[derive(Serialize, Deserialize)]
struct Stored {
    reason: String,
}

/// The path of the file, whether it exists or not.
#[must_use]
pub fn path(member_dir: &Path) -> PathBuf {
    FILE.path(member_dir)
}

/// The reason of the verdict, if there is one. A damaged file is still a verdict.
///
/// # Errors
/// Those of the file system.
pub fn read(member_dir: &Path) -> io::Result<Option<String>> {
    Ok(match FILE.read(member_dir)? {
        Contents::Valid(Stored { reason }) => Some(reason),
        Contents::Damaged => Some("its state was found to differ".to_owned()),
        Contents::Missing => None,
    })
}

/// Stores the verdict durably, in place of an earlier one.
///
/// # Errors
/// Those of the file system.
pub fn mark(member_dir: &Path, reason: &str) -> io::Result<()> {
    let reason = reason.to_owned();
    match FILE.write(member_dir, &Stored { reason }) {
        // An empty file needs no block, and loses only the reason.
        Err(error) if error.kind() == io::ErrorKind::StorageFull => {
            let mut options = std::fs::OpenOptions::new();
            let file = options.create(true).append(true).open(path(member_dir))?;
            file.sync_all()
        }
        written => written,
    }
}

/// Ends the verdict, if there is one.
///
/// # Errors
/// Those of the file system.
pub fn clear(member_dir: &Path) -> io::Result<()> {
    match FILE.remove(member_dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_2_is_read_and_a_damaged_file_is_still_a_verdict() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        let stored = "ferrod differs 2 1cf23f0b\n{\"reason\":\"a hash\"}";
        std::fs::write(path(dir), stored).unwrap();
        assert_eq!(read(dir).unwrap().unwrap(), "a hash");
        std::fs::write(path(dir), "").unwrap();
        assert!(read(dir).unwrap().is_some());
        mark(dir, "a role").unwrap();
        assert_eq!(read(dir).unwrap().unwrap(), "a role");
        for _ in 0..2 {
            clear(dir).unwrap();
            assert_eq!(read(dir).unwrap(), None);
        }
    }
}
