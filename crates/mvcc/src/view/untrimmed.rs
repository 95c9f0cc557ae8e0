//! Keeps the records that a compaction is about to drop, if the checkpoints do not have them yet.
//!
//! Otherwise no delta could continue the checkpoints, and a start would have to read all rows until
//! the whole index is written again.

use std::sync::Arc;

use parking_lot::Mutex;

use super::View;
use crate::hash_kv::Span;

/// The state that the owner and the checkpointer share.
#[derive(Debug, Default)]
pub(crate) struct Untrimmed(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// The main revision up to which there are checkpoints; `None` if none are to be continued.
    covered: Option<i64>,
    /// The first view with a compaction beyond that, and the compaction before it.
    kept: Option<(Arc<View>, i64)>,
}

impl Untrimmed {
    /// Takes the first view that has a compaction, if it is needed. Its index is not trimmed yet.
    pub(crate) fn offer(&self, view: &Arc<View>, span: Span) {
        let mut state = self.0.lock();
        let passes = |covered| (span.previous..span.revision).contains(&covered);
        if state.covered.is_some_and(passes) {
            state.kept = Some((Arc::clone(view), span.previous));
        }
    }

    /// Says where the checkpoints end. Returns the kept view if the next delta needs it, and
    /// otherwise lets go of it.
    pub(crate) fn cover(&self, covered: Option<i64>) -> Option<Arc<View>> {
        let mut state = self.0.lock();
        state.covered = covered;
        let useless = state.kept.take_if(|(view, previous)| {
            !covered.is_some_and(|covered| (*previous..view.compacted).contains(&covered))
        });
        let needed = state.kept.as_ref().map(|(view, _)| Arc::clone(view));
        // To free a view can take long, and the owner must not wait for that.
        drop(state);
        drop(useless);
        needed
    }
}
