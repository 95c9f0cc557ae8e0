//! The last resort: a backup of all that can be read of a member that is refused everywhere else.
//!
//! The result is the database with the entries that continue it, up to the first one that is lost. A
//! damaged database is rebuilt from the log if that is whole, and otherwise loses its damaged rows.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ferrod_datadir::{
    Contents, Directories, StateFile, layout, starting_point, tool_backend_options,
};
use ferrod_env::RealDisk;
use ferrod_logging::error_chain;
use ferrod_mvcc::backend::{Backend as _, Lmdb, Op, WriteBatch};
use ferrod_mvcc::{Bucket, KeySpace, KeySpaceOptions};
use ferrod_proto::leasepb::Lease;
use ferrod_raftlog::StartingPoint;
use ferrod_raftlog::internal::LogRemains;
use ferrod_recovery::internal::{Permission, Purpose};
use ferrod_recovery::{Origin, RecoveryMarker, ReplacementMarker};
use ferrod_store::internal::OfflineStore;
use prost::Message as _;

use super::{CopiedMember, lock};
use crate::error::Error;
use crate::ferrod_member::{check_owns, condition, open_store};
use crate::scratch::ScratchDir;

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
    let folder = ScratchDir::new(scratch)?;
    let mut offline = match open_store(backend_dir, Some(folder.path()), log.snapshot.as_ref()) {
        Err(Error::Damaged(cause)) => {
            let new = Lmdb::open(&folder.path().join("new"), tool_backend_options());
            let new = Arc::new(new.map_err(Error::storage)?);
            if can_rebuild(&log, member_dir) {
                warnings.push(format!("the state is rebuilt from the log: {cause}"));
            } else {
                warnings.push(cause);
                copy_intact_rows(backend_dir, &new, &mut warnings)?;
                grant_missing_leases(&new, &mut warnings).map_err(Error::storage)?;
            }
            OfflineStore::open(new).map_err(Error::storage)?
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
        && log
            .continuing(&StartingPoint::default())
            .last()
            .is_some_and(|entry| entry.index == log.last())
}

fn copy_intact_rows(damaged: &Path, new: &Lmdb, warnings: &mut Vec<String>) -> Result<(), Error> {
    for (bucket, count) in new.copy_intact_rows(damaged).map_err(Error::storage)? {
        let effect = match bucket {
            Bucket::Meta => {
                let text = format!("{} has lost its position in the log", damaged.display());
                return Err(Error::Damaged(text));
            }
            Bucket::Key => {
                ", so keys may be missing, have older values, or be back after a deletion"
            }
            Bucket::Auth => ", so authentication may be disabled",
            _ => "",
        };
        warnings.push(format!(
            "the bucket {} has lost {count} of its rows{effect}",
            bucket.name()
        ));
    }
    Ok(())
}

/// Keeps the keys whose leases are gone, as a restore does.
fn grant_missing_leases(
    new: &Arc<Lmdb>,
    warnings: &mut Vec<String>,
) -> Result<(), ferrod_mvcc::Error> {
    /// etcd's limit.
    const TTL_MAX: i64 = 9_000_000_000;
    let (mut attached, mut ops) = (BTreeSet::new(), Vec::new());
    drop(KeySpace::open(
        new.clone(),
        KeySpaceOptions::default(),
        &mut |found| {
            attached.insert(found.lease);
        },
    )?);
    for id in attached {
        let (bucket, key) = (Bucket::Lease, id.to_be_bytes().to_vec());
        if new.read_txn()?.get(bucket, &key)?.is_none() {
            warnings.push(format!(
                "lease {id:016x} is granted again for 285 years: revoke it if its keys should end"
            ));
            let value = Lease {
                id,
                ttl: TTL_MAX,
                remaining_ttl: 0,
            }
            .encode_to_vec()
            .into();
            ops.push(Op::Put { bucket, key, value });
        }
    }
    new.commit(&WriteBatch { ops })
}
