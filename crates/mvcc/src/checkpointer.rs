//! Decides when checkpoints of the index are written, and of which kind.

mod walk;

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
    link: Link,
    /// The view that must be durable first.
    view_number: u64,
    /// That view, if it is the last one with all records of the checkpoint. No other is held,
    /// because that costs [memory](walk).
    untrimmed: Option<Arc<View>>,
    /// The latest compaction in that view.
    compacted: i64,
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
        let written = self.plan_and_write(wants_base);
        if written.is_err() {
            // No view may be kept while the caller waits to try again.
            self.shared.untrimmed.cover(None);
        }
        written
    }

    fn plan_and_write(&mut self, wants_base: bool) -> io::Result<bool> {
        let flushed = self.shared.flushed_view.load(Ordering::Acquire);
        self.planned
            .take_if(|plan| !plan.is_in(&self.shared.current.load()));
        if self.planned.is_none() {
            self.planned = self.plan(wants_base)?;
        }
        let current = self.shared.current.load_full();
        let is_ready = |plan: &mut Plan| plan.view_number <= flushed && plan.is_in(&current);
        let Some(mut plan) = self.planned.take_if(is_ready) else {
            if self.planned.is_some() {
                self.shared.request_flush();
            }
            return Ok(false);
        };
        let mut view = plan.untrimmed.take().unwrap_or(current);
        let (files, link) = (&*plan.files, plan.link);
        let written = checkpoint::write(files, link, plan.compacted, |visit| {
            walk::walk(&self.shared, &mut view, link, plan.compacted_max(), visit)
        });
        match written {
            // A compaction has passed it, or the files were replaced. The next plan starts from there.
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
            written => written?,
        }
        drop(view);
        self.shared.untrimmed.cover(Some(link.last));
        if link.after == 0 {
            for (name, _) in files.list()? {
                if Link::parse(&name).is_some_and(|other| other != link) {
                    files.remove(&name)?;
                }
            }
        }
        self.needs_base = false;
        self.last = (plan.written_bytes, plan.compacted);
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
        let found = Chain::find(&*files)?.filter(|_| !self.needs_base);
        let plan = |after, view: &View, untrimmed| Plan {
            files: Arc::clone(&files),
            link: Link {
                after,
                last: view.revision,
            },
            view_number: view.view_number,
            untrimmed,
            compacted: view.compacted,
            written_bytes,
        };
        let untrimmed = shared.untrimmed.cover(found.as_ref().map(Chain::revision));
        if let (Some(chain), Some(kept)) = (&found, untrimmed)
            && kept.revision >= view.compacted
            && chain.deltas().len() < DELTAS_MAX
        {
            return Ok(Some(plan(chain.revision(), &kept, Some(Arc::clone(&kept)))));
        }
        // Until then the index lacks records whose rows are still there.
        let allows_base = wants_base && finished >= view.compacted;
        // A compaction beyond the chain has dropped records that a delta would need.
        let Some(chain) = found.filter(|chain| chain.revision() >= view.compacted) else {
            let totals = view.index.totals();
            let is_large = totals.bytes >= self.spacing.bytes
                || totals.live.cast_signed() >= self.spacing.revisions;
            let base = (is_large && allows_base).then(|| plan(0, &view, None));
            let covered = base.as_ref().map(|base| base.link.last);
            shared.untrimmed.cover(covered);
            return Ok(base);
        };
        let is_long = chain.delta_bytes > chain.base_bytes / DELTA_SHARE
            || chain.deltas().len() >= DELTAS_MAX;
        if is_long && allows_base {
            return Ok(Some(plan(0, &view, None)));
        }
        let revisions = view.revision - chain.revision();
        // The next compaction usually ends before the revision at which this one came.
        let is_due = written_bytes - self.last.0 >= self.spacing.bytes
            || revisions >= self.spacing.revisions
            || view.compacted != self.last.1;
        Ok((is_due && revisions > 0).then(|| plan(chain.revision(), &view, None)))
    }
}

impl Drop for Checkpointer {
    fn drop(&mut self) {
        self.shared.untrimmed.cover(None);
    }
}

impl Plan {
    /// Returns the latest compaction that drops no record of this checkpoint.
    fn compacted_max(&self) -> i64 {
        match self.link.after {
            0 => self.compacted,
            after => after,
        }
    }

    /// Returns whether its records are still there, if `current` is the current view.
    fn is_in(&self, current: &View) -> bool {
        self.untrimmed.is_some() || current.compacted <= self.compacted_max()
    }
}
