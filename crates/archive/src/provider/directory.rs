//! Writes the files of a `file://` URL, which only their owner may read. `object_store` reads and
//! removes them, but would create them with the mode that the umask leaves.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, ErrorKind, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use ferrod_env::files::{OwnerOnly as _, keep_owner, sync_dir};
use parking_lot::Mutex;

/// A file that appears with [`StagedFile::commit`]. Dropping it before removes it.
pub(crate) struct StagedFile {
    /// `None` once it is committed or discarded.
    file: Mutex<Option<File>>,
    /// The path with `#` and a number, which `object_store` leaves out of lists.
    staged: PathBuf,
    path: PathBuf,
}

impl StagedFile {
    /// What root adds to the folders of a member, such as with `backup retire`, belongs to that member.
    /// The owner of `dir` gets nothing, because that may be somebody else.
    pub(super) fn create(dir: &Path, name: &str) -> io::Result<StagedFile> {
        let path = dir.join(name);
        let first_missing = parent(&path)
            .ancestors()
            .take_while(|it| !it.is_dir())
            .last();
        create_folder(parent(&path))?;
        let file = StagedFile::open(path.clone())?;
        let added = first_missing.unwrap_or(file.staged.as_path());
        if !dir.starts_with(parent(added)) {
            // Some mounts give all files one owner, and refuse this.
            let _refused = keep_owner(parent(added), added);
        }
        Ok(file)
    }

    fn open(path: PathBuf) -> io::Result<StagedFile> {
        let mut number = 1_u64;
        loop {
            let mut staged = path.clone().into_os_string();
            staged.push(format!("#{number}"));
            match OpenOptions::new()
                .write(true)
                .create_new(true)
                .owner_only()
                .open(&staged)
            {
                Err(error) if error.kind() == ErrorKind::AlreadyExists => number += 1,
                file => {
                    return Ok(StagedFile {
                        file: Mutex::new(Some(file?)),
                        staged: staged.into(),
                        path,
                    });
                }
            }
        }
    }

    pub(super) fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let mut file = self.file.lock();
        let file = file.as_mut().ok_or(ErrorKind::NotFound)?;
        file.seek(SeekFrom::Start(offset))?;
        file.write_all(bytes)
    }

    pub(super) fn commit(&self) -> io::Result<()> {
        let file = self.file.lock().take().ok_or(ErrorKind::NotFound)?;
        let synced = file.sync_all();
        // Some mounts of object storage rename only a closed file.
        drop(file);
        if let Err(error) = synced.and_then(|()| fs::rename(&self.staged, &self.path)) {
            let _left = fs::remove_file(&self.staged);
            return Err(error);
        }
        sync_dir(parent(&self.path))
    }

    pub(super) fn discard(&self) -> io::Result<()> {
        let was_open = self.file.lock().take().is_some();
        match was_open {
            true => fs::remove_file(&self.staged),
            false => Ok(()),
        }
    }
}

impl Drop for StagedFile {
    fn drop(&mut self) {
        let _left = self.discard();
    }
}

/// Creates a folder and those above it, durably.
pub(super) fn create_folder(folder: &Path) -> io::Result<()> {
    let missing = folder.ancestors().take_while(|path| !path.is_dir()).count();
    DirBuilder::new()
        .recursive(true)
        .owner_only()
        .create(folder)?;
    folder
        .ancestors()
        .skip(1)
        .take(missing)
        .try_for_each(sync_dir)
}

fn parent(path: &Path) -> &Path {
    path.parent().expect("a file is below the URL")
}
