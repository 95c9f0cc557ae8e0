//! The argument of `snapshot restore` and `snapshot status`: a file, or a stopped member.

use std::ffi::OsStr;
use std::fs::File;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use ferrod_datadir::Directories;
use ferrod_migrate::internal::ScratchDir;

use super::{existing, stopped};
use crate::{Error, Terminal, temporary};

/// Where a backup comes from.
pub(super) enum BackupSource {
    File(PathBuf),
    DataDir(PathBuf),
}

/// A file with a backup.
pub(super) enum BackupFile {
    Given(PathBuf),
    /// Removed when it is dropped.
    Made {
        path: PathBuf,
        _dir: ScratchDir,
    },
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

    /// Makes the backup of a stopped member in the directory `scratch`, or in that for temporary files.
    pub(super) fn into_file(
        self,
        scratch: Option<&Path>,
        terminal: &mut Terminal<'_>,
    ) -> Result<BackupFile, Error> {
        let dir = match self {
            BackupSource::File(path) => return Ok(BackupFile::Given(path)),
            BackupSource::DataDir(dir) => dir,
        };
        let scratch = match scratch {
            Some(parent) => ScratchDir::new(parent)?,
            None => ScratchDir::new(&temporary::directory()?)?,
        };
        let path = scratch.path().join("backup.db");
        let failed = |error| Error::from(ferrod_datadir::Error::file("write", &path, error));
        let dirs = Directories {
            data_dir: dir,
            wal_dir: None,
        };
        let member = stopped::copy(&dirs, scratch.path(), terminal)?;
        let mut file = File::create_new(&path).map_err(failed)?;
        member.back_up(|piece| file.write_all(piece).map_err(failed))?;
        Ok(BackupFile::Made {
            path,
            _dir: scratch,
        })
    }
}

impl AsRef<Path> for BackupFile {
    fn as_ref(&self) -> &Path {
        match self {
            BackupFile::Given(path) | BackupFile::Made { path, .. } => path,
        }
    }
}
