//! One watcher.

use super::StreamId;
use crate::{Body, EncodedEvents, KeyRange, Response, Revision, WatchId, WatcherOptions};

slotmap::new_key_type! {
    /// Identifies a watcher within a hub.
    pub(super) struct WatcherKey;
}

/// The state of a watcher, which decides the index in which the hub finds it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    /// It is up to date, and in the live index.
    Live,
    /// It is some revisions behind, and in the index of watchers that catch up.
    CatchingUp,
    /// Its stream's queue is full, and it waits until there is room.
    SetAside,
    /// Its next revision is compacted, and the client was told. It waits until the client cancels
    /// it.
    Compacted,
    /// It is not created yet, or was removed.
    Nowhere,
}

/// One watcher.
#[derive(Debug)]
pub(super) struct HubWatcher {
    pub(super) stream: StreamId,
    pub(super) id: WatchId,
    pub(super) range: KeyRange,
    pub(super) options: WatcherOptions,
    /// The requested start; 0 means the revision after the current one.
    pub(super) start: Revision,
    /// All events before this revision were queued, and none from it on. For a live watcher this is
    /// only a lower limit, because its next revision is that of the hub.
    pub(super) next: Revision,
    pub(super) place: Place,
    /// Whether the next response comes late because the client was slow.
    pub(super) was_set_aside: bool,
    /// Whether events were queued since the last progress notification.
    pub(super) is_busy: bool,
}

impl HubWatcher {
    /// Returns whether it is behind other watchers.
    pub(super) fn is_slow(&self) -> bool {
        matches!(self.place, Place::CatchingUp | Place::SetAside)
    }

    /// Returns whether it has received all events up to `now`.
    pub(super) fn knows_all(&self, now: Revision) -> bool {
        self.place == Place::Live && self.start <= now && self.next <= now.next()
    }

    /// Returns a response with events for it.
    pub(super) fn response(
        &mut self,
        header_revision: Revision,
        events: EncodedEvents,
    ) -> Response {
        self.is_busy = true;
        Response {
            watch_id: self.id,
            header_revision,
            body: Body::Events {
                events,
                may_fragment: self.options.fragment,
            },
        }
    }
}
