//! Encodes events for responses.

use bytes::Bytes;

use crate::{Event, EventKind, History, Revision, wire};

/// An encoded event with its previous row is kept only if it is at most this many times longer than
/// the event.
const KEPT_PER_BYTE: usize = 4;

/// Encodes an event, once for all watchers of one delivery.
pub(crate) struct EventEncoder<'a, H: ?Sized> {
    event: &'a Event,
    revision: Revision,
    history: &'a H,
    /// The encoded event with its previous row, if this is too long to be kept in the event.
    large: Option<Bytes>,
}

impl<H: History + ?Sized> EventEncoder<'_, H> {
    /// Returns the encoded event, with the row that it replaced if `prev_kv` is true. Encodes each
    /// form when it is first needed, and reads the previous row at the revision before.
    pub(crate) fn encode(&mut self, prev_kv: bool) -> &Bytes {
        let event = self.event;
        if !prev_kv || event.kind == EventKind::Create {
            return event.plain();
        }
        // Another thread that needs it meanwhile waits, and does not read the row again.
        let kept = event.with_previous.get_or_init(|| {
            let encoded = self.with_previous();
            // An event may be kept for a long time, and its memory is counted before the previous
            // row is known.
            if encoded.len() <= KEPT_PER_BYTE * event.bytes() {
                return Some(encoded);
            }
            self.large = Some(encoded);
            None
        });
        kept.as_ref().unwrap_or_else(|| {
            let encoded = self.large.take().unwrap_or_else(|| self.with_previous());
            self.large.insert(encoded)
        })
    }

    fn with_previous(&self) -> Bytes {
        let event = self.event;
        let previous = self.history.previous(&event.key, self.revision.previous());
        match previous {
            Some(row) => wire::event(event.kind == EventKind::Delete, &event.row, Some(&row)),
            None => event.plain().clone(),
        }
    }
}

impl Event {
    /// Returns an encoder for responses. `revision` is that of the event.
    pub(crate) fn encoder<'a, H: History + ?Sized>(
        &'a self,
        revision: Revision,
        history: &'a H,
    ) -> EventEncoder<'a, H> {
        EventEncoder {
            event: self,
            revision,
            history,
            large: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Error, HistoryRead, Window};

    /// A history in which every key had a previous row of this length.
    struct Previous(usize);

    impl History for Previous {
        fn read(&self, _: HistoryRead) -> Result<Window, Error> {
            unreachable!("only rows are asked for")
        }

        fn previous(&self, _: &[u8], _: Revision) -> Option<Bytes> {
            Some(vec![0; self.0].into())
        }
    }

    /// A thousand deletes must take little memory, whatever was deleted, because they may be kept
    /// for a long time.
    #[test]
    fn an_event_does_not_keep_a_large_row_that_it_replaced() {
        for (len, is_kept) in [(100, true), (100_000, false)] {
            let event = Event::new(EventKind::Delete, Bytes::from("k"), Bytes::from("row"));
            let history = Previous(len);
            let mut encoder = event.encoder(Revision(5), &history);
            assert!(encoder.encode(true).len() > len);
            // The watchers of one delivery still share it.
            let first = encoder.encode(true).as_ptr();
            assert_eq!(encoder.encode(true).as_ptr(), first);
            assert_eq!(event.with_previous.get().unwrap().is_some(), is_kept);
        }
    }
}
