//! Limits the memory of received messages that the node has not processed yet. While the limit is
//! reached, the connection is not read.
//!
//! Messages are counted before they are decoded, because an entry of two bytes needs a hundred
//! times as much memory.

use std::sync::Arc;

use bytes::Bytes;
use ferrod_proto::internal::{FieldValue, Fields, MalformedField};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Limit of messages, entries and proposals in an envelope. A sender fills an envelope with up to
/// one megabyte and one message more, which is less than half as many of the smallest entries.
pub(crate) const ITEMS_MAX: usize = 256 << 10;

/// Estimated memory of an item besides its payload while the node processes it.
const ITEM_BYTES: usize = 256;

/// An envelope that must not be decoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum EnvelopeError {
    #[error("malformed messages")]
    Malformed,
    #[error("more than {ITEMS_MAX} messages and entries in one envelope")]
    TooMany,
}

impl From<MalformedField> for EnvelopeError {
    fn from(_: MalformedField) -> EnvelopeError {
        EnvelopeError::Malformed
    }
}

/// The memory for received messages of one peer on one lane.
pub(crate) struct Inbox {
    permits: Arc<Semaphore>,
    bytes_max: usize,
}

/// Memory that is in use until this is dropped.
pub(crate) struct InboxPermit {
    _permit: OwnedSemaphorePermit,
}

impl Inbox {
    /// An inbox for `bytes_max` bytes. A larger envelope is accepted if it is the only one.
    pub(crate) fn new(bytes_max: usize) -> Inbox {
        Inbox {
            permits: Arc::new(Semaphore::new(bytes_max)),
            bytes_max,
        }
    }

    /// Waits until there is enough memory for an envelope.
    ///
    /// # Errors
    /// If the envelope must not be decoded.
    pub(crate) async fn admit(&self, envelope: &Bytes) -> Result<InboxPermit, EnvelopeError> {
        Ok(self.reserve(envelope.len(), items(envelope)?).await)
    }

    /// Waits until there is enough memory for these payloads, of so many messages and entries.
    pub(crate) async fn reserve(&self, bytes: usize, items: usize) -> InboxPermit {
        let cost = bytes + ITEM_BYTES * items;
        let cost = u32::try_from(cost.min(self.bytes_max)).unwrap_or(u32::MAX);
        let permit = self.permits.clone().acquire_many_owned(cost).await;
        InboxPermit {
            _permit: permit.expect("the semaphore is never closed"),
        }
    }
}

/// Counts messages, entries and proposals in encoded `ferrod.peer.v1.Messages`.
fn items(messages: &[u8]) -> Result<usize, EnvelopeError> {
    // Fields of `Messages`, of `Message` (append and propose), and of these two.
    const MESSAGE: u32 = 1;
    const APPEND: u32 = 2;
    const PROPOSE: u32 = 12;
    const ENTRY: u32 = 4;
    const PROPOSAL: u32 = 3;
    let mut count = 0;
    let mut add = |items: usize| {
        count += items;
        (count <= ITEMS_MAX)
            .then_some(())
            .ok_or(EnvelopeError::TooMany)
    };
    for message in Fields::new(messages).repeated(MESSAGE) {
        add(1)?;
        for field in Fields::new(message?) {
            let (body, item) = match field? {
                (APPEND, FieldValue::Bytes(body)) => (body, ENTRY),
                (PROPOSE, FieldValue::Bytes(body)) => (body, PROPOSAL),
                _ => continue,
            };
            for item in Fields::new(body).repeated(item) {
                item?;
                add(1)?;
            }
        }
    }
    Ok(count)
}

#[cfg(test)]
mod tests {
    use ferrod_proto::peer::message::Body;
    use ferrod_proto::peer::{Append, Entry, Forward, Message, Messages, Proposal, TimeoutNow};
    use prost::Message as _;

    use super::*;

    fn envelope(messages: Vec<Body>) -> Bytes {
        let message = |body| Message {
            term: 1 << 40,
            body: Some(body),
        };
        let messages = messages.into_iter().map(message).collect();
        Messages { messages }.encode_to_vec().into()
    }

    fn append(entries: usize, bytes: usize) -> Body {
        let payload = Bytes::from(vec![7; bytes]);
        Body::Append(Append {
            prev_index: 1 << 50,
            entries: vec![
                Entry {
                    payload,
                    ..Entry::default()
                };
                entries
            ],
            ..Append::default()
        })
    }

    #[test]
    fn items_are_counted_without_decoding_them() {
        let forward = Body::Propose(Forward {
            nonce: 1,
            number: 2,
            proposals: vec![Proposal::default(); 3],
        });
        let all = envelope(vec![append(5, 9), Body::TimeoutNow(TimeoutNow {}), forward]);
        assert_eq!(items(&all), Ok(3 + 5 + 3));
        assert_eq!(items(&[]), Ok(0));
        let cut = &all[..all.len() - 1];
        assert_eq!(items(cut), Err(EnvelopeError::Malformed));
        // A length beyond the end, a number without one, a group.
        for bytes in [&[0x0a, 0xff, 0x01][..], &[0x08, 0x80], &[0x0b, 0x0c]] {
            assert_eq!(items(bytes), Err(EnvelopeError::Malformed), "{bytes:?}");
        }
    }

    /// covers: P-A-09, X-06
    #[tokio::test]
    async fn an_envelope_with_too_many_items_is_refused() {
        let inbox = Inbox::new(1 << 30);
        let fits = envelope(vec![append(ITEMS_MAX - 1, 0)]);
        assert!(inbox.admit(&fits).await.is_ok());
        for too_many in [
            envelope(vec![append(ITEMS_MAX, 0)]),
            envelope(vec![append(ITEMS_MAX / 2, 0), append(ITEMS_MAX / 2, 0)]),
            [0x0a, 0x00].repeat(ITEMS_MAX + 1).into(),
        ] {
            let refused = inbox.admit(&too_many).await.err();
            assert_eq!(refused, Some(EnvelopeError::TooMany));
        }
    }

    /// covers: P-10
    #[tokio::test]
    async fn an_envelope_waits_while_the_inbox_is_full() {
        let inbox = Arc::new(Inbox::new(10_000));
        let envelope = envelope(vec![append(1, 4_000)]);
        let first = inbox.admit(&envelope).await.unwrap();
        let second = inbox.admit(&envelope).await.unwrap();
        let (waiting, more) = (inbox.clone(), envelope.clone());
        let third = tokio::spawn(async move { waiting.admit(&more).await.map(drop) });
        tokio::task::yield_now().await;
        assert!(!third.is_finished());
        drop(first);
        third.await.unwrap().unwrap();
        drop(second);
        let large = super::tests::envelope(vec![append(1, 1 << 20)]);
        assert!(inbox.admit(&large).await.is_ok(), "one is always taken");
    }
}
