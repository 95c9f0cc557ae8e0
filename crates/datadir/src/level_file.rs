//! The file `member/snap`, which holds the level of the cluster once that is above 1.
//!
//! The database has the level, too. But a program must learn that it is too old before it opens
//! anything, so a new format of files may only be used once this file is durable.
//!
//! The name makes two more programs stop before they write: etcd needs a folder there, and releases
//! of ferrod without levels take the directory for etcd's. So the file must not exist while such a
//! release may return.

use std::io;
use std::path::Path;

use ferrod_mvcc::backend::Lmdb;
use ferrod_store::ClusterLevel;
use serde::{Deserialize, Serialize};

use crate::layout;
use crate::state_file::{Contents, StateFile};

const FILE: StateFile = StateFile::named(layout::SNAP);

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
    read(member_dir)?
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
    if read(member_dir)? >= level {
        return Ok(());
    }
    FILE.write(member_dir, &Recorded { level: level.0 })
}

/// Writes the file at level 1, in a new directory that etcd must not use.
///
/// # Errors
/// If the file cannot be written.
pub fn keep_etcd_out(member_dir: &Path) -> io::Result<()> {
    FILE.write(
        member_dir,
        &Recorded {
            level: ClusterLevel::FIRST.0,
        },
    )
}

fn read(member_dir: &Path) -> io::Result<ClusterLevel> {
    if !FILE.path(member_dir).is_file() {
        return Ok(ClusterLevel::FIRST);
    }
    Ok(match FILE.read(member_dir)? {
        Contents::Valid(Recorded { level }) => ClusterLevel(level),
        Contents::Missing | Contents::Damaged => ClusterLevel::FIRST,
    })
}
