//! The responses that wait for the client of a stream.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use crate::deferred::{DeferredEvents, Part, Position};
use crate::{Body, Response, WatchId};

/// So many responses are encoded together if they are short, so that the disk reads their rows at once.
const AHEAD_MAX: usize = 128;

/// Responses in the order in which the client gets them.
#[derive(Debug, Default)]
pub(super) struct ResponseQueue {
    items: VecDeque<Queued>,
    bytes: usize,
    answers: usize,
    placeholders: usize,
    /// The address of the batches of the newest placeholder.
    newest_batches: usize,
    /// Keeps the parts of the first placeholders alive.
    held: Vec<Arc<Part>>,
    /// The number of queued revocations of each id. Its events before them are dropped.
    revoked: BTreeMap<WatchId, usize>,
}

/// An item of the queue.
#[derive(Debug)]
pub(super) enum Queued {
    Response(Response),
    Placeholder(Box<Placeholder>),
}

/// Keeps the place of responses with deferred events.
#[derive(Debug)]
pub(super) struct Placeholder {
    pub(super) watch_id: WatchId,
    pub(super) may_fragment: bool,
    pub(super) events: Arc<DeferredEvents>,
    pub(super) first: Position,
    /// What it counts for in the queue.
    pub(super) bytes: usize,
    /// The size of the batches that it keeps in memory.
    pub(super) batch_bytes: usize,
}

/// What was at the front of the queue.
pub(super) enum Popped {
    Response(Response),
    /// A response that took the place of a placeholder.
    Encoded(Response),
    /// Something that the client does not get.
    Dropped,
    /// A placeholder, which stays until its events are encoded.
    Unencoded,
}

impl ResponseQueue {
    pub(super) fn push(&mut self, mut item: Queued) {
        match &mut item {
            Queued::Response(response) => {
                self.bytes += response.bytes();
                self.answers += usize::from(is_answer(response));
                if let Body::Revoked(_) = response.body {
                    *self.revoked.entry(response.watch_id).or_default() += 1;
                }
            }
            Queued::Placeholder(placeholder) => {
                // The first batches are free, or one key of a large revision would fill the queue.
                let batches = placeholder.events.batches.as_ptr().addr();
                if std::mem::replace(&mut self.newest_batches, batches) != batches
                    && self.placeholders > 0
                {
                    placeholder.bytes = placeholder.batch_bytes;
                }
                self.bytes += placeholder.bytes;
                self.placeholders += 1;
            }
        }
        self.items.push_back(item);
    }

    /// Returns `None` if the queue is empty.
    pub(super) fn pop(&mut self) -> Option<Popped> {
        let popped = match self.items.pop_front()? {
            Queued::Response(response) => self.pop_response(response),
            Queued::Placeholder(placeholder) => self.pop_placeholder(placeholder),
        };
        if self.items.is_empty() && self.items.capacity() > 1024 {
            self.items = VecDeque::new();
        }
        Some(popped)
    }

    fn pop_response(&mut self, response: Response) -> Popped {
        self.bytes -= response.bytes();
        self.answers -= usize::from(is_answer(&response));
        if !self.revoked.is_empty()
            && let Entry::Occupied(mut count) = self.revoked.entry(response.watch_id)
        {
            match response.body {
                Body::Events { .. } => return Popped::Dropped,
                Body::Revoked(_) if *count.get() > 1 => *count.get_mut() -= 1,
                Body::Revoked(_) => _ = count.remove(),
                _ => {}
            }
        }
        Popped::Response(response)
    }

    fn pop_placeholder(&mut self, mut placeholder: Box<Placeholder>) -> Popped {
        let (popped, rest) = self.resolve(&placeholder);
        if let Some(rest) = rest {
            placeholder.first = rest;
            self.items.push_front(Queued::Placeholder(placeholder));
        } else {
            self.bytes -= placeholder.bytes;
            self.placeholders -= 1;
            if self.placeholders == 0 {
                self.held = Vec::new();
            }
        }
        popped
    }

    /// Also returns where the events begin that are left.
    fn resolve(&mut self, placeholder: &Placeholder) -> (Popped, Option<Position>) {
        let Placeholder {
            watch_id,
            may_fragment,
            first,
            ..
        } = *placeholder;
        if self.revoked.contains_key(&watch_id) {
            return (Popped::Dropped, None);
        }
        let part = placeholder.events.part(first);
        let Some(finished) = part.finished() else {
            self.held = vec![part];
            return (Popped::Unencoded, Some(first));
        };
        let popped = match finished.events.clone() {
            Some((header_revision, events)) => Popped::Encoded(Response {
                watch_id,
                header_revision,
                body: Body::Events {
                    events,
                    may_fragment,
                },
            }),
            None => Popped::Dropped,
        };
        (popped, finished.rest)
    }

    /// The parts that the first placeholders need.
    pub(super) fn next_parts(&self) -> Vec<Arc<Part>> {
        let part = |item: &Queued| match item {
            Queued::Placeholder(placeholder) => Some(placeholder.events.part(placeholder.first)),
            Queued::Response(_) => None,
        };
        self.items.iter().take(AHEAD_MAX).filter_map(part).collect()
    }

    /// Keeps these parts until their placeholders are popped.
    pub(super) fn hold(&mut self, parts: Vec<Arc<Part>>) {
        if self.placeholders > 0 {
            self.held = parts;
        }
    }

    pub(super) fn is_slow_to_free(&self) -> bool {
        self.items.len() > 1024 || !self.held.is_empty()
    }

    /// Returns the number of responses to requests.
    pub(super) fn answers(&self) -> usize {
        self.answers
    }

    /// Returns about how many bytes are queued.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn len(&self) -> usize {
        self.items.len()
    }
}

fn is_answer(response: &Response) -> bool {
    matches!(
        response.body,
        Body::Created | Body::Refused(_) | Body::Canceled | Body::Revoked(_)
    )
}
