//! The watch streams of one runtime: their hub, and the wakers of streams with new messages.

mod background;
mod events;
mod store_history;

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::Arc;
use std::task::Waker;

use ferrod_mvcc::Views;
use ferrod_watch::internal::Pace;
use ferrod_watch::{
    CreateRequest, Hub, HubLimits, HubStats, KeyRange, Response, Revision, StreamId, WatchId,
};
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::{CompletionQueue, Completions};
pub(crate) use events::batch as event_batch;
use store_history::StoreHistory;

/// The work of one step of a hub, in bytes: about 8,000 responses, or 400 previous rows.
const STEP: usize = 2 << 20;

/// The watch streams of one runtime.
///
/// Exists only while a stream is open, because without streams nothing needs the events.
pub struct WatchStreams {
    state: Mutex<StreamState>,
    /// Signals that a watcher may have to catch up.
    behind: Notify,
    /// Signals that the hub needs another step.
    busy: Notify,
    views: Views,
    completions: Arc<CompletionQueue>,
    limits: HubLimits,
}

struct StreamState {
    hub: Option<Hub>,
    wakers: HashMap<StreamId, Waker>,
    history: StoreHistory,
    /// Number of events that earlier hubs have processed.
    past_events: u64,
    past_hubs: u64,
}

impl WatchStreams {
    /// Without a stream. Events arrive through `completions`.
    #[must_use]
    pub fn new(views: Views, completions: Arc<CompletionQueue>, limits: HubLimits) -> WatchStreams {
        let history = StoreHistory::new(views.reader());
        let state = Mutex::new(StreamState {
            hub: None,

            wakers: HashMap::new(),
            history,
            past_events: 0,
            past_hubs: 0,
        });
        WatchStreams {
            state,
            behind: Notify::new(),
            busy: Notify::new(),
            views,
            completions,
            limits,
        }
    }

    /// Opens a stream.
    pub fn open(&self) -> StreamId {
        let mut state = self.state.lock();
        let hub = state.hub.get_or_insert_with(|| {
            self.completions.watch_nothing();
            // Events are enabled before the view is loaded. So an event in between arrives twice
            // instead of being missed, and is only sent once.
            self.completions.set_wants_events(true);
            let view = self.views.load();
            let compacted = Revision(view.compacted().max(0));
            Hub::new(Revision(view.revision()), compacted, self.limits).with_pace(Pace {
                step: STEP,
                inbox_bytes_max: self.limits.ring_bytes_max.saturating_mul(4),
                unsent_bytes_max: self.limits.ring_bytes_max.saturating_mul(2),
                dispose: background::dispose,
            })
        });
        hub.open()
    }

    /// Closes a stream.
    pub fn close(&self, stream: StreamId) {
        let mut state = self.state.lock();
        state.wakers.remove(&stream);
        let Some(hub) = &mut state.hub else { return };
        hub.close(stream);
        self.wake(&mut state);
    }

    /// Ends the read transaction in which watchers have read the history, until they read again.
    /// While it is open, the backend cannot reuse any page that is freed after its begin.
    pub fn release_view(&self) {
        self.state.lock().history.idle();
    }

    /// Statistics, including all events since the start. This visits all streams, so it is only
    /// for metrics.
    pub fn stats(&self) -> HubStats {
        let state = self.state.lock();
        let stats = state.hub.as_ref().map(Hub::stats).unwrap_or_default();
        HubStats {
            events_total: stats.events_total + state.past_events,
            ..stats
        }
    }

    /// Matches published events with the watchers. Call [`WatchStreams::wake_ready`] afterwards to
    /// wake the streams.
    pub fn feed(&self, published: &Completions) {
        let mut state = self.state.lock();
        let StreamState {
            hub: Some(hub),
            history,
            ..
        } = &mut *state
        else {
            return;
        };
        if let Some(installed) = &published.installed {
            // A hub that was created after the snapshot was installed already knows its state.
            if installed.revision >= hub.newest().0 {
                let compacted = Revision(installed.compacted.max(0));
                hub.on_install(Revision(installed.revision), compacted);
            }
        }
        // Events that were published while the hub was created may arrive again.
        let newest = hub.newest();
        let known = published
            .events
            .partition_point(|batch| batch.revision() <= newest);
        hub.set_cold(self.views.is_cold());
        hub.on_batches(&published.events[known..], history);
        if let Some(compacted) = published.compacted.filter(|compacted| *compacted > 0) {
            hub.on_compaction(Revision(compacted));
        }
    }

    /// Wakes the streams that have new messages.
    pub fn wake_ready(&self) {
        self.wake(&mut self.state.lock());
    }

    /// Processes a request of a client. Published events must have been passed to the hub before.
    pub fn request(&self, stream: StreamId, request: StreamRequest) {
        let mut state = self.state.lock();
        let Some(hub) = &mut state.hub else { return };
        match request {
            StreamRequest::Create(create) => {
                self.completions.watch(&create.range);
                hub.set_readable(Revision(self.views.load().revision()));
                hub.create(stream, create);
            }
            StreamRequest::Cancel(id) => hub.cancel(stream, id),
            StreamRequest::Progress => hub.request_progress(stream),
            StreamRequest::Tick => hub.progress_tick(stream),
        }
        self.wake(&mut state);
    }

    /// Cancels the watchers of a stream for whose range `refuse` returns a reason.
    pub fn revoke(
        &self,
        stream: StreamId,
        refuse: impl Fn(&KeyRange) -> Option<Cow<'static, str>>,
    ) {
        self.with_hub(|hub, _| hub.revoke(stream, refuse));
    }

    /// One step of [`WatchStreams::revoke`]. Returns the id with which to continue.
    #[doc(hidden)]
    pub fn revoke_from(
        &self,
        stream: StreamId,
        first: WatchId,
        refuse: impl Fn(&KeyRange) -> Option<Cow<'static, str>>,
    ) -> Option<WatchId> {
        self.with_hub(|hub, _| hub.revoke_from(stream, first, refuse))?
    }

    /// Wakes all streams, so that they check the rights of their users again.
    pub fn wake_all(&self) {
        for (_, waker) in self.state.lock().wakers.drain() {
            waker.wake();
        }
    }

    /// Whether further requests of the stream should be read.
    pub fn accepts_requests(&self, stream: StreamId) -> bool {
        self.state
            .lock()
            .hub
            .as_ref()
            .is_some_and(|hub| hub.accepts_requests(stream))
    }

    /// Passes waiting messages of a stream to `take` until it returns false. `begin` gets their
    /// estimated size first. If there are none, `waker` is woken by the next one.
    pub fn poll<T>(
        &self,
        stream: StreamId,
        waker: &Waker,
        begin: impl FnOnce(usize) -> T,
        mut take: impl FnMut(&mut T, &Response) -> bool,
    ) -> Option<T> {
        let mut state = self.state.lock();
        let hub = state.hub.as_mut()?;
        let mut taken = begin(hub.queued_bytes(stream));
        let is_empty = loop {
            match hub.poll(stream) {
                Some(response) if take(&mut taken, &response) => {}
                Some(_) => break false,
                None => break true,
            }
        };
        if is_empty {
            state.wakers.insert(stream, waker.clone());
        }
        // The queue has space again, perhaps for a watcher that was waiting for it.
        self.wake(&mut state);
        Some(taken)
    }

    /// Waits until [`WatchStreams::catch_up`] may have something to do.
    pub async fn behind(&self) {
        self.behind.notified().await;
    }

    /// Lets unsynced watchers read a part of the history, and continues with what was too much for
    /// earlier calls. Returns whether there is more to do.
    pub fn catch_up(&self) -> bool {
        let more = self.with_hub(|hub, history| {
            hub.step(history);
            hub.catch_up(history);
            if let Some(mut encoding) = hub.next_encoding() {
                encoding.run(history);
                hub.on_encoded(encoding);
            }
            has_work(hub)
        });
        more.unwrap_or(false)
    }

    /// Waits until [`WatchStreams::step`] may have something to do.
    #[doc(hidden)]
    pub async fn busy(&self) {
        self.busy.notified().await;
    }

    /// The part of [`WatchStreams::catch_up`] that need not wait while the history is read.
    #[doc(hidden)]
    pub fn step(&self) {
        self.with_hub(|hub, history| hub.step(history));
    }

    /// Also wakes whoever has something to do afterwards.
    fn with_hub<T>(&self, work: impl FnOnce(&mut Hub, &StoreHistory) -> T) -> Option<T> {
        let state = &mut *self.state.lock();
        let hub = state.hub.as_mut()?;
        hub.set_cold(self.views.is_cold());
        let result = work(hub, &state.history);
        self.wake(state);
        Some(result)
    }

    fn wake(&self, state: &mut StreamState) {
        if let Some(ended) = state.hub.take_if(|hub| !hub.has_streams()) {
            state.past_events += ended.stats().events_total;
            state.past_hubs += 1;
            self.completions.set_wants_events(false);
            state.history.idle();
            ended.dispose();
        }
        let Some(hub) = &mut state.hub else { return };
        for stream in hub.take_ready() {
            if let Some(waker) = state.wakers.remove(&stream) {
                waker.wake();
            }
        }
        if hub.is_busy() {
            self.busy.notify_one();
        }
        if has_work(hub) {
            self.behind.notify_one();
        }
    }
}

fn has_work(hub: &Hub) -> bool {
    hub.is_behind() || hub.is_busy() || hub.needs_encoding()
}

/// A request of a client on its watch stream.
pub enum StreamRequest {
    /// Create a watcher.
    Create(CreateRequest),
    /// Cancel a watcher.
    Cancel(WatchId),
    /// Report the progress of all watchers.
    Progress,
    /// The interval of progress notifications has passed.
    Tick,
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use ferrod_mvcc::backend::{Backend, Lmdb, LmdbOptions};
    use ferrod_mvcc::{EntryId, KeySpace, KeySpaceOptions};
    use ferrod_watch::WatcherOptions;

    use super::*;

    /// While the database is cold, the thread of a runtime reads no previous row.
    #[tokio::test]
    async fn events_wait_in_order_for_their_previous_rows() {
        let memory = Arc::new(ferrod_mvcc::backend::Memory::new());
        let opened = KeySpace::open(memory.clone(), KeySpaceOptions::default(), &mut |_| {});
        let (mut space, _flusher) = opened.unwrap();
        let streams = WatchStreams::new(space.views(), Arc::default(), HubLimits::default());
        let stream = streams.open();
        let watch = |start_revision| {
            StreamRequest::Create(CreateRequest {
                range: KeyRange::from_request("a".into(), "z".into()),
                start_revision,
                watch_id: 0,
                options: WatcherOptions {
                    prev_kv: true,
                    ..WatcherOptions::default()
                },
                denied: None,
            })
        };
        let revisions = || {
            let mut found = Vec::new();
            streams.poll(stream, Waker::noop(), drop, |(), response| {
                if let ferrod_watch::Body::Events { events, .. } = &response.body {
                    found.push((response.header_revision.0, events.count()));
                }
                true
            });
            found
        };
        streams.request(stream, watch(0));
        memory.set_cold(true);
        for (index, key) in (1..).zip([b"a", b"a", b"b"]) {
            let mut txn = space.write();
            txn.put(key, b"value", 0);
            let events = vec![event_batch(&txn.commit())];
            space.publish(EntryId { index, term: 1 });
            let published = Completions {
                events,
                ..Completions::default()
            };
            streams.feed(&published);
        }
        assert_eq!(revisions(), [(2, 1)], "only the first has no previous row");
        while streams.catch_up_without_blocking().await {}
        assert_eq!(revisions(), [(3, 1), (4, 1)]);
        streams.request(stream, watch(1));
        while streams.catch_up_without_blocking().await {}
        assert_eq!(revisions().iter().map(|(_, count)| count).sum::<usize>(), 3);
    }

    fn generations(directory: &Path) -> usize {
        std::fs::read_dir(directory).unwrap().count()
    }

    /// LMDB reuses no page that was freed after the oldest read transaction began. So a file would
    /// grow as long as one watch is open.
    ///
    /// covers: L-03
    #[test]
    fn an_open_watch_holds_no_read_transaction() {
        let folder = tempfile::tempdir().unwrap();
        let directory = folder.path().join("db");
        let lmdb = Arc::new(Lmdb::open(&directory, LmdbOptions::default()).unwrap());
        let opened = KeySpace::open(lmdb.clone(), KeySpaceOptions::default(), &mut |_| {});
        let (mut space, mut flusher) = opened.unwrap();
        let mut txn = space.write();
        txn.put(b"key", b"value", 0);
        txn.commit();
        space.publish(EntryId { index: 1, term: 1 });
        flusher.flush().unwrap();

        let streams = WatchStreams::new(space.views(), Arc::default(), HubLimits::default());
        let stream = streams.open();
        let request = StreamRequest::Create(CreateRequest {
            range: KeyRange::from_request("key".into(), "".into()),
            start_revision: 1,
            watch_id: 0,
            options: WatcherOptions::default(),
            denied: None,
        });
        streams.request(stream, request);
        while streams.catch_up() {}
        // The old generation is removed when its last read transaction has ended.
        lmdb.defragment().unwrap();
        assert_eq!(generations(&directory), 2);
        streams.release_view();
        while generations(&directory) > 1 {
            std::thread::yield_now();
        }
        assert_eq!(streams.stats().events_total, 1);
    }
}
