//! The marker of a member whose state is wrong although its log is right.
//!
//! It exists from the moment this is found until the member has the state of another one, so the
//! member never starts with its own again.

use std::io;
use std::path::{Path, PathBuf};

use ferrod_datadir::layout;
use serde::{Deserialize, Serialize};

use ferrod_datadir::{Contents, StateFile};

const FILE: StateFile = StateFile::named(layout::REPLACING);

/// The marker of a member that must replace its database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplacementMarker {
    /// The difference, for the administrator.
    pub reason: String,
    /// The members with the right state: id and peer URL, for each of their URLs.
    pub sources: Vec<(u64, String)>,
    /// The number in the name of the directory that keeps the old database, once it is chosen.
    pub number: Option<u32>,
    /// Whether the old database is in that directory.
    pub aside: bool,
}

impl ReplacementMarker {
    /// Reads the marker in a member's directory.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn read(dir: &Path) -> io::Result<Contents<ReplacementMarker>> {
        FILE.read(dir)
    }

    /// Stores the marker, in place of an earlier one.
    ///
    /// # Errors
    /// If the file cannot be written. It then contains the earlier marker or this one.
    pub fn write(&self, dir: &Path) -> io::Result<()> {
        FILE.write(dir, self)
    }

    /// Removes the marker.
    ///
    /// # Errors
    /// If the file cannot be removed.
    pub fn remove(dir: &Path) -> io::Result<()> {
        FILE.remove(dir)
    }

    /// The path of the marker in this directory, whether it exists or not.
    pub fn path(dir: &Path) -> PathBuf {
        FILE.path(dir)
    }
}
