//! Backups of a stopped member.
//!
//! Its latest writes are only in its log. They are applied to a copy of its database, so its own
//! directory is only read: it may be the last one with the data.
//!
//! Entries after the commit index are applied too, as by `--force-new-cluster`. The index on disk
//! may be lower than that of the last acknowledged write.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io;
use std::path::Path;
use std::sync::Arc;

use ferrod_datadir::layout::{self, LOCK_FILE, LOST_AND_FOUND};
use ferrod_datadir::{
    DirLock, Directories, finish_install, level_file, starting_point, tool_backend_options,
};
use ferrod_env::RealDisk;
use ferrod_env::files::OwnerOnly as _;
use ferrod_logging::error_chain;
use ferrod_mvcc::backend::{Backend, CheckDepth, Lmdb};
use ferrod_mvcc::{EntryId, Flusher, KeySpaceOptions};
use ferrod_raftlog::{Entry, EntryKind, Identity, RecoveredLog};
use ferrod_snapshot::Backup;
use ferrod_store::{Recipient, Store};
use tempfile::TempDir;

use crate::error::Error;

/// The files in `member` by which a member notes that its data are incomplete or wrong.
const MARKERS: [&str; 2] = [layout::RECOVERING, layout::REPLACING];

/// Applied rows are flushed when they take this much memory.
const FLUSH_BYTES: usize = 32 << 20;

/// The state of a stopped member after the last entry of its log.
pub struct CopiedMember {
    store: Store,
    flusher: Flusher,
    report: CopyReport,
    /// Dropped last, when the database in it is closed.
    _folder: TempDir,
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
        level_file::refuse_newer(&member_dir).map_err(ferrod_datadir::Error::Version)?;
        refuse_marked(&member_dir)?;
        let (identity, log) = read_log(&dirs.wal_dir())?;
        let folder = TempDir::with_prefix_in(".ferroctl-", scratch);
        let folder = folder.map_err(|error| Error::file("mkdir in", scratch, error))?;
        let backend = copy_backend(&dirs.backend_dir(), &layout::backend_dir(folder.path()))?;
        finish_install(&*backend, log.snapshot()).map_err(Error::storage)?;
        let (store, flusher) =
            Store::open(backend, KeySpaceOptions::default()).map_err(Error::storage)?;
        let mut member = CopiedMember {
            store,
            flusher,
            report: CopyReport::default(),
            _folder: folder,
        };
        if dirs.wal_dir.is_some() {
            member.check_owns(identity)?;
        }
        let from = starting_point(&mut member.store).map_err(Error::storage)?;
        let log = log.into_checked(&from).map_err(|error| {
            Error::Damaged(format!("the log does not fit the database: {error}"))
        })?;
        let known = log
            .entries
            .partition_point(|entry| entry.index <= from.applied);
        let entries = &log.entries[known..];
        member.apply(entries)?;
        let unsure = entries
            .iter()
            .filter(|entry| entry.index > log.hard_state.commit);
        member.report = CopyReport {
            revision: member.store.revision(),
            entries_from_log: entries.len(),
            entries_after_commit_index: unsure.count(),
            is_unconfirmed: ferrod_recovery::unconfirmed::is_marked(&member_dir),
        };
        Ok(member)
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
        mut self,
        mut write: impl FnMut(&[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        // Nothing is deleted meanwhile, so no rows are held.
        let export = self
            .store
            .keyspace()
            .views()
            .export(0)
            .map_err(Error::storage)?;
        let mut pieces = Backup::new(export).map_err(Error::storage)?;
        pieces.try_for_each(|piece| write(&piece.map_err(Error::storage)?))
    }

    /// Refuses a log that the operator has named and that is of no member of this cluster.
    fn check_owns(&self, log: Identity) -> Result<(), Error> {
        let cluster = self.store.cluster().load();
        let (present, removed) = (&cluster.members.present, &cluster.members.removed);
        if present.is_empty() || present.contains_key(&log.member) || removed.contains(&log.member)
        {
            return Ok(());
        }
        let text = format!("the log belongs to {log}, which the database does not know");
        Err(Error::Damaged(text))
    }

    /// Changes of the membership are left out, because a restore replaces all members.
    fn apply(&mut self, entries: &[Entry]) -> Result<(), Error> {
        for entry in entries {
            if entry.kind == EntryKind::Normal && !entry.payload.is_empty() {
                let request = Store::decode(entry.payload.clone());
                request
                    .and_then(|request| self.store.apply_for(request, Recipient::Absent))
                    .map_err(|error| {
                        Error::Damaged(format!("entry {}: {}", entry.index, error_chain(&error)))
                    })?;
            }
            self.store.publish(EntryId {
                index: entry.index.0,
                term: entry.term.0,
            });
            if self.store.keyspace().unflushed_bytes() >= FLUSH_BYTES {
                self.flush()?;
            }
        }
        match self.store.applied().index {
            0 => Err(Error::Damaged("the member has no data yet".to_owned())),
            _ => self.flush(),
        }
    }

    fn flush(&mut self) -> Result<(), Error> {
        let flushed = self.flusher.flush().map_err(Error::storage)?;
        if flushed.applied_index < self.store.applied().index {
            let text = "no space left on device for a copy of the database";
            return Err(Error::storage(io::Error::new(
                io::ErrorKind::StorageFull,
                text,
            )));
        }
        Ok(())
    }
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

fn refuse_marked(member_dir: &Path) -> Result<(), Error> {
    let mut markers = MARKERS.iter().map(|name| member_dir.join(name));
    match markers.find(|marker| marker.exists()) {
        None => Ok(()),
        Some(marker) => Err(Error::Damaged(format!(
            "this member has found that its data are incomplete or wrong ({} exists): use another member, or a backup",
            marker.display()
        ))),
    }
}

pub(crate) fn read_log(dir: &Path) -> Result<(Identity, RecoveredLog), Error> {
    let missing = || {
        Error::Damaged(format!(
            "{} holds no log, so the latest writes would be missing: if the member has a --wal-dir, make a backup with \
             `ferroctl snapshot save FILE --data-dir DIR --wal-dir DIR`",
            dir.display()
        ))
    };
    let entries = fs::read_dir(dir).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => missing(),
        _ => Error::file("open", dir, error),
    })?;
    let is_empty = entries
        .flatten()
        .all(|entry| entry.file_name() == LOCK_FILE);
    let dump = ferrod_raftlog::dump(&RealDisk, dir);
    match (dump.identity, dump.damage) {
        (_, Some(damage)) if !is_empty => Err(Error::Damaged(format!(
            "read the log in {}: {}",
            dir.display(),
            error_chain(&damage)
        ))),
        (Some(identity), None) => Ok((identity, dump.log)),
        _ => Err(missing()),
    }
}

fn copy_backend(from: &Path, to: &Path) -> Result<Arc<dyn Backend>, Error> {
    // Opening would create an empty one.
    if !Lmdb::exists(from).map_err(Error::storage)? {
        return Err(Error::Damaged(format!(
            "{} holds no database",
            from.display()
        )));
    }
    copy_dir(from, to)?;
    // A damaged page could end this process by a signal.
    let opened = Lmdb::recover(to, tool_backend_options(), CheckDepth::Everything);
    let (backend, _) = opened.map_err(|error| {
        let (from, error) = (from.display(), error_chain(&error));
        Error::Damaged(format!("open a copy of {from}: {error}"))
    })?;
    Ok(Arc::new(backend))
}

fn copy_dir(from: &Path, to: &Path) -> Result<(), Error> {
    let created = DirBuilder::new().owner_only().create(to);
    created.map_err(|error| Error::file("mkdir", to, error))?;
    let unreadable = |error| Error::file("open", from, error);
    for entry in fs::read_dir(from).map_err(unreadable)? {
        let name = entry.map_err(unreadable)?.file_name();
        let (from, to) = (from.join(&name), to.join(&name));
        if from.is_dir() && name != LOST_AND_FOUND {
            copy_dir(&from, &to)?;
        } else if from.is_file() {
            let mut old = File::open(&from).map_err(|error| Error::file("open", &from, error))?;
            let new = OpenOptions::new().create_new(true).write(true).open(&to);
            new.and_then(|mut new| io::copy(&mut old, &mut new))
                .map_err(|error| Error::file("write", &to, error))?;
        }
    }
    Ok(())
}
