//! The file `unconfirmed`, which says that a member may lack data that the others have.
//!
//! It exists from the first start of a member that joins, or from a comparison that has found another one
//! ahead, until a comparison has passed. Such a member may not know that clients need a password.

use std::io;
use std::path::Path;

use crate::StateFile;

const FILE: StateFile = StateFile::named("unconfirmed");

/// Whether the member in this directory is marked.
#[must_use]
pub fn is_marked(member_dir: &Path) -> bool {
    FILE.path(member_dir).exists()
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
