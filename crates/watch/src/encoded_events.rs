//! Encoded events that are sent together.

use crate::pace::Dispose;
use crate::{Revision, WatchId};
use bytes::{Bytes, BytesMut};
use std::sync::{Arc, Mutex, PoisonError};

/// Several encoded events. Each is a complete field of a response, so their bytes can follow the
/// prefix of a response. Clones share these bytes, so all watchers of the same events get the same
/// ones.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EncodedEvents {
    bytes: Bytes,
    ends: Ends,
    /// Present if there are several revisions, each of which is sent as a message of its own.
    apart: Option<Arc<Apart>>,
}

/// Several revisions, each of which is sent as a message of its own.
#[derive(Debug)]
struct Apart {
    /// Each revision, with the offset at which its events end.
    revisions: Box<[(Revision, usize)]>,
    /// The encoded messages, for each key for which a watcher has requested them.
    written: Mutex<Vec<(MessageKey, EncodedMessages)>>,
}

/// Encoded messages, one after the other.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EncodedMessages {
    /// The bytes of all messages.
    pub bytes: Bytes,
    /// Their number.
    pub count: usize,
}

/// Maximum number of bytes of encoded messages that are kept for watchers of the same events. This
/// is enough for a few revisions and a few dozen watchers on each of many streams.
const WRITTEN_BYTES_MAX: usize = 256 << 10;

/// Everything else on which the messages depend: the watcher id, whether they may be fragmented,
/// and the sender.
pub(crate) type MessageKey = (WatchId, bool, HeaderFields);

impl PartialEq for Apart {
    fn eq(&self, other: &Apart) -> bool {
        self.revisions == other.revisions
    }
}

impl Eq for Apart {}

/// The offsets at which the events end.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Ends {
    /// There is one event, which ends with the bytes.
    One,
    Many(Arc<[usize]>),
}

impl EncodedEvents {
    /// Creates a value from one event, which is shared, or from several, which are copied into one
    /// buffer.
    ///
    /// # Panics
    /// If there is no event, because a response without events would be invalid.
    pub fn new<'a>(events: impl IntoIterator<Item = &'a Bytes, IntoIter: Clone>) -> EncodedEvents {
        let events = events.into_iter();
        let mut rest = events.clone();
        let first = rest.next().expect("there is an event");
        if rest.next().is_none() {
            return EncodedEvents {
                bytes: first.clone(),
                ends: Ends::One,
                apart: None,
            };
        }
        let mut bytes = BytesMut::with_capacity(events.clone().map(Bytes::len).sum());
        let append = |event: &Bytes| {
            bytes.extend_from_slice(event);
            bytes.len()
        };
        let ends = events.map(append).collect();
        EncodedEvents {
            bytes: bytes.freeze(),
            ends: Ends::Many(ends),
            apart: None,
        }
    }

    /// Creates a value from events of one or more revisions, each of which is sent as a message of
    /// its own.
    ///
    /// # Panics
    /// If there is no event.
    pub(crate) fn apart(events: &[(Revision, Bytes)]) -> EncodedEvents {
        let all = EncodedEvents::new(events.iter().map(|(_, event)| event));
        let revisions = || events.chunk_by(|(one, _), (next, _)| one == next);
        if revisions().nth(1).is_none() {
            return all;
        }
        let mut end = 0;
        let apart = revisions().map(|of_one| {
            end += of_one.len();
            (of_one[0].0, end)
        });
        let apart = Apart {
            revisions: apart.collect(),
            written: Mutex::default(),
        };
        EncodedEvents {
            apart: Some(Arc::new(apart)),
            ..all
        }
    }

    /// Gives the bytes another owner.
    pub(crate) fn wrapped(self, wrap: impl FnOnce(Bytes) -> Bytes) -> EncodedEvents {
        EncodedEvents {
            bytes: wrap(self.bytes),
            ..self
        }
    }

    /// Lets `dispose` free the bytes if they are many, whichever thread drops the last of them.
    pub(crate) fn freed_by(self, dispose: Dispose) -> EncodedEvents {
        self.wrapped(|bytes| match bytes.len() {
            ..LargeBytes::MIN => bytes,
            _ => Bytes::from_owner(LargeBytes(bytes, dispose)),
        })
    }

    /// Returns the messages of several revisions, which `write` encodes once for all watchers with
    /// this key. Returns `None` if there is only one revision, or if the messages would be too
    /// long.
    pub(crate) fn written_once(
        &self,
        key: MessageKey,
        write: impl FnOnce() -> Option<EncodedMessages>,
    ) -> Option<EncodedMessages> {
        let apart = self.apart.as_ref()?;
        if self.bytes.len() > WRITTEN_BYTES_MAX {
            // Sharing long events is faster than copying them into messages.
            return None;
        }
        // Another thread that needs the same messages waits here until they are encoded.
        let written = apart.written.lock();
        let mut written = written.unwrap_or_else(PoisonError::into_inner);
        if let Some((_, messages)) = written.iter().find(|(known, _)| *known == key) {
            return Some(messages.clone());
        }
        let messages = write()?;
        // All messages have about the same length.
        if (written.len() + 1) * messages.bytes.len() <= WRITTEN_BYTES_MAX {
            written.push((key, messages.clone()));
        }
        Some(messages)
    }

    /// Returns the revisions that are sent as messages of their own, with the offsets at which
    /// their events end. Empty if all events are sent together.
    pub(crate) fn revisions(&self) -> &[(Revision, usize)] {
        let apart = self.apart.as_ref();
        apart.map_or(&[], |apart| &apart.revisions)
    }

    /// Returns the number of events, which is at least one.
    pub fn count(&self) -> usize {
        match &self.ends {
            Ends::One => 1,
            Ends::Many(ends) => ends.len(),
        }
    }

    /// Returns the bytes of all events.
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Returns the events one by one.
    pub fn iter(&self) -> impl Iterator<Item = Bytes> {
        (0..self.count()).map(|at| self.bytes.slice(self.start(at)..self.start(at + 1)))
    }

    /// Returns the offset of event number `at`, or the length of all events if there is no such
    /// event.
    pub(crate) fn start(&self, at: usize) -> usize {
        match (at.checked_sub(1), &self.ends) {
            (None, _) => 0,
            (Some(_), Ends::One) => self.bytes.len(),
            (Some(before), Ends::Many(ends)) => ends[before],
        }
    }
}

/// Bytes whose pages take long to give back to the system.
struct LargeBytes(Bytes, Dispose);

impl LargeBytes {
    const MIN: usize = 8 << 20;
}

impl AsRef<[u8]> for LargeBytes {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for LargeBytes {
    fn drop(&mut self) {
        self.1(Box::new(std::mem::take(&mut self.0)));
    }
}

/// The sender of a response: the header fields that are the same in all messages of a stream.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct HeaderFields {
    /// The id of the cluster.
    pub cluster_id: u64,
    /// The id of the member that serves the stream.
    pub member_id: u64,
    /// The member's raft term at the time of sending.
    pub raft_term: u64,
}
