//! Executes the reads of one runtime.
//!
//! A read begins on the thread of its connection, with a limit of a few milliseconds, and without
//! waiting for the disk. If that does not suffice, it is repeated by [`LongReads`].
//!
//! A get begins at once. Lists take fair turns, and after [`SLICE`] of them the thread polls its
//! sockets and runs its other tasks. So however many clients list, others wait for about one list.

use std::sync::Arc;
use std::time::Duration;

use ferrod_env::Clock;
use ferrod_env::steps::timed;
use ferrod_mvcc::{Reader, WorkLimit};
use ferrod_proto::ApiError;
use ferrod_queue::{Capacity, Queue, Queues, Turn};
use ferrod_requests::RequestError;
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Either, Ready, ready};
use parking_lot::Mutex;
use tokio::task::JoinSet;

use crate::limits::connection::ConnectionLimits;
use crate::limits::long_reads::{COLD_READ_BYTES, LongReads, read_in_turn};
use crate::limits::read_kind::{ReadKind, ReadingCall};

/// Limit of the work on the thread of the connection: about 5 ms, which suffices for 10,000 keys
/// with values of 1 KiB.
const SHORT_READ_BYTES: u64 = 20 << 20;
/// After so much time for lists, the next one lets all other tasks run first.
const SLICE: Duration = Duration::from_millis(2);

/// The result of a read, or `None` if it exceeds the limit of a trial or a fetch.
pub(crate) type Found<R> = Result<Option<R>, RequestError>;

/// The reads of one runtime. Only its thread uses this, so the locks never block.
pub(crate) struct Reads {
    reader: Mutex<Reader>,
    lists: Queue,
    /// The time for lists since one has let the other tasks run.
    list_time: Mutex<Duration>,
    clock: Arc<dyn Clock>,
    /// Shared by all runtimes.
    pub(crate) long: Arc<LongReads>,
}

impl Reads {
    pub(crate) fn new(long: Arc<LongReads>, queues: &Queues, clock: Arc<dyn Clock>) -> Arc<Reads> {
        Arc::new(Reads {
            reader: Mutex::new(long.reader()),
            lists: queues.add(Capacity::of(1)),
            list_time: Mutex::default(),
            clock,
            long,
        })
    }

    /// Ends the read transaction until the next read.
    pub(crate) fn idle(&self) {
        self.reader.lock().idle();
    }

    /// Calls `read`, perhaps several times. It begins before the future is polled, and ends early if
    /// that is dropped.
    ///
    /// # Errors
    /// `too many requests`, `server stopped`.
    pub(crate) fn read<R: Send + 'static>(
        self: &Arc<Self>,
        call: &impl ReadingCall,
        kind: ReadKind,
        read: impl Fn(&mut Reader) -> R + Send + Sync + 'static,
    ) -> Either<Ready<Found<R>>, BoxFuture<'static, Found<R>>> {
        let limit = short_limit(kind, call.limits());
        let (found, needs_turn) = match kind {
            ReadKind::Get | ReadKind::Fetch => (self.reader.lock().within(limit, &read), false),
            ReadKind::List | ReadKind::NextChunk | ReadKind::Trial => match self.free_turn() {
                Some(turn) => (self.list(turn, limit, &read), false),
                None => (None, true),
            },
            ReadKind::Hash => (None, false),
        };
        if found.is_some() {
            return Either::Left(ready(Ok(found)));
        }
        let (reads, call) = (self.clone(), call.clone());
        Either::Right(in_own_task(Box::pin(async move {
            if needs_turn {
                let turn = call.turn(&reads.lists, kind).await?;
                reads.renew_slice().await;
                if let Some(found) = reads.list(turn, short_limit(kind, call.limits()), &read) {
                    return Ok(Some(found));
                }
            }
            reads.long.read(&call, kind, read).await
        })))
    }

    fn free_turn(&self) -> Option<Turn> {
        self.has_time().then(|| self.lists.try_turn(1))?
    }

    fn has_time(&self) -> bool {
        *self.list_time.lock() < SLICE
    }

    async fn renew_slice(&self) {
        if !self.has_time() {
            // tokio polls the sockets before it continues a task that yields.
            tokio::task::yield_now().await;
            *self.list_time.lock() = Duration::ZERO;
        }
    }

    fn list<R>(&self, turn: Turn, limit: WorkLimit, read: impl Fn(&mut Reader) -> R) -> Option<R> {
        let began = self.clock.now();
        let found = read_in_turn(&mut self.reader.lock(), turn, limit, read);
        *self.list_time.lock() += self.clock.now().saturating_sub(began);
        found
    }
}

fn short_limit(kind: ReadKind, limits: &ConnectionLimits) -> WorkLimit {
    let bytes_max = match kind {
        ReadKind::Fetch => COLD_READ_BYTES,
        _ => SHORT_READ_BYTES,
    };
    WorkLimit::of(kind.room(limits).bytes().min(bytes_max)).in_memory()
}

/// Runs a read until the returned future is dropped. That may belong to a stream, which is only polled
/// while its client reads, and so would keep a turn for as long as the client likes.
fn in_own_task<R: Send + 'static>(
    reading: BoxFuture<'static, Found<R>>,
) -> BoxFuture<'static, Found<R>> {
    let mut task = JoinSet::new();
    task.spawn(timed(reading));
    let ended = async move {
        let found = task.join_next().await.and_then(Result::ok);
        found.ok_or(ApiError::Stopped)?
    };
    ended.boxed()
}

#[cfg(test)]
mod tests;
