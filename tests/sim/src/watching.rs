//! The watch streams of a member, each with one subscriber.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::task::Waker;

use ferrod_harness::check::watch::Heard;
use ferrod_mvcc::Views;
use ferrod_proto::etcdserverpb::WatchResponse;
use ferrod_proto::mvccpb::Event;
use ferrod_replica::{CompletionQueue, StreamRequest, WatchStreams};
use ferrod_watch::{Body, CreateRequest, EncodedEvents, HubLimits, Response, StreamId};
use prost::Message;

/// The watch streams of a member, as a runtime of the server has them.
pub(super) struct Watching {
    streams: WatchStreams,
    completions: Arc<CompletionQueue>,
    subscribers: BTreeMap<usize, (StreamId, i64)>,
}

impl Watching {
    pub(super) fn new(views: Views, completions: Arc<CompletionQueue>) -> Watching {
        // Small, so that slow subscribers become unsynced and read the past from history.
        let limits = HubLimits {
            queue_responses_max: 4,
            ring_bytes_max: 4 << 10,
            window_revisions_max: 7,
            ..HubLimits::default()
        };
        Watching {
            streams: WatchStreams::new(views, completions.clone(), limits),
            completions,
            subscribers: BTreeMap::new(),
        }
    }

    /// Takes in what was published.
    pub(super) fn feed(&mut self) {
        self.streams.feed(&self.completions.take_ready());
    }

    /// Opens a stream with one watcher for a subscriber.
    pub(super) fn open(&mut self, subscriber: usize, create: CreateRequest) {
        self.close(subscriber);
        let start = create.start_revision;
        let stream = self.streams.open();
        self.streams.request(stream, StreamRequest::Create(create));
        self.subscribers.insert(subscriber, (stream, start));
    }

    pub(super) fn close(&mut self, subscriber: usize) {
        if let Some((stream, _)) = self.subscribers.remove(&subscriber) {
            self.streams.close(stream);
        }
    }

    /// A period of the progress timer is over for a subscriber.
    pub(super) fn progress_tick(&mut self, subscriber: usize) {
        if let Some((stream, _)) = self.subscribers.get(&subscriber) {
            self.streams.request(*stream, StreamRequest::Tick);
        }
    }

    /// A step of catching up, if a watcher is behind.
    pub(super) fn catch_up(&mut self) {
        self.streams.catch_up();
    }

    /// The next message for a subscriber.
    pub(super) fn poll(&mut self, subscriber: usize) -> Option<Heard> {
        let (stream, start) = *self.subscribers.get(&subscriber)?;
        let take = |heard: &mut Option<Heard>, response: &Response| {
            *heard = Some(translate(response, start));
            false
        };
        self.streams.poll(stream, Waker::noop(), |_| None, take)?
    }
}

fn translate(response: &Response, start: i64) -> Heard {
    let revision = response.header_revision.0;
    match &response.body {
        Body::Created => Heard::Created { start, revision },
        Body::Events { events, .. } => Heard::Events {
            revision,
            events: decode(events),
        },
        Body::Progress => Heard::Progress(revision),
        Body::Compacted(revision) => Heard::Compacted(revision.0),
        Body::Canceled | Body::Revoked(_) | Body::Refused(_) => Heard::Disconnected,
    }
}

/// Events come as fields of a response.
fn decode(events: &EncodedEvents) -> Vec<Event> {
    let response = WatchResponse::decode(events.bytes().clone());
    response.expect("events are fields of a response").events
}
