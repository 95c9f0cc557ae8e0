//! Files and directories as traits.
//!
//! The traits promise what POSIX promises and no more: bytes are durable after a sync of their
//! file, names after a sync of their directory, and nothing is ordered without one. Reads and
//! writes may be short or interrupted; the provided `_all_` and `_exact_` methods continue them.
//! After a failed sync nothing is known about the bytes it covered, so callers stop instead of
//! trying again.

use std::io;
use std::path::Path;
use std::sync::Arc;

/// Whether [`Disk::open`] expects the file to exist.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OpenMode {
    /// The file must exist; writes are refused.
    Read,
    /// The file must exist.
    ReadWrite,
    /// The file must not exist. Its name is durable only after [`Disk::sync_dir`].
    CreateNew,
}

/// A file system. The implementation decides how paths are interpreted; the real one accepts any
/// path.
pub trait Disk: Send + Sync {
    /// Opens a file.
    ///
    /// # Errors
    /// `NotFound` or `AlreadyExists`, depending on the mode, and all errors of the system.
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>>;

    /// Returns the names in a directory, files and directories alike, sorted.
    ///
    /// # Errors
    /// `NotFound` if there is no such directory. A name that is not UTF-8 is `InvalidData`.
    fn list(&self, dir: &Path) -> io::Result<Vec<String>>;

    /// Creates a directory and its missing parents. An existing directory is not changed.
    ///
    /// # Errors
    /// All errors of the system.
    fn create_dir_all(&self, dir: &Path) -> io::Result<()>;

    /// Makes the names in a directory durable: creations, renames and removals up to now.
    ///
    /// # Errors
    /// All errors of the system. It is then unknown which names are durable.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;

    /// Renames a file within its directory and replaces a file that has the new name. Atomic, also
    /// across a power loss, but durable only after [`Disk::sync_dir`].
    ///
    /// # Errors
    /// All errors of the system.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Removes a file's name. Open handles stay usable.
    ///
    /// # Errors
    /// `NotFound`, and all other errors of the system.
    fn unlink(&self, path: &Path) -> io::Result<()>;

    /// The free space of the file system of a directory, if that is known.
    #[doc(hidden)]
    fn available_bytes(&self, _dir: &Path) -> Option<u64> {
        None
    }
}

/// An open file. Positions are explicit, so one handle serves many threads.
pub trait DiskFile: Send + Sync {
    /// Reads at `offset` into `buf`; returns how many bytes, 0 at the end of the file.
    ///
    /// # Errors
    /// `Interrupted`, which means to try again, and all other errors of the system.
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize>;

    /// Writes a prefix of `buf` at `offset`; returns how many bytes.
    ///
    /// # Errors
    /// `Interrupted`, which means to try again, and all other errors of the system.
    fn write_at(&self, buf: &[u8], offset: u64) -> io::Result<usize>;

    /// Returns the length of the file.
    ///
    /// # Errors
    /// All errors of the system.
    fn len(&self) -> io::Result<u64>;

    /// Reserves space for `len` bytes, if the system can tell immediately whether there is enough.
    /// The length and the content of the file stay the same.
    ///
    /// # Errors
    /// An error for which [`is_out_of_space`] holds if there is none.
    fn reserve(&self, len: u64) -> io::Result<()> {
        let _ = len;
        Ok(())
    }

    /// Makes the file `len` bytes long if it is shorter, with zeros that are really written.
    ///
    /// This writes zeros, because blocks that are only reserved would make each later sync write
    /// metadata, too. It does not sync, and does not change existing bytes.
    ///
    /// # Errors
    /// An error for which [`is_out_of_space`] holds if the zeros do not fit; the file may then be
    /// longer than before.
    fn allocate(&self, len: u64) -> io::Result<()>;

    /// Makes bytes durable, and the length if it is needed to read them back.
    ///
    /// # Errors
    /// All errors of the system. It is then unknown which bytes are durable.
    fn sync_data(&self) -> io::Result<()>;

    /// Makes bytes and all metadata durable.
    ///
    /// # Errors
    /// All errors of the system. It is then unknown which bytes are durable.
    fn sync_all(&self) -> io::Result<()>;

    /// Drops cached pages that the system considers clean, so that the next read comes from the
    /// device. After a failed sync, Linux considers pages clean although they were never written.
    ///
    /// # Errors
    /// All errors of the system. Returns `Ok` on systems without such a call.
    fn drop_cache(&self) -> io::Result<()>;

    /// Returns whether the file has no bytes.
    ///
    /// # Errors
    /// As [`DiskFile::len`].
    fn is_empty(&self) -> io::Result<bool> {
        Ok(self.len()? == 0)
    }

    /// Fills `buf` from `offset` on, continuing short and interrupted reads; returns how many
    /// bytes there were before the file ended.
    ///
    /// # Errors
    /// As [`DiskFile::read_at`] without `Interrupted`.
    fn read_full_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        let mut done = 0;
        while done < buf.len() {
            match self.read_at(&mut buf[done..], offset + done as u64) {
                Ok(0) => break,
                Ok(count) => done += count,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(done)
    }

    /// Fills all of `buf` from `offset` on.
    ///
    /// # Errors
    /// As [`DiskFile::read_full_at`]; `UnexpectedEof` if the file ends before.
    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        if self.read_full_at(buf, offset)? < buf.len() {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(())
    }

    /// Writes all of `buf` at `offset`, continuing short and interrupted writes.
    ///
    /// # Errors
    /// As [`DiskFile::write_at`] without `Interrupted`; `WriteZero` if the system takes nothing.
    fn write_all_at(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        let mut done = 0;
        while done < buf.len() {
            match self.write_at(&buf[done..], offset + done as u64) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(count) => done += count,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

/// Whether an error says that there is no room: the device is full, or a quota is used up.
///
/// Callers refuse new work on it and go on, where any other error stops them.
pub fn is_out_of_space(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
    )
}
