//! The note that a restore from a continuous backup leaves for the member, and for a standby's next
//! start.

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::error::Error;
use crate::layout;
use crate::state_file::{Contents, StateFile};

const FILE: StateFile = StateFile::named(layout::RESTORED_FROM);

/// Where the data of a member are from.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RestoredFrom {
    /// The folder and the moment of the backup.
    pub position: String,
    /// The folders that a standby has followed, as numbers and nonces. Otherwise empty.
    pub followed: Vec<(u32, u32)>,
}

impl RestoredFrom {
    /// `None` if there is no such note, or it cannot be read.
    #[must_use]
    pub fn read(member_dir: &Path) -> Option<RestoredFrom> {
        match FILE.read(member_dir) {
            Ok(Contents::Valid(note)) => Some(note),
            _ => None,
        }
    }

    /// The note of a standby whose directory no member has ever started with.
    #[must_use]
    pub fn of_unused_standby(member_dir: &Path) -> Option<RestoredFrom> {
        let is_unused = matches!(member_dir.join(layout::BOOTS).try_exists(), Ok(false));
        RestoredFrom::read(member_dir).filter(|note| is_unused && !note.followed.is_empty())
    }

    /// Writes the note.
    ///
    /// # Errors
    /// [`Error::File`].
    pub fn write(&self, member_dir: &Path) -> Result<(), Error> {
        (FILE.write(member_dir, self))
            .map_err(|error| Error::file("write", &FILE.path(member_dir), error))
    }
}
