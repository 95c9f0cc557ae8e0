//! Limits the memory for requests that have not arrived completely.
//!
//! Anybody may begin requests, also while authentication is enabled, and a connection can carry any
//! number of them. So their bytes are counted while they wait for more. A connection that needs too
//! much gets errors. If all connections need too much together, the requests that
//! began first end: those of clients in good faith arrive within moments.
//!
//! A request that arrives at once, as most do, is never counted.

use std::collections::BTreeMap;
use std::error::Error;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};
use parking_lot::Mutex;
use tonic::Status;

/// Limit for one connection. It allows more than a hundred of the largest requests at the same
/// time.
const CONNECTION_BYTES_MAX: usize = 256 << 20;
/// Limit for all connections together, for each runtime.
const BYTES_MAX: usize = 2 * CONNECTION_BYTES_MAX;
/// They may also take only one of so many parts of the memory.
const MEMORY_PARTS: u64 = 5;
/// What a request needs in addition to the bytes that have arrived.
const REQUEST_BYTES: usize = 8 << 10;

/// The unfinished requests of all connections.
#[derive(Debug)]
pub struct UnfinishedRequests {
    waiting: Mutex<Waiting>,
}

#[derive(Debug, Default)]
struct Waiting {
    /// By age. A request that must end is no longer here.
    requests: BTreeMap<u64, WaitingRequest>,
    bytes: usize,
    bytes_max: usize,
    begun: u64,
}

#[derive(Debug)]
struct WaitingRequest {
    bytes: usize,
    /// Wakes its task, if it must end.
    waker: Waker,
}

/// The unfinished requests of one connection.
#[derive(Debug)]
pub struct UnfinishedOfConnection {
    of_member: Arc<UnfinishedRequests>,
    bytes: Mutex<usize>,
}

/// A request that may wait for more data. It counts from its first wait until it is dropped.
#[derive(Debug)]
pub struct UnfinishedRequest {
    connection: Arc<UnfinishedOfConnection>,
    /// Its place among the requests of the member.
    number: Option<u64>,
    bytes: usize,
}

/// Clients have begun many requests and finished none.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("too many unfinished requests")]
pub struct TooManyUnfinished;

#[cfg(test)]
impl Default for UnfinishedRequests {
    fn default() -> UnfinishedRequests {
        UnfinishedRequests::new(1, None)
    }
}

impl UnfinishedRequests {
    /// For a member with so many runtimes, which may use so many bytes of memory.
    pub fn new(runtimes: usize, memory: Option<u64>) -> UnfinishedRequests {
        let part = memory.and_then(|bytes| usize::try_from(bytes / MEMORY_PARTS).ok());
        let waiting = Waiting {
            bytes_max: BYTES_MAX
                .saturating_mul(runtimes)
                .min(part.unwrap_or(usize::MAX)),
            ..Waiting::default()
        };
        UnfinishedRequests {
            waiting: Mutex::new(waiting),
        }
    }

    /// Memory of all that wait for more data.
    pub fn bytes(&self) -> usize {
        self.waiting.lock().bytes
    }
}

impl From<TooManyUnfinished> for Status {
    fn from(error: TooManyUnfinished) -> Status {
        Status::resource_exhausted(error.to_string())
    }
}

impl UnfinishedOfConnection {
    /// For a new connection.
    pub fn new(of_member: Arc<UnfinishedRequests>) -> UnfinishedOfConnection {
        UnfinishedOfConnection {
            of_member,
            bytes: Mutex::default(),
        }
    }

    /// A new request, which does not count yet.
    pub fn request(self: &Arc<Self>) -> UnfinishedRequest {
        UnfinishedRequest {
            connection: self.clone(),
            number: None,
            bytes: 0,
        }
    }

    /// Counts a request of `bytes` that has arrived, but waits until it is known whose it is.
    ///
    /// # Errors
    /// If this connection has too many requests.
    pub(crate) fn hold(
        self: &Arc<Self>,
        bytes: usize,
    ) -> Result<UnfinishedRequest, TooManyUnfinished> {
        let mut request = self.request();
        request.wait(&Context::from_waker(Waker::noop()), bytes)?;
        Ok(request)
    }

    /// Counts what arrives of a body until it is dropped. Beyond the limits, it ends with
    /// [`TooManyUnfinished`].
    pub fn body<B>(self: &Arc<Self>, body: B) -> UnfinishedBody<B> {
        UnfinishedBody {
            body,
            arrived: 0,
            request: self.request(),
        }
    }
}

impl UnfinishedRequest {
    /// The request has arrived. What follows on the same stream is another one.
    pub fn arrived(&mut self) {
        if self.number.is_some() {
            *self = self.connection.request();
        }
    }

    /// To be called whenever the request must wait for more data. `arrived` is the number of bytes
    /// that it holds already.
    ///
    /// # Errors
    /// If the request must end, now or after an earlier call.
    pub fn wait(&mut self, cx: &Context<'_>, arrived: usize) -> Result<(), TooManyUnfinished> {
        let bytes = REQUEST_BYTES + arrived;
        let mut waiting = self.connection.of_member.waiting.lock();
        let number = *self.number.get_or_insert_with(|| waiting.add(cx.waker()));
        let Some(request) = waiting.requests.get_mut(&number) else {
            return Err(TooManyUnfinished);
        };
        request.bytes = bytes;
        request.waker.clone_from(cx.waker());
        waiting.bytes = waiting.bytes + bytes - self.bytes;
        let of_connection = {
            let mut all = self.connection.bytes.lock();
            *all = *all + bytes - self.bytes;
            *all
        };
        self.bytes = bytes;
        waiting.end_oldest();
        if of_connection > CONNECTION_BYTES_MAX || !waiting.requests.contains_key(&number) {
            return Err(TooManyUnfinished);
        }
        Ok(())
    }
}

impl Waiting {
    fn add(&mut self, waker: &Waker) -> u64 {
        self.begun += 1;
        let request = WaitingRequest {
            bytes: 0,
            waker: waker.clone(),
        };
        self.requests.insert(self.begun, request);
        self.begun
    }

    /// Ends the oldest requests until the others are within the limit.
    fn end_oldest(&mut self) {
        while self.bytes > self.bytes_max
            && let Some((_, request)) = self.requests.pop_first()
        {
            self.bytes -= request.bytes;
            request.waker.wake();
        }
    }
}

impl Drop for UnfinishedRequest {
    fn drop(&mut self) {
        let Some(number) = self.number else { return };
        *self.connection.bytes.lock() -= self.bytes;
        let mut waiting = self.connection.of_member.waiting.lock();
        let removed = waiting.requests.remove(&number);
        waiting.bytes -= removed.as_ref().map_or(0, |request| request.bytes);
        // Its waker is dropped without the lock.
        drop(waiting);
    }
}

/// A body that counts while it waits for more data.
pub struct UnfinishedBody<B> {
    body: B,
    arrived: usize,
    request: UnfinishedRequest,
}

impl<B> Body for UnfinishedBody<B>
where
    B: Body<Data = Bytes, Error: Into<Box<dyn Error + Send + Sync>>> + Unpin,
{
    type Data = Bytes;
    type Error = Box<dyn Error + Send + Sync>;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(cx) else {
            let arrived = self.arrived;
            return match self.request.wait(cx, arrived) {
                Ok(()) => Poll::Pending,
                Err(error) => Poll::Ready(Some(Err(error.into()))),
            };
        };
        let Some(frame) = frame else {
            return Poll::Ready(None);
        };
        let frame = frame.map_err(Into::into)?;
        self.arrived += frame.data_ref().map_or(0, Bytes::len);
        Poll::Ready(Some(Ok(frame)))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use futures_util::stream::{StreamExt, iter, pending};
    use http_body_util::{BodyExt, StreamBody};

    use super::*;

    /// Waits, and says whether the request may go on.
    fn waits(request: &mut UnfinishedRequest, arrived: usize) -> bool {
        let cx = Context::from_waker(Waker::noop());
        request.wait(&cx, arrived).is_ok()
    }

    /// covers: U-03
    #[test]
    fn a_connection_may_not_begin_too_much() {
        let runtime = Arc::new(UnfinishedRequests::default());
        let connection = || Arc::new(UnfinishedOfConnection::new(runtime.clone()));
        let (greedy, other) = (connection(), connection());
        let half = CONNECTION_BYTES_MAX / 2;
        let mut requests: Vec<_> = (0..3).map(|_| greedy.request()).collect();
        assert!(waits(&mut requests[0], half - REQUEST_BYTES));
        assert!(waits(&mut requests[1], 10));
        assert!(!waits(&mut requests[2], half));
        assert!(waits(&mut other.request(), half));
        drop(requests);
        assert!(waits(&mut greedy.request(), half));
        assert_eq!(runtime.bytes(), 0);
    }

    /// covers: U-03
    #[test]
    fn the_oldest_requests_of_all_connections_make_room() {
        let runtime = Arc::new(UnfinishedRequests::default());
        let begin = |arrived| {
            let connection = Arc::new(UnfinishedOfConnection::new(runtime.clone()));
            let mut request = connection.request();
            assert!(waits(&mut request, arrived));
            request
        };
        let quarter = BYTES_MAX / 4 - REQUEST_BYTES;
        let mut requests: Vec<_> = (0..6).map(|_| begin(quarter)).collect();
        let go_on: Vec<_> = requests.iter_mut().map(|r| waits(r, quarter)).collect();
        assert_eq!(go_on, [false, false, true, true, true, true]);
        drop(requests);
        assert_eq!(runtime.bytes(), 0);
    }

    #[test]
    fn a_small_member_keeps_less() {
        let member = Arc::new(UnfinishedRequests::new(8, Some(512 << 20)));
        let connection = Arc::new(UnfinishedOfConnection::new(member));
        let mut requests = [(); 2].map(|()| connection.request());
        assert!(requests.iter_mut().all(|request| waits(request, 100 << 20)));
        assert!(!waits(&mut requests[0], 100 << 20));
    }

    #[test]
    fn a_body_ends_when_others_need_its_room() {
        let runtime = Arc::new(UnfinishedRequests::default());
        let connection = Arc::new(UnfinishedOfConnection::new(runtime.clone()));
        let begun = iter([Ok::<_, std::io::Error>(Frame::data(Bytes::from_static(
            b"x",
        )))]);
        let mut body = connection.body(StreamBody::new(begun.chain(pending()).boxed()));
        assert!(body.frame().now_or_never().unwrap().unwrap().is_ok());
        assert!(body.frame().now_or_never().is_none());
        runtime.waiting.lock().bytes += BYTES_MAX;
        runtime.waiting.lock().end_oldest();
        let ended = body.frame().now_or_never().unwrap().unwrap();
        assert!(ended.unwrap_err().is::<TooManyUnfinished>());
    }
}
