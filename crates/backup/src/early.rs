//! Backups of a member that has restarted and finds no majority.
//!
//! Such a member cannot become ready, and may be the last one with the data. So it accepts
//! connections and sends backups. All other calls wait until it is ready, as they would for a
//! connection.

use std::sync::atomic::{AtomicBool, Ordering};

use ferrod_metrics::Rpc;
use ferrod_node::{Entry, EntryKind, LogIndex};
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_store::Store;
use tokio::sync::Notify;
use tonic::Status;

use ferrod_engine::Engine;

/// Election timeouts that a member waits for a leader. Before that, clients with several endpoints
/// do not choose it.
const ELECTIONS_MAX: u32 = 2;

/// Whether calls other than backups wait.
#[derive(Debug, Default)]
pub struct HeldCalls {
    is_held: AtomicBool,
    released: Notify,
    /// See [`ferrod_recovery::unconfirmed`].
    is_unconfirmed: AtomicBool,
    /// The last entry that takes rights away and was not known as committed at the start.
    last_restriction: LogIndex,
}

impl HeldCalls {
    /// Makes calls wait from now on.
    pub fn hold(&self) {
        self.is_held.store(true, Ordering::Release);
    }

    /// Lets all calls continue.
    pub fn release(&self) {
        self.is_held.store(false, Ordering::Release);
        self.released.notify_waiters();
    }

    /// Refuses backups until the member is ready.
    pub fn note_unconfirmed(&self) {
        self.is_unconfirmed.store(true, Ordering::Release);
    }

    /// Whether a call of this method must wait.
    pub fn holds(&self, rpc: Rpc) -> bool {
        self.is_held.load(Ordering::Acquire) && rpc != Rpc::Snapshot
    }

    /// For a member that starts with these entries in its log.
    pub fn new(entries: &[Entry], committed: LogIndex) -> HeldCalls {
        let uncommitted = entries
            .iter()
            .rev()
            .take_while(|entry| entry.index > committed);
        let restricting = uncommitted.filter(|entry| takes_rights_away(entry));
        HeldCalls {
            last_restriction: restricting
                .map(|entry| entry.index)
                .max()
                .unwrap_or_default(),
            ..HeldCalls::default()
        }
    }

    /// Checks a backup of a member that is not ready. The commit index on its disk lags, so the
    /// entries that it has not applied may have been acknowledged.
    ///
    /// # Errors
    /// If one of them may forbid the caller a backup, or the member may lack data.
    pub fn check_backup(&self, log: &ferrod_node::Status) -> Result<(), Status> {
        const ADVICE: &str =
            "stop the member, and run `ferroctl snapshot save FILE --data-dir DIR`";
        if !self.is_held.load(Ordering::Acquire) {
            return Ok(());
        }
        if self.is_unconfirmed.load(Ordering::Acquire) {
            return Err(Status::failed_precondition(
                "this member has no majority, and may lack data that another one has: ask that one for a backup",
            ));
        }
        if log.last <= log.applied {
            return Ok(());
        }
        if log.applied < self.last_restriction {
            return Err(Status::failed_precondition(format!(
                "this member has no majority, and cannot tell whether the last change of rights is committed: {ADVICE}"
            )));
        }
        tracing::warn!(
            entries = log.last.0 - log.applied.0,
            "this backup lacks the end of the log, which may have acknowledged writes; for all of them, {ADVICE}"
        );
        Ok(())
    }

    /// Waits until calls are released.
    pub async fn wait(&self) {
        // Registered first, so that no notification is missed.
        let released = self.released.notified();
        if self.is_held.load(Ordering::Acquire) {
            released.await;
        }
    }
}

/// Whether an entry can end a caller's right to a backup, which needs the role `root`.
fn takes_rights_away(entry: &Entry) -> bool {
    let decoded = (entry.kind == EntryKind::Normal).then(|| Store::decode(entry.payload.clone()));
    matches!(
        decoded.and_then(|decoded| decoded.ok()?.request),
        Some(
            Request::AuthEnable(_)
                | Request::AuthUserDelete(_)
                | Request::AuthUserChangePassword(_)
                | Request::AuthUserRevokeRole(_)
                | Request::AuthRoleDelete(_)
        )
    )
}

/// Waits until the member has no leader although it has had time to find one, and has a state that
/// it may hand out.
pub async fn stranded(engine: &Engine) {
    tokio::time::sleep(engine.election_timeout * ELECTIONS_MAX).await;
    loop {
        let status = engine.node.status();
        let is_alone = status.soft.leader.known().is_none();
        if is_alone && status.applied >= status.committed && has_caught_up_once(engine) {
            return;
        }
        tokio::time::sleep(engine.heartbeat_interval).await;
    }
}

/// A member that has not applied the entry with its own URLs has only an early part of the data,
/// and may not know yet that clients need a password.
fn has_caught_up_once(engine: &Engine) -> bool {
    let cluster = engine.cluster.load();
    let local = cluster.members.present.get(&engine.member.0);
    local.is_some_and(|member| !member.client_urls.is_empty())
}

#[cfg(test)]
mod tests {
    use ferrod_node::Term;
    use ferrod_proto::etcdserverpb::{AuthEnableRequest, InternalRaftRequest, PutRequest};
    use prost::Message as _;

    use super::*;

    /// covers: D-26
    #[test]
    fn no_backup_is_sent_while_authentication_may_have_been_enabled() {
        let sends_backup = |request| {
            let payload = InternalRaftRequest {
                request: Some(request),
                ..InternalRaftRequest::default()
            };
            let entry = Entry {
                index: LogIndex(1),
                term: Term(1),
                kind: EntryKind::Normal,
                payload: payload.encode_to_vec().into(),
            };
            let log = ferrod_node::Status {
                last: entry.index,
                ..ferrod_node::Status::default()
            };
            let calls = HeldCalls::new(&[entry], LogIndex::ZERO);
            calls.hold();
            calls.check_backup(&log).is_ok()
        };
        assert!(sends_backup(Request::Put(PutRequest::default())));
        assert!(!sends_backup(Request::AuthEnable(
            AuthEnableRequest::default()
        )));
    }
}
