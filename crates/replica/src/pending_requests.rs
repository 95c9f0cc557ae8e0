//! Requests that wait until their log entries are applied.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ferrod_proto::ApiError;
use ferrod_store::Recipient;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::{CompletionQueue, Outcome, ProposalError};

/// Requests are distributed over several locks, so that threads rarely wait for each other.
const SHARDS: usize = 64;

/// Requests that wait until their log entries are applied, by request id.
pub struct PendingRequests {
    shards: [Mutex<HashMap<u64, PendingRequest>>; SHARDS],
    /// Set before the shards are cleared for the last time, and read under the lock of a shard, so
    /// that no request is added later.
    closed: AtomicBool,
}

/// A waiting request, with the completion queue of its runtime.
pub(crate) struct PendingRequest {
    pub(crate) sender: oneshot::Sender<Outcome>,
    pub(crate) completions: Arc<CompletionQueue>,
    deadline: Duration,
    meter: Option<Arc<dyn ResponseMeter>>,
}

/// Accounts for the rows of a response from the moment when they are read, since a client can have
/// thousands of requests in the log and read none of the responses.
pub trait ResponseMeter: Send + Sync {
    /// Whether the client may get further rows.
    fn has_room(&self) -> bool;

    /// Counts the rows that were read for the response.
    fn add(&self, bytes: usize);
}

impl Default for PendingRequests {
    fn default() -> PendingRequests {
        PendingRequests::new()
    }
}

impl PendingRequests {
    /// Without any request.
    #[must_use]
    pub fn new() -> PendingRequests {
        PendingRequests {
            shards: std::array::from_fn(|_| Mutex::default()),
            closed: AtomicBool::new(false),
        }
    }

    /// Adds a request. Its id must never be used again.
    ///
    /// # Errors
    /// `server stopped` after [`PendingRequests::close`].
    pub fn insert(
        &self,
        id: u64,
        completions: Arc<CompletionQueue>,
        deadline: Duration,
    ) -> Result<oneshot::Receiver<Outcome>, ProposalError> {
        self.insert_metered(id, completions, deadline, None)
    }

    /// As [`PendingRequests::insert`], with a meter for the rows of the response.
    ///
    /// # Errors
    /// As [`PendingRequests::insert`].
    pub fn insert_metered(
        &self,
        id: u64,
        completions: Arc<CompletionQueue>,
        deadline: Duration,
        meter: Option<Arc<dyn ResponseMeter>>,
    ) -> Result<oneshot::Receiver<Outcome>, ProposalError> {
        let (sender, receiver) = oneshot::channel();
        let waiter = PendingRequest {
            sender,
            completions,
            deadline,
            meter,
        };
        let mut shard = self.shard(id).lock();
        if self.closed.load(Ordering::Relaxed) {
            return Err(ApiError::Stopped.into());
        }
        shard.insert(id, waiter);
        Ok(receiver)
    }

    /// Fails all requests, now and later. Call this when the member was removed from the cluster,
    /// because it receives no more entries. The other members may still apply its requests. Returns
    /// the number of failed requests.
    pub fn close(&self) -> usize {
        self.closed.store(true, Ordering::Relaxed);
        self.end_all(|_| true, ApiError::Stopped)
    }

    /// Fails a request whose entry will never be applied. Returns whether it was waiting.
    pub fn fail(&self, id: u64, error: ProposalError) -> bool {
        self.remove(id).is_some_and(|request| {
            // The caller may not wait any more.
            let _gone = request.sender.send(Err(error));
            true
        })
    }

    /// Who gets the response to a request, and the meter for its rows.
    pub(crate) fn recipient(&self, id: u64) -> (Recipient, Option<Arc<dyn ResponseMeter>>) {
        match self
            .shard(id)
            .lock()
            .get(&id)
            .map(|request| request.meter.clone())
        {
            None => (Recipient::Absent, None),
            Some(Some(meter)) if !meter.has_room() => (Recipient::Congested, None),
            Some(meter) => (Recipient::Waiting, meter),
        }
    }

    /// Removes a request; `None` if it does not wait any more.
    pub(crate) fn remove(&self, id: u64) -> Option<PendingRequest> {
        self.shard(id).lock().remove(&id)
    }

    /// Fails the requests whose timeout has passed; their entries may still be applied later.
    /// Returns their number.
    pub fn expire(&self, now: Duration) -> usize {
        self.end_all(|waiter| waiter.deadline <= now, ApiError::Timeout)
    }

    fn end_all(&self, which: impl Fn(&PendingRequest) -> bool, error: ApiError) -> usize {
        let mut ended = 0;
        for shard in &self.shards {
            for (_, waiter) in shard.lock().extract_if(|_, waiter| which(waiter)) {
                ended += 1;
                // The caller may not wait any more.
                let _gone = waiter.sender.send(Err(error.into()));
            }
        }
        ended
    }

    fn shard(&self, id: u64) -> &Mutex<HashMap<u64, PendingRequest>> {
        &self.shards[(id % SHARDS as u64) as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_ends_once() {
        let pending_requests = PendingRequests::new();
        let completions = Arc::new(CompletionQueue::default());
        let seconds = Duration::from_secs;
        let wait =
            |id, deadline| pending_requests.insert(id, completions.clone(), seconds(deadline));
        let mut early = wait(1, 5).unwrap();
        let mut late = wait(1 + SHARDS as u64, 9).unwrap();
        assert_eq!(pending_requests.expire(seconds(4)), 0);
        assert_eq!(pending_requests.expire(seconds(5)), 1);
        let ended = early.try_recv().unwrap().unwrap_err();
        assert_eq!(ended, ProposalError::Refused(ApiError::Timeout));
        assert!(pending_requests.remove(1).is_none());
        assert!(late.try_recv().is_err());
        assert!(pending_requests.remove(1 + SHARDS as u64).is_some());
    }

    #[test]
    fn a_removed_member_keeps_no_request_waiting() {
        let pending_requests = PendingRequests::new();
        let wait = |id| pending_requests.insert(id, Arc::default(), Duration::from_secs(7));
        let mut under_way = wait(1).unwrap();
        assert_eq!(pending_requests.close(), 1);
        let stopped = ProposalError::Refused(ApiError::Stopped);
        assert_eq!(under_way.try_recv().unwrap().unwrap_err(), stopped);
        assert_eq!(wait(2).unwrap_err(), stopped);
    }
}
