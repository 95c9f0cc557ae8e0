//! Finds out what the log of this member began with, and records it in the file `origin`.
//!
//! A restore writes a database that has data, and a log that begins at index 1. Applying that log
//! to an empty database gives a member that looks healthy and has none of these data. So a log is
//! only applied to an empty database if it is known to have begun with one.

use std::io;
use std::path::Path;
use std::sync::Arc;

use ferrod_datadir::internal::{adopted_level, apply_offline};
use ferrod_datadir::layout;
use ferrod_mvcc::backend::{Backend as _, Memory};
use ferrod_node::{LogIndex, RecoveredLog, is_newcomer};
use ferrod_peer::{Origin, RestoredData};
use ferrod_recovery::{Contents, StateFile};
use ferrod_store::internal::OfflineStore;
use ferrod_store::{Store, Summary};

use crate::error::Error;
use crate::member::recovery::{OpenError, of_backend, of_foreign_backend, of_lost_backend};

const FILE: StateFile = StateFile::named(layout::ORIGIN);

/// Limit of the rows that a replay keeps in memory. Beyond it the origin stays unknown.
const REPLAYED_BYTES_MAX: u64 = 256 << 20;

/// Records that the log which is about to be created begins with an empty database.
///
/// # Errors
/// If the file cannot be written.
pub(super) fn record_empty(member_dir: &Path) -> Result<(), Error> {
    FILE.write(member_dir, &Origin::Empty)
        .map_err(|source| failed("write", member_dir, source))
}

/// Forgets the origin, because the member gets the state of another one.
///
/// # Errors
/// If the file cannot be removed.
pub(in crate::member) fn forget(member_dir: &Path) -> Result<(), Error> {
    match FILE.remove(member_dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.map_err(|source| failed("remove", member_dir, source)),
    }
}

/// Refuses to create a database for a log that may have begun with data.
///
/// # Errors
/// Damage if so.
pub(super) fn check_without_backend(
    member_dir: &Path,
    log: &RecoveredLog,
) -> Result<(), OpenError> {
    if log.is_whole() && recorded(member_dir)? != Origin::Empty {
        return Err(of_lost_backend());
    }
    Ok(())
}

/// Returns the origin of this member, and records it if it is new.
///
/// # Errors
/// Damage if the database is empty although the log began with data, or the other way round.
pub(super) fn settle(
    member_dir: &Path,
    log: &RecoveredLog,
    store: &mut Store,
) -> Result<Origin, OpenError> {
    if log.last() == LogIndex::ZERO || log.snapshot().is_some() {
        // The member gets its state from the leader, or has got it.
        forget(member_dir)?;
        return Ok(Origin::Unknown);
    }
    let recorded = recorded(member_dir)?;
    if !log.is_whole() {
        return Ok(recorded);
    }
    let is_empty = store.summary().has_same_data(&Summary::of_empty_store());
    let origin = match (recorded, store.applied().index) {
        (Origin::Restored(_), 0) if is_empty => return Err(of_lost_backend()),
        (Origin::Empty, 0) if !is_empty => return Err(of_foreign_backend()),
        (Origin::Restored(_), 0) | (Origin::Empty, _) => recorded,
        (Origin::Unknown, 0) if is_empty => Origin::Empty,
        (Origin::Unknown, 0) => Origin::Restored(identify(member_dir, store)?),
        (Origin::Unknown, 1..) => by_replay(member_dir, log, store),
        // An older release may have run since, and rebuilt the database from the log alone.
        (Origin::Restored(_), 1..) => match by_replay(member_dir, log, store) {
            Origin::Empty => Origin::Empty,
            Origin::Restored(_) | Origin::Unknown => recorded,
        },
    };
    if origin != recorded {
        tracing::info!(%origin, "found what the log of this member began with");
        match FILE.write(member_dir, &origin) {
            // The next start tries again.
            Err(error) if error.kind() == io::ErrorKind::StorageFull => {}
            written => written.map_err(|source| failed("write", member_dir, source))?,
        }
    }
    Ok(origin)
}

fn recorded(member_dir: &Path) -> Result<Origin, Error> {
    match FILE
        .read(member_dir)
        .map_err(|source| failed("read", member_dir, source))?
    {
        Contents::Valid(origin) => Ok(origin),
        Contents::Missing | Contents::Damaged => Ok(Origin::Unknown),
    }
}

/// Identifies the data of a store that has applied nothing yet. This reads all rows, so it is only
/// done if there are other initial members to compare them with.
fn identify(member_dir: &Path, store: &mut Store) -> Result<Option<RestoredData>, OpenError> {
    if !is_newcomer(member_dir).map_err(|source| Error::system("see if the log is new", source))? {
        return Ok(None);
    }
    let mut reader = store.keyspace().views().reader();
    let keys = reader.hash_anew(&reader.view(), 0);
    let keys = keys.map_err(|source| of_backend("hash the restored keys", source))?;
    let summary = store.summary();
    let others = summary.users ^ summary.leases.rotate_left(16) ^ summary.auth_revision as u32;
    Ok(Some(RestoredData {
        revision: summary.revision,
        fingerprint: u64::from(keys.hash) << 32 | u64::from(others),
    }))
}

/// Applies the log to an empty store in memory. If that gives the state of this member, it began
/// with no data.
fn by_replay(member_dir: &Path, log: &RecoveredLog, store: &Store) -> Origin {
    let applied = LogIndex(store.applied().index);
    match replay(member_dir, log, applied).filter(|_| applied <= log.last()) {
        Some(replayed) if replayed.has_same_data(&store.summary()) => Origin::Empty,
        Some(_) => Origin::Restored(None),
        None => Origin::Unknown,
    }
}

fn replay(member_dir: &Path, log: &RecoveredLog, applied: LogIndex) -> Option<Summary> {
    let (backend, adopted) = (Arc::new(Memory::new()), adopted_level(member_dir).ok()?);
    let mut offline = OfflineStore::open(backend.clone()).ok()?;
    for entry in log
        .entries()
        .iter()
        .take_while(|entry| entry.index <= applied)
    {
        apply_offline(&mut offline, entry, adopted).ok()?;
        if backend.sizes().ok()?.used_bytes > REPLAYED_BYTES_MAX {
            return None;
        }
    }
    Some(offline.store().summary())
}

fn failed(doing: &str, member_dir: &Path, source: io::Error) -> Error {
    Error::system(
        format!("{doing} {}", FILE.path(member_dir).display()),
        source,
    )
}
