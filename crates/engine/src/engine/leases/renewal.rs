//! Renewals on the leader.
//!
//! The leader renews first, and then lets a quorum confirm its leadership. If it still leads the
//! same term then, it was the leader at the time of the renewal, even if this process was stopped
//! in between.
//!
//! It does not wait for earlier writes. The exception is a committed entry that grants or revokes
//! the same lease, because another member may have acknowledged that already.

use std::time::Duration;

use ferrod_lease::LeaseId;
use ferrod_node::{Role, Term};
use ferrod_replica::KeepAliveResult;
use ferrod_requests::RequestError;

use crate::engine::Engine;

impl Engine {
    /// Renews leases if this member leads, and returns one result for each. If the result for a
    /// lease is not known within `patience`, it is `Expired`, after which callers ask again.
    ///
    /// # Errors
    /// If the leadership could not be confirmed.
    pub(super) async fn renew_here(
        &self,
        ids: &[LeaseId],
        patience: Duration,
    ) -> Result<Vec<KeepAliveResult>, RequestError> {
        let Some(term) = self.lessor.leading() else {
            return Ok(vec![KeepAliveResult::NotLeader; ids.len()]);
        };
        let mut recorded = Vec::new();
        let mut renew = |id: &LeaseId| {
            let (renewed, recording) = self.lessor.renew(*id, self.clock.now());
            recorded.extend(recording.map(|recording| (*id, recording)));
            renewed
        };
        let mut renewed: Vec<_> = ids.iter().map(&mut renew).collect();
        self.confirm_leadership(term).await?;
        self.await_entries(ids.iter().zip(&mut renewed), patience)
            .await;
        // The grant of an unknown lease may have been committed by another member, and not applied
        // here before.
        let mut again = false;
        for (id, renewed) in ids.iter().zip(&mut renewed) {
            if *renewed == KeepAliveResult::Unknown {
                *renewed = renew(id);
                again |= matches!(renewed, KeepAliveResult::Renewed(_));
            }
        }
        if again {
            self.confirm_leadership(term).await?;
        }
        self.clear_records(term, &recorded).await?;
        self.forget_revoked(ids, &mut renewed);
        if renewed.contains(&KeepAliveResult::Unknown) {
            // A lease disappears a moment before its keys, see `time_to_live_here`.
            if self.views.load().applied().term < term.0 {
                self.read_index.see_all().await;
            }
            let mut gone = Vec::from_iter(ids.iter().zip(&mut renewed));
            gone.retain(|(_, result)| **result == KeepAliveResult::Unknown);
            self.await_entries(gone, patience).await;
        }
        if self.lessor.leading() != Some(term) {
            return Ok(vec![KeepAliveResult::NotLeader; ids.len()]);
        }
        let count = renewed
            .iter()
            .filter(|r| matches!(r, KeepAliveResult::Renewed(_)));
        self.metrics
            .lease
            .renewed_total
            .inc_by(count.count() as u64);
        Ok(renewed)
    }

    /// Corrects the results of leases whose revocation was applied meanwhile. Another member may
    /// have applied it before, so the client may know that the lease is gone.
    fn forget_revoked(&self, ids: &[LeaseId], renewed: &mut [KeepAliveResult]) {
        let leases = self.leases.read();
        for (id, renewed) in ids.iter().zip(renewed) {
            if matches!(renewed, KeepAliveResult::Renewed(_)) && leases.get(*id).is_none() {
                *renewed = KeepAliveResult::Unknown;
            }
        }
    }

    async fn confirm_leadership(&self, term: Term) -> Result<(), RequestError> {
        if !self.node.skips_read_index() {
            self.await_read_index(self.read_index.confirm(&self.node), None)
                .await?;
        }
        // A follower gets a read index too, and the lessor learns of its role only in order with
        // the entries.
        let soft = self.node.status().soft;
        match soft.role == Role::Leader && soft.term == term {
            true => Ok(()),
            false => Err(RequestError::NotPrimary),
        }
    }

    /// Waits until the committed grants and revocations of these leases are published.
    async fn await_entries<'r>(
        &self,
        results: impl IntoIterator<Item = (&'r LeaseId, &'r mut KeepAliveResult)>,
        patience: Duration,
    ) {
        let committed = self.node.status().committed;
        let mut undecided = Vec::new();
        for (id, result) in results {
            if *result != KeepAliveResult::Expired
                && let Some(index) = self.lessor.unapplied_entry(*id, committed)
            {
                undecided.push((index, result));
            }
        }
        let Some(last) = undecided.iter().map(|(index, _)| *index).max() else {
            return;
        };
        let _late = tokio::time::timeout(patience, self.read_index.see(last)).await;
        let applied = self.views.load().applied().index;
        for (index, result) in undecided {
            if index.0 > applied {
                *result = KeepAliveResult::Expired;
            }
        }
    }
}
