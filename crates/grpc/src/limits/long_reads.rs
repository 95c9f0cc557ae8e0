//! Executes long reads on separate threads with a lower priority, a limited number at a time.
//!
//! A read begins on the thread of its connection, with a limit of a few milliseconds. If it exceeds
//! the limit, it is repeated here: first in a queue for reads of up to about a second, and then in
//! one without a limit. So a list of many keys does not wait for a read that sorts everything for
//! minutes. A connection gets only a part of the permits of each queue, so that a client with many
//! calls does not delay the others.
//!
//! While the database is cold, no row of it is read on the thread of the connection. Short reads then
//! have a queue of their own before the others, with the normal priority.

use std::net::SocketAddr;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ferrod_env::background;
use ferrod_mvcc::{Reader, Views, WorkLimit};
use ferrod_proto::ApiError;
use ferrod_requests::RequestError;
use tokio::sync::Semaphore;

use crate::limits::connection::{ConnectionLimits, MemberLimits};
use crate::limits::unsent::Headroom;

/// Limit of the effort on the thread of the connection: about 5 ms, which suffices for 10,000 keys
/// with values of 1 KiB.
pub(crate) const SHORT_READ_BYTES: u64 = 20 << 20;
/// Limit of the effort in each queue.
const QUEUES: [u64; 3] = [2 << 20, 2 << 30, u64::MAX];
const COLD: usize = 0;
const LIMITED: usize = 1;
/// How many times more permits the queue of cold reads has.
const COLD_FACTOR: usize = 8;
/// Limit of concurrent reads of each queue. Each may need the memory of a whole response.
const PERMITS_MAX: usize = 8;

/// Executes long reads.
pub struct LongReads {
    views: Views,
    permits: ReadPermits,
    /// Number of permits that a connection may use in each queue.
    permits_per_connection: usize,
    member_limits: MemberLimits,
}

/// The permits of each queue.
pub(crate) struct ReadPermits([Arc<Semaphore>; QUEUES.len()]);

impl ReadPermits {
    pub(crate) fn new(count: usize) -> ReadPermits {
        let count = |at| {
            if at == COLD {
                count * COLD_FACTOR
            } else {
                count
            }
        };
        ReadPermits(std::array::from_fn(|at| {
            Arc::new(Semaphore::new(count(at)))
        }))
    }
}

impl LongReads {
    /// The number of concurrent reads depends on the number of processors.
    pub fn new(views: Views, processors: usize) -> LongReads {
        let count = processors.clamp(2, PERMITS_MAX);
        LongReads {
            views,
            permits: ReadPermits::new(count),
            permits_per_connection: count / 2,
            member_limits: MemberLimits::new(processors),
        }
    }

    /// The limits of a new connection from this address.
    pub(crate) fn connection_limits(&self, remote: Option<SocketAddr>) -> ConnectionLimits {
        ConnectionLimits::new(remote, self.permits_per_connection, &self.member_limits)
    }

    /// Reads as soon as there is a permit. If the call is cancelled, the read ends early.
    ///
    /// # Errors
    /// `server stopped`.
    pub(crate) async fn read<R: Send + 'static>(
        &self,
        limits: &ConnectionLimits,
        read: impl Fn(&mut Reader) -> R + Send + Sync + 'static,
    ) -> Result<R, RequestError> {
        let read = self
            .read_in(self.first_queue()..QUEUES.len(), limits, read)
            .await?;
        Ok(read.ok_or(ApiError::Stopped)?)
    }

    /// As [`LongReads::read`], but only in the queues with a limit. Returns `None` if the read
    /// exceeds it.
    ///
    /// # Errors
    /// `server stopped`.
    pub(crate) async fn read_within_limit<R: Send + 'static>(
        &self,
        limits: &ConnectionLimits,
        read: impl Fn(&mut Reader) -> R + Send + Sync + 'static,
    ) -> Result<Option<R>, RequestError> {
        self.read_in(self.first_queue()..LIMITED + 1, limits, read)
            .await
    }

    /// As [`LongReads::read`], for a read that may be left out: only in the queue for short reads of
    /// a cold database, and only for a moment, because the queue may wait for the client.
    pub(crate) async fn try_cold(
        &self,
        limits: &ConnectionLimits,
        read: impl Fn(&mut Reader) + Send + Sync + 'static,
    ) {
        const PATIENCE: Duration = Duration::from_millis(250);
        let reading = self.read_in(COLD..LIMITED, limits, read);
        let _left_out = tokio::time::timeout(PATIENCE, reading).await;
    }

    fn first_queue(&self) -> usize {
        if self.views.is_cold() { COLD } else { LIMITED }
    }

    /// As [`LongReads::read`], for a read of the whole store, which begins in the queue without a
    /// limit.
    ///
    /// # Errors
    /// `server stopped`.
    pub(crate) async fn walk<R: Send + 'static>(
        &self,
        limits: &ConnectionLimits,
        walk: impl Fn(&mut Reader) -> R + Send + Sync + 'static,
    ) -> Result<R, RequestError> {
        let last = QUEUES.len() - 1..QUEUES.len();
        Ok(self
            .read_in(last, limits, walk)
            .await?
            .ok_or(ApiError::Stopped)?)
    }

    /// Reads in these queues, until the limit of one suffices.
    async fn read_in<R: Send + 'static>(
        &self,
        queues: Range<usize>,
        limits: &ConnectionLimits,
        read: impl Fn(&mut Reader) -> R + Send + Sync + 'static,
    ) -> Result<Option<R>, RequestError> {
        let (read, cancel) = (Arc::new(read), CancelOnDrop::default());
        for at in queues {
            // The thread keeps the permits, because the read may outlive the call for a moment.
            let own_permit = limits.long_reads.0[at].clone().acquire_owned().await;
            let permit = loop {
                limits.unsent_of_others.room(Headroom::Little).await;
                limits.unsent.room(Headroom::Much).await;
                let permit = self.permits.0[at].clone().acquire_owned().await;
                // The reads that had the permit may have taken the room.
                if limits.unsent.has_room(Headroom::Much) {
                    break permit;
                }
            };
            let effort = WorkLimit::of(QUEUES[at]).canceled_by(cancel.is_cancelled.clone());
            let (mut reader, read) = (self.views.reader(), read.clone());
            let work = move |effort| {
                let _permits = (own_permit, permit);
                reader.within(effort, |reader| read(reader))
            };
            let done = match at {
                COLD => background::wait_for_disk(|| work(effort.urgent())).await,
                _ => tokio::task::spawn_blocking(|| work(effort)).await.ok(),
            };
            if let Some(result) = done.ok_or(ApiError::Stopped)? {
                return Ok(Some(result));
            }
        }
        Ok(None)
    }
}

/// Cancels the read of a call when the call is dropped.
#[derive(Default)]
struct CancelOnDrop {
    is_cancelled: Arc<AtomicBool>,
}

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.is_cancelled.store(true, Ordering::Relaxed);
    }
}
