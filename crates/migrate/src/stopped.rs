//! Backups of a stopped member.
//!
//! Its latest writes are only in its log. They are applied to a copy of its database, so its own
//! directory is only read: it may be the last one with the data.
//!
//! Entries after the commit index are applied too, as by `--force-new-cluster`. The index on disk
//! may be lower than that of the last acknowledged write.

mod salvage;

use std::path::Path;

use ferrod_datadir::internal::{adopted_level, apply_offline};
use ferrod_datadir::{DirLock, Directories};
use ferrod_logging::error_chain;
use ferrod_mvcc::Views;
use ferrod_mvcc::backend::Lmdb;
use ferrod_raftlog::{Entry, LogIndex};
use ferrod_recovery::internal::{Permission, Purpose};
use ferrod_snapshot::Backup;
use ferrod_store::internal::OfflineStore;

use crate::error::Error;
use crate::ferrod_member::{FerrodMember, condition, open_store};
use crate::scratch::ScratchDir;
pub use salvage::{Salvaged, salvage};

/// The state of a stopped member after the last entry of its log.
pub struct CopiedMember {
    offline: OfflineStore,
    report: CopyReport,
    /// Dropped last, when the database in it is closed.
    _folder: ScratchDir,
}

/// What was found in a stopped member.
#[derive(Debug, Clone, Copy, Default)]
#[non_exhaustive]
pub struct CopyReport {
    /// The revision after the last entry.
    pub revision: i64,
    /// The entries that were only in the log.
    pub entries_from_log: usize,
    /// Those of them that the member did not know to be committed.
    pub entries_after_commit_index: usize,
    /// Whether the member has not been found equal to the others, and may lack data.
    pub is_unconfirmed: bool,
}

impl CopiedMember {
    /// Copies the database to a temporary directory in `scratch`, and applies the log.
    ///
    /// # Errors
    /// If the member runs, or its files are damaged or do not belong together.
    pub fn read(dirs: &Directories, scratch: &Path) -> Result<CopiedMember, Error> {
        let _lock = lock(&dirs.data_dir)?;
        let member_dir = dirs.member_dir();
        let refusal = |cause| Error::Damaged(format!("{cause}; {}", dirs.last_resort()));
        let permission = condition(&member_dir)?.permission(Purpose::BackUp);
        if let Permission::Refused(doubt) = permission {
            return Err(refusal(format!(
                "this member has found that its data are incomplete or wrong ({} exists): use another member, or a backup",
                member_dir.join(doubt.file_name()).display()
            )));
        }
        let folder = ScratchDir::new(scratch)?;
        let member =
            FerrodMember::open(dirs, Some(folder.path())).map_err(|error| match error {
                Error::Damaged(cause) => refusal(cause),
                error => error,
            })?;
        let mut copy = CopiedMember::new(member.offline, folder);
        copy.apply(&member.entries, member.hard_state.commit, &member_dir)?;
        copy.report.is_unconfirmed = permission != Permission::Granted;
        Ok(copy)
    }

    /// The same for a copy of `member/snap/db`, which has no log.
    #[doc(hidden)]
    pub fn of_database(file: &Path, scratch: &Path) -> Result<CopiedMember, Error> {
        let folder = ScratchDir::new(scratch)?;
        let dir = ferrod_datadir::layout::backend_dir(folder.path());
        Lmdb::create_from(file, &dir).map_err(Error::storage)?;
        Ok(CopiedMember::new(open_store(&dir, None, None)?, folder))
    }

    fn new(offline: OfflineStore, folder: ScratchDir) -> CopiedMember {
        CopiedMember {
            offline,
            report: CopyReport::default(),
            _folder: folder,
        }
    }

    /// What was found.
    #[must_use]
    pub fn report(&self) -> CopyReport {
        self.report
    }

    /// Passes on the pieces of a backup, with its checksum.
    ///
    /// # Errors
    /// Those of the database, and of `write`.
    pub fn back_up<E: From<Error>>(
        self,
        write: impl FnMut(&[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        back_up(self.offline.views(), write)
    }

    fn apply(
        &mut self,
        entries: &[Entry],
        commit: LogIndex,
        member_dir: &Path,
    ) -> Result<(), Error> {
        if entries.is_empty() && self.offline.store().applied().index == 0 {
            return Err(Error::Damaged(
                "the member has no data yet, or its log is in another --wal-dir".to_owned(),
            ));
        }
        let adopted =
            adopted_level(member_dir).map_err(|error| Error::file("open", member_dir, error))?;
        for entry in entries {
            apply_offline(&mut self.offline, entry, adopted).map_err(|error| match error {
                ferrod_store::Error::Storage(error) => Error::storage(error),
                error => Error::Damaged(format!("entry {}: {}", entry.index, error_chain(&error))),
            })?;
        }
        self.offline.settle().map_err(Error::storage)?;
        self.report.revision = self.offline.store().revision();
        self.report.entries_from_log = entries.len();
        self.report.entries_after_commit_index =
            entries.iter().filter(|entry| entry.index > commit).count();
        Ok(())
    }
}

/// Passes on the pieces of a backup of a flushed store to which nothing is applied any more.
///
/// # Errors
/// Those of the database, and of `write`.
pub fn back_up<E: From<Error>>(
    views: &Views,
    mut write: impl FnMut(&[u8]) -> Result<(), E>,
) -> Result<(), E> {
    // Nothing is deleted meanwhile, so no rows are held.
    let export = views.export(0).map_err(Error::storage)?;
    let mut pieces = Backup::new(export).map_err(Error::storage)?;
    pieces.try_for_each(|piece| write(&piece.map_err(Error::storage)?))
}

/// About the length that a backup of a running store has once that is flushed. Reads all rows.
#[must_use]
pub fn backup_bytes(views: &Views) -> u64 {
    // A store that has flushed nothing has no export.
    let flushed = views
        .export(usize::MAX)
        .ok()
        .and_then(|export| Backup::new(export).ok());
    flushed.map_or(0, |backup| backup.file_bytes()) + 2 * views.unflushed_bytes() as u64
}

/// Keeps the member from starting.
fn lock(dir: &Path) -> Result<DirLock, ferrod_datadir::Error> {
    DirLock::shared(dir)?.ok_or_else(|| {
        ferrod_datadir::Error::InUse(format!(
            "another process uses {}: stop the member first, or save a snapshot from its endpoint",
            dir.display()
        ))
    })
}
