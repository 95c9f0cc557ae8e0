//! The operating system's files.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::files::{self, OwnerOnly as _};
use crate::{Disk, DiskFile, OpenMode};

/// Number of zeros that are written at once.
const ZEROS_BYTES: usize = 128 << 10;

/// The operating system's file system. Files are created readable for their owner only.
#[derive(Debug, Clone, Copy, Default)]
pub struct RealDisk;

impl Disk for RealDisk {
    fn available_bytes(&self, dir: &Path) -> Option<u64> {
        fs4::available_space(dir).ok()
    }

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let file = OpenOptions::new()
            .read(true)
            .write(mode != OpenMode::Read)
            .create_new(mode == OpenMode::CreateNew)
            .owner_only()
            .open(path)?;
        Ok(Arc::new(file))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        let mut names = fs::read_dir(dir)?
            .map(|entry| {
                let name = entry?.file_name();
                name.into_string()
                    .map_err(|name| io::Error::new(io::ErrorKind::InvalidData, format!("{name:?}")))
            })
            .collect::<io::Result<Vec<_>>>()?;
        names.sort_unstable();
        Ok(names)
    }

    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        fs::create_dir_all(dir)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        files::sync_dir(dir)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn unlink(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }
}

impl DiskFile for File {
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        files::read_at(self, buf, offset)
    }

    fn write_at(&self, buf: &[u8], offset: u64) -> io::Result<usize> {
        files::write_at(self, buf, offset)
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.metadata()?.len())
    }

    fn reserve(&self, len: u64) -> io::Result<()> {
        match self.len()? {
            offset if offset < len => reserve(self, offset, len),
            _ => Ok(()),
        }
    }

    fn allocate(&self, len: u64) -> io::Result<()> {
        let mut offset = self.len()?;
        if offset >= len {
            return Ok(());
        }
        reserve(self, offset, len)?;
        let zeros = vec![0; ZEROS_BYTES.min((len - offset) as usize)];
        while offset < len {
            let count = zeros.len().min((len - offset) as usize);
            self.write_all_at(&zeros[..count], offset)?;
            offset += count as u64;
        }
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        File::sync_data(self)
    }

    fn sync_all(&self) -> io::Result<()> {
        File::sync_all(self)
    }

    fn drop_cache(&self) -> io::Result<()> {
        files::drop_cache(self)
    }
}

/// Reserves all blocks before the first zero is written, so that a full disk is noticed immediately
/// and the blocks are contiguous. The length of the file must not change before the zeros are
/// written, because after a crash the file would look complete.
fn reserve(file: &File, low: u64, high: u64) -> io::Result<()> {
    match files::reserve(file, low, high - low) {
        // Not every system supports this, and it is not necessary.
        Err(error) if error.kind() == io::ErrorKind::Unsupported => Ok(()),
        reserved => reserved,
    }
}
