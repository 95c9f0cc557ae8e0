//! The hashes of the latest compactions, and those that are still to be computed.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::{Condvar, Mutex};

use super::{SharedState, View};
use crate::hash_kv::{HashKv, Span};
use crate::pause::PauseId;

/// Number of hashes to keep, those of the highest revisions. etcd keeps as many.
pub(crate) const KEPT_MAX: usize = 10;

/// Maximum number of superseded rows whose deletion may wait for a hash.
pub(crate) const HELD_ROWS_MAX: usize = 500_000;

/// The state that the owner, the hasher and the readers share.
#[derive(Debug, Default)]
pub(crate) struct CompactionHashes {
    pub(crate) state: Mutex<State>,
    pub(crate) changed: Condvar,
}

impl CompactionHashes {
    /// Returns whether the key space was dropped.
    pub(crate) fn is_closed(&self) -> bool {
        self.state.lock().closed
    }
}

#[derive(Debug, Default)]
pub(crate) struct State {
    /// Whether a hasher exists.
    pub(crate) wanted: bool,
    /// Whether the key space was dropped.
    pub(crate) closed: bool,
    /// Number of installed snapshots, because earlier hashes are not valid for the new state.
    pub(crate) installs: u64,
    pub(crate) waiting: Option<HashTask>,
    pub(crate) known: BTreeMap<i64, HashKv>,
}

/// A compaction that is to be hashed.
#[derive(Debug)]
pub(crate) struct HashTask {
    pub(crate) view: Arc<View>,
    pub(crate) span: Span,
    pub(crate) pause: PauseId,
}

impl SharedState {
    /// Announces the first view that has a compaction. Called before the row that records the
    /// compaction can be durable, so none of the rows that it supersedes is being deleted.
    pub(crate) fn announce_compaction(&self, view: &Arc<View>, span: Span) {
        let mut state = self.hashes.state.lock();
        if !state.wanted {
            return;
        }
        let limit = self.deletes_pending() + HELD_ROWS_MAX;
        let pause = self.pauses.begin(limit);
        let waiting = HashTask {
            view: Arc::clone(view),
            span,
            pause,
        };
        if let Some(overtaken) = state.waiting.replace(waiting) {
            self.end_pause(overtaken.pause);
        }
        self.hashes.changed.notify_all();
    }

    /// Forgets all hashes, because a snapshot has replaced the state that they were computed from.
    pub(crate) fn forget_hashes(&self) {
        let mut state = self.hashes.state.lock();
        state.installs += 1;
        state.known.clear();
        if let Some(waiting) = state.waiting.take() {
            self.end_pause(waiting.pause);
        }
    }

    /// Ends all waiting of the hasher, now and later.
    pub(crate) fn close_hashes(&self) {
        self.hashes.state.lock().closed = true;
        self.hashes.changed.notify_all();
    }

    pub(crate) fn want_hashes(&self, wanted: bool) {
        let mut state = self.hashes.state.lock();
        state.wanted = wanted;
        if !wanted && let Some(waiting) = state.waiting.take() {
            self.end_pause(waiting.pause);
        }
    }
}
