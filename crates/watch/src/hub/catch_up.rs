//! Delivers past changes to watchers that are behind.
//!
//! All watchers that catch up share one pass over the past. It starts at the lowest revision that
//! any of them needs and continues to the newest one, window by window. Each window is delivered to
//! all watchers that need a part of it. If a watcher is added that needs earlier revisions, the
//! next pass delivers these. So the history is read only once for a thousand watchers, and none of
//! them waits forever.

use super::replay::Replay;
use super::unsent::UnsentEvents;
use super::{Hub, HubWatcher, Place, WatcherKey};
use crate::{Error, History, HistoryRead, Revision, Window};
use std::collections::{BTreeMap, BTreeSet};

/// The watchers that catch up, and the position of the pass.
#[derive(Debug, Default)]
pub(super) struct CatchUp {
    /// The window that is being delivered.
    pub(super) replay: Option<Box<Replay>>,
    pub(super) unsent: UnsentEvents,
    by_next: BTreeMap<Revision, BTreeSet<WatcherKey>>,
    /// The pass has delivered everything below this revision.
    pub(super) position: Revision,
    /// The last revision of the pass. It is fixed, so that the pass ends even if there are always
    /// new revisions.
    end: Revision,
}

impl CatchUp {
    pub(super) fn insert(&mut self, key: WatcherKey, watcher: &HubWatcher) {
        self.by_next.entry(watcher.next).or_default().insert(key);
    }

    pub(super) fn remove(&mut self, key: WatcherKey, watcher: &HubWatcher) {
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
    pub(super) fn needing(
        &self,
        first: Revision,
        last: Revision,
        max: usize,
    ) -> Vec<(Revision, WatcherKey)> {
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
        if self.catch_up.replay.is_some() {
            self.step(history);
            return None;
        }
        let first = self.catch_up.next_first(self.revision())?;
        if first < self.compacted.min(self.ring.first()) {
            self.cancel_compacted();
            return None;
        }
        let mut read = self.history_read(first);
        if let Some(window) = self.ring.window(read) {
            self.begin_replay(window, history);
            return None;
        }
        read.last = self.ring.first().previous();
        Some(read)
    }

    /// The size of a window while too many past events are unsent. A stream then gets the next one
    /// only when it has sent most of the last.
    pub(super) fn ration(&self) -> Option<usize> {
        let is_scarce = self.catch_up.unsent.bytes() > self.pace.unsent_bytes_max;
        is_scarce.then_some(self.limits.window_bytes_max / 16)
    }

    pub(super) fn history_read(&self, first: Revision) -> HistoryRead {
        HistoryRead {
            first,
            last: self.revision(),
            revisions_max: self.limits.window_revisions_max,
            bytes_max: self.ration().unwrap_or(self.limits.window_bytes_max),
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
                self.begin_replay(window, history);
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

    /// Notes that a watcher has received everything before `next`.
    pub(super) fn move_up(&mut self, key: WatcherKey, next: Revision) {
        if next > self.revision() {
            self.move_to(key, Place::Nowhere);
            self.watchers[key].next = next;
            self.move_to(key, Place::Live);
        } else {
            self.catch_up.advance(key, &mut self.watchers[key], next);
        }
    }
}
