//! Without the calls of Linux, nothing is reserved, forgotten or exchanged.

use std::fs::File;
use std::io;
use std::path::Path;

pub(super) fn reserve(_: &File, _offset: u64, _bytes: u64) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

pub(super) fn drop_cache(_: &File) -> io::Result<()> {
    Ok(())
}

pub(super) fn drop_cached_range(_: &File, _offset: u64, _bytes: u64) -> io::Result<()> {
    Ok(())
}

pub(super) fn exchange(_one: &Path, _other: &Path) -> io::Result<bool> {
    Ok(false)
}

pub(super) fn file_system_type(dir: &Path) -> io::Result<Option<u32>> {
    dir.metadata().map(|_| None)
}
