//! Notices that a path no longer leads to the file or directory that it led to.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use super::access;

/// A path, and the file or directory that it led to at first. That is kept open, so no other one can
/// get its number. On Windows nothing is checked, because what is in use cannot be moved there.
#[derive(Debug)]
pub struct Anchor {
    path: PathBuf,
    file: Option<File>,
}

/// Whether two paths are known to lead to one file.
#[doc(hidden)]
#[must_use]
pub fn is_same_file(one: &Path, other: &Path) -> bool {
    access::MOVES_OPEN_FILES
        && matches!((one.metadata(), other.metadata()), (Ok(one), Ok(other)) if access::is_same(&one, &other))
}

impl Anchor {
    /// Remembers what the path leads to.
    ///
    /// # Errors
    /// If it cannot be opened.
    pub fn new(path: &Path) -> io::Result<Anchor> {
        let file = access::MOVES_OPEN_FILES.then(|| File::open(path));
        Ok(Anchor {
            path: path.to_owned(),
            file: file.transpose()?,
        })
    }

    /// The path.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Whether the path certainly leads elsewhere now, or nowhere.
    #[must_use]
    pub fn is_displaced(&self) -> bool {
        use io::ErrorKind::{NotADirectory, NotFound};
        let Some(file) = &self.file else { return false };
        match (file.metadata(), self.path.metadata()) {
            (Ok(held), Ok(found)) => !access::is_same(&held, &found),
            (_, Err(error)) => matches!(error.kind(), NotFound | NotADirectory),
            (Err(_), Ok(_)) => false,
        }
    }

    /// Whether what the path led to has no name any more.
    #[must_use]
    pub fn is_deleted(&self) -> bool {
        let held = self.file.as_ref().and_then(|file| file.metadata().ok());
        held.is_some_and(|held| access::is_unlinked(&held)) && self.is_displaced()
    }

    /// Call this before anything is changed through the path.
    ///
    /// # Errors
    /// If it [is displaced](Anchor::is_displaced).
    pub fn check(&self) -> io::Result<()> {
        if !self.is_displaced() {
            return Ok(());
        }
        let path = self.path.display();
        Err(io::Error::other(format!(
            "{path} was moved, replaced or deleted while it was in use"
        )))
    }
}
