//! The argument of `snapshot restore` and `snapshot status`: a file, a directory of scheduled
//! backups, standard input, or a stopped member.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use ferrod_datadir::Directories;
use ferrod_migrate::CopiedMember;
use ferrod_migrate::internal::{ScratchDir, setbacks};
use ferrod_mvcc::backend::Lmdb;

use super::{existing, stopped};
use crate::{Error, Terminal, temporary};

/// Where a backup comes from.
pub(super) enum BackupSource {
    File(PathBuf),
    /// The newest file in a directory of scheduled backups.
    Newest(PathBuf),
    Input,
    DataDir(PathBuf),
    /// A copy of `member/snap/db`.
    Database(PathBuf),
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
        if word == "-" && !Path::new(word).exists() {
            return Ok(BackupSource::Input);
        }
        if let Some(dir) = ferrod_datadir::meant_by(Path::new(word)) {
            return Ok(BackupSource::DataDir(dir));
        }
        let path = existing(operation, word)?;
        if path.is_dir() {
            if let Some(file) = newest_in(path)? {
                return Ok(BackupSource::Newest(file));
            }
            return Err(Error::Failed(format!(
                "{} has no scheduled backups, and is neither a backup nor a data directory of ferrod: {}",
                path.display(),
                ferrod_datadir::not_ours(path)
            )));
        }
        Ok(match Lmdb::is_data_file(path) {
            true => BackupSource::Database(path.to_owned()),
            false => BackupSource::File(path.to_owned()),
        })
    }

    /// Writes what is no file yet to the directory `scratch`, or to that for temporary files.
    pub(super) fn into_file(
        self,
        scratch: Option<&Path>,
        terminal: &mut Terminal<'_>,
    ) -> Result<BackupFile, Error> {
        match self {
            BackupSource::File(path) => Ok(BackupFile::Given(path)),
            BackupSource::Newest(path) => {
                terminal.complain(format_args!("The newest backup is {}\n", path.display()))?;
                Ok(BackupFile::Given(path))
            }
            BackupSource::Input => BackupFile::make(scratch, |_, file, path| {
                terminal.announce("reading the backup from standard input")?;
                let copied = terminal
                    .take_input()
                    .map_or(Ok(0), |mut input| io::copy(&mut input, file));
                match copied.map_err(failed("copy standard input to", path))? {
                    0 => Err(Error::Failed("standard input is empty".to_owned())),
                    _ => Ok(()),
                }
            }),
            BackupSource::Database(database) => BackupFile::make(scratch, |scratch, file, path| {
                terminal.complain(format_args!(
                    "Warning: this is a copy of member/snap/db, which lacks the last writes unless its member had been stopped\n"
                ))?;
                terminal.announce("reading the database")?;
                CopiedMember::of_database(&database, scratch)?
                    .back_up(|piece| file.write_all(piece).map_err(failed("write", path)))
            }),
            BackupSource::DataDir(data_dir) => BackupFile::make(scratch, |scratch, file, path| {
                let dirs = Directories {
                    data_dir,
                    wal_dir: None,
                };
                let member = stopped::copy(&dirs, scratch, terminal)?;
                member.back_up(|piece| file.write_all(piece).map_err(failed("write", path)))?;
                Ok(())
            }),
        }
    }
}

impl BackupFile {
    /// `fill` gets a new directory in `parent`, and an empty file there with its path.
    fn make(
        parent: Option<&Path>,
        fill: impl FnOnce(&Path, &mut File, &Path) -> Result<(), Error>,
    ) -> Result<BackupFile, Error> {
        let dir = match parent {
            Some(parent) => ScratchDir::new(parent)?,
            None => ScratchDir::new(&temporary::directory()?)?,
        };
        let path = dir.path().join("backup.db");
        let mut file = File::create_new(&path).map_err(failed("write", &path))?;
        fill(dir.path(), &mut file, &path)?;
        Ok(BackupFile::Made { path, _dir: dir })
    }
}

impl AsRef<Path> for BackupFile {
    fn as_ref(&self) -> &Path {
        match self {
            BackupFile::Given(path) | BackupFile::Made { path, .. } => path,
        }
    }
}

/// The newest of the files `ferrod-CLUSTER-TIME.db`, whose names sort by time. They must be of one
/// history.
fn newest_in(dir: &Path) -> Result<Option<PathBuf>, Error> {
    let mut names = BTreeSet::new();
    for entry in std::fs::read_dir(dir).map_err(failed("read", dir))? {
        let name = entry
            .map_err(failed("read", dir))?
            .file_name()
            .into_string();
        names.extend(name.ok().filter(|name| cluster_of(name).is_some()));
    }
    let newest = BTreeMap::from_iter(names.iter().map(|name| (cluster_of(name), name.as_str())));
    if newest.len() > 1 {
        return Err(Error::Failed(format!(
            "{} has backups of several clusters, so name a file; their newest are {}",
            dir.display(),
            Vec::from_iter(newest.into_values()).join(", ")
        )));
    }
    let mut files = Vec::from_iter(names.iter().map(|name| dir.join(name)));
    let falls = setbacks(files.iter().map(PathBuf::as_path)).into_iter();
    let falls = String::from_iter(falls.map(|[(path, before), (_, after)]| {
        format!(
            "\n  {} has revision {before}, and the next one only {after}",
            path.display()
        )
    }));
    match files.pop() {
        Some(newest) if !falls.is_empty() => Err(Error::Failed(format!(
            "the cluster was emptied or set back, so name a file, or move away those of the history that you do not want:{falls}\n  {} is the newest",
            newest.display()
        ))),
        newest => Ok(newest),
    }
}

/// The cluster in the name of a scheduled backup.
fn cluster_of(name: &str) -> Option<&str> {
    let (cluster, time) = name.strip_prefix("ferrod-")?.split_once('-')?;
    let time = jiff::civil::DateTime::strptime("%Y%m%dT%H%M%SZ.db", time);
    time.is_ok().then_some(cluster)
}

fn failed(operation: &'static str, path: &Path) -> impl Fn(io::Error) -> Error {
    move |error| ferrod_datadir::Error::file(operation, path, error).into()
}
