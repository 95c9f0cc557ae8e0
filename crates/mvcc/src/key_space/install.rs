//! Installs a snapshot received from the leader.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::compactor::Compactor;
use super::load::{self, Attachment};
use super::{KeySpace, Lazy, SmallRows};
use crate::backend::ReadTxn;
use crate::flush_channel::ToFlusher;
use crate::index::Index;
use crate::meta::Marks;
use crate::overlay::OverlayQueue;
use crate::row::RowArena;
use crate::{Error, View};

/// The state in a received snapshot.
struct Incoming {
    marks: Marks,
    index: Index,
    revision: i64,
    compacted: i64,
}

impl KeySpace {
    /// Replaces the whole key space by the received snapshot with this index, and publishes it.
    /// Rows that were not flushed are dropped.
    ///
    /// `visit` is called with attached keys, as in [`KeySpace::open`], and then `small` with the
    /// whole snapshot, before it is in use. Readers can continue with older views, because the
    /// snapshot contains their rows, unless these were compacted. For a moment both indexes are in
    /// memory, and the flusher waits.
    ///
    /// # Errors
    /// [`Error::Backend`] if there is no such snapshot or if it is not newer than the current
    /// state; [`Error::Corrupt`], and errors of `small`. The member must stop then, because a
    /// restart may find either state.
    pub fn install(
        &mut self,
        applied_index: u64,
        visit: &mut dyn FnMut(Attachment<'_>),
        small: &mut dyn FnMut(&dyn ReadTxn) -> Result<(), Error>,
    ) -> Result<Arc<View>, Error> {
        let shared = Arc::clone(&self.channel.shared);
        // The flusher must not write rows of the old state into the new one.
        let _no_commit = shared.gate.lock();
        shared.pauses.revoke_all();
        let mut incoming = None;
        shared.backend.install(applied_index, &mut |read_txn| {
            let state = self.load_snapshot(applied_index, read_txn, visit)?;
            small(read_txn)?;
            // This is done last, because from here on a reader that needs rows which the snapshot
            // lacks waits until the new view is published.
            shared.deleting.fetch_max(state.compacted, Ordering::SeqCst);
            incoming = Some(state);
            Ok(())
        })?;
        let incoming = incoming.expect("an install that succeeds has looked at the state");
        Ok(self.replace_state(incoming))
    }

    fn load_snapshot(
        &self,
        applied_index: u64,
        read_txn: &dyn ReadTxn,
        visit: &mut dyn FnMut(Attachment<'_>),
    ) -> Result<Incoming, Error> {
        let marks = Marks::read(read_txn)?;
        let loaded = load::load(read_txn, None, load::room_beside(&self.index))?;
        loaded
            .index
            .attached(|key, lease| visit(Attachment { key, lease }));
        let compacted = marks.scheduled.max(marks.finished);
        let revision = loaded.newest.max(compacted).max(1);
        let is_ahead = marks.applied.index == applied_index
            && applied_index > self.applied.index
            && marks.applied.term >= self.applied.term
            && revision >= self.revision
            && compacted >= self.compacted;
        if !is_ahead {
            return Err(Error::backend(
                "install state",
                "it is not a later state of this key space",
            ));
        }
        Ok(Incoming {
            marks,
            index: loaded.index,
            revision,
            compacted,
        })
    }

    fn replace_state(&mut self, incoming: Incoming) -> Arc<View> {
        let Incoming {
            marks,
            index,
            revision,
            compacted,
        } = incoming;
        // These are reports of flushes of the old state.
        while self.channel.from_flusher.try_recv().is_ok() {}
        self.index = index;
        self.overlay = OverlayQueue::new(revision + 1);
        self.arena = RowArena::default();
        (self.revision, self.compacted, self.flushed) = (revision, compacted, revision);
        self.applied = marks.applied;
        self.view_number += 1;
        self.small = SmallRows::default();
        self.compactor = Compactor::resume(marks);
        self.read_txn = Lazy::default();
        self.channel.flush_asked = false;
        let shared = &self.channel.shared;
        shared.unflushed_bytes.store(0, Ordering::Relaxed);
        shared.deletes_pending.store(0, Ordering::Relaxed);
        let finished = &shared.compaction_finished;
        finished.store(marks.finished, Ordering::Release);
        let flushed_index = &shared.flushed_index;
        flushed_index.store(marks.applied.index, Ordering::Release);
        shared
            .flushed_view
            .store(self.view_number, Ordering::Release);
        shared.forget_hashes();
        // Makes readers begin new read transactions, because theirs belong to the old state.
        shared.commits.fetch_add(1, Ordering::Release);
        self.send(ToFlusher::Installed {
            revision,
            view_number: self.view_number,
        });
        let view = Arc::new(self.view());
        self.channel.shared.current.store(view.clone());
        view
    }
}
