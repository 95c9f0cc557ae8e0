//! The keys of the v2 API of etcd up to version 3.5, which are not in its database.
//!
//! etcd kept them in memory, and rebuilt them from its last snapshot file and its log. So does
//! this. They then become transactions at the end of the new log, and not rows of the database:
//! the databases of the members are at different entries, but the keys must get the same revisions
//! on all. Raft does the rest: the log of the first leader counts, which has all committed writes.

mod cluster;
mod request;
mod terms;
mod transactions;
mod tree;

use std::path::Path;

use bytes::Bytes;
use ferrod_env::{Clock as _, RealClock};
use ferrod_mvcc::Bucket;
use ferrod_raftlog::{ConfChange, Entry, EntryKind, LogIndex};
use ferrod_snapshot::EtcdDatabase;
use ferrod_store::Member;

use super::etcd_log::{self, EtcdLog};
use super::{RESTART, State, membership, snap_file};
use crate::Error;
use request::V2Request;
use tree::{KEYS, V2Tree};

/// Where etcd keeps the users and roles of the v2 API.
const RIGHTS: &str = "/2";

/// The v2 store of an etcd whose clients have used it, after the last entry of its log.
pub(super) struct V2Keys {
    tree: V2Tree,
    /// Whether the first of their writes is known to be committed.
    is_use_committed: bool,
}

/// An entry that can change the v2 store.
enum V2Entry {
    Request(V2Request),
    Change(ConfChange),
}

impl V2Keys {
    /// Rebuilds the v2 store, and empties the entries of `log` that are requests to it. Returns
    /// `None` if no client has written to it.
    ///
    /// # Errors
    /// [`Error::NeedsEtcd`] if the files are damaged, or the keys would lose their protection.
    pub(super) fn take(
        database: &EtcdDatabase,
        log: &mut EtcdLog,
        snap_dir: &Path,
        wal_dir: &Path,
    ) -> Result<Option<V2Keys>, Error> {
        if membership::storage_version(database).is_some() {
            return Ok(None);
        }
        let (applied, term) = database.applied();
        let snapshot = snap_file::last_snapshot(snap_dir, LogIndex(applied))?;
        let from = LogIndex(snapshot.metadata.index);
        let entries = etcd_log::select(wal_dir, [from, LogIndex(applied)], V2Entry::of)?;
        for entry in &mut log.entries {
            if matches!(V2Entry::of(entry), Some(V2Entry::Request(_))) {
                entry.payload = Bytes::new();
            }
        }
        let mut first_use = tree::shows_use(&snapshot.store).then_some(from);
        if first_use.is_none() && !entries.values().any(V2Entry::is_of_client) {
            return Ok(None);
        }
        // Only etcd 3.5 stores a term.
        let mut tree = V2Tree::parse(&snapshot.store, term.is_none())?;
        for (index, entry) in entries {
            let (is_of_client, before) = (entry.is_of_client(), tree.next_index());
            match entry {
                V2Entry::Request(request) => request.apply(&mut tree),
                V2Entry::Change(change) => {
                    let was_accepted = has_been_member(database, change.member.0);
                    cluster::apply(&mut tree, &change, was_accepted);
                }
            }
            // A refused write leaves no trace in a snapshot file. If it counted, members with a longer
            // log would raise their terms and the others would not, and a stale one could be elected.
            if is_of_client && tree.next_index() != before {
                first_use.get_or_insert(index);
            }
        }
        let Some(first_use) = first_use else {
            return Ok(None);
        };
        let keys = V2Keys {
            tree,
            is_use_committed: first_use <= log.hard_state.commit.max(LogIndex(applied)),
        };
        keys.check_protection(database)?;
        Ok(Some(keys))
    }

    fn check_protection(&self, database: &EtcdDatabase) -> Result<(), Error> {
        let enabled = self.tree.get(&format!("{RIGHTS}/enabled"));
        let is_enabled = enabled.is_some_and(|node| node.value.as_deref() == Some("true"));
        if is_enabled && !database.is_auth_enabled() {
            return Err(Error::NeedsEtcd(
                "the keys of the v2 API are protected by its own users, which ferrod does not have, so everybody could use them: start etcd once more, and either enable the authentication of the v3 API, or disable that of the v2 API".into(),
            ));
        }
        Ok(())
    }

    /// Appends the transactions that write the keys to the log, after trying them on the imported
    /// store in `member_dir`. Returns what the operator must know.
    ///
    /// # Errors
    /// [`Error::NeedsEtcd`] with the names, if keys of both APIs collide.
    pub(super) fn append(
        &self,
        state: &mut State,
        database: &EtcdDatabase,
        member_dir: &Path,
    ) -> Result<Vec<String>, Error> {
        let members = cluster::members(&self.tree);
        if members.len() > 1 && !self.is_use_committed {
            return Err(Error::NeedsEtcd(format!(
                "this member does not know whether the first write to the v2 API is committed: {RESTART}"
            )));
        }
        let now = jiff::Timestamp::try_from(RealClock::new().wall());
        let now = now.map_err(Error::storage)?;
        let nodes = self.tree.alive_at(KEYS, now.as_nanosecond());
        let mut store = transactions::Trial::open(member_dir, database.size(), &state.entries)?;
        store.refuse_collisions(&nodes)?;
        let payloads = transactions::payloads(&nodes, now.as_second());
        store.check(&payloads)?;
        terms::append(state, &members, payloads)?;

        let files = nodes.iter().filter(|(_, node)| node.value.is_some());
        let files = files.count();
        let mut notes = Vec::new();
        if !nodes.is_empty() {
            notes.push(format!(
                "The keys of the v2 API were brought along (files: {files}, directories: {}). Their indexes begin anew: restart the clients that wait for changes.",
                nodes.len() - files
            ));
        }
        let users = self.tree.names_in(&format!("{RIGHTS}/users"));
        let roles = self.tree.names_in(&format!("{RIGHTS}/roles"));
        if !users.is_empty() || !roles.is_empty() {
            notes.push(format!(
                "Warning: the users {users:?} and the roles {roles:?} of the v2 API stay behind. Both APIs have the users of the v3 API now."
            ));
        } else if database.is_auth_enabled() && !nodes.is_empty() {
            notes.push("Warning: clients of the v2 API need a user of the v3 API now.".to_owned());
        }
        Ok(notes)
    }
}

impl V2Entry {
    /// The result does not keep the file of the entry in memory.
    fn of(entry: &Entry) -> Option<V2Entry> {
        if entry.kind == EntryKind::Normal {
            return V2Request::of(&entry.payload).map(V2Entry::Request);
        }
        let change = entry.change()?;
        let context = Bytes::copy_from_slice(&change.context);
        Some(V2Entry::Change(ConfChange { context, ..change }))
    }

    fn is_of_client(&self) -> bool {
        matches!(self, V2Entry::Request(request) if request.is_write_of_client())
    }
}

fn has_been_member(database: &EtcdDatabase, id: u64) -> bool {
    let rows = database.rows(Bucket::Members);
    let mut rows = rows.chain(database.rows(Bucket::MembersRemoved));
    rows.any(|(key, _)| key[..] == *Member::row_key(id))
}

#[cfg(test)]
mod tests;
