//! Random changes, watchers, slow clients and compactions, compared with the model.

use super::model::Model;
use super::store::Store;
use crate::internal::{Encoding, Pace};
use crate::{
    CreateRequest, Error, EventBatch, HistoryRead, Hub, HubLimits, KeyRange, Revision, StreamId,
    WatchId, WatcherOptions, Window,
};
use bytes::Bytes;
use proptest::prelude::*;
use std::sync::Arc;

/// A put or a delete of one of the keys.
type Edit = (u8, Option<u8>);

#[derive(Debug, Clone)]
enum Op {
    /// Transactions that are published together.
    Txns(Vec<Vec<Edit>>),
    Open,
    Close(usize),
    Create(usize, NewWatcher),
    Cancel(usize, usize),
    Progress(usize),
    Tick(usize),
    Poll(usize, usize),
    CatchUp,
    /// Requests a read of history, whose result arrives when this operation is next chosen.
    ReadElsewhere,
    Compact(i64),
    Install(usize),
    Steps(usize),
    /// Takes a step of encoding, which is run when this operation is next chosen.
    Encode,
    Cold(bool),
}

/// A request to create a watcher. The start is relative to the current revision.
#[derive(Debug, Clone)]
struct NewWatcher {
    low: u8,
    high: Option<Option<u8>>,
    start: Option<i64>,
    id: i64,
    options: WatcherOptions,
}

const KEYS: [&str; 6] = ["a", "aa", "b", "ba", "c", "d"];

fn new_watcher() -> impl Strategy<Value = NewWatcher> {
    let options = (any::<bool>(), any::<bool>(), any::<bool>(), any::<bool>());
    let options =
        options.prop_map(
            |(no_put, no_delete, prev_kv, progress_notify)| WatcherOptions {
                no_put: no_put && no_delete,
                no_delete: no_delete && prev_kv,
                prev_kv,
                progress_notify,
                fragment: false,
            },
        );
    let high = prop::option::of(prop::option::of(0..6u8));
    let start = prop::option::of(prop_oneof![4 => -9..3i64, 1 => Just(-1000)]);
    // Not -1, because progress for that id would look like progress for the stream.
    let id = prop_oneof![4 => Just(0i64), 1 => 1..5i64, 1 => -4..-1i64];
    (0..6u8, high, start, id, options).prop_map(|(low, high, start, id, options)| NewWatcher {
        low,
        high,
        start,
        id,
        options,
    })
}

fn op() -> impl Strategy<Value = Op> {
    let stream = 0..3usize;
    let edit = (0..6u8, prop::option::weighted(0.7, 0..9u8));
    prop_oneof![
        12 => prop::collection::vec(prop::collection::vec(edit, 1..4), 1..4).prop_map(Op::Txns),
        1 => Just(Op::Open),
        1 => stream.clone().prop_map(Op::Close),
        6 => (stream.clone(), new_watcher()).prop_map(|(s, wish)| Op::Create(s, wish)),
        2 => (stream.clone(), 0..9usize).prop_map(|(s, n)| Op::Cancel(s, n)),
        2 => stream.clone().prop_map(Op::Progress),
        2 => stream.clone().prop_map(Op::Tick),
        5 => (stream, 1..9usize).prop_map(|(s, n)| Op::Poll(s, n)),
        5 => Just(Op::CatchUp),
        4 => Just(Op::ReadElsewhere),
        1 => (0..6i64).prop_map(Op::Compact),
        1 => (0..3usize).prop_map(Op::Install),
    ]
}

/// Also the operations that a hub with a pace needs.
fn paced_op() -> impl Strategy<Value = Op> {
    prop_oneof![
        20 => op(),
        6 => (1..20usize).prop_map(Op::Steps),
        6 => Just(Op::Encode),
        1 => any::<bool>().prop_map(Op::Cold),
    ]
}

fn limits() -> impl Strategy<Value = (HubLimits, usize)> {
    (
        1..6usize,
        1..2000usize,
        0..2000usize,
        1..5usize,
        1..1000usize,
        1..4usize,
        1..4usize,
    )
        .prop_map(
            |(queue, bytes, ring, revisions, window, watchers, read_max)| {
                let limits = HubLimits {
                    queue_responses_max: queue,
                    queue_bytes_max: bytes,
                    queue_answers_max: 1,
                    response_bytes_max: bytes,
                    ring_bytes_max: ring,
                    window_revisions_max: revisions,
                    window_bytes_max: window,
                    window_watchers_max: watchers,
                };
                (limits, read_max)
            },
        )
}

struct World {
    store: Store,
    hub: Hub,
    streams: Vec<(StreamId, Model)>,
    elsewhere: Option<(HistoryRead, Result<Window, Error>)>,
    encoding: Option<Encoding>,
}

impl World {
    fn new(limits: HubLimits, read_max: usize, pace: Pace) -> World {
        let mut hub = Hub::new(Revision(1), Revision(0), limits).with_pace(pace);
        let streams = vec![(hub.open(), Model::default())];
        World {
            store: Store {
                read_max,
                ..Store::new()
            },
            hub,
            streams,
            elsewhere: None,
            encoding: None,
        }
    }

    fn step(&mut self, op: Op) {
        let now = self.store.revision();
        let delivered = self.hub.revision();
        match op {
            Op::Steps(count) => (0..count).for_each(|_| self.hub.step(&self.store)),
            Op::Encode => self.encode(),
            Op::Cold(is_cold) => self.hub.set_cold(is_cold),
            Op::Txns(txns) => {
                let batches: Vec<_> = txns.iter().filter_map(|edits| self.txn(edits)).collect();
                self.hub.on_batches(&batches, &self.store);
            }
            Op::Open => self.streams.push((self.hub.open(), Model::default())),
            Op::Close(n) if self.streams.len() > 1 => {
                let (stream, _) = self.streams.remove(n % self.streams.len());
                self.hub.close(stream);
            }
            Op::Close(_) => {}
            Op::Create(n, wish) => {
                let create = wish.create(now);
                let (stream, model) = self.stream(n);
                model.create(&create, now, delivered);
                let stream = *stream;
                self.hub.create(stream, create);
            }
            Op::Cancel(n, which) => {
                let (stream, model) = self.stream(n);
                let id = model.some_number(which).unwrap_or(WatchId(77));
                model.cancel(id, delivered);
                let stream = *stream;
                self.hub.cancel(stream, id);
            }
            Op::Progress(n) => {
                let stream = self.stream(n).0;
                self.hub.request_progress(stream);
            }
            Op::Tick(n) => {
                let stream = self.stream(n).0;
                self.hub.progress_tick(stream);
            }
            Op::Poll(n, count) => self.poll(n, count),
            Op::CatchUp => self.hub.catch_up(&self.store),
            Op::ReadElsewhere => self.read_elsewhere(),
            Op::Compact(back) => {
                self.store.compacted = self.store.compacted.max(Revision(now.0 - back));
                self.hub.on_compaction(self.store.compacted);
            }
            Op::Install(ahead) => {
                for key in KEYS.iter().take(ahead) {
                    self.store.apply(&[(key, Some("installed"))]);
                }
                self.hub
                    .on_install(self.store.revision(), self.store.compacted);
            }
        }
        assert_eq!(self.hub.newest(), self.store.revision());
    }

    fn txn(&mut self, edits: &[Edit]) -> Option<Arc<EventBatch>> {
        let values: Vec<_> = edits
            .iter()
            .map(|(_, v)| v.map(|v| v.to_string()))
            .collect();
        let key = |n: &u8| KEYS[usize::from(*n)];
        let ops = edits
            .iter()
            .zip(&values)
            .map(|((k, _), v)| (key(k), v.as_deref()));
        self.store.apply(&ops.collect::<Vec<_>>())
    }

    fn stream(&mut self, n: usize) -> &mut (StreamId, Model) {
        let count = self.streams.len();
        &mut self.streams[n % count]
    }

    fn poll(&mut self, n: usize, count: usize) {
        let n = n % self.streams.len();
        for _ in 0..count {
            let Some(response) = self.hub.poll(self.streams[n].0) else {
                break;
            };
            self.streams[n].1.read(response, &self.store);
        }
    }

    fn encode(&mut self) {
        match self.encoding.take() {
            Some(mut encoding) => {
                encoding.run(&self.store);
                self.hub.on_encoded(encoding);
            }
            None => self.encoding = self.hub.next_encoding(),
        }
    }

    fn read_elsewhere(&mut self) {
        match self.elsewhere.take() {
            Some((read, result)) => self.hub.on_history(read, result, &self.store),
            None => {
                let read = self.hub.next_history_read(&self.store);
                self.elsewhere = read.map(|read| (read, crate::History::read(&self.store, read)));
            }
        }
    }

    /// Reads all streams until there are no more responses, in the order of the list of ready
    /// streams.
    fn finish(mut self) {
        // Streams that were only partly polled before are not in the list again.
        (0..self.streams.len()).for_each(|n| self.poll(n, usize::MAX));
        while !self.drain()
            || self.hub.is_behind()
            || self.hub.is_busy()
            || self.hub.needs_encoding()
            || self.encoding.is_some()
        {
            self.hub.catch_up(&self.store);
            self.hub.step(&self.store);
            self.encode();
        }
        let stats = self.hub.stats();
        assert_eq!((stats.slow_watchers, stats.pending_responses), (0, 0));
        for n in 0..self.streams.len() {
            let deserves_progress = self.streams[n].1.deserves_progress(&self.store);
            self.streams[n].1.finish(&self.store);
            let stream = self.streams[n].0;
            self.hub.request_progress(stream);
            assert_eq!(
                self.hub.take_ready(),
                vec![stream; usize::from(deserves_progress)]
            );
            self.poll(n, usize::MAX);
        }
        self.streams
            .iter()
            .for_each(|(stream, _)| self.hub.close(*stream));
        while self.hub.is_busy() {
            self.hub.step(&self.store);
        }
        assert_eq!(self.hub.stats().watchers, 0);
    }

    /// Returns whether no stream was ready.
    fn drain(&mut self) -> bool {
        let all = self.hub.take_ready();
        for ready in &all {
            if let Some(n) = self.streams.iter().position(|(stream, _)| stream == ready) {
                self.poll(n, usize::MAX);
            }
        }
        all.is_empty()
    }
}

impl NewWatcher {
    fn create(self, now: Revision) -> CreateRequest {
        let key = |n: u8| Bytes::from(KEYS[usize::from(n)]);
        let end = match self.high {
            None => Bytes::new(),
            Some(None) => Bytes::from("\0"),
            Some(Some(high)) => key(high),
        };
        CreateRequest {
            range: KeyRange::from_request(key(self.low), end),
            start_revision: self.start.map_or(0, |start| now.0 + start),
            watch_id: self.id,
            options: self.options,
            denied: None,
        }
    }
}

proptest! {
    // These tests are fast, so they run four times as many cases as usual. PROPTEST_CASES sets that
    // number.
    #![proptest_config(ProptestConfig::with_cases(4 * ProptestConfig::default().cases))]

    /// covers: P-W-01 to P-W-10, R-027 to
    #[test]
    fn agrees_with_the_model(
        (limits, read_max) in limits(),
        ops in prop::collection::vec(op(), 0..150),
    ) {
        let mut world = World::new(limits, read_max, Pace::UNLIMITED);
        for op in ops {
            world.step(op);
            assert!(!world.hub.is_busy() && !world.hub.needs_encoding());
        }
        world.finish();
    }

    /// covers: P-W-01 to P-W-10
    #[test]
    fn agrees_with_the_model_wherever_its_steps_end(
        (limits, read_max) in limits(),
        step in prop_oneof![1..60usize, 1..2000usize, 1..20_000usize],
        unsent_bytes_max in 0..1000usize,
        inbox_bytes_max in 0..20_000usize,
        ops in prop::collection::vec(paced_op(), 0..200),
    ) {
        let pace = Pace { step, inbox_bytes_max, unsent_bytes_max, dispose: drop };
        let mut world = World::new(limits, read_max, pace);
        for op in ops {
            world.step(op);
        }
        world.finish();
    }
}
