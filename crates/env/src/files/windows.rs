//! Access to files on Windows.

use std::fs::{DirBuilder, File, Metadata, OpenOptions};
use std::io;
use std::os::windows::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::Path;

/// Errors of a broken disk: `ERROR_CRC`, `ERROR_SECTOR_NOT_FOUND`, `ERROR_READ_FAULT` and
/// `ERROR_IO_DEVICE`.
pub(super) const UNREADABLE: [i32; 4] = [23, 27, 30, 1117];

/// Whether a directory can be moved or deleted while files in it are open.
pub(super) const MOVES_OPEN_FILES: bool = false;

pub(super) fn is_same(_one: &Metadata, _other: &Metadata) -> bool {
    true
}

pub(super) fn is_unlinked(_file: &Metadata) -> bool {
    false
}

pub(crate) fn read_at(file: &File, buf: &mut [u8], offset: u64) -> io::Result<usize> {
    file.seek_read(buf, offset)
}

/// Reads into the free capacity of `buf`, which must not be 0.
pub(super) fn read_more_at(file: &File, buf: &mut Vec<u8>, offset: u64) -> io::Result<usize> {
    let before = buf.len();
    buf.resize(buf.capacity(), 0);
    let read = file.seek_read(&mut buf[before..], offset);
    buf.truncate(before + *read.as_ref().unwrap_or(&0));
    read
}

pub(crate) fn write_at(file: &File, buf: &[u8], offset: u64) -> io::Result<usize> {
    file.seek_write(buf, offset)
}

pub(super) fn owner_only_file(options: &mut OpenOptions) -> &mut OpenOptions {
    options
}

pub(super) fn owner_only_dir(builder: &mut DirBuilder) -> &mut DirBuilder {
    builder
}

pub(super) fn permissions(_: &Metadata) -> Option<u32> {
    None
}

pub(super) fn keep_owner(_model: &Path, _path: &Path) -> io::Result<()> {
    Ok(())
}

pub(super) fn open_dir(dir: &Path) -> io::Result<File> {
    /// Windows opens a directory only with this flag.
    const FILE_FLAG_BACKUP_SEMANTICS: u32 = 0x0200_0000;
    OpenOptions::new()
        .read(true)
        .custom_flags(FILE_FLAG_BACKUP_SEMANTICS)
        .open(dir)
}

pub(super) fn sync_dir(dir: &Path) -> io::Result<()> {
    dir.metadata().map(drop)
}
