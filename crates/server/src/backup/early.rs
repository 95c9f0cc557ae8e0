//! Backups of a member that has restarted and finds no majority.
//!
//! Such a member cannot become ready, and may be the last one with the data. So it accepts
//! connections and sends backups. All other calls wait until it is ready, as they would for a
//! connection.

use std::sync::atomic::{AtomicBool, Ordering};

use ferrod_metrics::Rpc;
use tokio::sync::Notify;
use tonic::Status;

use crate::engine::Engine;

/// Election timeouts that a member waits for a leader. Before that, clients with several endpoints
/// do not choose it.
const ELECTIONS_MAX: u32 = 2;

/// Whether calls other than backups wait.
#[derive(Debug, Default)]
pub(crate) struct HeldCalls {
    is_held: AtomicBool,
    released: Notify,
}

impl HeldCalls {
    pub(crate) fn hold(&self) {
        self.is_held.store(true, Ordering::Release);
    }

    pub(crate) fn release(&self) {
        self.is_held.store(false, Ordering::Release);
        self.released.notify_waiters();
    }

    pub(crate) fn holds(&self, rpc: Rpc) -> bool {
        self.is_held.load(Ordering::Acquire) && rpc != Rpc::Snapshot
    }

    /// Refuses a backup of a member that is not ready, if its log goes on beyond its state. The commit
    /// index on disk lags, so these entries may be acknowledged writes, or may enable authentication.
    pub(crate) fn check_backup(&self, log: &ferrod_node::Status) -> Result<(), Status> {
        if self.is_held.load(Ordering::Acquire) && log.last > log.applied {
            return Err(Status::failed_precondition(
                "this member has no majority, and cannot tell whether the end of its log is committed: stop it, and run `ferroctl snapshot save FILE --data-dir DIR`",
            ));
        }
        Ok(())
    }

    pub(crate) async fn wait(&self) {
        // Registered first, so that no notification is missed.
        let released = self.released.notified();
        if self.is_held.load(Ordering::Acquire) {
            released.await;
        }
    }
}

/// Waits until the member has no leader although it has had time to find one, and has a state that
/// it may hand out.
pub(crate) async fn stranded(engine: &Engine) {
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
    use ferrod_node::LogIndex;

    use super::*;

    /// covers: D-26
    #[test]
    fn a_member_that_is_not_ready_sends_all_of_its_log_or_nothing() {
        let (calls, mut log) = (HeldCalls::default(), ferrod_node::Status::default());
        calls.hold();
        assert!(calls.check_backup(&log).is_ok());
        log.last = LogIndex(1);
        assert!(calls.check_backup(&log).is_err());
        calls.release();
        assert!(calls.check_backup(&log).is_ok());
    }
}
