//! One stream: the ids of its watchers, and the queue to its client.

use super::WatcherKey;
use super::queue::{Queued, ResponseQueue};
use crate::{HubLimits, Revision, WatchId};
use std::collections::{BTreeMap, BTreeSet};

slotmap::new_key_type! {
    /// Identifies a stream within its hub. Never reused.
    pub struct StreamId;
}

/// One stream.
#[derive(Debug, Default)]
pub(super) struct Stream {
    pub(super) watchers: BTreeMap<WatchId, WatcherKey>,
    /// Watchers whose next events did not fit into the queue, by their next revisions.
    pub(super) set_aside: BTreeSet<(Revision, WatcherKey)>,
    /// Watchers whose start was in the future when they were created, by that start.
    pub(super) future_starts: BTreeSet<(Revision, WatcherKey)>,
    /// Numbers of watchers in these states.
    pub(super) live: usize,
    pub(super) catching_up: usize,
    /// The next id to try for a new watcher. It never decreases.
    next_id: i64,
    pub(super) queue: ResponseQueue,
    /// Whether the hub knows that the first events of the queue must be encoded.
    pub(super) awaits_encoding: bool,
    /// Whether a chore of this kind is unfinished.
    pub(super) awaits_progress: bool,
    pub(super) is_ticking: bool,
    pub(super) is_closing: bool,
    /// Whether the owner knows that there are responses to poll, or will find the stream in the
    /// list of ready streams.
    is_announced: bool,
    /// Whether the stream is in that list.
    is_listed: bool,
}

impl Stream {
    /// Returns the id for a new watcher: `wanted` if it is free, or the next free one if `wanted`
    /// is 0.
    pub(super) fn number(&mut self, wanted: i64) -> Option<WatchId> {
        if wanted != 0 {
            return (!self.watchers.contains_key(&WatchId(wanted))).then_some(WatchId(wanted));
        }
        let taken = self
            .watchers
            .range(WatchId(self.next_id)..)
            .zip(self.next_id..);
        self.next_id += 1 + taken.take_while(|((id, _), next)| id.0 == *next).count() as i64;
        Some(WatchId(self.next_id - 1))
    }

    /// Queues a response, and adds the stream to `ready` if its owner must be told.
    pub(super) fn push(&mut self, id: StreamId, item: Queued, ready: &mut Vec<StreamId>) {
        self.queue.push(item);
        self.announce(id, ready);
    }

    /// Makes sure that the owner polls the stream.
    pub(super) fn announce(&mut self, id: StreamId, ready: &mut Vec<StreamId>) {
        let was_announced = std::mem::replace(&mut self.is_announced, true);
        if !was_announced && !std::mem::replace(&mut self.is_listed, true) {
            ready.push(id);
        }
    }

    /// Notes that the owner has taken the list of ready streams.
    pub(super) fn unlist(&mut self) {
        self.is_listed = false;
    }

    /// Notes that the owner has found nothing to poll.
    pub(super) fn rest(&mut self) {
        self.is_announced = false;
    }

    /// Returns whether there are watchers, and all have received all events up to `now`.
    pub(super) fn knows_all(&self, now: Revision) -> bool {
        let have_started = self
            .future_starts
            .last()
            .is_none_or(|(start, _)| *start <= now);
        self.live > 0 && self.live == self.watchers.len() && have_started
    }

    /// Returns whether events must wait. An empty queue is never full.
    pub(super) fn is_full(&self, limits: &HubLimits) -> bool {
        self.queue.len() >= self.responses_max(limits)
            || self.queue.bytes() >= limits.queue_bytes_max.max(1)
    }

    /// Returns whether watchers were set aside and the queue is at most half full. They continue
    /// only then, so that they are not set aside again after each single response.
    pub(super) fn has_room_again(&self, limits: &HubLimits) -> bool {
        !self.set_aside.is_empty()
            && self.queue.len() <= self.responses_max(limits) / 2
            && self.queue.bytes() <= limits.queue_bytes_max / 2
    }

    fn responses_max(&self, limits: &HubLimits) -> usize {
        limits
            .queue_responses_max
            .max(2 * self.watchers.len())
            .max(1)
    }
}
