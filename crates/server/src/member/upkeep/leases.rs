//! Revokes leases that have expired.
//!
//! Only the leader does this, through the log, so each member deletes the keys of a lease at the
//! same entry. The deadlines are those of [`Lessor`](ferrod_replica::Lessor).

use std::sync::Arc;
use std::time::Duration;

use ferrod_lease::LeaseId;
use ferrod_metrics::IntCounter;
use ferrod_node::Term;
use ferrod_proto::etcdserverpb::LeaseRevokeRequest;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_replica::{CompletionQueue, Outcome};
use tokio::sync::oneshot;

use ferrod_engine::Engine;

/// Interval of checking the deadlines.
const INTERVAL: Duration = Duration::from_millis(250);
/// Limit of leases that are revoked at a time.
const REVOKED_MAX: usize = 1000;

/// Revokes expired leases while this member leads. Never returns.
pub(super) async fn expire(engine: Arc<Engine>) {
    // No runtime is woken for the results.
    let completions = Arc::new(CompletionQueue::default());
    let mut tick = ferrod_env::beat::interval(INTERVAL);
    loop {
        tick.tick().await;
        if !engine.lessor.may_have_work(engine.clock.now()) {
            continue;
        }
        // Another member may lead by now, and this one must not revoke leases then.
        if engine.barrier(None).await.is_err() {
            continue;
        }
        if let Some((term, expired)) = engine.lessor.expired(engine.clock.now(), REVOKED_MAX) {
            let revoking = expired
                .into_iter()
                .filter_map(|id| revoke(&engine, &completions, id, term));
            let revoking: Vec<_> = revoking.collect();
            // The next ones wait for these. Otherwise they would pile up in front of the requests
            // of clients, if the members are slow.
            count_expired(revoking, &engine.metrics.lease.expired_total).await;
        }
        engine.record_remaining(&completions);
    }
}

/// Waits until leases are revoked, and counts them.
async fn count_expired(revoking: Vec<oneshot::Receiver<Outcome>>, expired_total: &IntCounter) {
    for outcome in revoking {
        if matches!(outcome.await, Ok(Ok(_))) {
            expired_total.inc();
        }
    }
}

/// Proposes to revoke a lease. If the proposal is lost, the lease is reported as expired again
/// later.
fn revoke(
    engine: &Engine,
    completions: &Arc<CompletionQueue>,
    id: LeaseId,
    term: Term,
) -> Option<oneshot::Receiver<Outcome>> {
    fail::fail_point!("leaseBeforeRevokeExpired");
    let request = Request::LeaseRevoke(LeaseRevokeRequest { id: id.0 });
    let proposed = engine.propose_in_term(term, request, completions);
    proposed
        .inspect_err(|error| {
            tracing::warn!("lease-id" = %format!("{:016x}", id.0), %error, "failed to revoke lease");
        })
        .ok()
}
