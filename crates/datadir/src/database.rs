//! Brings an opened database together with its log.

use std::io;
use std::path::Path;

use ferrod_mvcc::backend::Backend;
use ferrod_mvcc::{EntryId, KeySpace};
use ferrod_raftlog::{
    ConfState, Entry, EntryKind, LogIndex, MemberId, SnapshotMeta, StartingPoint, Term,
};
use ferrod_store::internal::OfflineStore;
use ferrod_store::{ClusterLevel, Store};
use serde::Deserialize;

use crate::layout;
use crate::state_file::{Contents, StateFile};

/// Handles received snapshots after a restart. If the log has recorded the installation of a
/// snapshot, it is completed. All others are deleted.
///
/// # Errors
/// Those of the database.
pub fn finish_install(
    backend: &dyn Backend,
    begun: Option<&SnapshotMeta>,
) -> Result<(), ferrod_mvcc::Error> {
    let applied = KeySpace::stored_applied(backend)?;
    let begun = begun.filter(|state| state.index.0 > applied.index);
    for received in backend.received()? {
        if begun.is_some_and(|state| state.index.0 == received) {
            tracing::info!("snapshot-index" = received, "applying snapshot");
            backend.install(received, &mut |_| Ok(()))?;
        } else {
            tracing::info!("snapshot-index" = received, "removing unused snapshot");
            backend.discard(received)?;
        }
    }
    Ok(())
}

/// The entry up to which a store has applied the log, and the members there.
///
/// # Errors
/// If the members cannot be read.
pub fn starting_point(store: &mut Store) -> Result<StartingPoint, ferrod_store::Error> {
    let (applied, conf) = (store.applied(), store.conf_state()?);
    let ids = |members: Vec<u64>| members.into_iter().map(MemberId).collect();
    Ok(StartingPoint {
        applied: LogIndex(applied.index),
        applied_term: Term(applied.term),
        conf_state: ConfState::new(ids(conf.voters), ids(conf.learners)),
    })
}

/// The level that a member takes without an entry, because its log began beside an etcd.
///
/// # Errors
/// If the file that says so cannot be read.
pub fn adopted_level(member_dir: &Path) -> io::Result<ClusterLevel> {
    #[derive(Deserialize)]
    struct EtcdPeers {
        began_beside_etcd: bool,
    }
    Ok(
        match StateFile::named(layout::ETCD_PEERS).read::<EtcdPeers>(member_dir)? {
            Contents::Valid(peers) if peers.began_beside_etcd => ClusterLevel::ETCD_PEERS,
            _ => ClusterLevel::FIRST,
        },
    )
}

/// Applies the next entry of a member's log as that member does, given its [`adopted_level`].
///
/// # Errors
/// Those of [`OfflineStore::apply`].
pub fn apply_offline(
    offline: &mut OfflineStore,
    entry: &Entry,
    adopted: ClusterLevel,
) -> Result<(), ferrod_store::Error> {
    let id = EntryId {
        index: entry.index.0,
        term: entry.term.0,
    };
    let level = match offline.store().level() {
        ClusterLevel::FIRST => adopted,
        raised => raised,
    };
    let request = (entry.kind == EntryKind::Normal).then(|| entry.payload.clone());
    offline.apply(id, level, request)
}
