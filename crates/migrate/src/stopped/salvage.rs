//! The last resort: a backup of all that can be read of a member that is refused everywhere else.
//!
//! The result is the database with the entries that continue it, up to the first one that is lost.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use ferrod_datadir::{
    Contents, Directories, StateFile, layout, starting_point, tool_backend_options,
};
use ferrod_env::RealDisk;
use ferrod_logging::error_chain;
use ferrod_mvcc::backend::Lmdb;
use ferrod_raftlog::StartingPoint;
use ferrod_raftlog::internal::LogRemains;
use ferrod_recovery::internal::{Permission, Purpose};
use ferrod_recovery::{Origin, RecoveryMarker, ReplacementMarker};
use ferrod_store::internal::OfflineStore;

use super::{CopiedMember, folder_in, lock};
use crate::error::Error;
use crate::ferrod_member::{check_owns, condition, open_store};

/// What could be read of a member.
pub struct Salvaged {
    /// The state.
    pub member: CopiedMember,
    /// Why that state may be incomplete or wrong, for the operator.
    pub warnings: Vec<String>,
}

/// As [`CopiedMember::read`], whatever doubts and damage the member has.
///
/// # Errors
/// If the member runs, or has neither a readable database nor a log that can rebuild it.
pub fn salvage(dirs: &Directories, scratch: &Path) -> Result<Salvaged, Error> {
    let _lock = lock(&dirs.data_dir)?;
    let member_dir = dirs.member_dir();
    let permission = condition(&member_dir)?.permission(Purpose::BackUp);
    let places = [dirs.backend_dir(), dirs.wal_dir()];
    let mut best = read(&places, &member_dir, scratch);
    // The peers may have been lost before a recovery had got as far as the files that it put aside.
    if let Some(number) = number_aside(&member_dir) {
        let kept = places.map(|dir| {
            let mut kept = layout::kept_at(&dir, number).into_iter();
            kept.find(|kept| kept.exists()).unwrap_or(dir)
        });
        let revision =
            |found: &Result<Salvaged, _>| Some(found.as_ref().ok()?.member.report.revision);
        match (read(&kept, &member_dir, scratch), &mut best) {
            (Err(error), Ok(best)) => best.warnings.push(format!(
                "the files that a recovery has put aside are left out: {}",
                error_chain(&error)
            )),
            (aside, best) if revision(&aside) > revision(best) => *best = aside,
            _ => {}
        }
    }
    let mut best = best?;
    if let Permission::Refused(doubt) | Permission::WithWarning(doubt) = permission {
        best.warnings.push(format!("this is a member {doubt}"));
    }
    Ok(best)
}

/// The number of the directories in which an unfinished recovery keeps the old files.
fn number_aside(member_dir: &Path) -> Option<u32> {
    if let Ok(Contents::Valid(marker)) = ReplacementMarker::read(member_dir) {
        return marker.number;
    }
    Some(RecoveryMarker::read(member_dir).ok()??.plan?.number)
}

fn read(
    [backend_dir, wal_dir]: &[PathBuf; 2],
    member_dir: &Path,
    scratch: &Path,
) -> Result<Salvaged, Error> {
    let mut warnings = Vec::new();
    if let Some(damage) = ferrod_raftlog::dump(&RealDisk, wal_dir).damage {
        warnings.push(format!("the log is incomplete: {}", error_chain(&damage)));
    }
    let log = LogRemains::read(&RealDisk, wal_dir).map_err(Error::storage)?;
    let folder = folder_in(scratch)?;
    let mut offline = match open_store(backend_dir, Some(folder.path()), log.snapshot.as_ref()) {
        Err(Error::Damaged(cause)) if can_rebuild(&log, member_dir) => {
            warnings.push(format!("the state is rebuilt from the log: {cause}"));
            empty_store(&folder.path().join("rebuilt"))?
        }
        opened => opened?,
    };
    let from = starting_point(offline.store_mut()).map_err(Error::storage)?;
    let entries = match log.identity.map(|owner| check_owns(&offline, owner)) {
        Some(Err(foreign)) => {
            warnings.push(foreign.to_string());
            Vec::new()
        }
        _ => log.continuing(&from),
    };
    let reached = entries.last().map_or(from.applied, |entry| entry.index);
    if reached < log.last() {
        warnings.push(format!(
            "entries {} to {} of the log are left out",
            reached.next(),
            log.last()
        ));
    }
    let mut member = CopiedMember::new(offline, folder);
    member.apply(&entries, log.commit, member_dir)?;
    Ok(Salvaged { member, warnings })
}

/// The data of a restore are in no entry, so the log must be known to have begun with none.
fn can_rebuild(log: &LogRemains, member_dir: &Path) -> bool {
    let origin = StateFile::named(layout::ORIGIN).read(member_dir);
    matches!(origin, Ok(Contents::Valid(Origin::Empty)))
        && !log.continuing(&StartingPoint::default()).is_empty()
}

fn empty_store(dir: &Path) -> Result<OfflineStore, Error> {
    let backend = Lmdb::open(dir, tool_backend_options()).map_err(Error::storage)?;
    OfflineStore::open(Arc::new(backend)).map_err(Error::storage)
}
