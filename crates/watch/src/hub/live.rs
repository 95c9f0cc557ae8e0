//! Delivers new changes to watchers that are up to date.
//!
//! A delivery first collects the events of a few revisions, and then visits the watchers of each
//! group that has some. Watchers may come and go between its steps: one that becomes live meanwhile
//! begins after the revisions that the delivery has taken so far.

use super::collector::{Collector, Share};
use super::groups::GroupKey;
use super::queue::Queued;
use super::{Hub, Place, WatcherKey};
use crate::pace::{Budget, MOVE, RESPONSE, VISIT};
use crate::{EncodedEvents, EventBatch, History, Revision};
use std::sync::Arc;

/// The delivery to live watchers.
#[derive(Debug, Default)]
pub(super) struct Delivery {
    phase: Phase,
    /// Its first revision. The last is that of the hub.
    first: Revision,
    collector: Collector,
    /// The last watcher of the collector's first group that was visited.
    visited: Option<WatcherKey>,
    /// The events that were combined for an earlier watcher of that group.
    combined: Option<EncodedEvents>,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Phase {
    #[default]
    Idle,
    /// Takes revisions up to this one at most.
    Collecting(Revision),
    Queueing,
    /// The revisions have no batches, so all watchers must catch up.
    Skipping,
}

impl Delivery {
    /// Returns whether live watchers have all events up to the revision of the hub.
    pub(super) fn is_idle(&self) -> bool {
        self.phase == Phase::Idle
    }
}

impl Hub {
    /// Delivers a published revision. This is [`Hub::on_batches`] with one revision.
    ///
    /// # Panics
    /// If the revision is not the one after the last.
    pub fn on_batch(&mut self, batch: &Arc<EventBatch>, history: &(impl History + ?Sized)) {
        self.on_batches(std::slice::from_ref(batch), history);
    }

    /// Delivers published revisions: several at once, if they were published faster than they were
    /// delivered. Each live watcher gets exactly its events, with a message for each revision, or
    /// is set aside if its stream's queue is full.
    ///
    /// `history` returns the previous rows of events, when they are first needed. It must be at the
    /// last of these revisions or later.
    ///
    /// # Panics
    /// If the revisions do not follow the last one without a gap, because events would be lost or
    /// repeated.
    pub fn on_batches(&mut self, batches: &[Arc<EventBatch>], history: &(impl History + ?Sized)) {
        for batch in batches {
            self.inbox.push(batch.clone(), &self.pace);
        }
        self.step(history);
    }

    /// Notes that revisions before `revision` may be missing in the history. Watchers that still
    /// need them are cancelled when they catch up. Those that are up to date, or that find these
    /// revisions in memory, are not affected.
    pub fn on_compaction(&mut self, revision: Revision) {
        self.compacted = self.compacted.max(revision);
    }

    /// Handles the installation of a snapshot, which replaces the store by a later state without
    /// the batches in between. Watchers that were up to date catch up from history. Those that wait
    /// for a later revision continue to wait.
    ///
    /// # Panics
    /// If `revision` is before the newest one that the hub has received.
    pub fn on_install(&mut self, revision: Revision, compacted: Revision) {
        self.on_compaction(compacted);
        if revision <= self.inbox.newest() {
            assert_eq!(
                revision,
                self.inbox.newest(),
                "revisions do not go backwards"
            );
            return;
        }
        self.inbox.skip_to(revision, &self.pace);
        if self.delivery.is_idle() {
            self.begin_delivery();
            self.visit_groups(&mut self.pace.budget());
        }
    }

    /// Begins a delivery or continues it, and returns whether it has ended.
    pub(super) fn deliver(
        &mut self,
        history: &(impl History + ?Sized),
        budget: &mut Budget,
    ) -> bool {
        if self.delivery.is_idle() {
            self.begin_delivery();
        }
        while let Phase::Collecting(last) = self.delivery.phase {
            let collector = &mut self.delivery.collector;
            if !collector.collect(&self.live, history, self.is_cold, budget) {
                return false;
            }
            if self.ring.last() < last
                && collector.bytes < self.limits.response_bytes_max.max(1)
                && let Some(batch) = self.inbox.pop(&self.pace)
            {
                budget.spend(VISIT);
                self.ring.push(batch.clone());
                collector.begin(batch, &self.pace);
            } else {
                self.delivery.phase = Phase::Queueing;
            }
        }
        self.visit_groups(budget)
    }

    fn begin_delivery(&mut self) {
        self.delivery.first = self.revision().next();
        self.delivery.phase = match self.inbox.take_gap() {
            Some(last) => {
                self.ring.restart(last);
                self.delivery.collector.order.extend(self.live.keys());
                Phase::Skipping
            }
            None => Phase::Collecting(self.inbox.newest()),
        };
    }

    /// Returns whether all watchers are visited, which ends the delivery.
    fn visit_groups(&mut self, budget: &mut Budget) -> bool {
        while let Some(group) = self.delivery.collector.order.front().copied() {
            let (behind, place) = match self.delivery.phase {
                Phase::Skipping => (self.skip_for_group(group, budget), Place::CatchingUp),
                _ => (self.queue_for_group(group, budget), Place::SetAside),
            };
            for key in behind {
                let watcher = &mut self.watchers[key];
                watcher.next = watcher.next.max(self.delivery.first);
                self.move_to(key, place);
            }
            if budget.is_spent() {
                return false;
            }
            self.delivery.collector.pop_group(budget);
            (self.delivery.visited, self.delivery.combined) = (None, None);
        }
        self.delivery.collector.clear();
        self.delivery.phase = Phase::Idle;
        true
    }

    /// Returns the next watchers of a group that miss revisions.
    fn skip_for_group(&mut self, group: GroupKey, budget: &mut Budget) -> Vec<WatcherKey> {
        let mut members = self.live.members(group, self.delivery.visited);
        let mut behind = Vec::new();
        while !budget.is_spent()
            && let Some(key) = members.next()
        {
            self.delivery.visited = Some(key);
            budget.spend(MOVE);
            if self.watchers[key].next <= self.ring.last() && !is_gap_ignored() {
                behind.push(key);
            }
        }
        behind
    }

    /// Queues the events of a group for its next watchers, and returns those whose queue was full.
    fn queue_for_group(&mut self, group: GroupKey, budget: &mut Budget) -> Vec<WatcherKey> {
        let Delivery {
            collector,
            visited,
            combined,
            ..
        } = &mut self.delivery;
        let (last, mut behind) = (self.ring.last(), Vec::new());
        let Some(news) = collector.news.get_mut(group) else {
            return behind;
        };
        let mut members = self.live.members(group, *visited);
        while !budget.is_spent()
            && let Some(key) = members.next()
        {
            *visited = Some(key);
            budget.spend(RESPONSE);
            let watcher = &mut self.watchers[key];
            let stream = &mut self.streams[watcher.stream];
            // A watcher that waits for a later revision may only need the last events.
            let item = match news.share(watcher.next, last) {
                None => continue,
                Some(_) if stream.is_full(&self.limits) => {
                    budget.spend(MOVE);
                    behind.push(key);
                    continue;
                }
                Some(Share::Deferred) => news.defer(watcher, last, &mut collector.batches),
                Some(Share::Encoded(events)) => {
                    combined.take_if(|known| known.count() != events.len());
                    let all = combined.get_or_insert_with(|| {
                        let all = EncodedEvents::apart(events);
                        budget.spend(all.bytes().len());
                        all
                    });
                    self.events_total += events.len() as u64;
                    Queued::Response(watcher.response(events[events.len() - 1].0, all.clone()))
                }
            };
            stream.push(watcher.stream, item, &mut self.ready);
        }
        behind
    }
}

/// Returns whether a simulation wants a bug: that live watchers miss the revisions that an
/// installed snapshot skips.
#[inline(always)]
fn is_gap_ignored() -> bool {
    #[cfg(feature = "mutants")]
    {
        ferrod_env::mutated(ferrod_env::Mutant::WatchGapAfterInstall)
    }
    #[cfg(not(feature = "mutants"))]
    {
        false
    }
}
