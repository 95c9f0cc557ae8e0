//! Blocks, cached pages and names on Linux.

use std::fs::File;
use std::io;
use std::num::NonZero;
use std::path::Path;

use rustix::fs::{
    Advice, CWD, FallocateFlags, RenameFlags, fadvise, fallocate, renameat_with, statfs,
};
use rustix::io::Errno;

pub(super) fn reserve(file: &File, offset: u64, bytes: u64) -> io::Result<()> {
    match fallocate(file, FallocateFlags::KEEP_SIZE, offset, bytes) {
        Err(Errno::OPNOTSUPP | Errno::NOSYS) => Err(io::ErrorKind::Unsupported.into()),
        reserved => Ok(reserved?),
    }
}

pub(super) fn drop_cache(file: &File) -> io::Result<()> {
    Ok(fadvise(file, 0, None, Advice::DontNeed)?)
}

pub(super) fn drop_cached_range(file: &File, offset: u64, bytes: u64) -> io::Result<()> {
    Ok(fadvise(
        file,
        offset,
        NonZero::new(bytes),
        Advice::DontNeed,
    )?)
}

pub(super) fn exchange(one: &Path, other: &Path) -> io::Result<bool> {
    match renameat_with(CWD, one, CWD, other, RenameFlags::EXCHANGE) {
        Ok(()) => Ok(true),
        Err(Errno::NOENT | Errno::INVAL | Errno::NOSYS | Errno::OPNOTSUPP) => Ok(false),
        Err(errno) => Err(errno.into()),
    }
}

/// All numbers have 32 bits, in a field whose width and sign depend on the machine.
pub(super) fn file_system_type(dir: &Path) -> io::Result<Option<u32>> {
    Ok(Some(statfs(dir)?.f_type as u32))
}
