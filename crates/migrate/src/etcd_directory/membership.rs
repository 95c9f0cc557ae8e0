//! The members of etcd's cluster, as the database of ferrod needs them.
//!
//! In the data of etcd 3.7 and later, bucket `members` decides who they are. Before, the bucket was
//! only a copy: raft counted the members in the last snapshot file, and those that the log has
//! added since then. The copy can have more. When etcd 3.4 restores a backup, it leaves the members
//! of the old cluster there. If they counted, the cluster could wait forever for votes of dead
//! members.

use std::collections::BTreeMap;
use std::path::Path;

use bytes::Bytes;
use ferrod_mvcc::Bucket;
use ferrod_proto::internal::RaftConf;
use ferrod_raftlog::{ConfChangeKind, ConfState, Entry, LogIndex, MemberId};
use ferrod_snapshot::EtcdDatabase;
use ferrod_store::{Member, MinorVersion, StoredConfState};
use serde::{Deserialize, Serialize};

use super::snap_file::last_snapshot;
use super::{RESTART, etcd_log};
use crate::Error;

/// The row of bucket `meta` with the configuration of raft. etcd writes it since version 3.5, and
/// never reads it. After a restore it still has the members of the old cluster.
const CONF_STATE: &[u8] = b"confState";
/// The row of bucket `meta` that etcd writes since version 3.6.
const STORAGE_VERSION: &[u8] = b"storageVersion";

/// Corrects the members in the database, and stores the configuration of raft that follows from
/// them.
///
/// # Errors
/// [`Error::Damaged`] if the files do not say who the members are.
pub(super) fn settle(
    database: &mut EtcdDatabase,
    snap_dir: &Path,
    wal_dir: &Path,
) -> Result<ConfState, Error> {
    let mut members = BTreeMap::new();
    for (key, row) in database.rows(Bucket::Members) {
        let member: Member = serde_json::from_slice(row)
            .map_err(|error| Error::Damaged(format!("member {}: {error}", key.escape_ascii())))?;
        members.insert(member.id, member);
    }
    if !is_decided_by_bucket(database) {
        correct(&mut members, database, snap_dir, wal_dir)?;
        store(&members, database)?;
    }
    let ids = |is_learner: bool| -> Vec<u64> {
        let members = members.values();
        let of_kind = members.filter(|member| member.is_learner == is_learner);
        of_kind.map(|member| member.id).collect()
    };
    let (voters, learners) = (ids(false), ids(true));
    let conf = ConfState::new(
        voters.iter().copied().map(MemberId).collect(),
        learners.iter().copied().map(MemberId).collect(),
    );
    let row = json(&StoredConfState::new(voters, learners))?;
    database.put(Bucket::Meta, Bytes::from_static(CONF_STATE), row);
    Ok(conf)
}

/// Whether the data are from etcd 3.7 or later.
fn is_decided_by_bucket(database: &EtcdDatabase) -> bool {
    storage_version(database).is_some_and(|version| version >= MinorVersion::FIRST)
}

/// The version of the data; `None` before etcd 3.6.
pub(super) fn storage_version(database: &EtcdDatabase) -> Option<MinorVersion> {
    let mut rows = database.rows(Bucket::Meta);
    let version = rows.find(|(key, _)| key[..] == *STORAGE_VERSION);
    let version = version.and_then(|(_, version)| std::str::from_utf8(version).ok());
    version.and_then(MinorVersion::parse)
}

/// Leaves the members that raft counted at the applied entry.
fn correct(
    members: &mut BTreeMap<u64, Member>,
    database: &EtcdDatabase,
    snap_dir: &Path,
    wal_dir: &Path,
) -> Result<(), Error> {
    let applied = LogIndex(database.applied().0);
    let snapshot = last_snapshot(snap_dir, applied)?.metadata;
    let from = LogIndex(snapshot.index);
    let mut counted = Counted::new(snapshot.conf);
    let initial: Vec<u64> = counted.is_learner.keys().copied().collect();
    for (index, change) in etcd_log::select(wal_dir, [from, applied], Change::of)? {
        if index <= applied {
            counted.apply(change);
        }
    }
    let is_removed = |id| {
        let mut removed = database.rows(Bucket::MembersRemoved);
        removed.any(|(key, _)| key[..] == *Member::row_key(id))
    };
    // An entry may add a member that etcd refused, because another one had the same URL. So only
    // those of the snapshot must be there.
    let missing = initial.into_iter().find(|id| {
        counted.is_learner.contains_key(id) && !members.contains_key(id) && !is_removed(*id)
    });
    if let Some(id) = missing {
        return Err(Error::NeedsEtcd(format!(
            "member {id:x} has not started since the cluster was restored: {RESTART}"
        )));
    }
    members.retain(|id, _| counted.is_learner.contains_key(id));
    for (id, member) in members {
        member.is_learner = counted.is_learner[id].unwrap_or(member.is_learner);
    }
    Ok(())
}

/// Replaces the members in the database.
fn store(members: &BTreeMap<u64, Member>, database: &mut EtcdDatabase) -> Result<(), Error> {
    let removed = database.rows(Bucket::MembersRemoved);
    let removed = removed.map(|(key, row)| (key.clone(), row.clone()));
    let removed: Vec<(Bytes, Bytes)> = removed.collect();
    database.remove_members();
    for (key, row) in removed {
        database.put(Bucket::MembersRemoved, key, row);
    }
    for (id, member) in members {
        database.put(Bucket::Members, Member::row_key(*id).into(), json(member)?);
    }
    Ok(())
}

fn json(value: &impl Serialize) -> Result<Bytes, Error> {
    let text = serde_json::to_vec(value).map_err(Error::storage)?;
    Ok(text.into())
}

/// What an entry asks for. etcd may have refused it.
#[derive(Clone, Copy)]
enum Change {
    Add { id: u64, is_learner: bool },
    Promote(u64),
    Remove(u64),
}

impl Change {
    fn of(entry: &Entry) -> Option<Change> {
        #[derive(Deserialize)]
        struct Context {
            #[serde(rename = "isPromote")]
            is_promote: bool,
        }
        let change = entry.change()?;
        let context = serde_json::from_slice::<Context>(&change.context);
        let is_promote = context.is_ok_and(|context| context.is_promote);
        let (id, is_learner) = (change.member.0, change.kind == ConfChangeKind::AddLearner);
        match change.kind {
            ConfChangeKind::AddVoter if is_promote => Some(Change::Promote(id)),
            ConfChangeKind::AddVoter | ConfChangeKind::AddLearner => {
                Some(Change::Add { id, is_learner })
            }
            ConfChangeKind::Remove => Some(Change::Remove(id)),
            ConfChangeKind::Update => None,
        }
    }
}

/// The members that raft counts, each with whether it is a learner.
struct Counted {
    /// `None` if it was added both ways. Only the database tells which of them etcd has refused.
    is_learner: BTreeMap<u64, Option<bool>>,
}

impl Counted {
    fn new(conf: RaftConf) -> Counted {
        let voters = conf.voters.into_iter().map(|id| (id, Some(false)));
        let learners = conf.learners.into_iter().map(|id| (id, Some(true)));
        Counted {
            is_learner: voters.chain(learners).collect(),
        }
    }

    fn apply(&mut self, change: Change) {
        match change {
            Change::Add { id, is_learner } => {
                let counted = self.is_learner.entry(id).or_insert(Some(is_learner));
                *counted = counted.filter(|counted| *counted == is_learner);
            }
            Change::Promote(id) => {
                if let Some(is_learner) = self.is_learner.get_mut(&id) {
                    *is_learner = Some(false);
                }
            }
            Change::Remove(id) => {
                self.is_learner.remove(&id);
            }
        }
    }
}

#[cfg(test)]
mod tests;
