//! The side files of a generation, in its folder `side`.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ferrod_env::files::{Anchor, OwnerOnly as _, drop_cache, sync_dir};

use super::file_system::check_room;
use super::generation::Generation;
use crate::backend::{Fill, SideFiles};

const FOLDER: &str = "side";
const TEMPORARY: &str = "new.tmp";
/// Bytes that are synced at a time, because the log's syncs wait for them at the disk.
const SYNC_BYTES: usize = 2 << 20;

#[derive(Debug)]
pub(super) struct SideFolder {
    path: PathBuf,
    generation: Arc<Anchor>,
}

impl SideFolder {
    pub(super) fn of(generation: &Generation) -> Self {
        Self {
            path: generation.path().join(FOLDER),
            generation: generation.anchor().clone(),
        }
    }

    fn write_temporary(&self, fill: &mut Fill<'_>) -> io::Result<()> {
        if !self.path.is_dir() {
            DirBuilder::new().owner_only().create(&self.path)?;
        }
        let mut open = OpenOptions::new();
        open.create(true).truncate(true).write(true).owner_only();
        let mut file = PacedFile {
            file: open.open(self.path.join(TEMPORARY))?,
            folder: &self.path,
            unsynced: 0,
        };
        fill(&mut file)?;
        file.flush()
    }
}

impl SideFiles for SideFolder {
    fn list(&self) -> io::Result<Vec<(String, u64)>> {
        let entries = match fs::read_dir(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?,
        };
        let describe = |entry: io::Result<fs::DirEntry>| {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            Ok((name, entry.metadata()?.len()))
        };
        entries.map(describe).collect()
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn io::Read>> {
        Ok(Box::new(File::open(self.path.join(name))?))
    }

    fn write(&self, name: &str, fill: &mut Fill<'_>) -> io::Result<()> {
        self.generation.check()?;
        let temporary = self.path.join(TEMPORARY);
        if let Err(error) = self.write_temporary(fill) {
            // Otherwise the next write replaces it.
            let _ = fs::remove_file(temporary);
            return Err(error);
        }
        fs::rename(temporary, self.path.join(name))?;
        sync_dir(&self.path)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.generation.check()?;
        fs::remove_file(self.path.join(name))
    }
}

/// A file that takes neither the page cache nor the last space of the disk.
struct PacedFile<'f> {
    file: File,
    folder: &'f Path,
    unsynced: usize,
}

impl Write for PacedFile<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.unsynced >= SYNC_BYTES {
            self.flush()?;
        }
        if self.unsynced == 0 {
            let room = check_room("write side file", self.folder, SYNC_BYTES as u64);
            room.map_err(|_| io::ErrorKind::StorageFull)?;
        }
        let written = self.file.write(bytes)?;
        self.unsynced += written;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.unsynced = 0;
        self.file.sync_data()?;
        drop_cache(&self.file)
    }
}
