//! Work for a whole stream, which may have any number of watchers.

use super::{Hub, StreamId, WatcherKey};
use crate::pace::{Budget, MOVE, RESPONSE};
use crate::{Body, KeyRange, Revision, WatchId};
use std::borrow::Cow;

/// Work for a stream that may have to wait, or take several steps.
#[derive(Debug, Clone, Copy)]
pub(super) enum Chore {
    /// Waits for the delivery of this revision, of which the client may have been told.
    Progress(Revision),
    /// Regular notifications for the watchers from this id on.
    Tick(WatchId),
    Close,
}

impl Hub {
    /// Closes a stream with all of its watchers, and drops its queued responses. It is no error if
    /// it was closed before.
    pub fn close(&mut self, stream: StreamId) {
        self.begin_chore(stream, Chore::Close);
    }

    /// Responds to a client's request for progress with one message for the whole stream. There is
    /// no response if the stream has no watchers, if one of them is not up to date or waits for a
    /// future revision, or if the queue is full. The client must then ask again.
    pub fn request_progress(&mut self, stream: StreamId) {
        self.begin_chore(stream, Chore::Progress(self.newest()));
    }

    /// Sends regular progress notifications: to each watcher of the stream that has requested them,
    /// had no events since the last call, and is up to date.
    pub fn progress_tick(&mut self, stream: StreamId) {
        self.begin_chore(stream, Chore::Tick(WatchId(i64::MIN)));
    }

    /// Cancels the watchers of a stream for whose range `refuse` returns a reason. There are no
    /// more events after the responses.
    pub fn revoke(
        &mut self,
        stream: StreamId,
        refuse: impl Fn(&KeyRange) -> Option<Cow<'static, str>>,
    ) {
        let mut next = Some(WatchId(i64::MIN));
        while let Some(first) = next {
            next = self.revoke_from(stream, first, &refuse);
        }
    }

    /// One step of [`Hub::revoke`]. Returns the id with which to continue.
    #[doc(hidden)]
    pub fn revoke_from(
        &mut self,
        stream: StreamId,
        first: WatchId,
        refuse: impl Fn(&KeyRange) -> Option<Cow<'static, str>>,
    ) -> Option<WatchId> {
        self.visit_watchers(stream, first, &mut self.pace.budget(), |hub, id, key| {
            if let Some(reason) = refuse(&hub.watchers[key].range) {
                hub.remove(key);
                // This drops the queued events, which the client may not read for a long time.
                hub.answer(stream, id, Body::Revoked(reason));
            }
        })
    }

    fn begin_chore(&mut self, id: StreamId, chore: Chore) {
        let Some(stream) = self.streams.get_mut(id) else {
            return;
        };
        let is_unfinished = match chore {
            Chore::Progress(_) => &mut stream.awaits_progress,
            Chore::Tick(_) => &mut stream.is_ticking,
            Chore::Close => &mut stream.is_closing,
        };
        if std::mem::replace(is_unfinished, true) {
            return;
        }
        // During a delivery, no revision is the progress of all watchers.
        if self.delivery.is_idle() {
            self.do_chore(id, chore, &mut self.pace.budget());
        } else {
            self.chores.push_back((id, chore));
        }
    }

    /// Call this only between two deliveries.
    pub(super) fn continue_chores(&mut self, budget: &mut Budget) {
        // A chore that must wait goes to the end of the queue.
        for _ in 0..self.chores.len() {
            if budget.is_spent() {
                return;
            }
            let Some((id, chore)) = self.chores.pop_front() else {
                return;
            };
            if let Some(stream) = self.streams.get_mut(id) {
                // Its next requests may have waited.
                stream.announce(id, &mut self.ready);
                self.do_chore(id, chore, budget);
            }
            budget.spend(RESPONSE);
        }
    }

    fn do_chore(&mut self, stream: StreamId, chore: Chore, budget: &mut Budget) {
        let rest = match chore {
            Chore::Progress(awaited) if self.revision() < awaited => Some(chore),
            Chore::Progress(_) => {
                self.streams[stream].awaits_progress = false;
                if self.streams[stream].knows_all(self.revision()) {
                    self.offer_progress(stream, WatchId::NONE);
                }
                None
            }
            Chore::Tick(first) => {
                let next = self.visit_watchers(stream, first, budget, Hub::tick);
                self.streams[stream].is_ticking = next.is_some();
                next.map(Chore::Tick)
            }
            Chore::Close => {
                let remove = |hub: &mut Hub, _, key| hub.remove(key);
                let next = self.visit_watchers(stream, WatchId(i64::MIN), budget, remove);
                if next.is_none()
                    && let Some(closed) = self.streams.remove(stream)
                    && closed.queue.is_slow_to_free()
                {
                    (self.pace.dispose)(Box::new(closed));
                }
                next.map(|_| Chore::Close)
            }
        };
        self.chores.extend(rest.map(|rest| (stream, rest)));
    }

    fn tick(&mut self, id: WatchId, key: WatcherKey) {
        let watcher = &mut self.watchers[key];
        let (stream, was_busy) = (watcher.stream, std::mem::take(&mut watcher.is_busy));
        if watcher.options.progress_notify && !was_busy && watcher.knows_all(self.ring.last()) {
            self.offer_progress(stream, id);
        }
    }

    fn offer_progress(&mut self, stream: StreamId, id: WatchId) {
        if !self.streams[stream].is_full(&self.limits) {
            self.answer(stream, id, Body::Progress);
        }
    }

    /// Visits watchers in the order of their ids, and returns the first that the budget leaves out.
    fn visit_watchers(
        &mut self,
        stream: StreamId,
        mut first: WatchId,
        budget: &mut Budget,
        mut visit: impl FnMut(&mut Hub, WatchId, WatcherKey),
    ) -> Option<WatchId> {
        loop {
            let (&id, &key) = self.streams.get(stream)?.watchers.range(first..).next()?;
            if budget.is_spent() {
                return Some(id);
            }
            budget.spend(MOVE);
            visit(self, id, key);
            first = WatchId(id.0.checked_add(1)?);
        }
    }
}
