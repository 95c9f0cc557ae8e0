//! What decides which events a watcher gets, and in which form.

use crate::{EventKind, KeyRange, WatcherOptions};

/// The range of a watcher, and those of its options that concern events.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct EventFilter {
    pub(crate) range: KeyRange,
    no_put: bool,
    no_delete: bool,
    pub(crate) prev_kv: bool,
}

impl EventFilter {
    pub(crate) fn new(range: &KeyRange, options: &WatcherOptions) -> EventFilter {
        EventFilter {
            range: range.clone(),
            no_put: options.no_put,
            no_delete: options.no_delete,
            prev_kv: options.prev_kv,
        }
    }

    pub(crate) fn wants(&self, kind: EventKind) -> bool {
        match kind {
            EventKind::Create | EventKind::Update => !self.no_put,
            EventKind::Delete => !self.no_delete,
        }
    }
}
