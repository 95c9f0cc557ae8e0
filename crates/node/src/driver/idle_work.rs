//! Work that must not delay requests: freeing segments of the log, looking for space on a full
//! disk, and the writes of an idle log.

use std::time::Duration;

use super::Driver;
use super::writer::WriteJob;
use crate::{Error, Input, LogIndex, StateMachine, Transport};

/// The idle work that waits.
#[derive(Debug, Default)]
pub(super) struct IdleWork {
    /// There was a write, after which the idle time has not begun yet.
    wrote: bool,
    /// When the idle log is synced; `None` during writes, and if it has been synced already.
    pub(super) at: Option<Duration>,
    /// The state machine has made the effects up to this index durable, so segments may be freed.
    flushed: Option<LogIndex>,
    /// Whether to check if a full disk has space again.
    pub(super) probe: bool,
}

impl IdleWork {
    /// The effects of all entries up to this index are durable.
    pub(super) fn release(&mut self, flushed: LogIndex) {
        self.flushed = self.flushed.max(Some(flushed));
    }

    /// A write begins, so the log is not idle.
    pub(super) fn postpone(&mut self) {
        (self.wrote, self.at) = (true, None);
    }
}

impl<S: StateMachine, T: Transport> Driver<S, T> {
    pub(super) fn run_idle_work(
        &mut self,
        now: Duration,
        more: &dyn Fn() -> bool,
    ) -> Result<(), Error> {
        let here = self.works_here();
        if let Some(index) = self.idle_work.flushed.take() {
            let wanted = self.core.wanted_from().unwrap_or(index);
            // The limit may stand for "all entries".
            let lags_little = index.0
                < wanted
                    .0
                    .saturating_add(self.limits.snapshot_catchup_entries);
            let job = WriteJob::Release {
                flushed: index,
                wanted,
                wanted_bytes_max: if lags_little || self.core.is_sending_snapshot() {
                    self.limits.snapshot_catchup_bytes_max
                } else {
                    self.limits.lagging_bytes_max
                },
            };
            let answer = self.workers.write(job, here)?;
            self.inputs.extend(answer);
        }
        if std::mem::take(&mut self.idle_work.probe) {
            let answer = self.workers.write(WriteJob::Probe, here)?;
            self.inputs.extend(answer);
        }
        if self.idle_work.at.take_if(|at| *at <= now).is_some() {
            // In the other order, the marker would have to cover the commit index, too, which needs
            // another sync.
            self.sync_idle()?;
            self.write_commit(now, more)?;
        }
        Ok(())
    }

    /// The idle time begins when the last write has ended. Otherwise, a slow write would be
    /// followed by the idle sync at once, and the next request would have to wait for it.
    pub(super) fn start_idle_timer(&mut self, now: Duration) {
        if !self.workers.is_writing() && std::mem::take(&mut self.idle_work.wrote) {
            self.idle_work.at = Some(now + self.timing.idle_after);
        }
    }

    /// Makes sure that later damage to the end of the log can be recognised.
    pub(super) fn sync_idle(&mut self) -> Result<(), Error> {
        self.workers.write(WriteJob::Idle, self.works_here())?;
        Ok(())
    }

    /// Writes the commit index, if it has moved without another reason for a write.
    pub(super) fn write_commit(
        &mut self,
        now: Duration,
        more: &dyn Fn() -> bool,
    ) -> Result<(), Error> {
        self.core.handle(Input::Idle, &mut self.actions);
        self.run_actions(now, more)?;
        // No idle sync is needed for it, because no acknowledgement relies on it.
        self.idle_work.wrote = false;
        Ok(())
    }
}
