//! Opens the files of a stopped member of ferrod, for a backup or a conversion.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io;
use std::path::Path;
use std::sync::Arc;

use ferrod_datadir::layout::{self, LOST_AND_FOUND};
use ferrod_datadir::{
    Directories, finish_install, level_file, starting_point, tool_backend_options,
};
use ferrod_env::RealDisk;
use ferrod_env::files::OwnerOnly as _;
use ferrod_logging::error_chain;
use ferrod_mvcc::backend::{CheckDepth, Lmdb};
use ferrod_raftlog::{Entry, HardState, Identity, RecoveredLog, SnapshotMeta};
use ferrod_recovery::internal::MemberCondition;
use ferrod_store::internal::OfflineStore;

use crate::error::Error;

/// The opened files of a stopped member, whose directory the caller has locked.
pub(crate) struct FerrodMember {
    pub(crate) identity: Identity,
    pub(crate) offline: OfflineStore,
    /// The last applied entry.
    pub(crate) applied: SnapshotMeta,
    /// The entries after it.
    pub(crate) entries: Vec<Entry>,
    pub(crate) hard_state: HardState,
}

impl FerrodMember {
    /// Opens log and database, and checks that they belong together. With `copy_in`, a copy of the
    /// database is made there, and the member's files are only read.
    pub(crate) fn open(dirs: &Directories, copy_in: Option<&Path>) -> Result<FerrodMember, Error> {
        let (identity, log) = read_log(dirs)?;
        let mut offline = open_store(&dirs.backend_dir(), copy_in, log.snapshot())?;
        if dirs.wal_dir.is_some() {
            check_owns(&offline, identity)?;
        }
        let from = starting_point(offline.store_mut()).map_err(Error::storage)?;
        let mut log = log.into_checked(&from).map_err(|error| {
            Error::Damaged(format!("the log does not fit the database: {error}"))
        })?;
        log.entries.retain(|entry| entry.index > from.applied);
        Ok(FerrodMember {
            identity,
            offline,
            applied: SnapshotMeta {
                index: from.applied,
                term: from.applied_term,
                conf: from.conf_state,
            },
            entries: log.entries,
            hard_state: log.hard_state,
        })
    }
}

/// Reads how far a member may be trusted, and refuses the files of a newer version.
pub(crate) fn condition(member_dir: &Path) -> Result<MemberCondition, Error> {
    level_file::refuse_newer(member_dir).map_err(ferrod_datadir::Error::Version)?;
    MemberCondition::read(member_dir).map_err(|error| Error::file("open", member_dir, error))
}

pub(crate) fn read_log(dirs: &Directories) -> Result<(Identity, RecoveredLog), Error> {
    let dir = dirs.wal_dir();
    let (exists, dump) = (
        ferrod_datadir::is_initialized(dirs)?,
        ferrod_raftlog::dump(&RealDisk, &dir),
    );
    let dir = dir.display();
    match (dump.identity, dump.damage) {
        (Some(identity), None) => Ok((identity, dump.log)),
        (_, Some(damage)) if exists => Err(Error::Damaged(format!(
            "read the log in {dir}: {}",
            error_chain(&damage)
        ))),
        _ => Err(Error::Damaged(format!(
            "{dir} holds no log, so the latest writes would be missing: if the member has a --wal-dir, make a backup with \
             `ferroctl snapshot save FILE --data-dir DIR --wal-dir DIR`"
        ))),
    }
}

/// Opens a database or a copy of it, and completes the installation that its log has `begun`.
pub(crate) fn open_store(
    dir: &Path,
    copy_in: Option<&Path>,
    begun: Option<&SnapshotMeta>,
) -> Result<OfflineStore, Error> {
    // Opening would create an empty one.
    if !Lmdb::exists(dir).map_err(Error::storage)? {
        return Err(Error::Damaged(format!(
            "{} holds no database",
            dir.display()
        )));
    }
    let copy = copy_in.map(layout::backend_dir);
    if let Some(copy) = &copy {
        copy_dir(dir, copy)?;
    }
    let unusable =
        |cause| Error::Damaged(format!("open the database in {}: {cause}", dir.display()));
    // A damaged page could end this process by a signal.
    let opened = Lmdb::recover(
        copy.as_deref().unwrap_or(dir),
        tool_backend_options(),
        CheckDepth::Everything,
    );
    let (backend, _) = opened.map_err(|error| unusable(error_chain(&error)))?;
    finish_install(&backend, begun).map_err(Error::storage)?;
    OfflineStore::open(Arc::new(backend)).map_err(|error| unusable(error_chain(&error)))
}

/// Refuses a log that is of no member of this cluster.
pub(crate) fn check_owns(offline: &OfflineStore, log: Identity) -> Result<(), Error> {
    let cluster = offline.store().cluster().load();
    let (present, removed) = (&cluster.members.present, &cluster.members.removed);
    if present.is_empty() || present.contains_key(&log.member) || removed.contains(&log.member) {
        return Ok(());
    }
    let text = format!("the log belongs to {log}, which the database does not know");
    Err(Error::Damaged(text))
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
