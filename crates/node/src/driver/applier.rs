//! Applies committed entries: the jobs for the state machine, the thread that does them, and how
//! each of them is done.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use super::workers::{StepResult, Workers, after_job, lock, without_job};
use crate::events::{EventSender, NodeEvent};
use crate::machine::Monitor;
use crate::queue::QueueReceiver;
use crate::status::SharedStatus;
use crate::{
    AppliedChange, CommittedChange, Entry, Error, Input, LogIndex, SnapshotMeta, SoftState,
    StateMachine,
};

/// A job for the state machine.
pub(crate) enum ApplyJob {
    /// Committed entries, at least one.
    Entries(Vec<Entry>),
    Check(CommittedChange),
    Change(AppliedChange),
    Install(SnapshotMeta),
    Role(SoftState),
}

impl<S: StateMachine> Workers<S> {
    /// Does the job on this thread if `here` is true and the apply thread is idle. Returns the
    /// input for the core, if there is one. Otherwise it arrives as an event.
    pub(crate) fn apply(&mut self, job: ApplyJob, here: bool) -> Result<Option<Input>, Error> {
        if here && self.applies_out == 0 {
            return lock(&self.applier).run(job);
        }
        self.applies_out += 1;
        // If the loop has ended, it has reported the reason as an event.
        let _ = self.applies.send(job);
        Ok(None)
    }
}

/// Does the jobs of the state machine on a thread of its own.
pub(crate) struct ApplyLoop<S> {
    applier: Arc<Mutex<Applier<S>>>,
    jobs: QueueReceiver<ApplyJob>,
    events: EventSender,
}

/// How long to wait for a job before looking for idle work again.
const IDLE_PERIOD: Duration = Duration::from_millis(100);

impl<S: StateMachine> ApplyLoop<S> {
    pub(super) fn new(
        applier: Arc<Mutex<Applier<S>>>,
        jobs: QueueReceiver<ApplyJob>,
        events: EventSender,
    ) -> ApplyLoop<S> {
        ApplyLoop {
            applier,
            jobs,
            events,
        }
    }

    /// Takes steps until the member has stopped. Idle work is only done if no new job arrives for a
    /// moment.
    pub(crate) fn run(&mut self) {
        let mut has_more = false;
        loop {
            match self.work() {
                StepResult::Done => {}
                StepResult::Nothing => {
                    if !has_more {
                        self.jobs.wait(IDLE_PERIOD);
                    }
                    if self.jobs.is_empty() {
                        has_more = self.idle();
                    }
                }
                StepResult::Over => return,
            }
        }
    }

    pub(crate) fn has_work(&self) -> bool {
        !self.jobs.is_empty()
    }

    /// Does one job, or a small step of idle work if there is none.
    pub(crate) fn step(&mut self) -> StepResult {
        match self.work() {
            StepResult::Nothing if self.idle() => StepResult::Done,
            work => work,
        }
    }

    fn idle(&mut self) -> bool {
        lock(&self.applier).idle()
    }

    fn work(&mut self) -> StepResult {
        let Some(job) = self.jobs.try_recv() else {
            return without_job(&self.jobs);
        };
        let result = lock(&self.applier).run(job);
        let is_ok = result.is_ok();
        let sent = self.events.send_or_step(NodeEvent::done(0, 1, result));
        after_job(sent.is_ok() && is_ok)
    }
}

/// Maximum number of entries that are applied in one step. Clients get their responses after the
/// last of them, and each step wakes every thread with waiting clients once.
const STEP_ENTRIES: usize = 256;

/// Owner of the state machine. Does one job at a time.
pub(crate) struct Applier<S> {
    machine: S,
    status: Arc<SharedStatus>,
}

impl<S: StateMachine> Applier<S> {
    pub(crate) fn new(machine: S, status: Arc<SharedStatus>) -> Applier<S> {
        Applier { machine, status }
    }

    pub(crate) fn monitor(&self) -> Option<Arc<dyn Monitor>> {
        self.machine.monitor()
    }

    /// Does a small step of idle work. Returns whether there is more.
    pub(crate) fn idle(&mut self) -> bool {
        self.machine.idle()
    }

    /// Does one job, and returns the input for the core, if there is one.
    pub(crate) fn run(&mut self, job: ApplyJob) -> Result<Option<Input>, Error> {
        match job {
            ApplyJob::Entries(entries) => {
                fail::fail_point!("raftBeforeApply");
                let last = self.apply(entries)?;
                fail::fail_point!("raftAfterApply");
                Ok(Some(Input::Applied(last)))
            }
            ApplyJob::Check(change) => {
                let accepted = self.machine.check_change(&change);
                Ok(Some(Input::ChangeChecked {
                    index: change.index,
                    accepted,
                }))
            }
            ApplyJob::Change(change) => {
                let index = change.committed.index;
                assert_eq!(
                    index,
                    self.status.applied().next(),
                    "a change is applied in its place"
                );
                fail::fail_point!("beforeApplyOneConfChange");
                self.machine
                    .apply_change(change)
                    .map_err(Error::StateMachine)?;
                fail::fail_point!("afterApplyOneConfChange");
                self.status.set_applied(index);
                Ok(Some(Input::Applied(index)))
            }
            ApplyJob::Install(snapshot) => {
                assert!(
                    snapshot.index > self.status.applied(),
                    "a snapshot takes nothing back"
                );
                let installed = self.machine.install(&snapshot);
                installed.map_err(Error::StateMachine)?;
                self.status.set_applied(snapshot.index);
                Ok(Some(Input::Applied(snapshot.index)))
            }
            ApplyJob::Role(state) => {
                fail::fail_point!("raftBeforeRoleChange");
                self.machine.role_changed(state);
                Ok(None)
            }
        }
    }

    /// Applies entries in steps, so that the applied index in the status keeps moving. Returns the
    /// last index.
    fn apply(&mut self, entries: Vec<Entry>) -> Result<LogIndex, Error> {
        if entries.len() <= STEP_ENTRIES {
            return self.apply_step(entries);
        }
        let (mut entries, mut last) = (entries.into_iter(), LogIndex::ZERO);
        while !entries.as_slice().is_empty() {
            last = self.apply_step(entries.by_ref().take(STEP_ENTRIES).collect())?;
        }
        Ok(last)
    }

    fn apply_step(&mut self, entries: Vec<Entry>) -> Result<LogIndex, Error> {
        let last = entries.last().expect("a job has entries").index;
        let expected = self.status.applied().0 + 1..=last.0;
        assert!(
            entries.iter().map(|entry| entry.index.0).eq(expected),
            "entries are applied once each, without gaps"
        );
        self.machine.apply(entries).map_err(Error::StateMachine)?;
        self.status.set_applied(last);
        Ok(last)
    }

    pub(crate) fn into_machine(self) -> S {
        self.machine
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{BoxError, EntryKind, Term};

    /// Compares the applied index in the status with the entries, because calls are refused while
    /// too many wait to be applied.
    struct Witness(Arc<SharedStatus>);

    impl StateMachine for Witness {
        fn apply(&mut self, entries: Vec<Entry>) -> Result<(), BoxError> {
            assert_eq!(self.0.applied().next(), entries[0].index);
            assert!(entries.len() <= STEP_ENTRIES);
            Ok(())
        }
        fn check_change(&mut self, _: &CommittedChange) -> bool {
            false
        }
        fn apply_change(&mut self, _: AppliedChange) -> Result<(), BoxError> {
            Ok(())
        }
        fn install(&mut self, _: &SnapshotMeta) -> Result<(), BoxError> {
            Ok(())
        }
        fn role_changed(&mut self, _: SoftState) {}
    }

    /// covers: U-01
    #[test]
    fn progress_within_a_long_job_is_seen() {
        let status = Arc::new(SharedStatus::default());
        let mut applier = Applier::new(Witness(status.clone()), status);
        let entry = |index| Entry {
            index: LogIndex(index),
            term: Term(1),
            kind: EntryKind::Normal,
            payload: Vec::new().into(),
        };
        let answer = applier.run(ApplyJob::Entries((1..=18_000).map(entry).collect()));
        assert!(matches!(answer, Ok(Some(Input::Applied(LogIndex(18_000))))));
    }
}
