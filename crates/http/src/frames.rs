//! Corrects HTTP/2 frames that etcd's server accepts and hyper does not.
//!
//! Go's HTTP/2 server ignores many violations of the protocol, and some clients depend on that. For
//! example, clients with several endpoints send all of them as `:authority`. hyper then resets each
//! such call, or closes the whole connection, and this cannot be configured. So this module
//!
//! - reads header blocks, and replaces parts of them if necessary: see [`headers`];
//! - joins small DATA frames of one stream that arrive together, and drops empty ones. hyper limits
//!   how many may wait, and a client that renews thousands of leases at once sends thousands.
//!
//! Of HTTP/1, it corrects only the targets of requests: see [`http1`].
//!
//! Everything else is passed on unchanged, and pings are counted. After a frame that this module
//! cannot parse, it passes on all further bytes unchanged, and hyper reports the error. Only an
//! incomplete header block is held back.

#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod check;
mod headers;
mod http1;
mod huffman;
mod target;

use std::borrow::Cow;

use bytes::{Buf, BufMut, BytesMut};
use headers::{Correction, Headers};
use http1::{Requests, Step};
use hyper::rt::ReadBufCursor;

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// Limit of the size of a frame, as in hyper.
const FRAME_BYTES_MAX: usize = 16 << 10;
/// hyper does not limit the number of DATA frames of at least this size.
const SMALL_BYTES: usize = 256;
/// Limit of the size of a header block with all its frames. hyper accepts at most about 350 KiB.
const BLOCK_BYTES_MAX: usize = 512 << 10;

const FRAME_HEADER_BYTES: usize = 9;
/// Limit of frames in a header block: the block is parsed again whenever more arrives.
const BLOCK_FRAMES_MAX: usize = 64;
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const PING: u8 = 6;
const GOAWAY: u8 = 7;
const CONTINUATION: u8 = 9;
const ACK: u8 = 0x1;
const END_STREAM: u8 = 0x1;
const END_HEADERS: u8 = 0x4;
const PADDED: u8 = 0x8;
const PRIORITY: u8 = 0x20;
const ENHANCE_YOUR_CALM: u32 = 0xb;

/// Received bytes that hyper has not read yet.
#[derive(Debug, Default)]
pub(super) struct Frames {
    received: BytesMut,
    /// Corrected frames, which come before `received`.
    corrected: BytesMut,
    /// Number of bytes of `received` that are passed on unchanged.
    passing: usize,
    protocol: Protocol,
    headers: Headers,
    /// Pings since the last call of [`Frames::take_pings`].
    pings: u32,
    /// Frames that were examined since the last call of [`Frames::take_count`].
    count: u64,
    /// The highest number of a stream so far.
    last_stream: u32,
}

/// What the first bytes of a connection have shown.
#[derive(Debug, Default)]
enum Protocol {
    #[default]
    Unknown,
    Http1(Requests),
    Http2,
}

/// The header of a frame.
#[derive(Debug, Clone, Copy)]
struct FrameHeader {
    len: usize,
    kind: u8,
    flags: u8,
    stream: u32,
}

/// The result of examining the next frame.
enum Scan {
    /// There may be bytes to pass on.
    Some,
    /// The frame is incomplete.
    Part,
}

impl Frames {
    /// The buffer for bytes from the client. New bytes are appended.
    pub(super) fn received(&mut self) -> &mut BytesMut {
        &mut self.received
    }

    /// Passes on as many bytes as fit. Returns false if there are none, and more must be received
    /// first.
    pub(super) fn pass_to(&mut self, out: &mut ReadBufCursor<'_>) -> bool {
        let room = out.remaining();
        while out.remaining() > 0 {
            let ready = self.ready();
            if ready.is_empty() {
                break;
            }
            let count = ready.len().min(out.remaining());
            out.put_slice(&ready[..count]);
            self.consume(count);
        }
        room == 0 || out.remaining() < room
    }

    /// Returns the next bytes to pass on. If there are none, more must be received first.
    fn ready(&mut self) -> &[u8] {
        while self.corrected.is_empty() && (self.passing == 0 || self.received.is_empty()) {
            if self.received.is_empty() || matches!(self.look(), Scan::Part) {
                return &[];
            }
        }
        if self.corrected.is_empty() {
            &self.received[..self.passing.min(self.received.len())]
        } else {
            &self.corrected
        }
    }

    /// Removes the first `count` of the bytes that were ready.
    fn consume(&mut self, count: usize) {
        if self.corrected.is_empty() {
            self.received.advance(count);
            self.passing -= count;
        } else {
            self.corrected.advance(count);
        }
    }

    /// The number of pings since the last call.
    pub(super) fn take_pings(&mut self) -> u32 {
        std::mem::take(&mut self.pings)
    }

    /// The number of frames since the last call.
    pub(super) fn take_count(&mut self) -> u64 {
        std::mem::take(&mut self.count)
    }

    /// The frame that ends the connection because of too many pings.
    ///
    /// Source: gRPC, A8: clients recognize the error code with this text.
    pub(super) fn too_many_pings(&self) -> BytesMut {
        const REASON: &[u8] = b"too_many_pings";
        let mut frame = BytesMut::new();
        let header = FrameHeader {
            len: 8 + REASON.len(),
            kind: GOAWAY,
            flags: 0,
            stream: 0,
        };
        header.write(&mut frame);
        frame.put_u32(self.last_stream);
        frame.put_u32(ENHANCE_YOUR_CALM);
        frame.put_slice(REASON);
        frame
    }

    /// Releases the memory if no bytes are waiting.
    pub(super) fn free_if_empty(&mut self) {
        if self.received.is_empty() {
            self.received = BytesMut::new();
            self.corrected = BytesMut::new();
        }
    }

    /// Passes on everything unchanged from now on. Returns false if no bytes are waiting.
    pub(super) fn pass_all(&mut self) -> bool {
        // No connection transfers that many bytes.
        self.passing = usize::MAX;
        !self.received.is_empty()
    }

    fn look(&mut self) -> Scan {
        match &mut self.protocol {
            Protocol::Unknown => return self.look_for_preface(),
            Protocol::Http1(requests) => {
                let step = requests.step(&self.received);
                return self.follow(&step);
            }
            Protocol::Http2 => {}
        }
        let Some(header) = FrameHeader::read(&self.received) else {
            return Scan::Part;
        };
        self.count += 1;
        match header.kind {
            HEADERS => self.look_at_headers(header),
            DATA if header.len < SMALL_BYTES && header.flags & !END_STREAM == 0 => {
                self.join_data(header)
            }
            PING if header.flags & ACK == 0 => {
                self.pings += 1;
                self.pass(header.end())
            }
            _ => self.pass(header.end()),
        }
    }

    fn follow(&mut self, step: &Step) -> Scan {
        match step {
            Step::Pass(count) => self.passing = *count,
            Step::Escape => self
                .corrected
                .put_slice(&target::escaped(self.received.get_u8())),
        }
        Scan::Some
    }

    fn pass(&mut self, count: usize) -> Scan {
        self.passing = count;
        Scan::Some
    }

    fn give_up(&mut self) -> Scan {
        self.pass_all();
        Scan::Some
    }

    fn look_for_preface(&mut self) -> Scan {
        let len = PREFACE.len().min(self.received.len());
        if self.received[..len] != PREFACE[..len] {
            self.protocol = Protocol::Http1(Requests::default());
            return Scan::Some;
        }
        if len < PREFACE.len() {
            return Scan::Part;
        }
        self.protocol = Protocol::Http2;
        self.pass(len)
    }

    /// Joins consecutive DATA frames of the same stream.
    fn join_data(&mut self, first: FrameHeader) -> Scan {
        if first.len == 0 && first.flags == 0 {
            self.received.advance(FRAME_HEADER_BYTES);
            return Scan::Some;
        }
        let mut joined = first;
        let mut end = first.end();
        while joined.flags == 0
            && let Some(next) = self.received.get(end..).and_then(FrameHeader::read)
            && (next.kind, next.stream, next.flags & !END_STREAM) == (DATA, first.stream, 0)
            && joined.len + next.len <= FRAME_BYTES_MAX
            && end + next.end() <= self.received.len()
        {
            end += next.end();
            joined.len += next.len;
            joined.flags = next.flags;
        }
        if end == first.end() {
            return self.pass(end);
        }
        self.corrected.reserve(joined.end());
        joined.write(&mut self.corrected);
        let mut run = self.received.split_to(end);
        while let Some(header) = FrameHeader::read(&run) {
            run.advance(FRAME_HEADER_BYTES);
            self.corrected.extend_from_slice(&run.split_to(header.len));
        }
        Scan::Some
    }

    fn look_at_headers(&mut self, first: FrameHeader) -> Scan {
        let (block, end) = match Block::read(&self.received, first) {
            Block::Whole { block, end } => (block, end),
            Block::Part => return Scan::Part,
            Block::Malformed => return self.give_up(),
        };
        self.last_stream = self.last_stream.max(first.stream);
        match self.headers.correct(&block) {
            Correction::Nothing => self.pass(end),
            Correction::Block(corrected) => {
                self.received.advance(end);
                write_block(first, &corrected, &mut self.corrected);
                Scan::Some
            }
            Correction::Malformed => self.give_up(),
        }
    }
}

/// A header block, joined from its frames.
enum Block<'r> {
    Whole {
        block: Cow<'r, [u8]>,
        /// The end of its last frame.
        end: usize,
    },
    Part,
    Malformed,
}

impl Block<'_> {
    /// Reads the block that begins with the frame `first`, at the beginning of `received`.
    fn read(received: &[u8], first: FrameHeader) -> Block<'_> {
        let mut block = Cow::Borrowed(&[][..]);
        let (mut header, mut begin) = (first, 0);
        let mut frames = 0;
        loop {
            frames += 1;
            let end = begin + header.end();
            if header.len > FRAME_BYTES_MAX || end > BLOCK_BYTES_MAX || frames > BLOCK_FRAMES_MAX {
                return Block::Malformed;
            }
            let Some(payload) = received.get(begin + FRAME_HEADER_BYTES..end) else {
                return Block::Part;
            };
            let Some(fragment) = header.fragment(payload) else {
                return Block::Malformed;
            };
            if begin == 0 {
                block = Cow::Borrowed(fragment);
            } else {
                block.to_mut().extend_from_slice(fragment);
            }
            if header.flags & END_HEADERS != 0 {
                return Block::Whole { block, end };
            }
            begin = end;
            header = match FrameHeader::read(&received[begin..]) {
                None => return Block::Part,
                Some(next) if (next.kind, next.stream) == (CONTINUATION, first.stream) => next,
                Some(_) => return Block::Malformed,
            };
        }
    }
}

/// Writes the frames of a corrected block, whose original began with the frame `first`.
fn write_block(first: FrameHeader, mut block: &[u8], out: &mut BytesMut) {
    let (mut kind, mut flags) = (HEADERS, first.flags & END_STREAM);
    loop {
        let (fragment, rest) = block.split_at(block.len().min(FRAME_BYTES_MAX));
        if rest.is_empty() {
            flags |= END_HEADERS;
        }
        let header = FrameHeader {
            len: fragment.len(),
            kind,
            flags,
            stream: first.stream,
        };
        header.write(out);
        out.extend_from_slice(fragment);
        if rest.is_empty() {
            return;
        }
        (block, kind, flags) = (rest, CONTINUATION, 0);
    }
}

impl FrameHeader {
    fn read(bytes: &[u8]) -> Option<FrameHeader> {
        let (&[a, b, c, kind, flags, s, t, u, v], _) = bytes.split_first_chunk()?;
        Some(FrameHeader {
            len: u32::from_be_bytes([0, a, b, c]) as usize,
            kind,
            flags,
            stream: u32::from_be_bytes([s, t, u, v]),
        })
    }

    fn write(&self, out: &mut BytesMut) {
        out.put_uint(self.len as u64, 3);
        out.put_u8(self.kind);
        out.put_u8(self.flags);
        out.put_u32(self.stream);
    }

    /// The length of the whole frame.
    fn end(&self) -> usize {
        FRAME_HEADER_BYTES + self.len
    }

    /// The part of the header block in this frame; `None` if the frame is shorter than it claims.
    fn fragment<'p>(&self, mut payload: &'p [u8]) -> Option<&'p [u8]> {
        if self.kind == CONTINUATION {
            return Some(payload);
        }
        let mut padding = 0;
        if self.flags & PADDED != 0 {
            padding = usize::from(*payload.split_off_first()?);
        }
        if self.flags & PRIORITY != 0 {
            payload = payload.get(5..)?;
        }
        payload.get(..payload.len().checked_sub(padding)?)
    }
}

#[cfg(test)]
mod tests;
