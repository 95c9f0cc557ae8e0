//! File operations that differ between operating systems.
//!
//! Everything here works on all systems. Features that only Linux has are replaced or left out on
//! other systems, as each item says.

#[cfg_attr(unix, path = "files/unix.rs")]
#[cfg_attr(windows, path = "files/windows.rs")]
mod access;
mod anchor;
#[cfg_attr(target_os = "linux", path = "files/linux.rs")]
#[cfg_attr(not(target_os = "linux"), path = "files/plain.rs")]
mod blocks;
mod drop_behind;

use std::fs::{DirBuilder, File, OpenOptions};
use std::io;
use std::path::Path;

pub(crate) use access::{read_at, write_at};
#[doc(hidden)]
pub use anchor::{Anchor, is_same_file};
pub use drop_behind::DropBehind;

/// Options with which new files or directories can be used by their owner only.
///
/// On Windows they get the permissions of the directory around them.
pub trait OwnerOnly {
    /// Sets this option.
    fn owner_only(&mut self) -> &mut Self;
}

impl OwnerOnly for OpenOptions {
    fn owner_only(&mut self) -> &mut Self {
        access::owner_only_file(self)
    }
}

impl OwnerOnly for DirBuilder {
    fn owner_only(&mut self) -> &mut Self {
        access::owner_only_dir(self)
    }
}

/// Returns the permissions of a file or directory as in `chmod`, or `None` on Windows, which has no
/// such number.
///
/// # Errors
/// If it does not exist, or cannot be examined.
pub fn permissions(path: &Path) -> io::Result<Option<u32>> {
    Ok(access::permissions(&path.metadata()?))
}

/// Gives a file, or a directory with everything in it, to the owner and group of `model`. So a
/// service can use the files that root has made for it. Symbolic links in `path` are not followed.
///
/// Does nothing for other users than root, who cannot give files away, and on Windows.
///
/// # Errors
/// Those of the system, except for files that have disappeared.
pub fn keep_owner(model: &Path, path: &Path) -> io::Result<()> {
    access::keep_owner(model, path)
}

/// Syncs a directory, so that created, renamed and removed files stay so after a crash.
///
/// On Windows this only checks that the directory exists. The file system there has a journal for
/// names, and no call that waits for it.
///
/// # Errors
/// If the directory cannot be opened or synced.
pub fn sync_dir(dir: &Path) -> io::Result<()> {
    access::sync_dir(dir)
}

/// Opens a directory, to lock it.
///
/// # Errors
/// If the directory cannot be opened.
pub fn open_dir(dir: &Path) -> io::Result<File> {
    access::open_dir(dir)
}

/// Reads `len` bytes at `offset` into new memory. On Unix that is not filled with zeros before, which
/// takes as long as reading from the system's page cache.
///
/// # Errors
/// `UnexpectedEof` if the file ends before; all other errors of the system.
pub fn read_vec_at(file: &File, len: usize, offset: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(len);
    while bytes.len() < len {
        let next = offset + bytes.len() as u64;
        match access::read_more_at(file, &mut bytes, next) {
            Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(_) => {}
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    // There may be more capacity than was asked for.
    bytes.truncate(len);
    Ok(bytes)
}

/// Whether an error says that the disk cannot read or write a place.
#[must_use]
pub fn is_unreadable(error: &io::Error) -> bool {
    error
        .raw_os_error()
        .is_some_and(|code| access::UNREADABLE.contains(&code))
}

/// Reserves disk blocks for `bytes` bytes from `offset` on, without changing the length of the
/// file. So a full disk is noticed immediately, and the blocks are contiguous.
///
/// # Errors
/// An error for which [`is_out_of_space`](crate::is_out_of_space) holds if there is no room.
/// `Unsupported` if the file system cannot do this, and on all systems but Linux.
pub fn reserve(file: &File, offset: u64, bytes: u64) -> io::Result<()> {
    blocks::reserve(file, offset, bytes)
}

/// Drops the synced parts of a file from the system's page cache, so that the next read comes from
/// the disk. Does nothing on systems other than Linux.
///
/// # Errors
/// Those of the system.
pub fn drop_cache(file: &File) -> io::Result<()> {
    blocks::drop_cache(file)
}

/// Exchanges the names of two files or directories atomically. Returns false, and does nothing, if
/// one does not exist, if the file system cannot do this, and on all systems but Linux.
///
/// # Errors
/// Those of the system.
pub fn exchange(one: &Path, other: &Path) -> io::Result<bool> {
    blocks::exchange(one, other)
}

/// The type of the file system of a directory, as a number of `statfs(2)`; `None` on other systems
/// than Linux.
///
/// # Errors
/// If the directory does not exist, or cannot be examined.
pub fn file_system_type(dir: &Path) -> io::Result<Option<u32>> {
    blocks::file_system_type(dir)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::io::ErrorKind;

    use super::*;

    #[test]
    fn a_missing_file_is_an_error_everywhere() {
        let dir = tempfile::tempdir().unwrap();
        let missing = dir.path().join("missing");
        let errors = [
            sync_dir(&missing).unwrap_err(),
            permissions(&missing).unwrap_err(),
            file_system_type(&missing).unwrap_err(),
        ];
        for error in errors {
            assert_eq!(error.kind(), ErrorKind::NotFound);
            assert!(!is_unreadable(&error));
        }
    }

    #[test]
    fn a_part_of_a_file_is_read_whole_or_not_at_all() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        fs::write(&path, "0123456789").unwrap();
        let file = File::open(&path).unwrap();
        assert_eq!(read_vec_at(&file, 4, 3).unwrap(), b"3456");
        assert_eq!(read_vec_at(&file, 0, 10).unwrap(), b"");
        let error = read_vec_at(&file, 4, 7).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::UnexpectedEof);
    }

    #[test]
    fn names_are_exchanged_or_nothing_happens() {
        let dir = tempfile::tempdir().unwrap();
        let (one, other) = (dir.path().join("one"), dir.path().join("other"));
        fs::write(&one, "1").unwrap();
        assert!(!exchange(&one, &other).unwrap());
        fs::write(&other, "2").unwrap();
        let expected = match exchange(&one, &other).unwrap() {
            true => "2",
            false => "1",
        };
        assert_eq!(fs::read_to_string(&one).unwrap(), expected);
    }

    #[cfg(unix)]
    #[test]
    fn new_files_get_an_owner_but_the_targets_of_links_do_not() {
        use std::os::unix::fs::{MetadataExt as _, chown, symlink};
        let dir = tempfile::tempdir().unwrap();
        let [old, new, other] = ["old", "new", "other"].map(|name| dir.path().join(name));
        fs::create_dir(&old).unwrap();
        fs::create_dir(&other).unwrap();
        fs::create_dir_all(new.join("wal")).unwrap();
        fs::write(new.join("wal/segment"), "").unwrap();
        symlink(&other, new.join("link")).unwrap();
        // For other users than root, all files have the same owner.
        let _refused = chown(&old, Some(1234), Some(1235));
        keep_owner(&old, &new).unwrap();
        let owner = |path: &Path| {
            let metadata = path.metadata().unwrap();
            (metadata.uid(), metadata.gid())
        };
        for path in [&new, &new.join("wal"), &new.join("wal/segment")] {
            assert_eq!(owner(path), owner(&old), "{}", path.display());
        }
        assert_eq!(owner(&other), owner(dir.path()));
    }

    #[test]
    fn reserving_keeps_the_length() {
        let dir = tempfile::tempdir().unwrap();
        let mut options = OpenOptions::new();
        options.create_new(true).write(true).owner_only();
        let file = options.open(dir.path().join("file")).unwrap();
        if let Err(error) = reserve(&file, 0, 1 << 20) {
            assert_eq!(error.kind(), ErrorKind::Unsupported);
        }
        assert_eq!(file.metadata().unwrap().len(), 0);
        drop_cache(&file).unwrap();
        sync_dir(dir.path()).unwrap();
        let mode = permissions(&dir.path().join("file")).unwrap();
        assert!(mode.is_none_or(|mode| mode == 0o600), "{mode:?}");
    }
}
