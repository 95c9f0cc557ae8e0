//! Small durable files in a member's directory, with state that the member needs before it opens
//! its log.
//!
//! The first line of the file `NAME` is `ferrod NAME VERSION CRC`, with the CRC-32C of the rest of the
//! file in eight hex digits. A JSON value follows. A file is replaced as a whole, so after a crash
//! it has the old contents or the new ones. An unknown version, or a value of another form with
//! the right checksum, is no damage: a newer version has written the file, so reading it fails.
//!
//! A member must be able to start on a full disk, because only then an administrator can free space
//! by compaction and defragmentation. So replacing a file allocates nothing: beside each file there
//! is a spare one, `NAME.tmp`, which is overwritten and then exchanged with it.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use ferrod_env::DiskFile as _;
use ferrod_env::files::{OwnerOnly as _, exchange, sync_dir};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// More than the length of any first line.
const HEAD_BYTES_MAX: u64 = 256;

/// A small durable file in a member's directory.
#[derive(Debug, Clone, Copy)]
pub struct StateFile {
    name: &'static str,
}

/// The contents of a [`StateFile`].
#[derive(Debug, PartialEq, Eq)]
pub enum Contents<T> {
    /// The file does not exist.
    Missing,
    /// The file exists, but its contents are lost.
    Damaged,
    /// The value that was written.
    Valid(T),
}

impl StateFile {
    /// The file with this name.
    pub const fn named(name: &'static str) -> StateFile {
        StateFile { name }
    }

    /// The path of the file in this directory, whether it exists or not.
    pub fn path(&self, dir: &Path) -> PathBuf {
        dir.join(self.name)
    }

    /// Reads the file.
    ///
    /// # Errors
    /// If the file exists and cannot be read, or a newer version has written it.
    pub fn read<T: DeserializeOwned>(&self, dir: &Path) -> io::Result<Contents<T>> {
        let path = self.path(dir);
        match fs::read(&path) {
            Ok(bytes) if has_newer_version(self.name, &bytes) => Err(newer_version(&path)),
            Ok(bytes) => match self.body(&bytes).map(serde_json::from_slice) {
                Some(Ok(value)) => Ok(Contents::Valid(value)),
                Some(Err(_)) => Err(newer_version(&path)),
                None => Ok(Contents::Damaged),
            },
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Contents::Missing),
            Err(error) => Err(error),
        }
    }

    /// Checks the version of each such file in a directory, whatever its name, so that a member can
    /// stop before it changes any.
    ///
    /// # Errors
    /// If a newer version has written one. Files that cannot be read are left to those who need them.
    pub fn check_versions(dir: &Path) -> io::Result<()> {
        for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
            let (path, mut head) = (entry.path(), Vec::new());
            let read = |file: File| file.take(HEAD_BYTES_MAX).read_to_end(&mut head);
            if path.is_file()
                && File::open(&path).and_then(read).is_ok()
                && has_newer_version(&entry.file_name().to_string_lossy(), &head)
            {
                return Err(newer_version(&path));
            }
        }
        Ok(())
    }

    /// Writes and syncs the file.
    ///
    /// # Errors
    /// If it cannot be written. It then has the earlier contents or these.
    pub fn write<T: Serialize>(&self, dir: &Path, value: &T) -> io::Result<()> {
        self.write_version(dir, *versions_of(self.name).start(), value)
    }

    /// Like [`StateFile::write`], for a file that has several versions.
    pub(crate) fn write_version<T: Serialize>(
        &self,
        dir: &Path,
        version: u32,
        value: &T,
    ) -> io::Result<()> {
        let (path, spare) = (self.path(dir), self.spare_path(dir));
        let bytes = self.encode(version, value)?;
        write_over(&spare, &bytes)?.sync_all()?;
        if !exchange(&spare, &path)? {
            fs::rename(&spare, &path)?;
            // The spare file for the next write. If there is no space for it now, there may be some
            // then.
            let _full = write_over(&spare, &bytes);
        }
        sync_dir(dir)
    }

    /// Removes the file, and syncs its directory.
    ///
    /// # Errors
    /// If the file does not exist or cannot be removed.
    pub fn remove(&self, dir: &Path) -> io::Result<()> {
        fs::remove_file(self.path(dir))?;
        match fs::remove_file(self.spare_path(dir)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        sync_dir(dir)
    }

    pub(crate) fn spare_path(&self, dir: &Path) -> PathBuf {
        dir.join(format!("{}.tmp", self.name))
    }

    fn encode<T: Serialize>(&self, version: u32, value: &T) -> io::Result<Vec<u8>> {
        let body = serde_json::to_vec_pretty(value)?;
        let sum = crc32c::crc32c(&body);
        let mut bytes = format!("ferrod {} {version} {sum:08x}\n", self.name).into_bytes();
        bytes.extend(body);
        Ok(bytes)
    }

    /// The JSON text, if the first line and the checksum are right.
    fn body<'b>(&self, bytes: &'b [u8]) -> Option<&'b [u8]> {
        let magic = |version| format!("ferrod {} {version} ", self.name);
        let rest = versions_of(self.name)
            .find_map(|version| bytes.strip_prefix(magic(version).as_bytes()))?;
        let (sum, rest) = rest.split_at_checked(8)?;
        let body = rest.strip_prefix(b"\n")?;
        let sum = u32::from_str_radix(std::str::from_utf8(sum).ok()?, 16).ok()?;
        (crc32c::crc32c(body) == sum).then_some(body)
    }
}

/// Earlier releases ignore an unknown file with version 1. They must not ignore a verdict, a half
/// forced cluster, another layout, or a level above theirs.
fn versions_of(name: &str) -> RangeInclusive<u32> {
    match name {
        crate::layout::DIFFERS | crate::layout::FORCING | crate::layout::LAYOUT => 2..=2,
        crate::layout::LEVEL => 1..=2,
        _ => 1..=1,
    }
}

/// The checksum does not matter here, because a newer version may compute it in another way.
fn has_newer_version(name: &str, bytes: &[u8]) -> bool {
    let version = || {
        let rest = bytes.strip_prefix(format!("ferrod {name} ").as_bytes())?;
        let word = rest.split(u8::is_ascii_whitespace).next()?;
        std::str::from_utf8(word).ok()?.parse::<u32>().ok()
    };
    version().is_some_and(|version| version > *versions_of(name).end())
}

pub(crate) fn newer_version(path: &Path) -> io::Error {
    let text = format!(
        "a newer version of ferrod wrote {}; if none has run here, it is damaged",
        path.display()
    );
    io::Error::new(io::ErrorKind::InvalidData, text)
}

/// Writes a file. If it exists, its blocks are used again.
fn write_over(path: &Path, bytes: &[u8]) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options
        .create(true)
        .truncate(false)
        .write(true)
        .owner_only();
    let file = options.open(path)?;
    file.write_all_at(bytes, 0)?;
    file.set_len(bytes.len() as u64)?;
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: StateFile = StateFile::named("test");

    fn replace(dir: &Path, value: &str) {
        FILE.write(dir, &value).unwrap();
        let read: Contents<String> = FILE.read(dir).unwrap();
        assert_eq!(read, Contents::Valid(value.to_owned()));
    }

    #[test]
    fn a_value_is_replaced_and_removed() {
        let dir = tempfile::tempdir().unwrap();
        for value in ["a long first value", "short", ""] {
            replace(dir.path(), value);
        }
        FILE.remove(dir.path()).unwrap();
        assert!(fs::read_dir(dir.path()).unwrap().next().is_none());
    }

    /// covers: P-14
    #[test]
    fn a_file_of_a_newer_version_is_not_damaged() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        replace(dir, "a text");
        StateFile::check_versions(dir).unwrap();
        assert!(
            FILE.read::<u64>(dir)
                .unwrap_err()
                .to_string()
                .contains("newer version")
        );
        let text = fs::read_to_string(FILE.path(dir)).unwrap();
        fs::write(FILE.path(dir), text.replace("a text", "a test")).unwrap();
        assert_eq!(FILE.read::<String>(dir).unwrap(), Contents::Damaged);
        fs::write(FILE.path(dir), text.replace("test 1", "test 2")).unwrap();
        assert!(FILE.read::<String>(dir).is_err() && StateFile::check_versions(dir).is_err());
    }

    /// Other systems than Linux cannot exchange the names of two files.
    ///
    /// covers: D-11
    #[cfg(target_os = "linux")]
    #[test]
    fn a_write_uses_the_blocks_of_the_last_but_one() {
        use std::os::unix::fs::MetadataExt as _;
        let dir = tempfile::tempdir().unwrap();
        let files = || {
            let entries = fs::read_dir(dir.path()).unwrap();
            let mut inodes: Vec<u64> = entries
                .map(|entry| entry.unwrap().metadata().unwrap().ino())
                .collect();
            inodes.sort_unstable();
            inodes
        };
        replace(dir.path(), "a long first value");
        let before = files();
        assert_eq!(before.len(), 2);
        for value in ["short", "a value that is longer than the first", ""] {
            replace(dir.path(), value);
            assert_eq!(files(), before);
        }
    }
}
