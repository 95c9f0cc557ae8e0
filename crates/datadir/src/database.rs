//! Brings an opened database together with its log.

use ferrod_mvcc::KeySpace;
use ferrod_mvcc::backend::Backend;
use ferrod_raftlog::{ConfState, LogIndex, MemberId, SnapshotMeta, StartingPoint, Term};
use ferrod_store::Store;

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
