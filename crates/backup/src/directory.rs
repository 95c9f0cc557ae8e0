//! The directory of the backups that the server writes by itself.
//!
//! A file is named `ferrod-CLUSTER-TIME.db`, with the id of the cluster in hex and the time in UTC:
//! `20261219T030000Z`. So the names sort by time, several clusters can share a directory, and other
//! files are never touched. Files from the future are ignored: the clock was wrong. A backup is
//! written to a file of this member that ends with `.part`, and gets its name when it is complete,
//! verified and durable.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use ferrod_config::BackupRetention;
use ferrod_config::ids::ClusterId;
use ferrod_env::files::{OwnerOnly as _, drop_cache, sync_dir};
use ferrod_gotext::format_size;
use ferrod_node::MemberId;
use ferrod_snapshot::{Backup, BackupVerifier, setbacks};
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use parking_lot::Mutex;

const TIME_FORMAT: &str = "%Y%m%dT%H%M%SZ";
pub(super) const SUFFIX: &str = ".db";
/// The file is synced after this number of bytes. A large sync at the end would delay the syncs of
/// the log.
const SYNC_BYTES: u64 = 8 << 20;
const READ_BYTES: usize = 256 << 10;
/// Space that a backup must leave free. A member whose disk is full refuses writes.
const FREE_BYTES_MIN: u64 = 256 << 20;

/// The backups of one cluster in a directory, which may be shared by its members.
#[derive(Debug)]
pub(super) struct BackupDirectory {
    path: PathBuf,
    /// The beginning of all file names of this cluster.
    prefix: String,
    part: PathBuf,
    reported: Mutex<BTreeSet<PathBuf>>,
}

/// A complete backup.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct BackupFile {
    /// When the backup was begun.
    pub(super) time: SystemTime,
    pub(super) path: PathBuf,
    pub(super) bytes: u64,
}

/// Why a backup was not written.
#[derive(Debug, thiserror::Error)]
pub(super) enum BackupError {
    #[error("{operation} {path}")]
    Io {
        operation: &'static str,
        path: String,
        source: io::Error,
    },
    #[error("a backup of {} does not fit: {} are free", format_size(*.needed), format_size(*.free))]
    NoSpace { needed: u64, free: u64 },
    #[error("read the database")]
    Backup(#[source] ferrod_snapshot::Error),
    #[error("verify the written file")]
    Damaged(#[source] ferrod_snapshot::Error),
}

impl BackupDirectory {
    pub(super) fn new(path: &Path, cluster: ClusterId, member: MemberId) -> BackupDirectory {
        let prefix = format!("ferrod-{cluster}-");
        BackupDirectory {
            path: path.to_owned(),
            part: path.join(format!("{prefix}{member}.part")),
            prefix,
            reported: Mutex::default(),
        }
    }

    /// Creates the directory if it is missing, and removes what an interrupted backup of this
    /// member has left.
    ///
    /// # Errors
    /// If the system refuses.
    pub(super) fn prepare(&self) -> Result<(), BackupError> {
        let mut builder = DirBuilder::new();
        let created = builder.recursive(true).owner_only().create(&self.path);
        created.map_err(failed("create", &self.path))?;
        remove(&self.part)
    }

    /// Removes the backups that need not be kept, and returns the newest one. `interval` is the time
    /// between two backups. A file that cannot be removed is logged and stays.
    ///
    /// # Errors
    /// If the directory cannot be read.
    pub(super) fn remove_old(
        &self,
        keep: BackupRetention,
        interval: Duration,
        now: SystemTime,
    ) -> Result<Option<BackupFile>, BackupError> {
        let mut files = self.files(now)?;
        let old = &files[..count_old(&files, keep, interval)];
        let setbacks = match old {
            [] => Vec::new(),
            _ => setbacks(files.iter().map(|file| &*file.path)),
        };
        for file in old {
            if setbacks
                .as_flattened()
                .iter()
                .any(|(path, _)| *path == file.path)
            {
                self.report_kept(
                    &file.path,
                    "the revision falls here, so the cluster was emptied or set back; if you delete the file on one side of the fall, the other goes too",
                );
                continue;
            }
            let path = file.path.display();
            match remove(&file.path) {
                Ok(()) => tracing::info!(%path, "removed an old backup"),
                Err(error) => {
                    let error = ferrod_logging::error_chain(&error);
                    tracing::warn!(%path, error, "failed to remove an old backup");
                }
            }
        }
        if let Some(expired) = old.last() {
            self.report_other_clusters(expired.time);
        }
        Ok(files.pop())
    }

    /// Names the last file of each other cluster that has written nothing since this time.
    fn report_other_clusters(&self, since: SystemTime) {
        let entries = fs::read_dir(&self.path).into_iter().flatten().flatten();
        let names = BTreeSet::from_iter(entries.flat_map(|entry| entry.file_name().into_string()));
        let others = names
            .iter()
            .filter(|name| name.starts_with("ferrod-") && !name.starts_with(&self.prefix));
        let newest = BTreeMap::from_iter(others.filter_map(|name| {
            let (cluster, time) = name.rsplit_once('-')?;
            Some((cluster, (name, parse_time(time)?)))
        }));
        for (name, _) in newest.values().filter(|(_, time)| *time <= since) {
            self.report_kept(
                &self.path.join(name),
                "it and those before it are of another cluster ID",
            );
        }
    }

    fn report_kept(&self, path: &Path, reason: &str) {
        if self.reported.lock().insert(path.to_owned()) {
            tracing::warn!(path = %path.display(), reason, "keeping an old backup; delete it when nobody needs it");
        }
    }

    /// All complete backups, the oldest first.
    fn files(&self, now: SystemTime) -> Result<Vec<BackupFile>, BackupError> {
        let mut files = Vec::new();
        let read = failed("read", &self.path);
        for entry in fs::read_dir(&self.path).map_err(&read)? {
            let entry = entry.map_err(&read)?;
            let name = entry.file_name();
            let time = name
                .to_str()
                .and_then(|name| parse_time(name.strip_prefix(&self.prefix)?));
            let Some(time) = time.filter(|time| *time <= now) else {
                continue;
            };
            match entry.metadata() {
                Ok(metadata) => files.push(BackupFile {
                    time,
                    path: entry.path(),
                    bytes: metadata.len(),
                }),
                // Another member has removed it meanwhile.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(read(error)),
            }
        }
        files.sort();
        Ok(files)
    }

    /// Writes, verifies and names a backup that was begun at `time`. After an error nothing is left
    /// of it.
    ///
    /// # Errors
    /// [`BackupError`].
    pub(super) fn write(
        &self,
        backup: Backup,
        time: SystemTime,
    ) -> Result<BackupFile, BackupError> {
        let written = self.write_part(backup, time);
        if written.is_err() {
            // The first error says more than one of this.
            let _first = remove(&self.part);
        }
        written
    }

    fn write_part(&self, mut backup: Backup, time: SystemTime) -> Result<BackupFile, BackupError> {
        let free = fs4::available_space(&self.path);
        let free = free.map_err(failed("get the free space of", &self.path))?;
        check_space(backup.file_bytes(), free)?;
        let write = failed("write", &self.part);
        let mut options = OpenOptions::new();
        options.create(true).truncate(true).read(true).write(true);
        let mut file = options.owner_only().open(&self.part).map_err(&write)?;
        let (mut bytes, mut synced) = (0, 0);
        for piece in &mut backup {
            let piece = piece.map_err(BackupError::Backup)?;
            file.write_all(&piece).map_err(&write)?;
            bytes += piece.len() as u64;
            if bytes - synced >= SYNC_BYTES {
                file.sync_data().map_err(&write)?;
                synced = bytes;
            }
        }
        // Deletes need not wait for what follows.
        drop(backup);
        file.sync_all().map_err(&write)?;
        verify(&self.part)?;
        let time = Timestamp::try_from(time).unwrap_or_default();
        let name = format!("{}{}{SUFFIX}", self.prefix, time.strftime(TIME_FORMAT));
        let path = self.path.join(name);
        fs::rename(&self.part, &path).map_err(failed("rename", &self.part))?;
        sync_dir(&self.path).map_err(failed("sync", &self.path))?;
        Ok(BackupFile {
            time: time.into(),
            path,
            bytes,
        })
    }
}

fn parse_time(end_of_name: &str) -> Option<SystemTime> {
    let time = DateTime::strptime(TIME_FORMAT, end_of_name.strip_suffix(SUFFIX)?).ok()?;
    Some(time.to_zoned(TimeZone::UTC).ok()?.timestamp().into())
}

fn check_space(needed: u64, free: u64) -> Result<(), BackupError> {
    if needed.saturating_add(FREE_BYTES_MIN) > free {
        return Err(BackupError::NoSpace { needed, free });
    }
    Ok(())
}

/// Reads a file back from the disk.
fn verify(path: &Path) -> Result<(), BackupError> {
    let read = failed("read", path);
    let mut file = File::open(path).map_err(&read)?;
    // The file is read from the disk and not from the page cache, if the file system can drop its
    // cached pages.
    let _kept = drop_cache(&file);
    let mut verifier = BackupVerifier::new();
    let mut piece = vec![0; READ_BYTES];
    loop {
        let bytes = file.read(&mut piece).map_err(&read)?;
        if bytes == 0 {
            break;
        }
        verifier.feed(&piece[..bytes]);
    }
    // The database can use this memory.
    let _kept = drop_cache(&file);
    verifier.finish().map_err(BackupError::Damaged)
}

impl BackupFile {
    /// Time from the begin of the backup until `now`.
    pub(super) fn age(&self, now: SystemTime) -> Duration {
        now.duration_since(self.time).unwrap_or_default()
    }
}

/// How many of the files, which are sorted by time, need not be kept. The newest one always is.
///
/// Ages are relative to the newest file, and a retention by age keeps as many files as backups are
/// made in that time. Otherwise one wrong clock would remove all files but one.
fn count_old(files: &[BackupFile], keep: BackupRetention, interval: Duration) -> usize {
    let newest = files.last().map_or(UNIX_EPOCH, |file| file.time);
    let old = match keep {
        BackupRetention::All => 0,
        BackupRetention::Newest(count) => files.len().saturating_sub(count),
        BackupRetention::Younger(age) => {
            let regular = age.as_secs() / interval.as_secs().max(1);
            let regular = usize::try_from(regular).unwrap_or(usize::MAX);
            let old = files.partition_point(|file| file.age(newest) > age);
            old.min(files.len().saturating_sub(regular))
        }
    };
    old.min(files.len().saturating_sub(1))
}

/// Removes a file; a missing one is no error.
fn remove(path: &Path) -> Result<(), BackupError> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(failed("remove", path)(error)),
        _ => Ok(()),
    }
}

fn failed(operation: &'static str, path: &Path) -> impl Fn(io::Error) -> BackupError {
    let path = path.display().to_string();
    move |source| BackupError::Io {
        operation,
        path: path.clone(),
        source,
    }
}

#[cfg(test)]
mod tests;
