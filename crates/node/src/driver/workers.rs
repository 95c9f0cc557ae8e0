//! Runs jobs on the node thread or on a worker thread.
//!
//! Each job for another thread costs a wake-up. The only voter gains nothing by that for a write,
//! because it can do nothing until the write is durable. A member with peers must continue to
//! receive messages meanwhile.
//!
//! `writer.rs` has the jobs of the log, and `applier.rs` those of the state machine. Both are
//! behind locks without contention: the node thread takes one only while the worker thread has no
//! job, and then at most a small step of idle work holds it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ferrod_raftlog::LogReader;

use super::applier::{Applier, ApplyJob, ApplyLoop};
use super::writer::{LogWriter, WriteJob, WriteLoop};
use crate::events::{EventSender, NodeEvent};
use crate::queue::{QueueReceiver, QueueSender, queue};
use crate::{Fetch, Input, StateMachine};

/// The node thread's side: hands out jobs, and counts those that are not done yet.
pub(crate) struct Workers<S> {
    pub(super) writer: Arc<Mutex<LogWriter>>,
    pub(super) applier: Arc<Mutex<Applier<S>>>,
    pub(super) writes: QueueSender<WriteJob>,
    pub(super) applies: QueueSender<ApplyJob>,
    fetches: QueueSender<Fetch>,
    pub(super) writes_out: usize,
    writes_done: u64,
    pub(super) applies_out: usize,
}

/// The result of one step of a worker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StepResult {
    /// Something was done. There may be more.
    Done,
    /// There was nothing to do.
    Nothing,
    /// The member has stopped, and there will be no more jobs.
    Over,
}

impl<S: StateMachine> Workers<S> {
    /// Creates both sides. The loops report their results as events.
    pub(crate) fn new(
        writer: LogWriter,
        applier: Arc<Mutex<Applier<S>>>,
        events: &EventSender,
        bytes_max: u64,
    ) -> (Workers<S>, WriteLoop, ApplyLoop<S>, FetchLoop) {
        let reader = writer.reader();
        let writer = Arc::new(Mutex::new(writer));
        let (writes, write_jobs) = queue();
        let (applies, apply_jobs) = queue();
        let (fetches, fetch_jobs) = queue();
        let fetch_loop = FetchLoop {
            reader,
            jobs: fetch_jobs,
            events: events.clone(),
        };
        let write_loop = WriteLoop::new(writer.clone(), write_jobs, events.clone(), bytes_max);
        let apply_loop = ApplyLoop::new(applier.clone(), apply_jobs, events.clone());
        let workers = Workers {
            writer,
            applier,
            writes,
            applies,
            fetches,
            writes_out: 0,
            writes_done: 0,
            applies_out: 0,
        };
        (workers, write_loop, apply_loop, fetch_loop)
    }

    /// Whether a write is not done yet.
    pub(crate) fn is_writing(&self) -> bool {
        self.writes_out > 0
    }

    /// Reads entries from the disk for a member that lags. They arrive as an event.
    pub(crate) fn fetch(&self, fetch: Fetch) {
        // If the loop has ended, the member stops.
        let _ = self.fetches.send(fetch);
    }

    /// Number of writes that the write loop has got so far. It does them in this order.
    pub(crate) fn writes_begun(&self) -> u64 {
        self.writes_done + self.writes_out as u64
    }

    /// Number of those that are done.
    pub(crate) fn writes_done(&self) -> u64 {
        self.writes_done
    }

    /// Notes that the loops have done this many jobs.
    pub(crate) fn done(&mut self, writes: usize, applies: usize) {
        self.writes_out -= writes;
        self.writes_done += writes as u64;
        self.applies_out -= applies;
    }

    /// Whether all jobs are done.
    pub(crate) fn is_idle(&self) -> bool {
        self.writes_out == 0 && self.applies_out == 0
    }
}

/// Time after which the segment that was read last is dropped from memory.
const REST_AFTER: Duration = Duration::from_secs(1);

/// Reads entries for members that lag, on a thread of its own, so that no write has to wait for
/// them.
pub(crate) struct FetchLoop {
    reader: LogReader,
    jobs: QueueReceiver<Fetch>,
    events: EventSender,
}

impl FetchLoop {
    /// Takes steps until the member has stopped, and sleeps while there are no jobs.
    pub(crate) fn run(&mut self) {
        while self.step() != StepResult::Over {
            self.jobs.wait(REST_AFTER);
            if self.jobs.is_empty() {
                self.reader.forget_segment();
                self.jobs.sleep();
            }
        }
    }

    /// Reads the entries for one member.
    pub(crate) fn step(&mut self) -> StepResult {
        let Some(fetch) = self.jobs.try_recv() else {
            return without_job(&self.jobs);
        };
        let entries = self.reader.fetch(&fetch);
        let answer = Input::Fetched {
            low: fetch.low,
            entries,
        };
        after_job(self.events.send(NodeEvent::Input(answer)).is_ok())
    }

    pub(crate) fn has_work(&self) -> bool {
        !self.jobs.is_empty()
    }
}

/// The result of a step without a job.
pub(super) fn without_job<T>(jobs: &QueueReceiver<T>) -> StepResult {
    // The last sender may have sent a job before it was dropped.
    if jobs.is_abandoned() && jobs.is_empty() {
        StepResult::Over
    } else {
        StepResult::Nothing
    }
}

/// The result of a step with a job. `goes_on` is false if the job has failed or the node thread has
/// ended.
pub(super) fn after_job(goes_on: bool) -> StepResult {
    if goes_on {
        StepResult::Done
    } else {
        StepResult::Over
    }
}

/// Ignores a panic of another thread that held the lock. It has ended the process, or a test that
/// does not use the state any more.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
