//! An HTTP/2 connection for gRPC calls with very little overhead.
//!
//! The load generator runs on the same machine as the server, so its own cost limits what it can
//! measure. General clients need several times as much per call. This one writes frames straight
//! into one buffer, reads many responses with one system call, and decodes a header block only if
//! it has not seen the same bytes before.

mod inbound;
mod socket;
mod status;

use std::collections::{HashMap, VecDeque};

use anyhow::{Context, Result, bail, ensure};
use ferrod_harness::frame;
use ferrod_harness::frame::{END_HEADERS, END_STREAM, kind, push_head};
use ferrod_harness::header_table::HeaderTable;

use inbound::Inbound;
use socket::Socket;
use status::StatusReader;

pub(crate) use socket::ServerAddress;

/// Flow control window of each stream and of the connection, larger than any scenario needs.
const RECEIVE_WINDOW: u32 = (1 << 31) - 1;
/// The window before any setting arrives (RFC 9113, section 6.9.2).
const DEFAULT_WINDOW: i64 = 65_535;
/// Length of the prefix of a gRPC message: a compression flag and the length.
const PREFIX_LEN: usize = 5;

/// An event on a stream.
#[derive(Debug)]
pub(crate) enum Event {
    /// A whole message: its bytes if the call was started with [`Keep::Bytes`], else nothing.
    Message { tag: u32, body: Vec<u8> },
    /// The server has ended the stream.
    Closed(Ending),
}

/// How a stream ended.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Ending {
    /// The tag of the call.
    pub(crate) tag: u32,
    /// Number of messages in the response.
    pub(crate) messages: u32,
    /// Their bytes, with prefixes.
    pub(crate) bytes: u64,
    /// Whether the server said that all went well.
    pub(crate) good: bool,
}

/// How a call is made.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Call {
    /// Full path, such as `/etcdserverpb.KV/Put`.
    pub(crate) path: &'static str,
    /// The tag of the stream.
    pub(crate) tag: u32,
    /// Whether the first message is also the last.
    pub(crate) unary: bool,
    /// How to process the responses.
    pub(crate) keep: Keep,
}

impl Call {
    /// A call with one request.
    pub(crate) fn unary(path: &'static str, tag: u32, keep: Keep) -> Self {
        Self {
            path,
            tag,
            unary: true,
            keep,
        }
    }
}

/// The processing of response messages.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Keep {
    /// Their number is enough.
    Nothing,
    /// Each comes as an event with its bytes.
    Bytes,
    /// They are counted in place by this function and never become events; see
    /// [`Link::take_counted`].
    Count(fn(&[u8]) -> u64),
}

/// One connection.
#[derive(Debug)]
pub(crate) struct Link {
    socket: Socket,
    authority: String,
    table: HeaderTable,
    statuses: StatusReader,
    input: Vec<u8>,
    output: Vec<u8>,
    written: usize,
    next_stream: u32,
    send_window: i64,
    stream_window: i64,
    frame_max: usize,
    unreturned: u32,
    counted: u64,
    streams: HashMap<u32, Stream>,
    blocked: VecDeque<u32>,
}

/// A call that is not finished.
#[derive(Debug)]
struct Stream {
    window: i64,
    unsent: VecDeque<u8>,
    unary: bool,
    inbound: Inbound,
}

impl Link {
    /// Connects and offers large windows.
    pub(crate) async fn connect(address: impl Into<ServerAddress>) -> Result<Self> {
        let address = address.into();
        let port = address.port;
        let mut table = HeaderTable::default();
        table.timeout = address.timeout;
        let socket = Socket::connect(address).await?;
        let mut output = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
        push_head(&mut output, 12, kind::SETTINGS, 0, 0);
        for (setting, value) in [(2u16, 0u32), (4, RECEIVE_WINDOW)] {
            output.extend_from_slice(&setting.to_be_bytes());
            output.extend_from_slice(&value.to_be_bytes());
        }
        push_head(&mut output, 4, kind::WINDOW_UPDATE, 0, 0);
        output.extend_from_slice(&(RECEIVE_WINDOW - DEFAULT_WINDOW as u32).to_be_bytes());
        Ok(Self {
            socket,
            authority: format!("127.0.0.1:{port}"),
            table,
            statuses: StatusReader::new(),
            input: Vec::new(),
            output,
            written: 0,
            next_stream: 1,
            send_window: DEFAULT_WINDOW,
            stream_window: DEFAULT_WINDOW,
            frame_max: 16_384,
            unreturned: 0,
            counted: 0,
            streams: HashMap::new(),
            blocked: VecDeque::new(),
        })
    }

    /// Sends the token of a user with all further calls.
    pub(crate) fn log_in(&mut self, token: &str) {
        self.table.token = Some(token.to_owned());
    }

    /// Starts a call with its first message and returns the stream's number.
    pub(crate) fn start(&mut self, call: Call, message: &impl prost::Message) -> u32 {
        let stream = self.next_stream;
        self.next_stream += 2;
        let head_at = self.output.len();
        push_head(&mut self.output, 0, kind::HEADERS, END_HEADERS, stream);
        self.table
            .encode_call(call.path, &self.authority, &mut self.output);
        let len = self.output.len() - head_at - frame::HEADER_LEN;
        self.output[head_at + 2] = len as u8; // a header block is always below 256 bytes
        self.streams.insert(
            stream,
            Stream {
                window: self.stream_window,
                unsent: VecDeque::new(),
                unary: call.unary,
                inbound: Inbound::new(call.tag, call.keep),
            },
        );
        self.send(stream, message);
        stream
    }

    /// Sends a message on a stream; of a unary call the only one.
    pub(crate) fn send(&mut self, stream: u32, message: &impl prost::Message) {
        let len = message.encoded_len();
        let Some(state) = self.streams.get_mut(&stream) else {
            return;
        };
        let total = len + PREFIX_LEN;
        let room = self.send_window.min(state.window);
        if state.unsent.is_empty() && total <= self.frame_max && total as i64 <= room {
            self.send_window -= total as i64;
            state.window -= total as i64;
            let flags = if state.unary { END_STREAM } else { 0 };
            push_head(&mut self.output, total, kind::DATA, flags, stream);
            push_prefixed(&mut self.output, len, message);
            return;
        }
        let mut bytes = Vec::with_capacity(total);
        push_prefixed(&mut bytes, len, message);
        if state.unsent.is_empty() {
            self.blocked.push_back(stream);
        }
        state.unsent.extend(bytes);
        self.send_blocked();
    }

    /// Sends messages that had to wait, as far as the flow control windows now allow it.
    fn send_blocked(&mut self) {
        for _ in 0..self.blocked.len() {
            if self.send_window <= 0 {
                return;
            }
            let Some(stream) = self.blocked.pop_front() else {
                return;
            };
            let Some(state) = self.streams.get_mut(&stream) else {
                continue;
            };
            while !state.unsent.is_empty() {
                let room = self.send_window.min(state.window).max(0) as usize;
                let len = room.min(self.frame_max).min(state.unsent.len());
                if len == 0 {
                    break;
                }
                self.send_window -= len as i64;
                state.window -= len as i64;
                let last = state.unary && len == state.unsent.len();
                push_head(
                    &mut self.output,
                    len,
                    kind::DATA,
                    u8::from(last) * END_STREAM,
                    stream,
                );
                let (front, back) = state.unsent.as_slices();
                let from_front = len.min(front.len());
                self.output.extend_from_slice(&front[..from_front]);
                self.output.extend_from_slice(&back[..len - from_front]);
                state.unsent.drain(..len);
            }
            match state.unsent.is_empty() {
                true => {}
                // A message is finished before the next one begins, unless its own window is full.
                false if self.send_window <= 0 => self.blocked.push_front(stream),
                false => self.blocked.push_back(stream),
            }
        }
    }

    /// Sends all queued bytes, waits for bytes from the server, and adds the events in them to
    /// `events`.
    ///
    /// Safe to drop while waiting.
    pub(crate) async fn turn(&mut self, events: &mut Vec<Event>) -> Result<()> {
        self.flush()?;
        // If the server takes no more, it may be waiting for us to read.
        let is_full = !self.output.is_empty() || self.socket.has_unsent();
        if is_full && !self.socket.ready().await? {
            return self.flush();
        }
        match self.socket.read(&mut self.input).await? {
            0 => bail!("the server closed the connection"),
            _ => self.take_frames(events)?,
        }
        self.flush()
    }

    /// Makes a single call, and waits for its end. Ignores the responses.
    pub(crate) async fn call(
        &mut self,
        path: &'static str,
        message: &impl prost::Message,
    ) -> Result<Ending> {
        self.start(Call::unary(path, 0, Keep::Nothing), message);
        let mut events = Vec::new();
        loop {
            self.turn(&mut events).await?;
            for event in events.drain(..) {
                if let Event::Closed(ending) = event {
                    ensure!(ending.good, "{path} was refused");
                    return Ok(ending);
                }
            }
        }
    }

    /// Makes a single call, and returns its response.
    pub(crate) async fn fetch<M: prost::Message + Default>(
        &mut self,
        path: &'static str,
        message: &impl prost::Message,
    ) -> Result<M> {
        self.start(Call::unary(path, 0, Keep::Bytes), message);
        let mut events = Vec::new();
        while !matches!(events.last(), Some(Event::Closed(_))) {
            self.turn(&mut events).await?;
        }
        match (events.pop(), events.pop()) {
            (Some(Event::Closed(ending)), Some(Event::Message { body, .. })) if ending.good => {
                Ok(M::decode(bytes::Bytes::from(body))?)
            }
            _ => bail!("{path} was refused"),
        }
    }

    /// Changes which parts of the responses on `stream` are kept, from the next message on.
    pub(crate) fn keep(&mut self, stream: u32, keep: Keep) {
        if let Some(state) = self.streams.get_mut(&stream) {
            state.inbound.keep_next = keep;
        }
    }

    /// Calls whose messages wait for flow control.
    pub(crate) fn blocked_calls(&self) -> usize {
        self.blocked.len()
    }

    /// Messages that [`Keep::Count`] has counted since the last call.
    pub(crate) fn take_counted(&mut self) -> u64 {
        std::mem::take(&mut self.counted)
    }

    /// Sends queued bytes, as far as the server accepts them.
    pub(crate) fn flush(&mut self) -> Result<()> {
        match self.try_flush() {
            Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => Ok(()),
            flushed => flushed.context("write"),
        }
    }

    fn try_flush(&mut self) -> std::io::Result<()> {
        while self.written < self.output.len() {
            self.written += self.socket.try_write(&self.output[self.written..])?;
        }
        self.output.clear();
        self.written = 0;
        self.socket.try_flush()
    }
}

fn push_prefixed(out: &mut Vec<u8>, len: usize, message: &impl prost::Message) {
    out.push(0);
    out.extend_from_slice(&(len as u32).to_be_bytes());
    message.encode_raw(out);
}
