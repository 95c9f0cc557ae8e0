//! Backups of a stopped member.
//!
//! Its latest writes are only in its log. They are applied to a copy of its database, so its own
//! directory is only read: it may be the last one with the data.
//!
//! Entries after the commit index are applied too, as by `--force-new-cluster`. The index on disk
//! may be lower than that of the last acknowledged write.

use std::fs::{self, DirBuilder, File, OpenOptions, TryLockError};
use std::io;
use std::path::Path;
use std::sync::Arc;

use ferrod_env::RealDisk;
use ferrod_env::files::OwnerOnly as _;
use ferrod_mvcc::backend::{Backend, CheckDepth, Lmdb};
use ferrod_mvcc::{EntryId, Flusher, KeySpace, KeySpaceOptions};
use ferrod_raftlog::{
    ConfState, Entry, EntryKind, Identity, LogIndex, MemberId, RecoveredLog, StartingPoint, Term,
};
use ferrod_recovery::level_file;
use ferrod_snapshot::Backup;
use ferrod_store::{Recipient, Store};
use serde_json::json;
use tempfile::TempDir;

use crate::command::files;
use crate::data_dir::{self, LOCK_FILE};
use crate::error::chain;
use crate::log_line::console;
use crate::{Error, Terminal};

/// The files in `member` by which a member notes that its data are incomplete or wrong.
const MARKERS: [&str; 2] = ["recovering", "replacing"];

/// Applied rows are flushed when they take this much memory.
const FLUSH_BYTES: usize = 32 << 20;

/// The state of a stopped member after the last entry of its log.
pub(super) struct CopiedMember {
    store: Store,
    flusher: Flusher,
    /// Dropped last, when the database in it is closed.
    _folder: TempDir,
}

impl CopiedMember {
    /// Copies the database to a temporary directory in `scratch`, and applies the log. That is in
    /// the data directory unless `wal_dir` is given.
    ///
    /// # Errors
    /// [`Error::Failed`] if the member runs, or its files are damaged or do not belong together.
    pub(super) fn read(
        dir: &Path,
        wal_dir: Option<&Path>,
        scratch: &Path,
        terminal: &mut Terminal<'_>,
    ) -> Result<CopiedMember, Error> {
        let _lock = lock(dir)?;
        let member_dir = dir.join("member");
        level_file::refuse_newer(&member_dir).map_err(failed)?;
        refuse_marked(&member_dir)?;
        if ferrod_recovery::unconfirmed::is_marked(&member_dir) {
            terminal.complain(
                "Warning: this member has not been found equal to the others, and may lack data: prefer another member\n",
            )?;
        }
        let (identity, log) = read_log(wal_dir.unwrap_or(&member_dir.join("wal")))?;
        let folder = TempDir::with_prefix_in(".ferroctl-", scratch);
        let folder = folder.map_err(|error| files::system("mkdir in", scratch, &error))?;
        let backend = copy_backend(&data_dir::backend_of(dir), &folder.path().join("db"))?;
        finish_install(&*backend, &log).map_err(failed)?;
        let (store, flusher) = Store::open(backend, KeySpaceOptions::default()).map_err(failed)?;
        let mut member = CopiedMember {
            store,
            flusher,
            _folder: folder,
        };
        if wal_dir.is_some() {
            member.check_owns(identity)?;
        }
        let from = member.starting_point()?;
        let log = log.into_checked(&from).map_err(|error| {
            Error::Failed(format!("the log does not fit the database: {error}"))
        })?;
        let known = log
            .entries
            .partition_point(|entry| entry.index <= from.applied);
        let entries = &log.entries[known..];
        member.apply(entries)?;
        let unsure = entries
            .iter()
            .filter(|entry| entry.index > log.hard_state.commit);
        let fields = [
            ("data-dir", json!(dir.to_string_lossy())),
            ("revision", json!(member.store.revision())),
            ("entries-from-log", json!(entries.len())),
            ("entries-after-commit-index", json!(unsure.count())),
        ];
        terminal.complain(console("read stopped member", &fields))?;
        Ok(member)
    }

    /// Passes on the pieces of a backup, with its checksum.
    pub(super) fn back_up(
        mut self,
        mut write: impl FnMut(&[u8]) -> Result<(), Error>,
    ) -> Result<(), Error> {
        // Nothing is deleted meanwhile, so no rows are held.
        let export = self.store.keyspace().views().export(0).map_err(failed)?;
        let mut pieces = Backup::new(export).map_err(failed)?;
        pieces.try_for_each(|piece| write(&piece.map_err(failed)?))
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
        Err(Error::Failed(text))
    }

    fn starting_point(&mut self) -> Result<StartingPoint, Error> {
        let (applied, conf) = (
            self.store.applied(),
            self.store.conf_state().map_err(failed)?,
        );
        let ids = |members: Vec<u64>| members.into_iter().map(MemberId).collect();
        Ok(StartingPoint {
            applied: LogIndex(applied.index),
            applied_term: Term(applied.term),
            conf_state: ConfState::new(ids(conf.voters), ids(conf.learners)),
        })
    }

    /// Changes of the membership are left out, because a restore replaces all members.
    fn apply(&mut self, entries: &[Entry]) -> Result<(), Error> {
        for entry in entries {
            if entry.kind == EntryKind::Normal && !entry.payload.is_empty() {
                let request = Store::decode(entry.payload.clone());
                request
                    .and_then(|request| self.store.apply_for(request, Recipient::Absent))
                    .map_err(|error| {
                        Error::Failed(format!("entry {}: {}", entry.index, chain(&error)))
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
            0 => Err(Error::Failed("the member has no data yet".to_owned())),
            _ => self.flush(),
        }
    }

    fn flush(&mut self) -> Result<(), Error> {
        let flushed = self.flusher.flush().map_err(failed)?;
        if flushed.applied_index < self.store.applied().index {
            let text = "no space left on device for a copy of the database";
            return Err(Error::Failed(text.to_owned()));
        }
        Ok(())
    }
}

/// Keeps the member from starting. Needs no right to write, and creates no file.
fn lock(dir: &Path) -> Result<Option<File>, Error> {
    let path = dir.join(LOCK_FILE);
    let file = match File::open(&path) {
        Ok(file) => file,
        // No server has used this directory at this place.
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(files::system("open", &path, &error)),
    };
    match file.try_lock_shared() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::Error(error)) => Err(files::system("lock", &path, &error)),
        Err(TryLockError::WouldBlock) => Err(Error::Failed(format!(
            "another process uses {}: stop the member first, or save a snapshot from its endpoint",
            dir.display()
        ))),
    }
}

fn refuse_marked(member_dir: &Path) -> Result<(), Error> {
    let mut markers = MARKERS.iter().map(|name| member_dir.join(name));
    match markers.find(|marker| marker.exists()) {
        None => Ok(()),
        Some(marker) => Err(Error::Failed(format!(
            "this member has found that its data are incomplete or wrong ({} exists): use another member, or a backup",
            marker.display()
        ))),
    }
}

fn read_log(dir: &Path) -> Result<(Identity, RecoveredLog), Error> {
    let missing = || {
        Error::Failed(format!(
            "{} holds no log, so the latest writes would be missing: if the member has a --wal-dir, make a backup with \
             `ferroctl snapshot save FILE --data-dir DIR --wal-dir DIR`",
            dir.display()
        ))
    };
    let entries = fs::read_dir(dir).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => missing(),
        _ => files::system("open", dir, &error),
    })?;
    let is_empty = entries
        .flatten()
        .all(|entry| entry.file_name() == LOCK_FILE);
    let dump = ferrod_raftlog::dump(&RealDisk, dir);
    match (dump.identity, dump.damage) {
        (_, Some(damage)) if !is_empty => Err(Error::Failed(format!(
            "read the log in {}: {}",
            dir.display(),
            chain(&damage)
        ))),
        (Some(identity), None) => Ok((identity, dump.log)),
        _ => Err(missing()),
    }
}

fn copy_backend(from: &Path, to: &Path) -> Result<Arc<dyn Backend>, Error> {
    // Opening would create an empty one.
    if !Lmdb::exists(from).map_err(failed)? {
        return Err(Error::Failed(format!(
            "{} holds no database",
            from.display()
        )));
    }
    copy_dir(from, to)?;
    // A damaged page could end this process by a signal.
    let opened = Lmdb::recover(to, data_dir::backend_options(), CheckDepth::Everything);
    let (backend, _) = opened.map_err(|error| {
        let (from, error) = (from.display(), chain(&error));
        Error::Failed(format!("open a copy of {from}: {error}"))
    })?;
    Ok(Arc::new(backend))
}

fn copy_dir(from: &Path, to: &Path) -> Result<(), Error> {
    let created = DirBuilder::new().owner_only().create(to);
    created.map_err(|error| files::system("mkdir", to, &error))?;
    let unreadable = |error| files::system("open", from, &error);
    for entry in fs::read_dir(from).map_err(unreadable)? {
        let name = entry.map_err(unreadable)?.file_name();
        let (from, to) = (from.join(&name), to.join(&name));
        if from.is_dir() && name != files::LOST_AND_FOUND {
            copy_dir(&from, &to)?;
        } else if from.is_file() {
            let mut old =
                File::open(&from).map_err(|error| files::system("open", &from, &error))?;
            let new = OpenOptions::new().create_new(true).write(true).open(&to);
            new.and_then(|mut new| io::copy(&mut old, &mut new))
                .map_err(|error| files::system("write", &to, &error))?;
        }
    }
    Ok(())
}

/// Installs the leader's snapshot if the member was stopped after its log had recorded that.
fn finish_install(backend: &dyn Backend, log: &RecoveredLog) -> Result<(), ferrod_mvcc::Error> {
    let applied = KeySpace::stored_applied(backend)?.index;
    match log.snapshot().map(|snapshot| snapshot.index.0) {
        Some(index) if index > applied => backend.install(index, &mut |_| Ok(())),
        _ => Ok(()),
    }
}

fn failed(error: impl std::error::Error) -> Error {
    Error::Failed(chain(&error))
}
