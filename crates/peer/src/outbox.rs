//! Messages that wait to be sent to a peer, with a limit in bytes.

use std::collections::{BTreeSet, VecDeque};

use bytes::Bytes;
use ferrod_node::{PeerBody, PeerMessage};
use parking_lot::Mutex;
use tokio::sync::Notify;

/// Estimated memory of a message besides its payloads.
const MESSAGE_BYTES: usize = 64;
/// Estimated memory of an entry besides its payload.
const ENTRY_BYTES: usize = 16;

/// Messages that wait to be sent. The thread of the node adds them, the peer thread takes them.
///
/// Without a connection, messages are dropped. The node sends again what still matters when there
/// is a new connection.
pub(crate) struct Outbox {
    queue: Mutex<Queue>,
    added: Notify,
    bytes_max: usize,
}

#[derive(Default)]
struct Queue {
    messages: VecDeque<PeerMessage>,
    bytes: usize,
    open: bool,
}

impl Outbox {
    /// A closed outbox for up to `bytes_max` bytes and one message more.
    pub(crate) fn new(bytes_max: usize) -> Outbox {
        Outbox {
            queue: Mutex::default(),
            added: Notify::new(),
            bytes_max,
        }
    }

    /// Adds a message. Returns false if it was dropped, because the outbox is closed or full.
    pub(crate) fn push(&self, message: PeerMessage) -> bool {
        let mut queue = self.queue.lock();
        if !queue.open {
            return false;
        }
        let last = queue.messages.back();
        if last.is_some_and(|last| repeats(&message, last)) {
            let last = queue.messages.pop_back();
            queue.bytes -= last.as_ref().map_or(0, cost);
        } else if queue.bytes >= self.bytes_max {
            return false;
        }
        queue.bytes += cost(&message);
        queue.messages.push_back(message);
        let first = queue.messages.len() == 1;
        drop(queue);
        if first {
            self.added.notify_one();
        }
        true
    }

    /// Removes forwarded proposals with these payloads, and the messages that are empty then.
    pub(crate) fn withdraw(&self, payloads: &BTreeSet<&Bytes>) {
        let mut queue = self.queue.lock();
        queue.messages.retain_mut(|message| {
            let PeerBody::Propose(forward) = &mut message.body else {
                return true;
            };
            forward
                .proposals
                .retain(|(_, payload)| !payloads.contains(payload));
            !forward.proposals.is_empty()
        });
        queue.bytes = queue.messages.iter().map(cost).sum();
    }

    /// Accepts messages from now on, because there is a connection.
    pub(crate) fn open(&self) {
        self.queue.lock().open = true;
    }

    /// Drops all messages, because the connection has ended.
    pub(crate) fn close(&self) {
        *self.queue.lock() = Queue::default();
    }

    /// Waits for messages, and takes up to `bytes_max` bytes of them but at least one.
    pub(crate) async fn take(&self, bytes_max: usize) -> Vec<PeerMessage> {
        loop {
            let taken = self.take_now(bytes_max);
            if !taken.is_empty() {
                return taken;
            }
            self.added.notified().await;
        }
    }

    fn take_now(&self, bytes_max: usize) -> Vec<PeerMessage> {
        let mut queue = self.queue.lock();
        let (mut count, mut bytes) = (0, 0);
        for message in &queue.messages {
            let cost = cost(message);
            if count > 0 && bytes + cost > bytes_max {
                break;
            }
            count += 1;
            bytes += cost;
        }
        queue.bytes -= bytes;
        queue.messages.drain(..count).collect()
    }
}

/// Whether a message contains all entries of the other one.
///
/// The leader sends the same entries with each heartbeat to a member that it probes. On a slow
/// link, dozens of large copies would collect here and delay all later messages.
fn repeats(message: &PeerMessage, other: &PeerMessage) -> bool {
    let begins = |message: &PeerMessage| match &message.body {
        PeerBody::Append {
            prev_index,
            entries,
            ..
        } => Some((message.term, *prev_index, entries.len())),
        _ => None,
    };
    match (begins(message), begins(other)) {
        (Some((term, index, len)), Some(last)) => {
            (term, index) == (last.0, last.1) && len >= last.2
        }
        _ => false,
    }
}

/// Estimated memory of a message.
fn cost(message: &PeerMessage) -> usize {
    let payloads = match &message.body {
        PeerBody::Append { entries, .. } => {
            let entries = entries.iter().map(|e| e.payload.len() + ENTRY_BYTES);
            entries.sum()
        }
        PeerBody::Propose(forward) => {
            let payloads = forward.proposals.iter().map(|p| p.1.len() + ENTRY_BYTES);
            payloads.sum()
        }
        _ => 0,
    };
    payloads + MESSAGE_BYTES
}

#[cfg(test)]
mod tests {
    use ferrod_node::{Entry, EntryKind, Forward, LogIndex, MemberId, Term};

    use super::*;

    fn append(bytes: usize) -> PeerMessage {
        append_after(0, bytes)
    }

    fn append_after(prev_index: u64, bytes: usize) -> PeerMessage {
        PeerMessage {
            from: MemberId(1),
            to: MemberId(2),
            term: Term(1),
            body: PeerBody::Append {
                prev_index: LogIndex(prev_index),
                prev_term: Term(1),
                commit: LogIndex(1),
                entries: vec![Entry {
                    index: LogIndex(prev_index + 1),
                    term: Term(1),
                    kind: EntryKind::Normal,
                    payload: Bytes::from(vec![0; bytes]),
                }],
            },
        }
    }

    #[test]
    fn a_closed_outbox_drops_messages() {
        let outbox = Outbox::new(1000);
        assert!(!outbox.push(append(1)));
        outbox.open();
        assert!(outbox.push(append(1)));
        outbox.close();
        assert!(!outbox.push(append(1)));
        assert!(outbox.take_now(1000).is_empty());
    }

    #[test]
    fn the_outbox_and_batches_are_limited() {
        let outbox = Outbox::new(1000);
        outbox.open();
        let taken = (1..10)
            .filter(|index| outbox.push(append_after(*index, 420)))
            .count();
        assert_eq!(taken, 2);
        assert_eq!(outbox.take_now(1).len(), 1, "one always goes");
        assert!(outbox.push(append(420)));
        assert_eq!(outbox.take_now(1 << 20).len(), 2);
        assert!(
            outbox.push(append(5000)),
            "one message is taken, whatever its size"
        );
        assert!(!outbox.push(append_after(9, 1)));
    }

    #[test]
    fn a_repeated_append_waits_once() {
        let outbox = Outbox::new(1000);
        outbox.open();
        for _ in 0..100 {
            assert!(outbox.push(append_after(1, 420)));
        }
        assert!(outbox.push(append_after(2, 420)));
        let indexes = |messages: Vec<PeerMessage>| -> Vec<u64> {
            let index = |message: PeerMessage| match message.body {
                PeerBody::Append { prev_index, .. } => prev_index.0,
                _ => 0,
            };
            messages.into_iter().map(index).collect()
        };
        assert_eq!(indexes(outbox.take_now(1 << 20)), [1, 2]);
        assert!(
            outbox.push(append_after(2, 420)),
            "what has left is said again"
        );
        assert_eq!(indexes(outbox.take_now(1 << 20)), [2]);
    }

    #[test]
    fn a_withdrawn_proposal_does_not_leave() {
        let forward = |number, payloads: &[&'static str]| PeerMessage {
            body: PeerBody::Propose(Forward {
                nonce: 1,
                number,
                proposals: Vec::from_iter(
                    payloads
                        .iter()
                        .map(|p| (EntryKind::Normal, Bytes::from(*p))),
                ),
            }),
            ..append(0)
        };
        let outbox = Outbox::new(1000);
        outbox.open();
        for message in [forward(1, &["a", "b"]), append(1), forward(2, &["c"])] {
            assert!(outbox.push(message));
        }
        outbox.withdraw(&[&Bytes::from("a"), &Bytes::from("c")].into());
        assert_eq!(outbox.take_now(1000), [forward(1, &["b"]), append(1)]);
        assert_eq!(outbox.queue.lock().bytes, 0);
    }

    #[tokio::test]
    async fn a_new_message_wakes_the_receiver() {
        let outbox = std::sync::Arc::new(Outbox::new(1000));
        outbox.open();
        let sender = outbox.clone();
        let thread = std::thread::spawn(move || sender.push(append(1)));
        assert_eq!(outbox.take(1000).await.len(), 1);
        assert!(thread.join().unwrap());
    }
}
