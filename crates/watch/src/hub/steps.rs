//! For an owner whose thread has other work: a hub of which each call is short.

use super::Hub;
use crate::pace::Pace;
use crate::{History, Revision};

#[doc(hidden)]
impl Hub {
    /// Bounds the work of each call. What is left needs [`Hub::step`] and [`Hub::next_encoding`].
    #[must_use]
    pub fn with_pace(self, pace: Pace) -> Hub {
        Hub { pace, ..self }
    }

    /// While the history is cold, all events that need a row of it are deferred.
    pub fn set_cold(&mut self, is_cold: bool) {
        self.is_cold = is_cold;
    }

    /// Returns the last revision that was passed in, even if its delivery has not begun.
    pub fn newest(&self) -> Revision {
        self.inbox.newest()
    }

    /// Returns whether [`Hub::step`] has something to do.
    pub fn is_busy(&self) -> bool {
        self.has_news() || !self.chores.is_empty() || self.catch_up.replay.is_some()
    }

    /// Continues what earlier calls have left. Past events, new events and chores each have a
    /// budget, so none starves another.
    pub fn step(&mut self, history: &(impl History + ?Sized)) {
        self.continue_replay(history);
        if self
            .catch_up
            .replay
            .as_ref()
            .is_some_and(|replay| replay.last == self.revision())
        {
            // If the revision moved on before each window is delivered, no watcher would become live.
            return;
        }
        let (mut for_news, mut for_chores) = (self.pace.budget(), self.pace.budget());
        loop {
            if self.delivery.is_idle() {
                self.continue_chores(&mut for_chores);
            }
            if !self.has_news() || for_news.is_spent() || !self.deliver(history, &mut for_news) {
                return;
            }
        }
    }

    /// Drops the hub, on another thread if it has held much.
    pub fn dispose(self) {
        const FEW: usize = 1024;
        if self.is_busy() || self.watchers.capacity() > FEW || self.ring.bytes() > self.pace.step {
            (self.pace.dispose)(Box::new(self));
        }
    }

    fn has_news(&self) -> bool {
        !self.delivery.is_idle() || !self.inbox.is_empty()
    }
}
