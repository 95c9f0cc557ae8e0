//! The encoding of watch responses.
//!
//! Events are encoded here and not with prost, so that the bytes of an event can be encoded once
//! and sent many times. Rows are passed in encoded form, and never decoded.
//!
//! A `WatchResponse` consists of a prefix (header, watch id, flags), which differs between
//! watchers, and of events. Each event is a complete field with its tag, and is shared by all
//! watchers that get it:
//!
//! | Message | Fields (number, type) |
//! |---|---|
//! | `WatchResponse` | 1 `ResponseHeader`, 2 watch id, 3 created, 4 canceled, 5 compact revision, 6 cancel reason, 7 fragment, 11 events |
//! | `ResponseHeader` | 1 cluster id, 2 member id, 3 revision, 4 raft term |
//! | `Event` | 1 type (0 put, 1 delete), 2 `KeyValue`, 3 previous `KeyValue` |
//!
//! Fields are in the order of their numbers. Zero and empty values are left out, except for the
//! header, which is always present.

#[cfg(test)]
mod tests;

use crate::{Body, EncodedEvents, EncodedMessages, HeaderFields, Response, Revision};
use bytes::{BufMut, Bytes, BytesMut};
use std::ops::Range;

const VARINT: u8 = 0;
const BYTES: u8 = 2;

const fn tag(field: u8, wire_type: u8) -> u8 {
    field << 3 | wire_type
}

/// A response, or a fragment of a response, ready to be encoded.
#[derive(Debug, Clone, Copy)]
pub struct Message<'a> {
    response: &'a Response,
    header_revision: Revision,
    /// Numbers of the first event, and of the one after the last.
    low: usize,
    high: usize,
    more_follow: bool,
}

impl Response {
    /// Returns the response as one message, or as one message for each revision.
    ///
    /// If a message may be fragmented, has at least two events, and would have `limit` bytes or
    /// more, it is split. Each fragment has at least one event, and less than `limit` bytes if that
    /// is possible.
    pub fn messages(
        &self,
        sender: &HeaderFields,
        limit: usize,
    ) -> impl Iterator<Item = Message<'_>> {
        let sender = *sender;
        self.revisions()
            .flat_map(move |message| message.fragments(sender, limit))
    }

    /// If there are several revisions, returns their encoded messages one after the other. `write`
    /// encodes them once for all watchers with the same events and id. Returns `None` if this
    /// response must be encoded separately.
    pub fn written_once(
        &self,
        sender: &HeaderFields,
        write: impl FnOnce() -> Option<EncodedMessages>,
    ) -> Option<EncodedMessages> {
        match &self.body {
            Body::Events {
                events,
                may_fragment,
            } => events.written_once((self.watch_id, *may_fragment, *sender), write),
            _ => None,
        }
    }

    fn revisions(&self) -> impl Iterator<Item = Message<'_>> {
        let revisions = self.events().map_or(&[][..], EncodedEvents::revisions);
        let all = (
            self.header_revision,
            self.events().map_or(0, EncodedEvents::count),
        );
        let mut low = 0;
        (0..revisions.len().max(1)).map(move |at| {
            let (header_revision, high) = revisions.get(at).copied().unwrap_or(all);
            Message {
                response: self,
                header_revision,
                low: std::mem::replace(&mut low, high),
                high,
                more_follow: false,
            }
        })
    }
}

impl<'a> Message<'a> {
    fn fragments(self, sender: HeaderFields, limit: usize) -> impl Iterator<Item = Message<'a>> {
        let may_fragment = matches!(
            &self.response.body,
            Body::Events {
                may_fragment: true,
                ..
            }
        );
        let cut = may_fragment && self.events_count() > 1 && self.encoded_len(&sender) >= limit;
        let mut rest = Some(self);
        std::iter::from_fn(move || {
            let message = rest.take()?;
            if !cut {
                return Some(message);
            }
            let (first, left) = message.split(&sender, limit);
            rest = left;
            Some(first)
        })
    }

    /// Returns the number of events.
    pub fn events_count(&self) -> usize {
        self.high - self.low
    }

    /// Returns the events, which must follow the prefix. Other watchers share these bytes.
    pub fn events(&self) -> Bytes {
        let all = self.response.events().map(EncodedEvents::bytes);
        all.map_or_else(Bytes::new, |all| all.slice(self.place(self.low, self.high)))
    }

    /// Returns the length of the events.
    pub fn events_len(&self) -> usize {
        self.place(self.low, self.high).len()
    }

    /// Returns the length of the whole message, which is the prefix and the events.
    pub fn encoded_len(&self, sender: &HeaderFields) -> usize {
        self.prefix_len(sender) + self.events_len()
    }

    /// Encodes everything before the events.
    pub fn write_prefix(&self, sender: &HeaderFields, out: &mut impl BufMut) {
        out.put_u8(tag(1, BYTES));
        put_varint(out, self.header_len(sender) as u64);
        for (field, value) in self.header(sender) {
            put_field(out, field, value);
        }
        for (field, value) in self.numbers_before_reason() {
            put_field(out, field, value);
        }
        if !self.reason().is_empty() {
            out.put_u8(tag(6, BYTES));
            put_varint(out, self.reason().len() as u64);
            out.put_slice(self.reason().as_bytes());
        }
        put_field(out, 7, u64::from(self.more_follow));
    }

    fn prefix_len(&self, sender: &HeaderFields) -> usize {
        let header = self.header_len(sender);
        let numbers: usize = self.numbers_before_reason().map(field_len).iter().sum();
        let reason = match self.reason().len() {
            0 => 0,
            len => 1 + varint_len(len as u64) + len,
        };
        1 + varint_len(header as u64)
            + header
            + numbers
            + reason
            + field_len((7, u64::from(self.more_follow)))
    }

    fn header(&self, sender: &HeaderFields) -> [(u8, u64); 4] {
        [
            (1, sender.cluster_id),
            (2, sender.member_id),
            (3, self.header_revision.0.cast_unsigned()),
            (4, sender.raft_term),
        ]
    }

    fn header_len(&self, sender: &HeaderFields) -> usize {
        self.header(sender).map(field_len).iter().sum()
    }

    fn numbers_before_reason(&self) -> [(u8, u64); 4] {
        let (created, canceled, compact_revision) = match &self.response.body {
            Body::Created => (true, false, 0),
            Body::Refused(_) => (true, true, 0),
            Body::Events { .. } | Body::Progress => (false, false, 0),
            Body::Canceled | Body::Revoked(_) => (false, true, 0),
            Body::Compacted(revision) => (false, true, revision.0),
        };
        [
            (2, self.response.watch_id.0.cast_unsigned()),
            (3, u64::from(created)),
            (4, u64::from(canceled)),
            (5, compact_revision.cast_unsigned()),
        ]
    }

    fn reason(&self) -> &'a str {
        match &self.response.body {
            Body::Refused(reason) | Body::Revoked(reason) => reason,
            _ => "",
        }
    }

    /// Returns the range of bytes of the events `[low, high)` among those of all events.
    fn place(&self, low: usize, high: usize) -> Range<usize> {
        self.response
            .events()
            .map_or(0..0, |events| events.start(low)..events.start(high))
    }

    /// Returns a message with as many events as fit below `limit`, at least one, and a message with
    /// the others.
    fn split(self, sender: &HeaderFields, limit: usize) -> (Message<'a>, Option<Message<'a>>) {
        let cut = Message {
            more_follow: true,
            ..self
        };
        let prefix = cut.prefix_len(sender);
        let fits = |high: &usize| prefix + self.place(self.low, *high).len() < limit;
        let first = self.low + 1;
        let high = (first + 1..=self.high)
            .take_while(fits)
            .last()
            .unwrap_or(first);
        if high == self.high {
            return (self, None);
        }
        (Message { high, ..cut }, Some(Message { low: high, ..self }))
    }
}

/// Encodes an event as a complete field of a response.
pub(crate) fn event(is_delete: bool, row: &[u8], previous: Option<&[u8]>) -> Bytes {
    let bytes_len = |bytes: &[u8]| 1 + varint_len(bytes.len() as u64) + bytes.len();
    let kind = (1, u64::from(is_delete));
    let len = field_len(kind) + bytes_len(row) + previous.map_or(0, bytes_len);
    let mut out = BytesMut::with_capacity(1 + varint_len(len as u64) + len);
    out.put_u8(tag(11, BYTES));
    put_varint(&mut out, len as u64);
    put_field(&mut out, kind.0, kind.1);
    for (field, bytes) in [(2, Some(row)), (3, previous)] {
        if let Some(bytes) = bytes {
            out.put_u8(tag(field, BYTES));
            put_varint(&mut out, bytes.len() as u64);
            out.put_slice(bytes);
        }
    }
    out.freeze()
}

fn put_field(out: &mut impl BufMut, field: u8, value: u64) {
    if value != 0 {
        out.put_u8(tag(field, VARINT));
        put_varint(out, value);
    }
}

fn field_len((_, value): (u8, u64)) -> usize {
    if value == 0 { 0 } else { 1 + varint_len(value) }
}

fn put_varint(out: &mut impl BufMut, mut value: u64) {
    while value >= 0x80 {
        out.put_u8(value as u8 | 0x80);
        value >>= 7;
    }
    out.put_u8(value as u8);
}

fn varint_len(value: u64) -> usize {
    (64 - (value | 1).leading_zeros() as usize).div_ceil(7)
}
