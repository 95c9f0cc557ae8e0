//! Hashes of the latest compactions. Each covers the rows that remained after the compaction.
//!
//! Members compare these to check that they have the same data. If the newest compaction is at `N`
//! and the one before was at `P`, the hash covers all rows from `P` to `N`, and the rows before `P`
//! that a read at `N` sees. It does not depend on the progress of deletes, but it needs rows that
//! the compaction at `N` will delete. So it is computed from the first view with that compaction,
//! whose index is still complete, and the deletes wait meanwhile, within limits.
//!
//! Hashes are only computed while there is a [`CompactionHasher`], which should have a thread of
//! its own, because it reads all these rows. Compactions that happened before get no hash.

use std::sync::Arc;
use std::time::Duration;

use crate::hash_kv::Span;
use crate::pause::PauseId;
use crate::view::hashes::{HashTask, KEPT_MAX};
use crate::view::{SharedState, View, Views};
use crate::{Error, HashKv, Reader};

impl Views {
    /// Begins to compute hashes of compactions. There is one hasher at a time.
    pub fn compaction_hasher(&self) -> CompactionHasher {
        self.shared.want_hashes(true);
        CompactionHasher {
            shared: Arc::clone(&self.shared),
            reader: self.reader(),
        }
    }

    /// Returns the kept hashes, newest first. They are lost with a restart, and when a snapshot is
    /// installed.
    pub fn compaction_hashes(&self) -> Vec<HashKv> {
        let state = self.shared.hashes.state.lock();
        state.known.values().rev().copied().collect()
    }

    /// Returns the hash of the compaction at this revision, if it is kept.
    pub fn compaction_hash(&self, revision: i64) -> Option<HashKv> {
        self.shared
            .hashes
            .state
            .lock()
            .known
            .get(&revision)
            .copied()
    }
}

/// Computes the hashes of compactions.
#[derive(Debug)]
pub struct CompactionHasher {
    shared: Arc<SharedState>,
    reader: Reader,
}

impl CompactionHasher {
    /// Waits until there is a compaction to hash, the key space is dropped, or the timeout has
    /// passed.
    pub fn wait(&self, timeout: Duration) {
        let hashes = &self.shared.hashes;
        let mut state = hashes.state.lock();
        if state.waiting.is_none() && !state.closed {
            let _time_is_up = hashes.changed.wait_for(&mut state, timeout);
        }
    }

    /// Hashes the newest compaction.
    ///
    /// Returns `None` if there was no compaction since the last call, or if there can be no hash of
    /// it: too many deletes would have to wait, a snapshot was installed, or the key space was
    /// dropped.
    ///
    /// # Errors
    /// Errors of the backend.
    pub fn hash_newest(&mut self) -> Result<Option<HashKv>, Error> {
        let Some(task) = self.take() else {
            return Ok(None);
        };
        let hash = self.reader.hash_span(&task.view, task.span)?;
        Ok(hash.filter(|hash| self.keep(*hash, task.installs)))
    }

    /// Waits for this time. Meanwhile, deletes do not wait for hashes.
    pub fn pause(&mut self, time: Duration) {
        self.shared.want_hashes(false);
        let mut state = self.shared.hashes.state.lock();
        if !state.closed {
            let _time_is_up = self.shared.hashes.changed.wait_for(&mut state, time);
        }
        drop(state);
        self.shared.want_hashes(true);
    }

    /// Returns whether the key space was dropped, so that there will be no more hashes.
    pub fn is_closed(&self) -> bool {
        self.shared.hashes.is_closed()
    }

    fn take(&self) -> Option<Task> {
        let mut state = self.shared.hashes.state.lock();
        let HashTask { view, span, pause } = state.waiting.take()?;
        Some(Task {
            view,
            span,
            installs: state.installs,
            _hold: Hold {
                shared: Arc::clone(&self.shared),
                pause,
            },
        })
    }

    fn keep(&self, hash: HashKv, installs: u64) -> bool {
        let mut state = self.shared.hashes.state.lock();
        if state.installs != installs {
            return false;
        }
        state.known.insert(hash.hash_revision, hash);
        while state.known.len() > KEPT_MAX {
            state.known.pop_first();
        }
        true
    }
}

impl Drop for CompactionHasher {
    fn drop(&mut self) {
        self.shared.want_hashes(false);
    }
}

/// A compaction that is being hashed.
struct Task {
    view: Arc<View>,
    span: Span,
    installs: u64,
    _hold: Hold,
}

/// Makes deletes wait while it exists.
struct Hold {
    shared: Arc<SharedState>,
    pause: PauseId,
}

impl Drop for Hold {
    fn drop(&mut self) {
        self.shared.end_pause(self.pause);
    }
}
