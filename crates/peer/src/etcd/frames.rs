//! The frames of etcd's two streams. All numbers have 8 bytes and are big endian.
//!
//! ```text
//! message   length, message
//! msgapp    00                                          a sign of life
//!           02, length, message
//!           01, count, count × (length, entry), commit  an append that continues the one before
//! ```
//!
//! ferrod reads all of them, and does not write the last one.

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use ferrod_node::{MemberId, PeerMessage};
use ferrod_proto::internal::RaftEntry;
use prost::Message as _;

use super::message::{EtcdMessageError, Message};
use crate::inbox::ITEMS_MAX;
use crate::lane::Lane;

const SIGN_OF_LIFE: u8 = 0;
const CONTINUED: u8 = 1;
const WHOLE: u8 = 2;

const NUMBER_BYTES: usize = 8;

/// One of the two streams that a member of etcd reads from each other one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EtcdStream {
    /// For messages of any type.
    Message,
    /// For appends.
    Append,
}

impl EtcdStream {
    pub(super) fn of(lane: Lane) -> EtcdStream {
        match lane {
            Lane::Urgent => EtcdStream::Message,
            Lane::Bulk => EtcdStream::Append,
        }
    }

    /// The path without the id of the caller.
    pub(super) fn path(self) -> &'static str {
        match self {
            EtcdStream::Message => "/raft/stream/message/",
            EtcdStream::Append => "/raft/stream/msgapp/",
        }
    }

    pub(super) fn encode(self, messages: &[Message]) -> Bytes {
        let framed = |message: &Message| 1 + NUMBER_BYTES + message.encoded_len();
        let mut frames = BytesMut::with_capacity(messages.iter().map(framed).sum());
        for message in messages {
            if self == EtcdStream::Append {
                frames.put_u8(WHOLE);
            }
            frames.put_u64(message.encoded_len() as u64);
            message.encode(&mut frames).expect("the buffer grows");
        }
        frames.freeze()
    }

    pub(super) fn sign_of_life(self) -> Bytes {
        match self {
            EtcdStream::Message => self.encode(&[Message::link_heartbeat()]),
            EtcdStream::Append => Bytes::from_static(&[SIGN_OF_LIFE]),
        }
    }
}

/// Turns the bytes of a stream from an etcd, in pieces of any size, into messages.
///
/// Its memory grows only with the bytes that have arrived, and only up to one message.
#[derive(Debug)]
pub struct FrameDecoder {
    stream: EtcdStream,
    /// The sender and the receiver.
    members: (MemberId, MemberId),
    message_bytes_max: usize,
    buffer: BytesMut,
    /// The term of the last append, and the index with which it has ended.
    end: (u64, u64),
    continued: Option<Continued>,
}

/// An append whose entries are arriving.
#[derive(Debug)]
struct Continued {
    count: usize,
    entries: Vec<RaftEntry>,
    bytes: usize,
}

/// The result of a step of the decoder.
enum Step {
    NeedsBytes,
    Progress,
    Message(Message),
}

impl FrameDecoder {
    /// For a new stream on which `from` sends to `to`.
    #[must_use]
    pub fn new(
        stream: EtcdStream,
        from: MemberId,
        to: MemberId,
        message_bytes_max: usize,
    ) -> FrameDecoder {
        FrameDecoder {
            stream,
            members: (from, to),
            message_bytes_max,
            buffer: BytesMut::new(),
            end: (0, 0),
            continued: None,
        }
    }

    /// Takes the next bytes, and returns the messages for raft that are complete with them.
    ///
    /// # Errors
    /// [`EtcdMessageError`]. The stream must be closed.
    pub fn push(&mut self, bytes: &[u8]) -> Result<Vec<PeerMessage>, EtcdMessageError> {
        self.buffer.extend_from_slice(bytes);
        let mut messages = Vec::new();
        loop {
            match self.step()? {
                Step::NeedsBytes => return Ok(messages),
                Step::Progress => {}
                Step::Message(message) => messages.extend(message.received(self.members.0)?),
            }
        }
    }

    fn step(&mut self) -> Result<Step, EtcdMessageError> {
        if let Some(continued) = self.continued.take() {
            return self.continue_append(continued);
        }
        if self.stream == EtcdStream::Message {
            return self.whole_message(0);
        }
        match self.buffer.first() {
            None => Ok(Step::NeedsBytes),
            Some(&SIGN_OF_LIFE) => {
                self.buffer.advance(1);
                Ok(Step::Progress)
            }
            Some(&WHOLE) => self.whole_message(1),
            Some(&CONTINUED) => self.begin_append(),
            Some(&other) => Err(EtcdMessageError::FrameType(other)),
        }
    }

    fn whole_message(&mut self, offset: usize) -> Result<Step, EtcdMessageError> {
        let Some(bytes) = self.take_sized(offset, 0)? else {
            return Ok(Step::NeedsBytes);
        };
        let message = Message::read(bytes)?;
        self.end = message.end();
        Ok(Step::Message(message))
    }

    fn begin_append(&mut self) -> Result<Step, EtcdMessageError> {
        let Some(count) = self.number_at(1) else {
            return Ok(Step::NeedsBytes);
        };
        let count = usize::try_from(count).ok();
        let count = count.filter(|count| *count <= ITEMS_MAX);
        self.continued = Some(Continued {
            count: count.ok_or(EtcdMessageError::TooMany)?,
            entries: Vec::new(),
            bytes: 0,
        });
        self.buffer.advance(1 + NUMBER_BYTES);
        Ok(Step::Progress)
    }

    fn continue_append(&mut self, mut append: Continued) -> Result<Step, EtcdMessageError> {
        while append.entries.len() < append.count
            && let Some(bytes) = self.take_sized(0, append.bytes)?
        {
            append.bytes += bytes.len();
            let entry = RaftEntry::decode(bytes).map_err(|_| EtcdMessageError::Malformed)?;
            append.entries.push(entry);
        }
        let commit = self.number_at(0);
        let Some(commit) = commit.filter(|_| append.entries.len() == append.count) else {
            self.continued = Some(append);
            return Ok(Step::NeedsBytes);
        };
        self.buffer.advance(NUMBER_BYTES);
        let message = Message::continued(self.members, self.end, append.entries, commit);
        // raft refuses an index that is anywhere near the end of the numbers.
        self.end.1 = self.end.1.saturating_add(append.count as u64);
        Ok(Step::Message(message))
    }

    fn number_at(&self, offset: usize) -> Option<u64> {
        let number = self.buffer.get(offset..)?.first_chunk()?;
        Some(u64::from_be_bytes(*number))
    }

    /// Takes the bytes that follow the length at `offset`, if all have arrived. `earlier` bytes belong
    /// to the same message.
    fn take_sized(
        &mut self,
        offset: usize,
        earlier: usize,
    ) -> Result<Option<Bytes>, EtcdMessageError> {
        let Some(length) = self.number_at(offset) else {
            return Ok(None);
        };
        let length = (usize::try_from(length).ok())
            .filter(|length| *length <= self.message_bytes_max - earlier)
            .ok_or(EtcdMessageError::TooLong(self.message_bytes_max))?;
        if self.buffer.len() - offset - NUMBER_BYTES < length {
            return Ok(None);
        }
        self.buffer.advance(offset + NUMBER_BYTES);
        Ok(Some(self.buffer.split_to(length).freeze()))
    }
}

#[cfg(test)]
mod tests;
