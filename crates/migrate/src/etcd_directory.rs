//! Turns the data directory of a stopped etcd into one of ferrod, and back.
//!
//! The member stays the same one: it keeps its ids, its vote, and all entries of its log that are
//! not in its database yet. [`migrate`] is for a cluster whose members are all stopped: it also
//! takes older versions, and keeps etcd's files. `in_place.rs` and `to_etcd.rs` are for one member
//! of a cluster that goes on.

mod etcd_log;
pub(crate) mod in_place;
mod membership;
mod snap_file;
pub(crate) mod storage_version;
pub(crate) mod to_etcd;
mod unapplied;
mod v2_keys;

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ferrod_datadir::{Directories, layout, level_file};
use ferrod_env::RealDisk;
use ferrod_env::files::{OwnerOnly as _, exchange, keep_owner, sync_dir};
use ferrod_mvcc::{Bucket, EntryId, LEVEL_KEY};
use ferrod_raftlog::{
    ConfState, DurableLog, Entry, HardState, Identity, LogBatch, LogIndex, MemberId, ReadyNumber,
    SnapshotMeta, Term, WalOptions,
};
use ferrod_snapshot::EtcdDatabase;
use ferrod_store::ClusterLevel;

use crate::error::{Error, require};
use crate::import::{self, CopyProgress};
use etcd_log::EtcdLog;
use v2_keys::V2Keys;

/// What to do if only etcd can bring its files into order. Versions before 3.5 do not note what
/// they have applied before a key is written.
const RESTART: &str = "start etcd once more, put a key, stop it with SIGTERM, and then migrate";

/// What a migration has to tell.
#[derive(Debug)]
#[non_exhaustive]
pub struct Migrated {
    /// Where the files of etcd are now.
    pub kept: PathBuf,
    /// Leases that keys were attached to, and that did not exist. They were granted again.
    pub missing_leases: BTreeSet<i64>,
    /// Sentences for the operator about the keys of the v2 API.
    pub notes: Vec<String>,
}

/// Turns the data directory of a stopped etcd into one of ferrod. The new log is always inside of it.
///
/// # Errors
/// [`Error`]. etcd can still start on the directory then.
pub fn migrate(dirs: &Directories, progress: CopyProgress<'_>) -> Result<Migrated, Error> {
    let (data_dir, member_dir) = (&dirs.data_dir, dirs.member_dir());
    let database_path = layout::etcd_database(&member_dir);
    let kept = layout::kept_etcd_dir(data_dir);
    crate::exchange::resume(dirs, &mut |_| {})?;
    if dirs.backend_dir().is_dir() {
        return Err(Error::AlreadyMigrated(data_dir.clone()));
    }
    require(&database_path)?;
    if kept.exists() {
        return Err(ferrod_datadir::Error::Unfit(format!("{} exists", kept.display())).into());
    }
    // Locks the database until the end, so that etcd cannot start meanwhile.
    let mut database = import::open_database(&database_path)?;
    let (wal_dir, snap_dir) = (dirs.wal_dir(), layout::etcd_snap_dir(&member_dir));
    let mut log = etcd_log::read(&wal_dir, LogIndex(database.applied().0))?;
    let v2_keys = V2Keys::take(&database, &mut log, &snap_dir, &wal_dir)?;
    let mut state = State::new(&database, log)?;
    let conf = membership::settle(&mut database, &snap_dir, &wal_dir)?;
    let new = Temporary::create(data_dir)?;
    begin_at_etcds_level(&mut database, &new.path)?;
    state.mark_if_restored(&database, &new.path)?;
    let (imported, _) = import::import(&mut database, &new.path, state.applied(), 0, progress)?;
    let notes = match v2_keys {
        Some(keys) => keys.append(&mut state, &database, &new.path)?,
        None => Vec::new(),
    };
    state.write_log(&layout::wal_dir(&new.path, None), conf)?;
    copy_counts_of_starts(&member_dir, &new.path)?;
    new.exchange(&member_dir, &kept, database)?;
    Ok(Migrated {
        kept,
        missing_leases: imported.missing_leases,
        notes,
    })
}

/// Gives the new member the level at which the entries of etcd's log have the same effect as in etcd.
/// Recording the level also keeps out an etcd that is started by mistake.
fn begin_at_etcds_level(database: &mut EtcdDatabase, member_dir: &Path) -> Result<(), Error> {
    let level = ClusterLevel::ETCD_PEERS;
    database.put(Bucket::Meta, LEVEL_KEY.into(), level.to_string().into());
    level_file::record(member_dir, level).map_err(|error| Error::file("write", member_dir, error))
}

/// A member that has run ferrod before would be taken for an older copy without these files.
fn copy_counts_of_starts(from: &Path, to: &Path) -> Result<(), Error> {
    for name in [layout::BOOTS, layout::MET] {
        let (from, to) = (from.join(name), to.join(name));
        if from.exists() {
            let open = |_| fs::OpenOptions::new().write(true).open(&to);
            let copied = fs::copy(&from, &to)
                .and_then(open)
                .and_then(|file| file.sync_all());
            copied.map_err(|error| Error::file("copy", &from, error))?;
        }
    }
    Ok(())
}

/// The data that a raft member must not forget.
struct State {
    identity: Identity,
    applied: LogIndex,
    applied_term: Term,
    /// The entries after `applied`.
    entries: Vec<Entry>,
    hard_state: HardState,
}

impl State {
    /// Finds in the log what the database does not have.
    fn new(database: &EtcdDatabase, mut log: EtcdLog) -> Result<State, Error> {
        let failed = |message: String| Err(Error::Damaged(message));
        let Some(identity) = log.identity else {
            return failed(
                "etcd's log is damaged: it does not contain the ids of the member".into(),
            );
        };
        let (applied, stored_term) = database.applied();
        let applied = LogIndex(applied);
        if applied < log.snapshot.0 && log.snapshot.0 <= log.hard_state.commit {
            return Err(Error::NeedsEtcd(format!(
                "etcd has received a snapshot from its leader, and not installed it yet: {RESTART}"
            )));
        }
        let first = log
            .entries
            .first()
            .map_or(LogIndex::ZERO, |first| first.index);
        let last = log.entries.last().map_or(first, |last| last.index);
        let position = log.entries.partition_point(|entry| entry.index <= applied);
        let at_applied = log.entries[..position].last();
        let logged_term = at_applied
            .filter(|entry| entry.index == applied)
            .map(|entry| entry.term);
        let snapshot_term = (log.snapshot.0 == applied).then_some(log.snapshot.1);
        let Some(applied_term) = logged_term.or(snapshot_term) else {
            return failed(format!(
                "etcd's log does not fit its database: the last entry in the database is {applied}, and the log has the entries {first} to {last}"
            ));
        };
        if stored_term.is_some_and(|term| Term(term) != applied_term && term != 0) {
            return failed(format!(
                "etcd's log does not fit its database: entry {applied} has different terms"
            ));
        }
        let entries = log.entries.split_off(position);
        entries.iter().try_for_each(unapplied::check)?;
        let last = entries.last().map_or(applied, |last| last.index);
        let last_term = entries.last().map_or(applied_term, |last| last.term);
        let HardState { term, vote, commit } = log.hard_state;
        if commit > last {
            return failed(format!(
                "etcd's log is damaged: it ends with entry {last}, although {commit} was committed"
            ));
        }
        Ok(State {
            identity,
            applied,
            applied_term,
            entries,
            hard_state: HardState {
                term: term.max(last_term),
                // A vote counts only in its own term.
                vote: if term >= last_term {
                    vote
                } else {
                    MemberId::NONE
                },
                commit: commit.max(applied),
            },
        })
    }

    /// A directory that `etcdutl` has restored begins a new cluster, as one of `ferroctl` does. It is known by
    /// having several members, of which none has ever run.
    fn mark_if_restored(&self, database: &EtcdDatabase, member_dir: &Path) -> Result<(), Error> {
        let rows = database.rows(Bucket::Members);
        let members = Vec::from_iter(
            rows.flat_map(|(_, row)| serde_json::from_slice::<ferrod_store::Member>(row)),
        );
        let is_untouched = self.applied.0 == members.len() as u64 && self.entries.is_empty();
        if is_untouched && members.len() > 1 && members.iter().all(|it| it.client_urls.is_empty()) {
            ferrod_raftlog::mark_newcomer(member_dir)
                .map_err(|error| Error::file("write", member_dir, error))?;
        }
        Ok(())
    }

    fn applied(&self) -> EntryId {
        EntryId {
            index: self.applied.0,
            term: self.applied_term.0,
        }
    }

    /// Writes a log that begins behind the applied entry, as if the database had come from a
    /// leader.
    fn write_log(self, dir: &Path, conf: ConfState) -> Result<(), Error> {
        import::create_wal_dir(dir)?;
        let (disk, options) = (Arc::new(RealDisk), WalOptions::default());
        let mut log =
            DurableLog::create(disk, dir, options, self.identity, &[]).map_err(Error::storage)?;
        let snapshot = (self.applied > LogIndex::ZERO).then_some(SnapshotMeta {
            index: self.applied,
            term: self.applied_term,
            conf,
        });
        let batch = LogBatch {
            number: ReadyNumber(0),
            snapshot,
            entries: self.entries,
            hard_state: Some(self.hard_state),
            sync: true,
        };
        log.write(&[batch]).map(drop).map_err(Error::storage)
    }
}

/// The directory in which the new files are written. Removed if it is dropped.
struct Temporary {
    path: PathBuf,
}

impl Temporary {
    fn create(data_dir: &Path) -> Result<Temporary, Error> {
        let path = layout::built_member_dir(data_dir);
        let temporary = Temporary { path };
        temporary.remove();
        let created = fs::DirBuilder::new().owner_only().create(&temporary.path);
        created.map_err(|error| Error::file("mkdir", &temporary.path, error))?;
        Ok(temporary)
    }

    fn remove(&self) {
        // If files cannot be removed, the next attempt fails with an error that names them.
        let _ = fs::remove_dir_all(&self.path);
    }

    /// Exchanges the new directory and etcd's in one step, and then gives etcd's its name. Where
    /// the system cannot do this, both are renamed one after the other.
    fn exchange(self, member_dir: &Path, kept: &Path, database: EtcdDatabase) -> Result<(), Error> {
        let failed = |error: io::Error| Error::file("exchange", member_dir, error);
        let data_dir = member_dir.parent().unwrap_or(member_dir);
        // Mostly root migrates, but the server runs as another user.
        keep_owner(member_dir, &self.path)
            .map_err(|error| Error::file("chown", &self.path, error))?;
        sync_dir(&self.path).map_err(failed)?;
        if !exchange(&self.path, member_dir).map_err(failed)? {
            // Windows does not rename a directory with an open file.
            drop(database);
            fs::rename(member_dir, kept).map_err(failed)?;
            let renamed = fs::rename(&self.path, member_dir);
            return renamed.and_then(|()| sync_dir(data_dir)).map_err(failed);
        }
        // From here on, etcd's files have the temporary name, so they must not be removed.
        let etcds = std::mem::ManuallyDrop::new(self);
        let renamed = fs::rename(&etcds.path, kept).and_then(|()| sync_dir(data_dir));
        renamed.map_err(|error| Error::file("rename", &etcds.path, error))
    }
}

impl Drop for Temporary {
    fn drop(&mut self) {
        self.remove();
    }
}

#[cfg(test)]
mod tests;
