//! The file `member/level`, which holds the level of the cluster once that is above 1.
//!
//! The database has the level, too. But a program must learn that it is too old before it opens
//! anything, so a new format of files may only be used once this file is durable.
//!
//! Earlier releases, up to level 4, know only a file `member/snap` with the same contents. So from
//! level 5 on, this file has version 2, at which they stop whatever its name.
//!
//! With the level comes the placeholder (`placeholder.rs`), at which etcd and releases without levels
//! stop before they write.

use std::io;
use std::path::Path;

use ferrod_mvcc::backend::Lmdb;
use ferrod_store::ClusterLevel;
use serde::{Deserialize, Serialize};

use crate::state_file::{Contents, StateFile};
use crate::{layout, placeholder};

const FILE: StateFile = StateFile::named(layout::LEVEL);
const FORMER_FILE: StateFile = StateFile::named(layout::SNAP);

#[derive(Serialize, Deserialize)]
struct Recorded {
    level: u32,
}

/// Refuses a member's directory whose level, small files or database are those of a newer version.
/// Only reads.
///
/// # Errors
/// If that is so, or the file cannot be read.
pub fn refuse_newer(member_dir: &Path) -> io::Result<()> {
    StateFile::check_versions(member_dir)?;
    read(FILE, member_dir)?
        .max(read(FORMER_FILE, member_dir)?)
        .check_supported()
        .map_err(io::Error::other)?;
    let backend = layout::backend_dir(member_dir);
    if Lmdb::has_newer_format(&backend) {
        return Err(crate::state_file::newer_version(&backend));
    }
    Ok(())
}

/// Records the level of the cluster, unless it is 1 or already recorded.
///
/// # Errors
/// If the file cannot be written.
pub fn record(member_dir: &Path, level: ClusterLevel) -> io::Result<()> {
    let former = read(FORMER_FILE, member_dir)?;
    let level = level.max(former);
    if level <= ClusterLevel::FIRST {
        return Ok(());
    }
    let version = if level < ClusterLevel::PACKED_ROWS {
        1
    } else {
        2
    };
    let written = match read(FILE, member_dir)? < level {
        true => FILE.write_version(member_dir, version, &Recorded { level: level.0 }),
        false => Ok(()),
    };
    match written.and_then(|()| placeholder::write_placeholder(member_dir)) {
        // The former file serves until there is space.
        Err(error) if error.kind() == io::ErrorKind::StorageFull && former == level => Ok(()),
        written => written,
    }
}

/// Makes etcd stop at a new directory, even at level 1.
///
/// # Errors
/// If the file cannot be written.
pub fn keep_etcd_out(member_dir: &Path) -> io::Result<()> {
    placeholder::write_placeholder(member_dir)
}

fn read(file: StateFile, member_dir: &Path) -> io::Result<ClusterLevel> {
    if !file.path(member_dir).is_file() {
        return Ok(ClusterLevel::FIRST);
    }
    Ok(match file.read(member_dir)? {
        Contents::Valid(Recorded { level }) => ClusterLevel(level),
        Contents::Missing | Contents::Damaged => ClusterLevel::FIRST,
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn only_a_level_that_earlier_releases_lack_has_version_2() {
        let dir = tempfile::tempdir().unwrap();
        for (level, head) in [(4, "ferrod level 1 "), (5, "ferrod level 2 ")] {
            record(dir.path(), ClusterLevel(level)).unwrap();
            assert!(
                fs::read_to_string(FILE.path(dir.path()))
                    .unwrap()
                    .starts_with(head)
            );
            assert_eq!(read(FILE, dir.path()).unwrap(), ClusterLevel(level));
            refuse_newer(dir.path()).unwrap();
        }
    }

    /// covers: P-14
    #[test]
    fn version_1_is_read_under_both_names_and_the_former_file_gives_way() {
        for name in ["snap", "level"] {
            let dir = tempfile::tempdir().unwrap();
            let dir = dir.path();
            fs::write(
                dir.join(name),
                format!("ferrod {name} 1 9d312abb\n{{\"level\":99}}"),
            )
            .unwrap();
            assert!(refuse_newer(dir).is_err());
            record(dir, ClusterLevel(2)).unwrap();
            assert!(placeholder::exists(dir) && refuse_newer(dir).is_err());
        }
    }
}
