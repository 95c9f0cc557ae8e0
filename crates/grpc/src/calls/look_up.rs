//! Reads from the key space for a call.

use ferrod_mvcc::Reader;
use ferrod_queue::{Queue, Turn};
use ferrod_requests::RequestError;
use futures_util::FutureExt as _;
use tonic::Status;

use super::dispatch::Call;
use super::status;
use crate::limits::connection::{ConnectionLimits, ResponseRoom};
use crate::limits::read_kind::{ReadKind, ReadingCall};

impl Call {
    /// Reads as [`Reads::read`](crate::limits::reads::Reads::read) does.
    ///
    /// # Errors
    /// Those of that function; `ResourceExhausted` if a write reads more than its kind allows.
    pub(super) fn look_up<R: Send + 'static>(
        &self,
        kind: ReadKind,
        read: impl Fn(&mut Reader) -> R + Send + Sync + 'static,
    ) -> impl Future<Output = Result<R, Status>> + Send {
        let reading = self.worker.reads.read(self, kind, read);
        reading.map(|found| found?.ok_or_else(status::txn_reads_too_much))
    }
}

impl ReadingCall for Call {
    fn limits(&self) -> &ConnectionLimits {
        &self.limits
    }

    async fn wait_for_room(&self, room: ResponseRoom) {
        let request = self.turn_request();
        let _timer = request.time_wait(&request.engine.metrics.queue.list_wait_seconds);
        self.limits.wait_for_room(room).await;
    }

    async fn turn(&self, queue: &Queue, kind: ReadKind) -> Result<Turn, RequestError> {
        let request = self.turn_request();
        match kind {
            ReadKind::List | ReadKind::Trial => request.list_turn(queue).await,
            ReadKind::NextChunk | ReadKind::Hash => request.never_refused().list_turn(queue).await,
            // These wait for the disk, which is no sign of too many lists.
            ReadKind::Get | ReadKind::Fetch => {
                let turn = request.never_refused().join(queue, 1).await;
                Ok(turn.expect("a request without bytes is not evicted"))
            }
        }
    }
}
