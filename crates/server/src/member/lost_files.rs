//! Stops a member whose files are moved or deleted while it runs.
//!
//! It must not acknowledge writes that no start would find. But deleted files last only as long as the
//! process, which may have the last copy. So it leaves a backup in the data directory, and keeps
//! serving for as long as there is no place for one. Files that were only moved are safe until others
//! take their place, and a supervisor would answer an earlier stop with a new, empty member.

use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use ferrod_datadir::internal::{Displacement, WatchedDirectories};
use ferrod_datadir::{DataDir, layout};
use ferrod_env::files::{OwnerOnly as _, sync_dir};
use ferrod_logging::error_chain;
use ferrod_mvcc::Views;

use crate::error::Error;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
const CHECKS_PER_LOG_LINE: u32 = 20;
/// Interval of looking for a place for the backup, if there is none.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// Watches the files of a running member.
#[derive(Clone)]
pub(super) struct LostFiles {
    watched: Arc<WatchedDirectories>,
    views: Views,
    data_dir: PathBuf,
}

impl LostFiles {
    pub(super) fn new(dir: &DataDir, data_dir: &Path, views: Views) -> LostFiles {
        let watched = dir.watched().expect("the log was opened through it");
        let _begins_with_the_database = watched.displacement();
        LostFiles {
            watched,
            views,
            data_dir: data_dir.to_owned(),
        }
    }

    /// What has happened to the files, if anything.
    pub(super) fn find(&self) -> Option<Displacement> {
        self.watched.displacement()
    }

    /// Waits until the member must stop, and can do so without a loss.
    pub(super) async fn noticed(&self) -> Displacement {
        let mut vacant_checks = 0_u32;
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let Some(Some(found)) = self.off_thread(LostFiles::find).await else {
                continue;
            };
            if matches!(&found, Displacement::Moved(path) if !path.exists()) {
                if vacant_checks.is_multiple_of(CHECKS_PER_LOG_LINE) {
                    tracing::error!(
                        reason = %found,
                        "this member will stop when it needs a new file: move its files back, or stop it"
                    );
                }
                vacant_checks = vacant_checks.wrapping_add(1);
                continue;
            }
            if let Displacement::Deleted(_) = found {
                // The command that deletes may still be at work.
                tokio::time::sleep(CHECK_INTERVAL).await;
                if let Some(Err(error)) = self.off_thread(LostFiles::check_place).await {
                    tracing::error!(
                        reason = %found,
                        error = error_chain(&*error),
                        "the data of this member end with its process: run `ferroctl snapshot save` before you stop it"
                    );
                    tokio::time::sleep(RETRY_INTERVAL).await;
                    continue;
                }
            }
            return found;
        }
    }

    /// Saves what would be lost, and returns why the member has stopped. Its threads must have ended.
    pub(super) fn conclude(&self, found: &Displacement) -> Error {
        let has_data = layout::backend_dir(&layout::member_dir(&self.data_dir)).exists();
        let advice = match found {
            Displacement::Moved(_) if has_data => {
                "start it again with the directory that you want; the moved one has all its writes"
                    .to_owned()
            }
            // The backup also keeps the next start from founding an empty cluster.
            Displacement::Moved(_) | Displacement::Deleted(_) => match self.rescue() {
                Ok((path, revision)) => format!(
                    "it has saved its data up to revision {revision} as {}. If the other members have a quorum, replace this one; \
                     otherwise use that file with `ferroctl snapshot restore`",
                    path.display()
                ),
                Err(error) => format!(
                    "its data could not be saved ({}): replace this member, or restore a backup",
                    error_chain(&*error)
                ),
            },
        };
        Error::Fatal(format!("{found}: {advice}"))
    }

    /// A disk that hangs must not hold up the tasks of this runtime.
    async fn off_thread<T: Send + 'static>(&self, work: fn(&LostFiles) -> T) -> Option<T> {
        let this = self.clone();
        tokio::task::spawn_blocking(move || work(&this)).await.ok()
    }

    fn check_place(&self) -> Result<(), Failure> {
        fs::remove_file(self.create_part()?.0)?;
        let bytes = ferrod_migrate::internal::backup_bytes(&self.views);
        let enough = ferrod_migrate::check_space(&self.data_dir, bytes);
        enough.map_err(|_| io::Error::from(io::ErrorKind::StorageFull).into())
    }

    fn create_part(&self) -> io::Result<(PathBuf, fs::File)> {
        if !self.data_dir.exists() {
            DirBuilder::new().owner_only().create(&self.data_dir)?;
        }
        let path = self
            .data_dir
            .join(format!("{}backup.part", layout::RESCUED));
        let file = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(true)
            .owner_only()
            .open(&path)?;
        Ok((path, file))
    }

    /// Returns the backup and its revision.
    fn rescue(&self) -> Result<(PathBuf, i64), Failure> {
        let revision = self.views.export(0)?.head().revision;
        let (part, mut file) = self.create_part()?;
        ferrod_migrate::internal::back_up::<Failure>(&self.views, |piece| {
            Ok(file.write_all(piece)?)
        })?;
        file.sync_all()?;
        let mut names = (1_u32..).map(|number| {
            self.data_dir
                .join(format!("{}{number}.db", layout::RESCUED))
        });
        let path = names.find(|path| !path.exists()).ok_or("no name is free")?;
        fs::rename(part, &path)?;
        sync_dir(&self.data_dir)?;
        Ok((path, revision))
    }
}

/// The backup that a member has left when it stopped so.
pub(super) fn rescued(data_dir: &Path) -> Option<PathBuf> {
    let mut entries = fs::read_dir(data_dir).into_iter().flatten().flatten();
    let found = entries.find(|entry| {
        entry
            .file_name()
            .to_string_lossy()
            .starts_with(layout::RESCUED)
    });
    found.map(|entry| entry.path())
}

/// Keeps a supervisor from turning a member that has stopped so into a new, empty cluster.
///
/// # Errors
/// If the data directory has such a backup.
pub(super) fn refuse_founding(data_dir: &Path) -> Result<(), Error> {
    match rescued(data_dir) {
        None => Ok(()),
        Some(backup) => Err(Error::Start(format!(
            "the files of this member were moved or deleted while it ran, and {} has its data: use that file with \
             `ferroctl snapshot restore`, or move it away to begin an empty cluster",
            backup.display()
        ))),
    }
}
