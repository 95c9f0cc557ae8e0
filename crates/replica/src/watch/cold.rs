//! Feeds a hub while the database is cold, without a read on the thread of its runtime.
//!
//! Events whose previous rows a watcher needs are held back until another thread has read these, and
//! all later events wait behind them. Requests are answered meanwhile.

use std::sync::Arc;

use ferrod_env::background::wait_for_disk;
use ferrod_watch::{EventBatch, History as _, Hub, PreviousRows, Revision};

use super::store_history::StoreHistory;
use super::{StreamState, WatchStreams};

/// Revisions whose previous rows are read together.
const STEP_REVISIONS: usize = 256;

/// Events that the hub does not have yet, in order.
#[derive(Default)]
pub(super) struct HeldEvents {
    batches: Vec<Arc<EventBatch>>,
    bytes: usize,
}

impl HeldEvents {
    pub(super) fn is_empty(&self) -> bool {
        self.batches.is_empty()
    }

    pub(super) fn last(&self) -> Option<Revision> {
        self.batches.last().map(|batch| batch.revision())
    }

    /// If more than `bytes_max` waits, it is dropped, and the watchers catch up from the history.
    pub(super) fn add(&mut self, batches: &[Arc<EventBatch>], hub: &mut Hub, bytes_max: usize) {
        self.batches.extend_from_slice(batches);
        self.bytes += batches.iter().map(|batch| batch.bytes()).sum::<usize>();
        if let Some(last) = self.last().filter(|_| self.bytes > bytes_max) {
            hub.on_install(last, Revision(0));
            *self = HeldEvents::default();
        }
    }

    /// Delivers the events up to this revision.
    pub(super) fn deliver(&mut self, last: Revision, hub: &mut Hub, history: &StoreHistory) {
        let count = self
            .batches
            .partition_point(|batch| batch.revision() <= last);
        hub.on_batches(&self.batches[..count], history);
        self.bytes -= self
            .batches
            .drain(..count)
            .map(|batch| batch.bytes())
            .sum::<usize>();
    }
}

impl WatchStreams {
    /// Like [`WatchStreams::catch_up`], but another thread waits for the disk if the database is
    /// cold.
    pub async fn catch_up_without_blocking(&self) -> bool {
        let has_held = !self.state.lock().held.is_empty();
        if !has_held && !self.views.is_cold() {
            return self.catch_up();
        }
        self.deliver_held().await;
        self.catch_up_from_disk().await;
        let mut state = self.state.lock();
        self.wake(&mut state);
        !state.held.is_empty() || state.hub.as_ref().is_some_and(Hub::is_behind)
    }

    async fn deliver_held(&self) -> Option<()> {
        let (rows, last) = self.with_hub(|hub, held, _| {
            let step = held.batches.chunks(STEP_REVISIONS).next()?;
            Some((hub.previous_rows(step), step.last()?.revision()))
        })??;
        self.read_previous(rows).await;
        self.with_hub(|hub, held, history| held.deliver(last, hub, history))?;
        self.wake_ready();
        Some(())
    }

    async fn catch_up_from_disk(&self) -> Option<()> {
        let rows = self.with_hub(|hub, _, _| hub.previous_rows_to_catch_up())?;
        self.read_previous(rows).await;
        let read = self.with_hub(|hub, _, history| hub.next_history_read(history))??;
        let history = StoreHistory::new(self.views.reader());
        let window = wait_for_disk(move || history.read(read)).await?;
        if let Ok(window) = &window {
            let rows = self.with_hub(|hub, _, _| hub.previous_rows(&window.batches))?;
            self.read_previous(rows).await;
        }
        self.with_hub(|hub, _, history| hub.on_history(read, window, history))
    }

    async fn read_previous(&self, rows: PreviousRows) {
        if !rows.is_empty() {
            let history = StoreHistory::new(self.views.reader());
            wait_for_disk(move || rows.read(&history)).await;
        }
    }

    fn with_hub<T>(
        &self,
        work: impl FnOnce(&mut Hub, &mut HeldEvents, &StoreHistory) -> T,
    ) -> Option<T> {
        let StreamState {
            hub, held, history, ..
        } = &mut *self.state.lock();
        Some(work(hub.as_mut()?, held, history))
    }
}
