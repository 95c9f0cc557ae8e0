//! Writes to the log on disk: the jobs, the thread that does them, and how each of them is done.

use std::sync::{Arc, Mutex};

use ferrod_env::Clock;
use ferrod_raftlog::LogReader;

use super::workers::{StepResult, Workers, after_job, lock, without_job};
use crate::events::{EventSender, NodeEvent};
use crate::queue::QueueReceiver;
use crate::status::SharedStatus;
use crate::{DurableLog, Error, Input, LogBatch, LogIndex, Observer, StateMachine};

/// A job for the log.
pub(crate) enum WriteJob {
    /// Writes batches, and syncs them if one of them needs that.
    Batches(Vec<LogBatch>),
    /// The log is idle: makes sure that later damage to its last batch can be recognised.
    Idle,
    /// Frees segments, because the state machine is durable up to an index. Members that lag may
    /// still need earlier entries.
    Release {
        flushed: LogIndex,
        wanted: LogIndex,
        wanted_bytes_max: u64,
    },
    /// Checks whether a full disk has space again.
    Probe,
}

impl<S: StateMachine> Workers<S> {
    /// Does the job on this thread if `here` is true and the write thread is idle. Returns the
    /// input for the core, if there is one. Otherwise it arrives as an event.
    pub(crate) fn write(&mut self, job: WriteJob, here: bool) -> Result<Option<Input>, Error> {
        if here && self.writes_out == 0 {
            return lock(&self.writer).run(job);
        }
        self.writes_out += 1;
        // If the loop has ended, it has reported the reason as an event.
        let _ = self.writes.send(job);
        Ok(None)
    }
}

/// Does the jobs of the log on a thread of its own.
pub(crate) struct WriteLoop {
    writer: Arc<Mutex<LogWriter>>,
    jobs: QueueReceiver<WriteJob>,
    events: EventSender,
    bytes_max: u64,
    next: Option<WriteJob>,
}

impl WriteLoop {
    pub(super) fn new(
        writer: Arc<Mutex<LogWriter>>,
        jobs: QueueReceiver<WriteJob>,
        events: EventSender,
        bytes_max: u64,
    ) -> WriteLoop {
        WriteLoop {
            writer,
            jobs,
            events,
            bytes_max,
            next: None,
        }
    }

    /// Takes steps until the member has stopped, and sleeps while there are no jobs.
    pub(crate) fn run(&mut self) {
        while self.step() != StepResult::Over {
            if self.next.is_none() {
                self.jobs.sleep();
            }
        }
    }

    pub(crate) fn has_work(&self) -> bool {
        self.next.is_some() || !self.jobs.is_empty()
    }

    /// Writes all batches that are queued, as one.
    pub(crate) fn step(&mut self) -> StepResult {
        let next = self.next.take().or_else(|| self.jobs.try_recv());
        let Some(mut job) = next else {
            return without_job(&self.jobs);
        };
        let mut jobs = 1;
        if let WriteJob::Batches(batches) = &mut job {
            jobs += self.join(batches);
        }
        let result = lock(&self.writer).run(job);
        let is_ok = result.is_ok();
        let sent = self.events.send_or_step(NodeEvent::done(jobs, 0, result));
        after_job(sent.is_ok() && is_ok)
    }

    /// Adds queued batches up to the limit. Returns the number of their jobs.
    fn join(&mut self, batches: &mut Vec<LogBatch>) -> usize {
        let mut bytes: u64 = batches.iter().map(LogBatch::payload_bytes).sum();
        let mut jobs = 0;
        while bytes < self.bytes_max {
            match self.jobs.try_recv() {
                Some(WriteJob::Batches(more)) => {
                    bytes += more.iter().map(LogBatch::payload_bytes).sum::<u64>();
                    batches.extend(more);
                    jobs += 1;
                }
                Some(other) => {
                    self.next = Some(other);
                    break;
                }
                None => break,
            }
        }
        jobs
    }
}

/// Owner of the log on disk. Does one job at a time.
pub(crate) struct LogWriter {
    log: DurableLog,
    clock: Arc<dyn Clock>,
    observer: Arc<dyn Observer>,
    status: Arc<SharedStatus>,
    /// Batches not written yet. Between jobs, those for which the disk had no space. The log is
    /// undamaged, so they are tried again, in their order.
    stuck: Vec<LogBatch>,
}

/// Limit of the payload of stuck batches that are tried at once. All of them together might never
/// fit.
const TRY_BYTES: u64 = 4 << 20;

impl LogWriter {
    pub(crate) fn new(
        log: DurableLog,
        clock: Arc<dyn Clock>,
        observer: Arc<dyn Observer>,
        status: Arc<SharedStatus>,
    ) -> LogWriter {
        LogWriter {
            log,
            clock,
            observer,
            status,
            stuck: Vec::new(),
        }
    }

    /// Reads the log while it is written.
    pub(crate) fn reader(&self) -> LogReader {
        self.log.reader()
    }

    /// Does one job, and returns the input for the core, if there is one. After an error, no other
    /// job may follow.
    pub(crate) fn run(&mut self, job: WriteJob) -> Result<Option<Input>, Error> {
        self.status.set_writing(Some(self.clock.now()));
        let answer = match job {
            WriteJob::Batches(batches) => self.write(batches)?,
            WriteJob::Probe => {
                self.log.retry_space();
                self.write(Vec::new())?
            }
            WriteJob::Idle => {
                self.log.sync_idle()?;
                None
            }
            WriteJob::Release {
                flushed,
                wanted,
                wanted_bytes_max,
            } => {
                fail::fail_point!("raftBeforeWALRelease");
                let gone = self.log.release(flushed, wanted, wanted_bytes_max)?;
                fail::fail_point!("raftAfterWALRelease");
                gone.map(Input::Released)
            }
        };
        self.status.set_blocked(!self.stuck.is_empty());
        self.status
            .set_full(self.log.is_full() || !self.stuck.is_empty());
        self.status.set_writing(None);
        Ok(answer)
    }

    fn write(&mut self, batches: Vec<LogBatch>) -> Result<Option<Input>, Error> {
        if self.stuck.is_empty() {
            self.stuck = batches;
            return self.try_first(self.stuck.len());
        }
        self.stuck.extend(batches);
        let mut answer = None;
        while !self.stuck.is_empty() && !self.log.is_full() {
            let (count, before) = (self.fitting(), self.stuck.len());
            answer = self.try_first(count)?.or(answer);
            if self.stuck.len() == before {
                break;
            }
        }
        Ok(answer)
    }

    /// Number of the first batches that are tried at once, at least one.
    fn fitting(&self) -> usize {
        let mut bytes = 0;
        let fits = |batch: &&LogBatch| {
            bytes += batch.payload_bytes();
            bytes <= TRY_BYTES
        };
        self.stuck.iter().take_while(fits).count().max(1)
    }

    /// Writes the first of the waiting batches, unless the disk has no space for them.
    fn try_first(&mut self, count: usize) -> Result<Option<Input>, Error> {
        if count == 0 {
            return Ok(None);
        }
        fail::fail_point!("raftBeforeSave");
        let start = self.clock.now();
        let (clock, observer) = (&self.clock, &self.observer);
        let appended = || observer.appended(clock.now().saturating_sub(start));
        match self.log.write_with(&self.stuck[..count], appended) {
            Err(error) if error.is_no_space() => return Ok(None),
            Err(error) => return Err(error.into()),
            Ok(stats) => self
                .observer
                .written(self.clock.now().saturating_sub(start), stats),
        }
        fail::fail_point!("raftAfterSave");
        let written = self.stuck.drain(..count);
        let last = written.rev().find(|batch| batch.sync);
        Ok(last.map(|batch| Input::Persisted(batch.number)))
    }
}
