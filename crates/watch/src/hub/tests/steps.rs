//! The work of each call of a hub with a pace, counted in rows, responses and watchers.

use std::cell::Cell;
use std::sync::Arc;

use bytes::Bytes;

use crate::pace::{MOVE, PREVIOUS_ROW, Pace, RESPONSE};
use crate::{
    Body, CreateRequest, Error, Event, EventBatch, EventKind, History, HistoryRead, Hub, HubLimits,
    KeyRange, Response, Revision, StreamId, WatchId, WatcherOptions, Window,
};

const STEP: usize = 64 << 10;
const MANY: usize = 5000;

thread_local! {
    static DISPOSED: Cell<usize> = const { Cell::new(0) };
}

fn dispose(_: Box<dyn Send>) {
    DISPOSED.set(DISPOSED.get() + 1);
}

/// Counts the previous rows that are read.
#[derive(Default)]
struct Rows(Cell<usize>);

impl History for Rows {
    fn read(&self, read: HistoryRead) -> Result<Window, Error> {
        Ok(Window {
            first: read.first,
            last: read.last,
            batches: Vec::new(),
        })
    }

    fn previous(&self, _: &[u8], _: Revision) -> Option<Bytes> {
        self.0.set(self.0.get() + 1);
        Some(vec![0; 2000].into())
    }
}

struct Owner {
    hub: Hub,
    rows: Rows,
    calls: usize,
}

impl Owner {
    fn new() -> Owner {
        let pace = Pace {
            step: STEP,
            inbox_bytes_max: usize::MAX,
            unsent_bytes_max: 2 << 20,
            dispose,
        };
        let limits = HubLimits {
            queue_bytes_max: 256 << 10,
            ..HubLimits::default()
        };
        Owner {
            hub: Hub::new(Revision(1), Revision(0), limits).with_pace(pace),
            rows: Rows::default(),
            calls: 0,
        }
    }

    /// Makes a call, which must do little.
    fn call<T>(&mut self, call: impl FnOnce(&mut Hub, &Rows) -> T) -> T {
        let (before, rows) = (self.hub.stats(), self.rows.0.get());
        let result = call(&mut self.hub, &self.rows);
        let after = self.hub.stats();
        assert!(self.rows.0.get() - rows <= STEP / PREVIOUS_ROW);
        assert!(after.pending_responses <= before.pending_responses + STEP / RESPONSE);
        assert!(after.watchers.abs_diff(before.watchers) <= STEP / MOVE);
        assert!(after.slow_watchers.abs_diff(before.slow_watchers) <= STEP / MOVE);
        self.calls += 1;
        result
    }

    /// A stream with a watcher from the first key to each of these.
    fn watch(&mut self, start_revision: i64, ends: impl IntoIterator<Item = usize>) -> StreamId {
        let stream = self.hub.open();
        for end in ends {
            let create = CreateRequest {
                range: KeyRange::from_request(key(0), key(end)),
                start_revision,
                watch_id: 0,
                options: WatcherOptions {
                    prev_kv: true,
                    progress_notify: true,
                    ..WatcherOptions::default()
                },
                denied: None,
            };
            self.hub.create(stream, create);
            assert_eq!(self.hub.poll(stream).unwrap().body, Body::Created);
        }
        stream
    }

    fn delete(&mut self, count: usize) {
        let events = (0..count).map(|n| Event::new(EventKind::Delete, key(n), key(n)));
        let batch = Arc::new(EventBatch::new(self.hub.newest().next(), events.collect()));
        self.call(|hub, rows| hub.on_batch(&batch, rows));
        self.settle();
    }

    fn settle(&mut self) {
        while self.hub.is_busy() || self.hub.is_behind() {
            self.call(|hub, rows| hub.step(rows));
            self.call(|hub, rows| hub.catch_up(rows));
        }
    }

    fn read(&mut self, stream: StreamId) -> Vec<Response> {
        let mut responses = Vec::new();
        loop {
            self.settle();
            if self.hub.queued_bytes(stream) == 0 {
                return responses;
            }
            responses.extend(std::iter::from_fn(|| self.hub.poll(stream)));
            if let Some(mut encoding) = self.hub.next_encoding() {
                self.call(|_, rows| encoding.run(rows));
                self.hub.on_encoded(encoding);
            }
        }
    }

    /// The number of events in each response.
    fn counts(&mut self, stream: StreamId) -> Vec<usize> {
        let count = |response: &Response| response.events().map_or(0, |events| events.count());
        self.read(stream).iter().map(count).collect()
    }
}

fn key(number: usize) -> Bytes {
    format!("{number:06}").into()
}

#[test]
fn a_small_event_needs_no_further_call() {
    let mut owner = Owner::new();
    let stream = owner.watch(0, [1, 1, 2]);
    owner.delete(1);
    assert_eq!(owner.counts(stream), [1; 3]);
    assert_eq!((owner.calls, owner.rows.0.get()), (1, 1));
}

/// covers: P-W-04, P-W-06, P-W-10
#[test]
fn a_large_revision_holds_up_only_its_own_streams() {
    let mut owner = Owner::new();
    let [greedy, twin, polite] = [MANY, MANY, 1].map(|end| owner.watch(0, [end]));
    owner.delete(MANY);
    owner.hub.request_progress(greedy);
    owner.delete(1);
    assert_eq!(owner.counts(polite), [1, 1]);
    assert!(owner.rows.0.get() < 20, "nobody has asked for the rest");
    assert_eq!(owner.hub.poll(twin), None);
    assert_eq!(owner.counts(greedy), [MANY, 0, 1]);
    assert_eq!(owner.counts(twin), [MANY, 1]);
    assert!(owner.rows.0.get() < MANY + 20, "streams share the work");
    assert_eq!(DISPOSED.get(), 1);
    let late = owner.watch(2, [MANY]);
    assert_eq!(owner.counts(late), [MANY, 1]);
}

#[test]
fn the_hub_reads_no_row_of_a_cold_history() {
    let mut owner = Owner::new();
    owner.hub.set_cold(true);
    let live = owner.watch(0, [1]);
    (0..3).for_each(|_| owner.delete(1));
    let late = owner.watch(2, [1]);
    owner.settle();
    assert_eq!(owner.rows.0.get(), 0);
    owner.calls = 0;
    assert_eq!((owner.counts(live), owner.calls), (vec![1; 3], 1));
    assert_eq!(owner.counts(late), [3]);
}

#[test]
fn the_work_for_many_watchers_is_linear_and_comes_in_steps() {
    for ends in [vec![1; MANY], Vec::from_iter(1..=MANY)] {
        let mut owner = Owner::new();
        let stream = owner.watch(0, ends);
        owner.call(|hub, _| hub.progress_tick(stream));
        assert!(owner.read(stream).len() > STEP / RESPONSE);
        owner.delete(1);
        assert_eq!(owner.counts(stream), [1; MANY]);
        owner.call(|hub, _| hub.on_install(Revision(9), Revision(0)));
        while owner.hub.is_busy() {
            owner.call(|hub, rows| hub.step(rows));
        }
        assert_eq!(owner.hub.stats().slow_watchers, MANY);
        owner.settle();
        owner.call(|hub, _| hub.close(stream));
        owner.settle();
        assert!(!owner.hub.has_streams());
        assert!(owner.calls < 20 * MANY * MOVE / STEP, "{}", owner.calls);
    }
}

#[test]
fn watchers_become_live_although_each_step_brings_a_revision() {
    let mut owner = Owner::new();
    owner.delete(0);
    owner.watch(2, [1; 1000]);
    for revision in 3..100 {
        let batch = Arc::new(EventBatch::new(Revision(revision), Vec::new()));
        owner.call(|hub, rows| hub.on_batch(&batch, rows));
        owner.call(|hub, rows| hub.catch_up(rows));
    }
    assert_eq!(owner.hub.stats().slow_watchers, 0);
}

#[test]
fn streams_that_catch_up_share_a_limit_of_memory() {
    let mut owner = Owner::new();
    (0..100).for_each(|_| owner.delete(10));
    let streams = [(); 10].map(|()| {
        let stream = owner.watch(2, [10]);
        owner.settle();
        stream
    });
    let queued = streams.map(|stream| owner.hub.queued_bytes(stream));
    assert!(queued[0] > 1_000_000 && queued[9] < 70_000, "{queued:?}");
    for stream in streams.into_iter().rev() {
        assert_eq!(owner.counts(stream).iter().sum::<usize>(), 1000);
    }
    assert_eq!(owner.hub.ration(), None);
}

#[test]
fn revoked_watchers_lose_their_queued_and_deferred_events() {
    let mut owner = Owner::new();
    let stream = owner.watch(0, [100; 100]);
    owner.delete(1);
    owner.delete(100);
    let mut next = Some(WatchId(i64::MIN));
    while let Some(first) = next {
        next = owner.call(|hub, _| hub.revoke_from(stream, first, |_| Some("denied".into())));
    }
    assert_eq!(owner.counts(stream), [0; 100]);
}

#[test]
fn only_many_events_are_freed_elsewhere() {
    for (count, disposed) in [(100, 0), (10_000, 1)] {
        let events = (0..count).map(|n| Event::new(EventKind::Create, key(n), key(n)));
        drop(EventBatch::new(Revision(2), events.collect()).freed_by(dispose));
        assert_eq!(DISPOSED.get(), disposed);
    }
}

#[test]
fn progress_is_never_before_the_creation_of_a_watcher() {
    let mut owner = Owner::new();
    owner.watch(0, 1..MANY);
    for revision in 2..=4 {
        let events = vec![Event::new(EventKind::Delete, key(0), key(0))];
        let batch = Arc::new(EventBatch::new(Revision(revision), events));
        owner.call(|hub, rows| hub.on_batch(&batch, rows));
    }
    assert!(owner.hub.revision() < Revision(4));
    let stream = owner.watch(0, [1]);
    owner.hub.progress_tick(stream);
    owner.hub.request_progress(stream);
    let responses = owner.read(stream);
    let revisions: Vec<_> = responses.iter().map(|it| it.header_revision).collect();
    assert_eq!(revisions, [Revision(4)]);
}
