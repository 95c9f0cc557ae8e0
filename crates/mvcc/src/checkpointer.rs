//! Decides when checkpoints of the index are written, and of which kind.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::backend::SideFiles;
use crate::checkpoint::{self, Chain, Link};
use crate::view::{SharedState, View, Views};

/// A new base replaces the deltas when they have this fraction of its size, or this number. A start
/// reads a record of a delta several times more slowly.
const DELTA_SHARE: u64 = 8;
const DELTAS_MAX: usize = 256;

/// How much may be written between two checkpoints. A start reads that from the rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CheckpointSpacing {
    /// Bytes of rows.
    pub bytes: u64,
    /// Main revisions.
    pub revisions: i64,
}

impl Default for CheckpointSpacing {
    fn default() -> Self {
        Self {
            bytes: 64 << 20,
            revisions: 500_000,
        }
    }
}

/// Writes checkpoints of the index. It has no thread of its own: call [`Checkpointer::step`] about
/// once a second.
#[derive(Debug)]
pub struct Checkpointer {
    shared: Arc<SharedState>,
    spacing: CheckpointSpacing,
    /// The next checkpoint, which waits until its rows are durable.
    planned: Option<Plan>,
    /// Whether the files must not be continued, because the start has not used them.
    needs_base: bool,
    /// The bytes written and the latest compaction, at the last checkpoint.
    last: (u64, i64),
}

#[derive(Debug)]
struct Plan {
    files: Arc<dyn SideFiles>,
    view: Arc<View>,
    link: Link,
    written_bytes: u64,
}

impl Views {
    /// Returns a writer of checkpoints. There must be only one.
    pub fn checkpointer(&self, spacing: CheckpointSpacing) -> Checkpointer {
        Checkpointer {
            shared: Arc::clone(&self.shared),
            spacing,
            planned: None,
            needs_base: !self.shared.has_resumed,
            last: (0, -1),
        }
    }
}

impl Checkpointer {
    /// Plans a checkpoint if one is due, or writes the planned one. Returns whether it has written.
    /// A store that is smaller than the spacing gets none.
    ///
    /// # Errors
    /// If a file cannot be written. That does no harm to the store, and later steps try again.
    pub fn step(&mut self) -> io::Result<bool> {
        self.advance(true)
    }

    /// Like [`Checkpointer::step`], but plans only deltas, whose cost follows the changes and not
    /// the size of the store.
    ///
    /// # Errors
    /// Those of [`Checkpointer::step`].
    pub fn step_without_base(&mut self) -> io::Result<bool> {
        self.advance(false)
    }

    fn advance(&mut self, wants_base: bool) -> io::Result<bool> {
        let flushed = self.shared.flushed_view.load(Ordering::Acquire);
        if self.planned.is_none() {
            self.planned = self.plan(wants_base)?;
        }
        let Some(plan) = self
            .planned
            .take_if(|plan| plan.view.view_number <= flushed)
        else {
            if self.planned.is_some() {
                self.shared.request_flush();
            }
            return Ok(false);
        };
        let files = &*plan.files;
        checkpoint::write(files, plan.link, &plan.view.index, plan.view.compacted)?;
        if plan.link.after == 0 {
            for (name, _) in files.list()? {
                if Link::parse(&name).is_some_and(|link| link != plan.link) {
                    files.remove(&name)?;
                }
            }
        }
        self.needs_base = false;
        self.last = (plan.written_bytes, plan.view.compacted);
        Ok(true)
    }

    fn plan(&self, wants_base: bool) -> io::Result<Option<Plan>> {
        let shared = &self.shared;
        // No snapshot is installed in between, so the files belong to the view.
        let no_install = shared.gate.lock();
        let Some(files) = shared.backend.side_files() else {
            return Ok(None);
        };
        let view = shared.current.load_full();
        let finished = shared.compaction_finished.load(Ordering::Acquire);
        let written_bytes = shared.written_bytes.load(Ordering::Relaxed);
        drop(no_install);
        let found = Chain::find(&*files)?;
        let totals = view.index.totals();
        let is_large = totals.bytes >= self.spacing.bytes
            || totals.live.cast_signed() >= self.spacing.revisions;
        // A compaction beyond the chain has dropped records that a delta would need.
        let usable = |chain: &Chain| !self.needs_base && chain.revision() >= view.compacted;
        // Until then the index lacks records whose rows are still there.
        let allows_base = wants_base && finished >= view.compacted;
        let after = match found.filter(usable) {
            None if is_large && allows_base => 0,
            None => return Ok(None),
            Some(chain) => {
                let revisions = view.revision - chain.revision();
                // The next compaction usually ends before the revision at which this one came.
                let is_due = written_bytes - self.last.0 >= self.spacing.bytes
                    || revisions >= self.spacing.revisions
                    || view.compacted != self.last.1;
                if !is_due || revisions <= 0 {
                    return Ok(None);
                }
                let is_long = chain.delta_bytes > chain.base_bytes / DELTA_SHARE
                    || chain.deltas().len() >= DELTAS_MAX;
                if is_long && allows_base {
                    0
                } else {
                    chain.revision()
                }
            }
        };
        let last = view.revision;
        Ok(Some(Plan {
            files,
            view,
            link: Link { after, last },
            written_bytes,
        }))
    }
}
