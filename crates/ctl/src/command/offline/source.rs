//! The argument of `snapshot restore` and `snapshot status`: a file, or a stopped member.

use std::ffi::OsStr;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use ferrod_datadir::Directories;
use tempfile::{NamedTempFile, TempPath};

use super::{existing, stopped};
use crate::{Error, Terminal};

/// Where a backup comes from.
pub(super) enum BackupSource {
    File(PathBuf),
    DataDir(PathBuf),
}

/// A file with a backup.
pub(super) enum BackupFile {
    Given(PathBuf),
    /// Removed when it is dropped.
    Made(TempPath),
}

impl BackupSource {
    /// `operation` is named in the error if there is nothing at this path.
    pub(super) fn find(operation: &'static str, word: &OsStr) -> Result<BackupSource, Error> {
        if let Some(dir) = ferrod_datadir::meant_by(Path::new(word)) {
            return Ok(BackupSource::DataDir(dir));
        }
        let path = existing(operation, word)?;
        if path.is_dir() {
            return Err(Error::Failed(format!(
                "{} is neither a backup nor a data directory of ferrod: {}",
                path.display(),
                ferrod_datadir::not_ours(path)
            )));
        }
        Ok(BackupSource::File(path.to_owned()))
    }

    /// Makes the backup of a stopped member in the directory `scratch`.
    pub(super) fn into_file(
        self,
        scratch: &Path,
        terminal: &mut Terminal<'_>,
    ) -> Result<BackupFile, Error> {
        let dir = match self {
            BackupSource::File(path) => return Ok(BackupFile::Given(path)),
            BackupSource::DataDir(dir) => dir,
        };
        let failed = |error| Error::from(ferrod_datadir::Error::file("write", scratch, error));
        let dirs = Directories {
            data_dir: dir,
            wal_dir: None,
        };
        let member = stopped::copy(&dirs, scratch, terminal)?;
        let mut file = NamedTempFile::new_in(scratch).map_err(failed)?;
        member.back_up(|piece| file.write_all(piece).map_err(failed))?;
        Ok(BackupFile::Made(file.into_temp_path()))
    }
}

impl AsRef<Path> for BackupFile {
    fn as_ref(&self) -> &Path {
        match self {
            BackupFile::Given(path) => path,
            BackupFile::Made(path) => path,
        }
    }
}
