//! Collects the writes of one poll into one system call, and reads through [`Frames`].
//!
//! hyper writes one HTTP/2 frame at a time, and flushes after each that is larger than a few
//! hundred bytes. So a hundred responses would be a hundred system calls, each with a pass through
//! the network stack. [`Socket`] buffers the writes, and [`FlushingConnection`] sends them after
//! each poll of the connection.
//!
//! It also limits the frames that are read in one poll, and ends the connection if the client sends too
//! many pings. hyper has no setting for either.

#[cfg_attr(target_os = "linux", path = "socket/packets.rs")]
#[cfg_attr(not(target_os = "linux"), path = "socket/plain.rs")]
mod packets;

use std::io::{self, IoSlice, Write as _};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};

use bytes::BytesMut;
use hyper::rt::ReadBufCursor;
use parking_lot::Mutex;
use socket2::SockRef;
use tokio::io::{AsyncReadExt, AsyncWrite, Interest};
use tokio::net::TcpStream;
use tokio::task::coop::{consume_budget, poll_proceed};
use tokio::time::Instant;
use tokio_rustls::server::TlsStream;

use crate::eager::Eager;
use crate::frames::Frames;
use crate::pings::PingLimit;

/// Limit of buffered bytes. Beyond it, they are sent immediately.
const BUFFER_BYTES_MAX: usize = 64 << 10;
/// Writes of at least this size, which is that of a full HTTP/2 frame, are not buffered: copying
/// them costs more than a system call.
const DIRECT_BYTES_MIN: usize = 16 << 10;
/// A connection that lets others run does so after this many bytes, which take about 0.1 ms.
const TURN_BYTES: usize = 64 << 10;
/// Number of operations after which tokio lets other tasks of a thread run.
const TASK_BUDGET: usize = 128;
/// After so many frames, a connection stops reading until the other tasks have run. Each frame may
/// start or wake a task, and all other work of the thread would wait behind thousands of them.
const FRAMES_PER_POLL: u64 = 64;
/// Space for one read.
const READ_BYTES: usize = 32 << 10;
/// Limit of the memory that an idle connection keeps for later writes.
const IDLE_BUFFER_BYTES: usize = 16 << 10;

/// A socket that buffers writes.
pub struct Socket {
    frames: Frames,
    buffer: WriteBuffer,
    /// Whether anything has been written.
    is_used: bool,
    /// `None` if any number of pings is allowed.
    ping_limit: Option<PingLimit>,
}

/// Written bytes that are not sent yet. Only one thread uses it, so the lock never blocks.
#[derive(Clone)]
pub struct WriteBuffer {
    shared: Arc<Mutex<BufferedWriter>>,
}

struct BufferedWriter {
    transport: Transport,
    bytes: Vec<u8>,
    /// Number of these bytes that are sent.
    sent: usize,
    /// Whether the kernel was told that more bytes follow, and may wait for them.
    more_promised: bool,
    /// Whether the last write was accepted completely, so that a GOAWAY may follow at a frame
    /// boundary.
    is_whole: bool,
    /// The frame with the reason why the connection must end.
    last_frame: Option<BytesMut>,
    /// Whether other connections and threads may run between its writes.
    lets_others_run: Arc<AtomicBool>,
    /// Frames that were read in this poll of the connection.
    frames_read: u64,
}

/// The connection to the client.
enum Transport {
    Plain(TcpStream),
    /// rustls collects records until it has 64 KiB, or the poll of the connection ends.
    Encrypted(Box<TlsStream<Eager>>),
}

/// Tells the kernel whether more writes follow.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Next {
    /// More bytes follow, so the kernel may wait with the last packet.
    More,
    /// Nothing follows for now, so all packets must be sent.
    Nothing,
}

impl Socket {
    /// Separates the buffer of a socket, so that it can be sent after each poll.
    pub fn split(stream: TcpStream) -> (Socket, WriteBuffer) {
        Socket::new(Transport::Plain(stream))
    }

    /// Like [`Socket::split`], for a connection with TLS.
    pub fn encrypted(stream: TlsStream<Eager>) -> (Socket, WriteBuffer) {
        Socket::new(Transport::Encrypted(Box::new(stream)))
    }

    fn new(transport: Transport) -> (Socket, WriteBuffer) {
        let buffered = BufferedWriter {
            transport,
            bytes: Vec::new(),
            sent: 0,
            more_promised: false,
            is_whole: true,
            last_frame: None,
            lets_others_run: Arc::default(),
            frames_read: 0,
        };
        let buffer = WriteBuffer {
            shared: Arc::new(Mutex::new(buffered)),
        };
        let socket = Socket {
            frames: Frames::default(),
            buffer: buffer.clone(),
            is_used: false,
            ping_limit: None,
        };
        (socket, buffer)
    }

    /// Limits the pings of the client.
    #[must_use]
    pub fn limit_pings(self, limit: PingLimit) -> Socket {
        Socket {
            ping_limit: Some(limit),
            ..self
        }
    }

    /// While this flag is set, other connections of the thread may run after
    /// every 64 KiB of large writes. This is for long streams, because it costs some throughput.
    #[must_use]
    pub fn let_others_run_if(self, flag: Arc<AtomicBool>) -> Socket {
        self.buffer.shared.lock().lets_others_run = flag;
        self
    }

    fn check_pings(&mut self) {
        let received = self.frames.take_pings();
        let Some(limit) = &mut self.ping_limit else {
            return;
        };
        if received == 0 {
            return;
        }
        let now = Instant::now();
        if (0..received).any(|_| limit.receive(now)) {
            let last_frame = self.frames.too_many_pings();
            self.buffer.shared.lock().last_frame = Some(last_frame);
        }
    }
}

impl WriteBuffer {
    /// Sends all buffered bytes.
    fn poll_send(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut held = self.shared.lock();
        while !held.bytes.is_empty() {
            ready!(held.poll_write(cx, &[], Next::Nothing))?;
        }
        held.poll_push(cx)
    }

    /// Sends the last frame, if the connection must end. A client that does not read may not get
    /// it.
    fn is_ended(&self, cx: &mut Context<'_>) -> bool {
        let mut held = self.shared.lock();
        let Some(last_frame) = held.last_frame.take() else {
            return false;
        };
        if held.is_whole {
            held.bytes.extend_from_slice(&last_frame);
        }
        drop(held);
        let _sent = self.poll_send(cx);
        true
    }
}

/// Why a connection has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConnectionEnd {
    /// The connection was closed by one of the sides, or has failed.
    Closed,
    /// It must be closed, because the client sends too many pings.
    TooManyPings,
}

/// A connection whose writes are sent after each poll. It ends with the connection, or when sending
/// fails.
pub struct FlushingConnection<C> {
    /// The connection, which writes to the socket.
    pub connection: C,
    /// The buffer of the socket.
    pub buffer: WriteBuffer,
}

impl<C: Future + Unpin> Future for FlushingConnection<C> {
    type Output = ConnectionEnd;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<ConnectionEnd> {
        self.buffer.shared.lock().frames_read = 0;
        let polled = Pin::new(&mut self.connection).poll(cx);
        if self.buffer.is_ended(cx) {
            return Poll::Ready(ConnectionEnd::TooManyPings);
        }
        match self.buffer.poll_send(cx) {
            Poll::Ready(Err(_)) => Poll::Ready(ConnectionEnd::Closed),
            Poll::Ready(Ok(())) | Poll::Pending => polled.map(|_| ConnectionEnd::Closed),
        }
    }
}

impl BufferedWriter {
    fn len(&self) -> usize {
        self.bytes.len() - self.sent
    }

    /// Buffers a small write if there is space. Sends a larger one after the buffered bytes.
    fn poll_buffer(
        &mut self,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let len: usize = slices.iter().map(|slice| slice.len()).sum();
        while len >= DIRECT_BYTES_MIN || self.len() + len > BUFFER_BYTES_MAX {
            let taken = ready!(self.poll_write(cx, slices, Next::More))?;
            if taken > 0 {
                if self.lets_others_run.load(Ordering::Relaxed) {
                    let_others_run(cx, taken);
                } else {
                    ferrod_env::steps::spend(taken);
                }
                return Poll::Ready(Ok(taken));
            }
        }
        if self.bytes.len() + len > IDLE_BUFFER_BYTES {
            self.bytes.reserve(BUFFER_BYTES_MAX - self.len());
        }
        for slice in slices {
            self.bytes.extend_from_slice(slice);
        }
        Poll::Ready(Ok(len))
    }

    /// Sends the buffered bytes and `slices` with one system call. Returns how many bytes of
    /// `slices` were sent.
    fn poll_write(
        &mut self,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
        next: Next,
    ) -> Poll<io::Result<usize>> {
        /// hyper writes at most 64 slices; one more is for the buffered bytes.
        const SLICES_MAX: usize = 65;
        let buffered = self.len();
        let mut all = [IoSlice::new(&[]); SLICES_MAX];
        all[0] = IoSlice::new(&self.bytes[self.sent..]);
        let count = slices.len().min(SLICES_MAX - 1);
        all[1..=count].copy_from_slice(&slices[..count]);
        let all = &all[..=count];
        let written = ready!(match &mut self.transport {
            Transport::Plain(stream) => poll_send(stream, cx, all, next),
            Transport::Encrypted(tls) => poll_encrypt(tls, cx, all),
        })?;
        if written == 0 {
            return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
        }
        self.more_promised = next == Next::More;
        if written < buffered {
            self.sent += written;
            return Poll::Ready(Ok(0));
        }
        self.sent = 0;
        self.bytes.clear();
        if self.bytes.capacity() > IDLE_BUFFER_BYTES {
            self.bytes = Vec::new();
        }
        Poll::Ready(Ok(written - buffered))
    }

    /// Tells the kernel that nothing follows for now.
    fn poll_push(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let stream = match &mut self.transport {
            Transport::Plain(stream) => stream,
            Transport::Encrypted(tls) => return Pin::new(tls).poll_flush(cx),
        };
        if !self.more_promised {
            return Poll::Ready(Ok(()));
        }
        if self.lets_others_run.load(Ordering::Relaxed) {
            // A turn that has ended is followed by another one, which fills the last packet. To
            // send a short packet after each turn would wake the client twice as often.
            let _unspent = ready!(poll_proceed(cx));
        }
        self.more_promised = false;
        Poll::Ready(packets::push(stream))
    }
}

impl Transport {
    fn poll_read(&mut self, cx: &mut Context<'_>, out: &mut BytesMut) -> Poll<io::Result<usize>> {
        match self {
            Transport::Plain(stream) => pin!(stream.read_buf(out)).poll(cx),
            Transport::Encrypted(tls) => pin!(tls.read_buf(out)).poll(cx),
        }
    }
}

/// Ends the turn of this task if it has written much.
fn let_others_run(cx: &mut Context<'_>, written: usize) {
    for _ in 0..written * TASK_BUDGET / TURN_BYTES {
        // Without a budget, the next write is pending until other tasks have run.
        if pin!(consume_budget()).poll(cx).is_pending() {
            return;
        }
    }
}

/// Encrypts as much as rustls takes, and sends its records only to make room for more.
fn poll_encrypt(
    tls: &mut TlsStream<Eager>,
    cx: &mut Context<'_>,
    slices: &[IoSlice<'_>],
) -> Poll<io::Result<usize>> {
    let taken = tls.get_mut().1.writer().write_vectored(slices)?;
    if taken > 0 {
        return Poll::Ready(Ok(taken));
    }
    ready!(Pin::new(&mut *tls).poll_flush(cx))?;
    Poll::Ready(tls.get_mut().1.writer().write_vectored(slices))
}

fn poll_send(
    stream: &TcpStream,
    cx: &mut Context<'_>,
    slices: &[IoSlice<'_>],
    next: Next,
) -> Poll<io::Result<usize>> {
    loop {
        ready!(stream.poll_write_ready(cx))?;
        let send = || SockRef::from(stream).send_vectored_with_flags(slices, packets::flags(next));
        match stream.try_io(Interest::WRITABLE, send) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            sent => return Poll::Ready(sent),
        }
    }
}

impl hyper::rt::Read for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        mut cursor: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        let Socket { frames, buffer, .. } = &mut *self;
        let mut held = buffer.shared.lock();
        if held.frames_read >= FRAMES_PER_POLL {
            ready!(pin!(tokio::task::yield_now()).poll(cx));
        }
        while !frames.pass_to(&mut cursor) {
            let received = frames.received();
            received.reserve(READ_BYTES);
            match held.transport.poll_read(cx, received) {
                Poll::Pending => {
                    frames.free_if_empty();
                    return Poll::Pending;
                }
                // If a part of a frame is left, hyper reports the error.
                Poll::Ready(Ok(0)) if !frames.pass_all() => return Poll::Ready(Ok(())),
                Poll::Ready(read) => drop(read?),
            }
        }
        held.frames_read += frames.take_count();
        drop(held);
        self.check_pings();
        Poll::Ready(Ok(()))
    }
}

impl hyper::rt::Write for Socket {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.is_used = true;
        let len: usize = slices.iter().map(|slice| slice.len()).sum();
        let mut held = self.buffer.shared.lock();
        let written = held.poll_buffer(cx, slices);
        held.is_whole = matches!(written, Poll::Ready(Ok(taken)) if taken == len);
        drop(held);
        if let (Some(limit), Poll::Ready(Ok(taken))) = (&mut self.ping_limit, &written) {
            limit.note_sent(*taken);
        }
        written
    }

    /// The `h2` crate calls this once before its first write. If it returns true, frames of 256
    /// bytes or more are written separately instead of being copied behind others; otherwise, those
    /// of 1,024 bytes or more. Later it is called for large frames, for which separate writes are
    /// better.
    fn is_write_vectored(&self) -> bool {
        self.is_used
    }

    /// Does nothing, because [`FlushingConnection`] sends the bytes.
    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.buffer.poll_send(cx))?;
        match &mut self.buffer.shared.lock().transport {
            Transport::Plain(stream) => Pin::new(stream).poll_shutdown(cx),
            Transport::Encrypted(tls) => Pin::new(tls).poll_shutdown(cx),
        }
    }
}

#[cfg(test)]
mod tests;
