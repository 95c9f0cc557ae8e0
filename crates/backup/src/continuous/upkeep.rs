//! Carries out the [`Agenda`] beside the log, and reports what comes of it.

use std::sync::Arc;
use std::task::Poll;
use std::time::{Duration, SystemTime};

use ferrod_archive::File;
use ferrod_proto::backup::FullBackup;
use ferrod_proto::etcdserverpb::AlarmType;

use super::agenda::{Agenda, Demand, Health, Task};
use super::check::{self, Check, Checked, Finding};
use super::job::Job;
use super::records::timestamp;
use super::report::{Failure, Step};
use super::succession::Progress;
use super::{Shared, full};

/// A directory is checked at least this often, because its requests are free.
const DIRECTORY_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// How a task has ended.
enum Outcome {
    /// With the last ticket that the file answers.
    Written(File, u64),
    /// With the time at which the check began.
    Checked(Checked, SystemTime),
    Done,
    Found(Finding),
    Failed(Failure),
}

pub(super) struct Upkeep {
    shared: Arc<Shared>,
    agenda: Agenda,
    running: Option<(Task, Job<Outcome>)>,
    checked: Checked,
    last_log: Option<File>,
    /// A full backup that has not been read back yet, and the last ticket that it answers.
    unread: Option<(File, u64)>,
}

impl Upkeep {
    pub(super) fn new(shared: Arc<Shared>) -> Upkeep {
        let mut interval = shared.settings.check_interval;
        if shared.is_directory() {
            interval = interval.min(DIRECTORY_CHECK_INTERVAL);
        }
        Upkeep {
            shared,
            agenda: Agenda::new(interval),
            running: None,
            checked: Checked::default(),
            last_log: None,
            unread: None,
        }
    }

    fn now(&self) -> Duration {
        self.shared.engine.clock.now()
    }

    pub(super) fn health(&self) -> Health {
        self.agenda.health()
    }

    /// Whether another cluster has appeared, which readers may take for the successor of this one.
    pub(super) fn must_object(&self) -> bool {
        self.checked.line.review.must_object
    }

    /// Forgets the window, because the turn or the generation is over.
    pub(super) fn reset(&mut self) {
        self.abandon_task();
        self.agenda.doubt();
        (self.checked, self.last_log, self.unread) = (Checked::default(), None, None);
    }

    /// A full backup still runs to its end, because it is right for its generation.
    fn abandon_task(&self) {
        if let Some((_, job)) = &self.running {
            job.abandon();
        }
    }

    pub(super) fn on_log_written(&mut self, file: File) {
        self.last_log = Some(file);
    }

    /// No task starts while the log fails. A running one has its own retries.
    pub(super) fn on_log_failed(&self, failure: &Failure) {
        if self.running.is_none() {
            self.shared.requests.fail(failure.text());
        }
    }

    pub(super) fn on_log_recovered(&mut self) {
        self.agenda.end_pauses();
    }

    pub(super) fn on_defect(&mut self, text: &str, progress: &Progress) {
        self.abandon_task();
        self.agenda.damaged();
        self.shared.report.defect(text);
        self.shared
            .report
            .outcome(Step::Check, Some(Failure::damaged(text)));
        // Requests wait for the repair, unless the generation was new already.
        let is_first =
            |(file, _): (File, u64)| progress.full.is_some_and(|(oldest, _)| oldest == file.end);
        if self.unread.take().is_some_and(is_first) {
            self.shared.requests.fail(text);
        }
    }

    pub(super) fn is_repair_due(&self, progress: &Progress) -> bool {
        self.agenda.is_repair_due(self.now(), self.demand(progress))
    }

    pub(super) fn on_repair(&mut self) {
        self.agenda.repaired(self.now());
        self.reset();
    }

    /// Starts the task that is due.
    pub(super) fn start(&mut self, progress: Progress) {
        if self.running.is_some() {
            return;
        }
        if self.is_corrupt() {
            self.shared
                .requests
                .fail("the cluster has a CORRUPT alarm, so its data may be wrong");
        }
        // With a clock that is behind, the last one written need not sort as the newest.
        let written = self.unread.map(|(file, _)| file);
        let base = written.or(progress.full.map(|(_, newest)| newest));
        if let Some(task) = self.agenda.next(self.now(), base, self.demand(&progress)) {
            self.running = Some((task, self.job(task, progress)));
        }
    }

    fn is_corrupt(&self) -> bool {
        let cluster = self.shared.engine.cluster.load();
        cluster.alarms.is_raised(AlarmType::Corrupt)
    }

    fn demand(&self, progress: &Progress) -> Demand {
        let Shared {
            engine,
            log,
            settings,
            requests,
            ..
        } = &*self.shared;
        let is_outdated = |(_, newest): (_, File)| {
            // A time in the future must not put off all backups.
            let age = timestamp(engine.clock.wall()).duration_since(newest.end.time);
            age.unsigned_abs() >= settings.interval
                && log.span().1 > newest.end.index
                && !self.is_corrupt()
        };
        // Without a version of the cluster, an export could not say which etcd can read it.
        if progress.end.is_none() || engine.cluster.load().version.is_none() {
            Demand::None
        } else if requests.is_waiting() {
            Demand::Requested
        } else if progress.full.is_none_or(is_outdated) {
            Demand::Due
        } else {
            Demand::None
        }
    }

    fn job(&self, task: Task, progress: Progress) -> Job<Outcome> {
        let (shared, before, last_log) = (self.shared.clone(), self.checked.clone(), self.last_log);
        Job::start(move |is_wanted| match task {
            Task::Full => {
                let ticket = shared.requests.begin();
                full::write(&shared, progress.generation)
                    .map_or_else(Outcome::Failed, |file| Outcome::Written(file, ticket))
            }
            Task::Check => {
                let (shared, began) = (&*shared, shared.engine.clock.wall());
                let check = Check {
                    shared,
                    progress,
                    last_log,
                    before,
                };
                check
                    .run()
                    .map_or_else(Outcome::Found, |checked| Outcome::Checked(checked, began))
            }
            Task::Read(file) => {
                let read = check::read(&shared.archive, file, |bytes| {
                    shared.requests.set_read(bytes);
                    is_wanted()
                });
                read.map_or_else(|error| Outcome::Found(error.into()), |()| Outcome::Done)
            }
            Task::Tidy => full::tidy(&shared, progress.generation)
                .map_or_else(Outcome::Failed, |()| Outcome::Done),
        })
    }

    /// If a task has ended, returns the progress after it.
    pub(super) fn follow(&mut self, progress: Option<Progress>) -> Option<Progress> {
        let Poll::Ready(outcome) = self.running.as_ref()?.1.poll() else {
            return None;
        };
        let (task, job) = self.running.take()?;
        let mut progress = progress.filter(|_| !self.shared.archive.is_canceled())?;
        let no_thread = || Outcome::Failed(Failure::local("a thread could not be started"));
        match outcome.unwrap_or_else(no_thread) {
            Outcome::Written(file, ticket) if file.generation == progress.generation => {
                progress.full = Some((progress.full.map_or(file.end, |(oldest, _)| oldest), file));
                self.unread = Some((file, ticket));
                self.on_done(task);
            }
            Outcome::Written(..) => return None,
            _ if !job.is_wanted() => return None,
            Outcome::Checked(checked, began) => {
                let ends = checked.full.first().zip(checked.full.last());
                progress.full = ends.map(|(oldest, newest)| (oldest.end, *newest));
                self.on_checked(checked, began);
            }
            Outcome::Done => self.on_done(task),
            Outcome::Found(Finding::Defect(text)) => self.on_defect(&text, &progress),
            Outcome::Found(Finding::Unlisted(file)) => {
                self.agenda.doubt();
                self.on_failed(task, Failure::unlisted(file));
            }
            Outcome::Found(Finding::Unknown(error)) => self.on_failed(task, error.into()),
            Outcome::Failed(failure) => self.on_failed(task, failure),
        }
        Some(progress)
    }

    fn on_checked(&mut self, checked: Checked, began: SystemTime) {
        // The rest of the window is whole, so there is nothing to repair.
        let is_lost =
            |file: &&File| file.end.index >= checked.line.kept_from && !checked.full.contains(file);
        if let Some(lost) = self.checked.full.iter().find(is_lost) {
            self.shared.report.defect(&check::missing(*lost));
        }
        self.shared.report.other_lines(&checked.line.review.others);
        let unconfirmed = &self.shared.engine.metrics.archive.unconfirmed_lines;
        unconfirmed.set(checked.line.review.unconfirmed as i64);
        self.checked = checked;
        self.shared.report.checked(began);
        self.on_done(Task::Check);
    }

    fn on_done(&mut self, task: Task) {
        self.agenda.done(task, self.now());
        self.shared.report.outcome(step(task), None);
        if let Some((file, ticket)) = self.unread.take_if(|(file, _)| task == Task::Read(*file)) {
            let backup = FullBackup {
                url: self.shared.settings.url.clone(),
                generation: file.generation.number,
                revision: file.end.revision,
                bytes: file.bytes,
            };
            self.shared.requests.complete(ticket, backup);
        }
    }

    fn on_failed(&mut self, task: Task, failure: Failure) {
        self.agenda.failed(task, self.now());
        if task != Task::Tidy {
            self.shared.requests.fail(failure.text());
        }
        self.shared.report.outcome(step(task), Some(failure));
    }

    /// Waits for the running task.
    pub(super) fn finish(&mut self) {
        if let Some((_, job)) = self.running.take() {
            job.join();
        }
    }
}

fn step(task: Task) -> Step {
    match task {
        Task::Full => Step::Full,
        Task::Check => Step::Check,
        Task::Read(_) => Step::Read,
        Task::Tidy => Step::Removal,
    }
}
