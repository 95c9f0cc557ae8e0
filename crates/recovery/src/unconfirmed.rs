//! The file `unconfirmed`, which says that a member may lack data that the others have.
//!
//! It exists from the first start of a member that joins, or from a comparison that has found another one
//! ahead, until a comparison has passed. Such a member may not know that clients need a password.
//! The file lists the ids of the members that are ahead, or has `null`.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use ferrod_datadir::layout;
use ferrod_datadir::{Contents, StateFile};

const FILE: StateFile = StateFile::named(layout::UNCONFIRMED);

/// The path of the file, whether it exists or not.
#[must_use]
pub fn path(member_dir: &Path) -> PathBuf {
    FILE.path(member_dir)
}

/// Whether the member in this directory is marked.
#[must_use]
pub fn is_marked(member_dir: &Path) -> bool {
    path(member_dir).exists()
}

/// The ids of the members that may have data which this one lacks.
///
/// # Errors
/// Those of the file system.
pub fn ahead(member_dir: &Path) -> io::Result<BTreeSet<u64>> {
    Ok(match FILE.read(member_dir)? {
        Contents::Valid(Some(ahead)) => ahead,
        Contents::Valid(None) | Contents::Missing | Contents::Damaged => BTreeSet::new(),
    })
}

/// Marks the member, and records which members are [`ahead`].
///
/// # Errors
/// Those of the file system.
pub fn mark_behind(member_dir: &Path, ahead: &BTreeSet<u64>) -> io::Result<()> {
    FILE.write(member_dir, ahead)
}

/// Marks the member, unless it is marked.
///
/// # Errors
/// Those of the file system.
pub fn mark(member_dir: &Path) -> io::Result<()> {
    match is_marked(member_dir) {
        true => Ok(()),
        false => FILE.write(member_dir, &()),
    }
}

/// Removes the mark, if there is one.
///
/// # Errors
/// Those of the file system.
pub fn clear(member_dir: &Path) -> io::Result<()> {
    match is_marked(member_dir) {
        true => FILE.remove(member_dir),
        false => Ok(()),
    }
}
