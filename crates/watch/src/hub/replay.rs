//! Delivers one window of the past to watchers that catch up, in steps.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;

use super::collector::{Collector, Share};
use super::groups::{GroupKey, WatcherGroups};
use super::queue::Queued;
use super::unsent::UnsentEvents;
use super::{Hub, Place, WatcherKey};
use crate::pace::{Budget, MOVE};
use crate::{EncodedEvents, EventBatch, History, Revision, Window};

/// The delivery of a window.
#[derive(Debug, Default)]
pub(super) struct Replay {
    /// The watchers that are not served yet, with their next revisions, in that order.
    watchers: VecDeque<(Revision, WatcherKey, GroupKey)>,
    /// The next revision of the last watcher, if there may be others that had no room.
    crowded_at: Option<Revision>,
    groups: WatcherGroups,
    /// The batches that the collector has not begun.
    batches: std::vec::IntoIter<Arc<EventBatch>>,
    /// The revision that it has begun, and its bytes before that.
    begun: Option<(Revision, usize)>,
    collector: Collector,
    combined: Combined,
    /// The last revision that is delivered.
    pub(super) last: Revision,
}

impl Hub {
    /// Does nothing while another window is delivered. This one is read again then.
    pub(super) fn begin_replay(&mut self, window: Window, history: &(impl History + ?Sized)) {
        let max = self.limits.window_watchers_max.max(1);
        let needing = self.catch_up.needing(window.first, window.last, max);
        if needing.is_empty() || self.catch_up.replay.is_some() {
            return;
        }
        let mut replay = Box::new(Replay {
            crowded_at: needing.get(max - 1).map(|(next, _)| *next),
            batches: window.batches.into_iter(),
            last: window.last,
            ..Replay::default()
        });
        replay.collector.batches.compacted = self.compacted;
        for (next, key) in needing {
            let watcher = &self.watchers[key];
            let group = replay.groups.insert(&watcher.range, &watcher.options, key);
            replay.watchers.push_back((next, key, group));
        }
        self.catch_up.replay = Some(replay);
        self.step(history);
    }

    /// Does a step for the window that is being delivered, if there is one.
    pub(super) fn continue_replay(&mut self, history: &(impl History + ?Sized)) {
        let Some(mut replay) = self.catch_up.replay.take() else {
            return;
        };
        let budget = &mut self.pace.budget();
        if self.collect_window(&mut replay, history, budget) {
            while !budget.is_spent() {
                if let Some((next, key, group)) = replay.watchers.pop_front() {
                    budget.spend(MOVE);
                    let place = self.watchers.get(key).map(|watcher| watcher.place);
                    if place == Some(Place::CatchingUp) && next <= replay.last {
                        self.serve(&mut replay, key, group, budget);
                    }
                } else if !replay.collector.order.is_empty() {
                    replay.collector.pop_group(budget);
                } else {
                    if replay.crowded_at.is_none_or(|next| next > replay.last) {
                        self.catch_up.position = replay.last.next();
                    }
                    return;
                }
            }
        }
        self.catch_up.replay = Some(replay);
    }

    /// Returns whether all events are collected. The window may get shorter, because events with
    /// previous rows can be much longer than the rows that were counted for it.
    fn collect_window(
        &self,
        replay: &mut Replay,
        history: &(impl History + ?Sized),
        budget: &mut Budget,
    ) -> bool {
        let collector = &mut replay.collector;
        while collector.collect(&replay.groups, history, self.is_cold, budget) {
            if let Some((revision, 1..)) = replay.begun.take()
                && collector.bytes > self.ration().unwrap_or(self.limits.window_bytes_max)
            {
                replay.last = revision.previous();
                replay.batches = Default::default();
            }
            let Some(batch) = replay.batches.next() else {
                return true;
            };
            replay.begun = Some((batch.revision(), collector.bytes));
            collector.begin(batch, &self.pace);
        }
        false
    }

    /// Queues the events of a watcher and moves it forward, or sets it aside.
    fn serve(
        &mut self,
        replay: &mut Replay,
        key: WatcherKey,
        group: GroupKey,
        budget: &mut Budget,
    ) {
        let queued_max = self.ration().map_or(usize::MAX, |bytes| bytes / 4);
        let (watcher, last) = (&mut self.watchers[key], replay.last);
        // The header must not contain a revision whose events the client has not received yet.
        let header_revision = match std::mem::take(&mut watcher.was_set_aside) {
            true => last,
            false => self.ring.last(),
        };
        if let Some(news) = replay.collector.news.get_mut(group)
            && let Some(share) = news.share(watcher.next, last)
        {
            let stream = &mut self.streams[watcher.stream];
            if stream.is_full(&self.limits) || stream.queue.bytes() > queued_max {
                return self.move_to(key, Place::SetAside);
            }
            let item = match share {
                Share::Deferred => news.defer(watcher, last, &mut replay.collector.batches),
                Share::Encoded(events) => {
                    self.events_total += events.len() as u64;
                    let events = replay
                        .combined
                        .events(events, &self.catch_up.unsent, budget);
                    Queued::Response(watcher.response(header_revision, events))
                }
            };
            stream.push(watcher.stream, item, &mut self.ready);
        }
        self.move_up(key, last.next());
    }
}

/// Events that were combined for one watcher of a window, for other watchers that need the same
/// ones. Events are known by their addresses, which hold because the collector keeps them all.
#[derive(Debug, Default)]
struct Combined {
    /// By the first event and the number of events. Never iterated.
    runs: HashMap<(usize, usize), (Vec<usize>, EncodedEvents)>,
}

impl Combined {
    fn events(
        &mut self,
        events: &[(Revision, Bytes)],
        unsent: &UnsentEvents,
        budget: &mut Budget,
    ) -> EncodedEvents {
        let address = |(_, event): &(Revision, Bytes)| event.as_ptr().addr();
        let addresses: Vec<usize> = events.iter().map(address).collect();
        budget.spend(size_of_val(&addresses[..]));
        let key = (addresses[0], addresses.len());
        if let Some((_, all)) = self.runs.get(&key).filter(|(known, _)| *known == addresses) {
            return all.clone();
        }
        let all = EncodedEvents::new(events.iter().map(|(_, event)| event));
        let all = all.wrapped(|bytes| unsent.count(bytes));
        budget.spend(all.bytes().len());
        self.runs.insert(key, (addresses, all.clone()));
        all
    }
}
