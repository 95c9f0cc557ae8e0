//! Finds the events of some revisions for each group of watchers, in steps.
//!
//! It encodes them as long as that is cheap. Of a group that gets an event after that, it only notes
//! where its events are, so neither time nor memory grows with their size.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use slotmap::SecondaryMap;
use smallvec::SmallVec;

use super::HubWatcher;
use super::groups::{GroupKey, WatcherGroups};
use super::queue::{Placeholder, Queued};
use crate::deferred::{DeferredEvents, Position};
use crate::event_filter::EventFilter;
use crate::pace::{Budget, PREVIOUS_ROW, Pace, VISIT};
use crate::range_index::RangeCursor;
use crate::{EventBatch, History, Revision};

/// The events of one delivery.
#[derive(Debug, Default)]
pub(super) struct Collector {
    pub(super) batches: Batches,
    /// The next event of the last batch, and the last range that has got it.
    next: (usize, Option<RangeCursor>),
    /// What encoding the last batch may still cost.
    allowance: Budget,
    /// The bytes of all events that some group gets, each counted once.
    pub(super) bytes: usize,
    pub(super) news: SecondaryMap<GroupKey, News>,
    /// The groups in the order of their first events.
    pub(super) order: VecDeque<GroupKey>,
}

/// The revisions of one delivery.
#[derive(Debug, Default)]
pub(super) struct Batches {
    all: Vec<Arc<EventBatch>>,
    bytes: usize,
    /// The same, once there are deferred events.
    shared: Option<Arc<[Arc<EventBatch>]>>,
    /// Events up to this revision have no previous rows.
    pub(super) compacted: Revision,
}

/// The events of one group.
#[derive(Debug, Default)]
pub(super) struct News {
    first: Position,
    last: Position,
    row_bytes: usize,
    /// `None` if they are deferred.
    encoded: Option<SmallVec<[(Revision, Bytes); 1]>>,
    deferred: Option<Arc<DeferredEvents>>,
}

/// What one watcher gets of the events of its group.
pub(super) enum Share<'a> {
    /// At least one event.
    Encoded(&'a [(Revision, Bytes)]),
    Deferred,
}

impl Collector {
    /// Adds a revision, after the one before is collected.
    pub(super) fn begin(&mut self, batch: Arc<EventBatch>, pace: &Pace) {
        self.batches.bytes += batch.bytes();
        self.batches.all.push(batch);
        self.next = (0, None);
        self.allowance = pace.budget();
    }

    /// Continues with the last revision, and returns whether all of it is collected. Reads no row of
    /// a history that is cold.
    pub(super) fn collect(
        &mut self,
        groups: &WatcherGroups,
        history: &(impl History + ?Sized),
        is_cold: bool,
        budget: &mut Budget,
    ) -> bool {
        let Some(batch) = self.batches.all.last() else {
            return true;
        };
        let revision = batch.revision();
        // An event in memory may have been encoded with its previous row before the compaction.
        let has_previous = revision > self.batches.compacted;
        while let Some(event) = batch.events().get(self.next.0) {
            if budget.is_spent() {
                return false;
            }
            let position = (revision, self.next.0);
            let mut encoder = event.encoder(revision, history);
            let (mut lacks_previous, mut longest) = (event.lacks_previous(), 0);
            // All groups share the first event of a revision, so that is always cheap.
            let is_first = position.1 == 0;
            let paused = groups.visit(event.key(), self.next.1.as_ref(), |group, filter| {
                budget.spend(VISIT);
                if !filter.wants(event.kind()) {
                    return !budget.is_spent();
                }
                if !self.news.contains_key(group) {
                    self.news.insert(group, News::new(position));
                    self.order.push_back(group);
                }
                let news = &mut self.news[group];
                let with_previous = filter.prev_kv && has_previous;
                let reads = with_previous && lacks_previous;
                if (reads && is_cold) || (self.allowance.is_spent() && !is_first) {
                    news.encoded = None;
                }
                (news.last, news.row_bytes) = (position, news.row_bytes + event.row().len());
                if let Some(events) = &mut news.encoded {
                    let encoded = encoder.encode(with_previous);
                    let cost =
                        encoded.len().saturating_sub(longest) + usize::from(reads) * PREVIOUS_ROW;
                    budget.spend(cost);
                    self.allowance.spend(cost + VISIT);
                    lacks_previous &= !reads;
                    longest = longest.max(encoded.len());
                    events.push((revision, encoded.clone()));
                }
                longest = longest.max(event.row().len());
                !budget.is_spent()
            });
            budget.spend(VISIT);
            self.bytes += longest;
            self.next = (position.1 + usize::from(paused.is_none()), paused);
        }
        true
    }

    /// Drops the events of the first group.
    pub(super) fn pop_group(&mut self, budget: &mut Budget) {
        let news = self
            .order
            .pop_front()
            .and_then(|group| self.news.remove(group));
        let events = news.and_then(|news| news.encoded).unwrap_or_default();
        budget.spend(VISIT * events.len().max(1));
    }

    /// Prepares for the next delivery, which reuses the memory.
    pub(super) fn clear(&mut self) {
        assert!(self.order.is_empty(), "all groups have been served");
        self.batches.all.clear();
        (self.batches.shared, self.batches.bytes, self.bytes) = (None, 0, 0);
    }
}

impl News {
    fn new(first: Position) -> News {
        News {
            first,
            encoded: Some(SmallVec::new()),
            ..News::default()
        }
    }

    /// The events of the revisions `first..=last`, if there may be any.
    pub(super) fn share(&self, first: Revision, last: Revision) -> Option<Share<'_>> {
        let Some(events) = &self.encoded else {
            return (first <= self.last.0 && self.first.0 <= last).then_some(Share::Deferred);
        };
        let mut events = &events[..];
        if first > self.first.0 {
            events = &events[events.partition_point(|(revision, _)| *revision < first)..];
        }
        if last < self.last.0 {
            events = &events[..events.partition_point(|(revision, _)| *revision <= last)];
        }
        (!events.is_empty()).then_some(Share::Encoded(events))
    }

    /// A placeholder for the events that a watcher needs up to `last`, which is the same for all.
    pub(super) fn defer(
        &mut self,
        watcher: &mut HubWatcher,
        last: Revision,
        batches: &mut Batches,
    ) -> Queued {
        let events = self.deferred.get_or_insert_with(|| {
            let shared = batches.shared.get_or_insert_with(|| batches.all[..].into());
            Arc::new(DeferredEvents {
                batches: shared.clone(),
                filter: EventFilter::new(&watcher.range, &watcher.options),
                last: self.last.min((last, usize::MAX)),
                compacted: batches.compacted,
                parts: Default::default(),
            })
        });
        watcher.is_busy = true;
        Queued::Placeholder(Box::new(Placeholder {
            watch_id: watcher.id,
            may_fragment: watcher.options.fragment,
            events: events.clone(),
            first: self.first.max((watcher.next, 0)),
            bytes: self.row_bytes,
            batch_bytes: batches.bytes,
        }))
    }
}
