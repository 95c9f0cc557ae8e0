//! Access to files on Linux and macOS.

use std::fs::{DirBuilder, File, Metadata, OpenOptions};
use std::io;
use std::os::unix::fs::{
    DirBuilderExt as _, FileExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _,
    lchown,
};
use std::path::Path;

use rustix::buffer::spare_capacity;

/// Errors of a broken disk.
pub(super) const UNREADABLE: [i32; 1] = [rustix::io::Errno::IO.raw_os_error()];

/// Whether a directory can be moved or deleted while files in it are open.
pub(super) const MOVES_OPEN_FILES: bool = true;

pub(super) fn is_same(one: &Metadata, other: &Metadata) -> bool {
    (one.dev(), one.ino()) == (other.dev(), other.ino())
}

pub(super) fn is_unlinked(file: &Metadata) -> bool {
    file.nlink() == 0
}

pub(crate) fn read_at(file: &File, buf: &mut [u8], offset: u64) -> io::Result<usize> {
    file.read_at(buf, offset)
}

/// Reads into the free capacity of `buf`, which must not be 0.
pub(super) fn read_more_at(file: &File, buf: &mut Vec<u8>, offset: u64) -> io::Result<usize> {
    Ok(rustix::io::pread(file, spare_capacity(buf), offset)?)
}

pub(crate) fn write_at(file: &File, buf: &[u8], offset: u64) -> io::Result<usize> {
    file.write_at(buf, offset)
}

pub(super) fn owner_only_file(options: &mut OpenOptions) -> &mut OpenOptions {
    options.mode(0o600)
}

pub(super) fn owner_only_dir(builder: &mut DirBuilder) -> &mut DirBuilder {
    builder.mode(0o700)
}

pub(super) fn permissions(metadata: &Metadata) -> Option<u32> {
    Some(metadata.permissions().mode() & 0o777)
}

pub(super) fn keep_owner(model: &Path, path: &Path) -> io::Result<()> {
    if !rustix::process::geteuid().is_root() {
        return Ok(());
    }
    let model = model.metadata()?;
    give(path, (model.uid(), model.gid()))
}

fn give(path: &Path, owner: (u32, u32)) -> io::Result<()> {
    let give_all = || {
        let present = path.symlink_metadata()?;
        // The directory comes last: its new owner could replace what is in it.
        if present.is_dir() {
            for entry in path.read_dir()? {
                give(&entry?.path(), owner)?;
            }
        }
        match (present.uid(), present.gid()) == owner {
            true => Ok(()),
            false => lchown(path, Some(owner.0), Some(owner.1)),
        }
    };
    match give_all() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        given => given,
    }
}

pub(super) fn open_dir(dir: &Path) -> io::Result<File> {
    File::open(dir)
}

pub(super) fn sync_dir(dir: &Path) -> io::Result<()> {
    open_dir(dir)?.sync_all()
}
