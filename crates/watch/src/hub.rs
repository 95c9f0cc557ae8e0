//! The streams and watchers of one thread.
//!
//! A watcher is in one of four states, see [`Place`]. While it is up to date, it is *live*: the
//! live index finds its group for each batch. When its stream's queue is full, it is *set aside*
//! with the first revision that did not fit, and takes no time until the client has read its
//! responses. Then it *catches up*, like a watcher that begins in the past: it gets
//! the changes of one window of revisions after the other, which the hub
//! reads from memory or from history. After a window that ends at the newest revision, the
//! watcher is live again. If its next revision is compacted, it becomes *compacted*, and keeps its
//! id until the client cancels it. In etcd's words, live watchers are synced, those that catch up
//! are unsynced, and those set aside are victims.
//!
//! No event is lost when a watcher changes from one state to another: batches and windows both end
//! at the newest revision of this hub, and each watcher knows its next revision.
//!
//! With a [`Pace`], all work that grows with the size of a revision or the number of watchers is
//! done in steps, and long responses are encoded outside the hub. Without one, the same code has
//! an endless budget.
//!
//! Reading order: this file and `chores` for the requests of clients, `live` for new changes,
//! `catch_up` and `replay` for past ones, `stream`, `queue` and `watcher` for their state.

mod catch_up;
mod chores;
mod collector;
mod encoding;
mod groups;
mod inbox;
mod live;
mod look_ahead;
mod queue;
mod replay;
mod steps;
mod stream;
#[cfg(test)]
mod tests;
mod unsent;
mod watcher;

use crate::pace::{MOVE, Pace, VISIT};
use crate::ring::Ring;
use crate::{Body, CreateRequest, HubLimits, Response, Revision, WatchId};
use catch_up::CatchUp;
use chores::Chore;
pub use encoding::Encoding;
use groups::WatcherGroups;
use inbox::Inbox;
use live::Delivery;
use queue::{Popped, Queued};
use slotmap::SlotMap;
use std::borrow::Cow;
use std::collections::VecDeque;
use stream::Stream;
pub use stream::StreamId;
use watcher::{HubWatcher, Place, WatcherKey};

const NEGATIVE_START: &str = "etcdserver: mvcc: required revision has been compacted";
const EMPTY_RANGE: &str = "mvcc: watcher range is empty";
const DUPLICATE_ID: &str = "mvcc: duplicate watch ID provided on the WatchStream";

/// The streams and watchers of one thread, and their queued responses.
///
/// Pass each published revision to [`Hub::on_batch`], in order. If clients can read a revision
/// before that, report it to [`Hub::set_readable`] before their next requests.
#[derive(Debug)]
pub struct Hub {
    limits: HubLimits,
    pace: Pace,
    /// Whether reading a previous row may wait for the disk.
    is_cold: bool,
    inbox: Inbox,
    /// The newest revisions, of which the last one is the current revision.
    ring: Ring,
    /// The newest revision that clients may have read. Its events may still be on their way here.
    readable: Revision,
    /// Revisions before this one may be missing in the history. It never decreases.
    compacted: Revision,
    streams: SlotMap<StreamId, Stream>,
    watchers: SlotMap<WatcherKey, HubWatcher>,
    live: WatcherGroups,
    delivery: Delivery,
    catch_up: CatchUp,
    chores: VecDeque<(StreamId, Chore)>,
    /// Streams whose next events must be encoded.
    unencoded: VecDeque<StreamId>,
    /// Streams with new responses to poll, each of them once.
    ready: Vec<StreamId>,
    events_total: u64,
    /// Number of watchers that are behind others.
    slow_watchers: usize,
}

/// Statistics of a hub.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct HubStats {
    /// Number of streams.
    pub streams: usize,
    /// Number of watchers.
    pub watchers: usize,
    /// Number of watchers that are behind others.
    pub slow_watchers: usize,
    /// Number of events that were queued since the hub was created, counted for each watcher.
    pub events_total: u64,
    /// Number of responses that wait to be polled.
    pub pending_responses: usize,
}

impl Hub {
    /// Creates a hub without streams. `revision` is the newest revision of the store, and
    /// `compacted` that of its latest compaction, 0 or less if there was none.
    pub fn new(revision: Revision, compacted: Revision, limits: HubLimits) -> Hub {
        Hub {
            limits,
            pace: Pace::UNLIMITED,
            is_cold: false,
            inbox: Inbox::after(revision),
            ring: Ring::new(revision, limits.ring_bytes_max),
            readable: revision,
            compacted,
            streams: SlotMap::with_key(),
            watchers: SlotMap::with_key(),
            live: WatcherGroups::default(),
            delivery: Delivery::default(),
            catch_up: CatchUp::default(),
            chores: VecDeque::new(),
            unencoded: VecDeque::new(),
            ready: Vec::new(),
            events_total: 0,
            slow_watchers: 0,
        }
    }

    /// Returns the newest revision that this hub has received.
    pub fn revision(&self) -> Revision {
        self.ring.last()
    }

    /// Reports the newest revision that clients can read. A new watcher without a start revision
    /// begins after it, so that it gets no event that its client knows.
    pub fn set_readable(&mut self, revision: Revision) {
        self.readable = revision;
    }

    /// Opens a stream without watchers.
    pub fn open(&mut self) -> StreamId {
        self.streams.insert(Stream::default())
    }

    /// Returns whether there are streams.
    pub fn has_streams(&self) -> bool {
        !self.streams.is_empty()
    }

    /// Creates a watcher, or refuses to. In both cases the stream gets one response, and can still
    /// be used.
    pub fn create(&mut self, stream: StreamId, create: CreateRequest) {
        if !self.streams.contains_key(stream) {
            return;
        }
        match self.admit(stream, &create) {
            Ok(id) => self.add(stream, id, create),
            Err(reason) => self.answer(stream, WatchId::NONE, Body::Refused(reason)),
        }
    }

    /// Cancels a watcher. There are no more events after the response. If there is no watcher with
    /// this id, there is no response.
    pub fn cancel(&mut self, stream: StreamId, id: WatchId) {
        let key = self
            .streams
            .get(stream)
            .and_then(|stream| stream.watchers.get(&id));
        if let Some(key) = key.copied() {
            self.remove(key);
            self.answer(stream, id, Body::Canceled);
        }
    }

    /// Returns the next message of a stream, or `None` if there is none now.
    pub fn poll(&mut self, stream: StreamId) -> Option<Response> {
        self.streams.get(stream)?;
        let response = self.pop(stream);
        // Few at a time, because most would be set aside again if the queue has room for few.
        while let polled = &self.streams[stream]
            && polled.has_room_again(&self.limits)
            && polled.catching_up < self.pace.count(MOVE)
            && let Some((_, key)) = polled.set_aside.first().copied()
        {
            self.move_to(key, Place::CatchingUp);
        }
        response
    }

    fn pop(&mut self, id: StreamId) -> Option<Response> {
        let stream = &mut self.streams[id];
        let mut budget = self.pace.budget();
        while !budget.is_spent()
            && let Some(popped) = stream.queue.pop()
        {
            match popped {
                Popped::Response(response) => return Some(response),
                Popped::Encoded(response) => {
                    self.events_total += response.events().map_or(0, |all| all.count() as u64);
                    return Some(response);
                }
                Popped::Dropped => budget.spend(VISIT),
                Popped::Unencoded => {
                    if !std::mem::replace(&mut stream.awaits_encoding, true) {
                        self.unencoded.push_back(id);
                    }
                    break;
                }
            }
        }
        stream.rest();
        if budget.is_spent() {
            stream.announce(id, &mut self.ready);
        }
        None
    }

    /// Returns about how many bytes are in the queue of this stream.
    pub fn queued_bytes(&self, stream: StreamId) -> usize {
        self.streams
            .get(stream)
            .map_or(0, |stream| stream.queue.bytes())
    }

    /// Returns the streams that have new responses since the last call, each of them once. A stream
    /// is not returned again before [`Hub::poll`] has returned `None` for it.
    pub fn take_ready(&mut self) -> Vec<StreamId> {
        let ready = std::mem::take(&mut self.ready);
        for stream in &ready {
            if let Some(stream) = self.streams.get_mut(*stream) {
                stream.unlist();
            }
        }
        ready
    }

    /// Returns whether to read more requests of this stream. A client that sends requests without
    /// reading the responses must wait.
    pub fn accepts_requests(&self, stream: StreamId) -> bool {
        let limit = self.limits.queue_answers_max;
        self.streams
            .get(stream)
            .is_some_and(|stream| stream.queue.answers() < limit && !stream.awaits_progress)
    }

    /// Returns statistics. This visits each stream, but not the watchers, of which there may be
    /// millions.
    pub fn stats(&self) -> HubStats {
        HubStats {
            streams: self.streams.len(),
            watchers: self.watchers.len(),
            slow_watchers: self.slow_watchers,
            events_total: self.events_total,
            pending_responses: self.streams.values().map(|stream| stream.queue.len()).sum(),
        }
    }

    /// Checks a request in the same order as etcd, and chooses the watcher's id.
    fn admit(
        &mut self,
        stream: StreamId,
        create: &CreateRequest,
    ) -> Result<WatchId, Cow<'static, str>> {
        if create.start_revision < 0 {
            return Err(NEGATIVE_START.into());
        }
        if let Some(reason) = &create.denied {
            return Err(reason.clone());
        }
        if create.range.is_empty() {
            return Err(EMPTY_RANGE.into());
        }
        self.streams[stream]
            .number(create.watch_id)
            .ok_or(DUPLICATE_ID.into())
    }

    fn add(&mut self, stream: StreamId, id: WatchId, create: CreateRequest) {
        let start = Revision(create.start_revision);
        let is_past = create.start_revision != 0 && start <= self.revision();
        let next = match create.start_revision {
            0 => self.newest().max(self.readable).next(),
            _ => start,
        };
        let key = self.watchers.insert(HubWatcher {
            stream,
            id,
            range: create.range,
            options: create.options,
            start,
            next,
            place: Place::Nowhere,
            was_set_aside: false,
            is_busy: false,
        });
        self.streams[stream].watchers.insert(id, key);
        if start > self.revision() {
            self.streams[stream].future_starts.insert((start, key));
        }
        self.answer(stream, id, Body::Created);
        if !is_past {
            self.move_to(key, Place::Live);
        } else if start < self.compacted {
            self.report_compacted(key);
        } else {
            self.move_to(key, Place::CatchingUp);
        }
    }

    /// Tells the client that the watcher's next revision was compacted.
    fn report_compacted(&mut self, key: WatcherKey) {
        self.move_to(key, Place::Compacted);
        let HubWatcher { stream, id, .. } = self.watchers[key];
        self.answer(stream, id, Body::Compacted(self.compacted));
    }

    fn remove(&mut self, key: WatcherKey) {
        self.move_to(key, Place::Nowhere);
        let Some(watcher) = self.watchers.remove(key) else {
            return;
        };
        let stream = &mut self.streams[watcher.stream];
        stream.watchers.remove(&watcher.id);
        stream.future_starts.remove(&(watcher.start, key));
    }

    /// Changes the state of a watcher, and adds it to the index for its new state.
    fn move_to(&mut self, key: WatcherKey, place: Place) {
        let watcher = &mut self.watchers[key];
        self.slow_watchers -= usize::from(watcher.is_slow());
        let left = std::mem::replace(&mut watcher.place, place);
        self.slow_watchers += usize::from(watcher.is_slow());
        let stream = &mut self.streams[watcher.stream];
        match left {
            Place::Live => {
                self.live.remove(&watcher.range, &watcher.options, key);
                stream.live -= 1;
            }
            Place::CatchingUp => {
                self.catch_up.remove(key, watcher);
                stream.catching_up -= 1;
                if stream.has_room_again(&self.limits) {
                    // The next poll lets another watcher catch up.
                    stream.announce(watcher.stream, &mut self.ready);
                }
            }
            Place::SetAside => _ = stream.set_aside.remove(&(watcher.next, key)),
            Place::Compacted | Place::Nowhere => {}
        }
        match place {
            Place::Live => {
                self.live.insert(&watcher.range, &watcher.options, key);
                stream.live += 1;
            }
            Place::CatchingUp => {
                self.catch_up.insert(key, watcher);
                stream.catching_up += 1;
            }
            Place::SetAside => {
                watcher.was_set_aside = true;
                stream.set_aside.insert((watcher.next, key));
            }
            Place::Compacted | Place::Nowhere => {}
        }
    }

    /// Responses to requests are queued even if the queue is full; see [`Hub::accepts_requests`].
    fn answer(&mut self, stream: StreamId, watch_id: WatchId, body: Body) {
        let header_revision = match body {
            Body::Compacted(_) => Revision(0),
            // The client must not find an older revision than it has read.
            Body::Created => self.newest().max(self.readable),
            _ => self.revision(),
        };
        let response = Response {
            watch_id,
            header_revision,
            body,
        };
        self.streams[stream].push(stream, Queued::Response(response), &mut self.ready);
    }
}
