//! The file `member/snap`, which holds the level of the cluster once that is above 1.
//!
//! The database has the level, too. But a program must learn that it is too old before it opens
//! anything, so a new format of files may only be used once this file is durable.
//!
//! The name makes two more programs stop before they write: etcd needs a folder there, and releases
//! of ferrod without levels take the directory for etcd's. So the file must not exist at level 1.

use std::io;
use std::path::Path;

use ferrod_recovery::{Contents, StateFile};
use ferrod_store::Level;
use serde::{Deserialize, Serialize};

use super::foreign;
use crate::error::Error;

const FILE: StateFile = StateFile::named("snap");

#[derive(Serialize, Deserialize)]
struct Recorded {
    level: u32,
}

/// Refuses a directory whose level or whose small files are those of a newer version. Only reads.
///
/// # Errors
/// If that is so, or the file cannot be read.
pub(in crate::member) fn refuse_newer(member_dir: &Path) -> Result<(), Error> {
    let doing = || format!("open {}", member_dir.display());
    let level = StateFile::check_versions(member_dir).and_then(|()| read(member_dir));
    let level = level.map_err(|source| Error::system(doing(), source))?;
    level
        .check_supported()
        .map_err(|source| Error::system(doing(), source))
}

/// Records the level of the cluster, in a directory whose data were opened.
///
/// # Errors
/// If the file cannot be written.
pub(in crate::member) fn record(member_dir: &Path, level: Level) -> io::Result<()> {
    foreign::clear_snap_folder(member_dir)?;
    if read(member_dir)? >= level {
        return Ok(());
    }
    FILE.write(member_dir, &Recorded { level: level.0 })
}

fn read(member_dir: &Path) -> io::Result<Level> {
    if !FILE.path(member_dir).is_file() {
        return Ok(Level::FIRST);
    }
    Ok(match FILE.read(member_dir)? {
        Contents::Valid(Recorded { level }) => Level(level),
        Contents::Missing | Contents::Damaged => Level::FIRST,
    })
}
