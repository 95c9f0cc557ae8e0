//! Delivers past changes to watchers that are behind.
//!
//! All watchers that catch up share one pass over the past. It starts at the lowest revision that
//! any of them needs and continues to the newest one, window by window. Each window is delivered to
//! all watchers that need a part of it. If a watcher is added that needs earlier revisions, the
//! next pass delivers these. So the history is read only once for a thousand watchers, and none of
//! them waits forever.

use super::collected::NewEvents;
use super::{Hub, HubWatcher, Place, WatcherKey};
use crate::range_index::RangeIndex;
use crate::{EncodedEvents, Error, History, HistoryRead, Revision, Window};
use bytes::Bytes;
use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// The watchers that catch up, and the position of the pass.
#[derive(Debug, Default)]
pub(super) struct CatchUp {
    pub(super) by_range: RangeIndex<WatcherKey>,
    by_next: BTreeMap<Revision, BTreeSet<WatcherKey>>,
    /// The pass has delivered everything below this revision.
    position: Revision,
    /// The last revision of the pass. It is fixed, so that the pass ends even if there are always
    /// new revisions.
    end: Revision,
}

impl CatchUp {
    pub(super) fn insert(&mut self, key: WatcherKey, watcher: &HubWatcher) {
        self.by_range.insert(&watcher.range, key);
        self.by_next.entry(watcher.next).or_default().insert(key);
    }

    pub(super) fn remove(&mut self, key: WatcherKey, watcher: &HubWatcher) {
        self.by_range.remove(&watcher.range, key);
        self.leave(key, watcher.next);
    }

    /// Moves a watcher to its next revision.
    fn advance(&mut self, key: WatcherKey, watcher: &mut HubWatcher, next: Revision) {
        self.leave(key, watcher.next);
        watcher.next = next;
        self.by_next.entry(next).or_default().insert(key);
    }

    fn leave(&mut self, key: WatcherKey, next: Revision) {
        if let Some(keys) = self.by_next.get_mut(&next) {
            keys.remove(&key);
            if keys.is_empty() {
                self.by_next.remove(&next);
            }
        }
    }

    /// Returns the lowest revision that a watcher needs and the pass has not reached. `now` is the
    /// newest revision.
    pub(super) fn next_first(&mut self, now: Revision) -> Option<Revision> {
        let ahead = self
            .by_next
            .range(self.position..)
            .next()
            .map(|(next, _)| *next);
        if let Some(next) = ahead.filter(|next| *next <= self.end) {
            return Some(next);
        }
        let (lowest, _) = self.by_next.first_key_value()?;
        self.position = *lowest;
        self.end = now;
        Some(*lowest)
    }

    /// Returns the first `max` watchers, in order, whose next revision is in `first..=last`.
    fn needing(&self, first: Revision, last: Revision, max: usize) -> Vec<(Revision, WatcherKey)> {
        let groups = self.by_next.range(first..=last);
        groups
            .flat_map(|(next, keys)| keys.iter().map(|key| (*next, *key)))
            .take(max)
            .collect()
    }
}

impl Hub {
    /// Returns whether some watcher must catch up, so that [`Hub::catch_up`] should be called. Also
    /// true while history is being read.
    pub fn is_behind(&self) -> bool {
        !self.catch_up.by_next.is_empty()
    }

    /// Does one bounded step of catching up. Reads history directly, if that is necessary.
    pub fn catch_up(&mut self, history: &(impl History + ?Sized)) {
        if let Some(read) = self.next_history_read(history) {
            self.on_history(read, history.read(read), history);
        }
    }

    /// The first half of [`Hub::catch_up`], for an owner that reads history on another thread. Does
    /// one step if that needs no history, and otherwise returns what to read. All other methods may
    /// be called before the result is passed to [`Hub::on_history`].
    pub fn next_history_read(&mut self, history: &(impl History + ?Sized)) -> Option<HistoryRead> {
        let first = self.catch_up.next_first(self.revision())?;
        if first < self.compacted.min(self.ring.first()) {
            self.cancel_compacted();
            return None;
        }
        let mut read = self.history_read(first);
        if let Some(window) = self.ring.window(read) {
            self.serve(&window, history);
            return None;
        }
        read.last = self.ring.first().previous();
        Some(read)
    }

    pub(super) fn history_read(&self, first: Revision) -> HistoryRead {
        HistoryRead {
            first,
            last: self.revision(),
            revisions_max: self.limits.window_revisions_max,
            bytes_max: self.limits.window_bytes_max,
        }
    }

    /// The second half of [`Hub::catch_up`], which is called with the history.
    ///
    /// # Panics
    /// If the window does not begin at the requested revision, or is empty.
    pub fn on_history(
        &mut self,
        read: HistoryRead,
        result: Result<Window, Error>,
        history: &(impl History + ?Sized),
    ) {
        match result {
            Ok(window) => {
                assert!(
                    window.first == read.first && window.last >= read.first,
                    "{read:?}"
                );
                self.serve(&window, history);
            }
            Err(Error::Compacted(revision)) => {
                self.on_compaction(revision.max(read.first.next()));
                self.cancel_compacted();
            }
        }
    }

    /// Cancels watchers that need a compacted revision, unless it is still in memory.
    fn cancel_compacted(&mut self) {
        let last_gone = self.compacted.min(self.ring.first()).previous();
        let max = self.limits.window_watchers_max;
        for (_, key) in self.catch_up.needing(Revision(i64::MIN), last_gone, max) {
            self.report_compacted(key);
        }
    }

    /// Queues the events of a window for all watchers that need them, and moves these watchers
    /// forward.
    fn serve(&mut self, window: &Window, history: &(impl History + ?Sized)) {
        let max = self.limits.window_watchers_max.max(1);
        let mut riders = self.catch_up.needing(window.first, window.last, max);
        let Some(last) = riders.last() else { return };
        let collected = self.collect(window, *last, history);
        riders.retain(|(next, _)| *next <= collected);
        let mut shared = Shared::default();
        for (_, key) in &riders {
            // The header must not contain a revision whose events the client has not received yet.
            let was_set_aside = std::mem::take(&mut self.watchers[*key].was_set_aside);
            let header_revision = if was_set_aside {
                collected
            } else {
                self.revision()
            };
            if self.queue_collected(*key, header_revision, &mut shared) {
                self.move_up(*key, collected.next());
            } else {
                self.move_to(*key, Place::SetAside);
            }
        }
        if riders.len() < max {
            self.catch_up.position = collected.next();
        }
    }

    /// Collects the events of the window for all watchers, from its beginning to `last`. Returns
    /// the last revision that was collected. There may be later ones, because events with previous
    /// rows can be much longer than the rows that were counted for the window.
    fn collect(
        &mut self,
        window: &Window,
        last: (Revision, WatcherKey),
        history: &(impl History + ?Sized),
    ) -> Revision {
        let Hub {
            catch_up,
            watchers,
            collected,
            compacted,
            limits,
            ..
        } = self;
        let (mut last_collected, mut bytes) = (window.last, 0);
        for batch in &window.batches {
            // An event in memory may have been encoded with its previous row before the compaction.
            let has_previous = batch.revision() > *compacted;
            let bytes_before = bytes;
            for event in batch.events() {
                let mut encoder = event.encoder(batch.revision(), history);
                let mut longest = 0;
                catch_up.by_range.for_each(event.key(), |key| {
                    let watcher = &watchers[key];
                    let is_included = window.first <= watcher.next && (watcher.next, key) <= last;
                    let needs = watcher.next <= batch.revision();
                    if is_included && needs && watcher.options.wants(event.kind()) {
                        let encoded = encoder.encode(watcher.options.prev_kv && has_previous);
                        longest = longest.max(encoded.len());
                        collected.add(key, batch.revision(), encoded);
                    }
                });
                bytes += longest;
            }
            if bytes > limits.window_bytes_max && bytes_before > 0 {
                collected.take_back(batch.revision());
                last_collected = batch.revision().previous();
                break;
            }
        }
        let order = collected.take_order();
        collected.give_back(order);
        last_collected
    }

    /// Queues the events that were collected for a watcher, if there are any. Returns false if the
    /// queue is full, and drops the events.
    fn queue_collected(
        &mut self,
        key: WatcherKey,
        header_revision: Revision,
        shared: &mut Shared,
    ) -> bool {
        let Some(news) = self.collected.take(key) else {
            return true;
        };
        let watcher = &mut self.watchers[key];
        let stream = &mut self.streams[watcher.stream];
        if stream.is_full(&self.limits) {
            return false;
        }
        let events = shared.events(news);
        self.events_total += events.count() as u64;
        let response = watcher.response(header_revision, events);
        stream.push(watcher.stream, response, &mut self.ready);
        true
    }

    /// Notes that a watcher has received everything before `next`.
    fn move_up(&mut self, key: WatcherKey, next: Revision) {
        if next > self.revision() {
            self.move_to(key, Place::Nowhere);
            self.watchers[key].next = next;
            self.move_to(key, Place::Live);
        } else {
            self.catch_up.advance(key, &mut self.watchers[key], next);
        }
    }
}

/// Events that were combined for one watcher of a window, for other watchers that need the same
/// ones.
#[derive(Default)]
struct Shared {
    /// By the address of the first event's bytes, and the number of events. Never iterated.
    runs: HashMap<(usize, usize), (NewEvents, EncodedEvents)>,
}

impl Shared {
    fn events(&mut self, news: NewEvents) -> EncodedEvents {
        let place = |(_, event): &(Revision, Bytes)| event.as_ptr().addr();
        let known = self.runs.entry((place(&news[0]), news.len()));
        if let Entry::Occupied(run) = &known {
            let (others, events) = run.get();
            if others.iter().map(place).eq(news.iter().map(place)) {
                return events.clone();
            }
        }
        let events = EncodedEvents::new(news.iter().map(|(_, event)| event));
        known.insert_entry((news, events.clone()));
        events
    }
}
