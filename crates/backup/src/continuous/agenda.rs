//! Decides what the member that ships does besides the log, and whether it may call its window
//! restorable. There is no I/O here.
//!
//! A full backup is written, checked with its log, and read back. Only then are older files removed.

use std::time::Duration;

use ferrod_archive::File;

use super::pause::Pause;

const FULL_PAUSE_MAX: Duration = Duration::from_secs(60);
/// Each try lists the bucket, and a right to delete may be missing for good.
const TIDY_PAUSE_MAX: Duration = Duration::from_secs(10 * 60);
/// Each try may download much.
const READ_PAUSE_MAX: Duration = Duration::from_secs(60 * 60);
/// A bucket that damages all files gets no more than four full backups a day.
const REPAIR_PAUSE_MAX: Duration = Duration::from_secs(6 * 60 * 60);
/// A little more than a day, so that a daily full backup is read only once.
const READ_INTERVAL: Duration = Duration::from_secs(25 * 60 * 60);

/// Work that may take long. One task runs at a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Task {
    Full,
    Check,
    /// Reads this full backup to its end.
    Read(File),
    Tidy,
}

/// What is known about the files of the current window.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum Health {
    #[default]
    Unchecked,
    Sound,
    /// Only a new generation ends this.
    Damaged,
}

/// Why a full backup is wanted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Demand {
    None,
    Due,
    /// Somebody waits for it, so no pause applies.
    Requested,
}

#[derive(Debug, Default)]
pub(super) struct Agenda {
    check_interval: Duration,
    health: Health,
    check_at: Duration,
    /// The last full backup that was read to its end, and when. It outlasts the turn.
    read: Option<(File, Duration)>,
    needs_tidying: bool,
    retries: Retries,
    repair_pause: Pause,
}

#[derive(Debug, Default)]
struct Retries {
    full: Pause,
    check: Pause,
    read: Pause,
    tidy: Pause,
}

impl Agenda {
    pub(super) fn new(check_interval: Duration) -> Agenda {
        Agenda {
            check_interval,
            ..Agenda::default()
        }
    }

    pub(super) fn health(&self) -> Health {
        self.health
    }

    /// The task to start, given the newest full backup.
    pub(super) fn next(&self, now: Duration, base: Option<File>, demand: Demand) -> Option<Task> {
        let retries = &self.retries;
        let is_read = |base| {
            self.read
                .is_some_and(|(file, at)| file == base && now < at + READ_INTERVAL)
        };
        let upkeep = match (self.health, base) {
            (Health::Damaged, _) => return None,
            (_, Some(_)) if now >= self.check_at && retries.check.is_over(now) => Some(Task::Check),
            (Health::Sound, Some(base)) if !is_read(base) => {
                retries.read.is_over(now).then_some(Task::Read(base))
            }
            (Health::Sound, Some(_)) if self.needs_tidying => {
                retries.tidy.is_over(now).then_some(Task::Tidy)
            }
            _ => None,
        };
        upkeep.or(match demand {
            Demand::None => None,
            Demand::Due => retries.full.is_over(now).then_some(Task::Full),
            Demand::Requested => Some(Task::Full),
        })
    }

    pub(super) fn done(&mut self, task: Task, now: Duration) {
        match task {
            Task::Full => {
                (self.check_at, self.needs_tidying) = (now, true);
                self.end_pauses();
            }
            Task::Check => {
                assert_ne!(self.health, Health::Damaged, "a defect ends all checks");
                (self.health, self.check_at) = (Health::Sound, now + self.check_interval);
            }
            Task::Read(file) => self.read = Some((file, now)),
            Task::Tidy => self.needs_tidying = false,
        }
    }

    pub(super) fn failed(&mut self, task: Task, now: Duration) {
        let retries = &mut self.retries;
        match task {
            Task::Full => retries.full.begin(now, FULL_PAUSE_MAX),
            Task::Check => retries.check.begin(now, self.check_interval),
            Task::Read(_) => retries.read.begin(now, READ_PAUSE_MAX),
            Task::Tidy => retries.tidy.begin(now, TIDY_PAUSE_MAX),
        }
    }

    /// The bucket works again.
    pub(super) fn end_pauses(&mut self) {
        self.retries = Retries::default();
    }

    /// Earlier checks no longer count.
    pub(super) fn doubt(&mut self) {
        (self.health, self.check_at) = (Health::Unchecked, Duration::ZERO);
    }

    pub(super) fn damaged(&mut self) {
        (self.health, self.read) = (Health::Damaged, None);
    }

    pub(super) fn is_repair_due(&self, now: Duration, demand: Demand) -> bool {
        self.health == Health::Damaged
            && (demand == Demand::Requested || self.repair_pause.is_over(now))
    }

    /// A new generation has begun in place of the damaged one.
    pub(super) fn repaired(&mut self, now: Duration) {
        self.repair_pause.begin(now, REPAIR_PAUSE_MAX);
        self.doubt();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::continuous::chain::tests::full;

    const DAY: u64 = 24 * 60 * 60;

    /// The tasks of some seconds, for a cluster that is idle after its first full backup.
    fn tasks(seconds: u64, end: impl Fn(&mut Agenda, Task, Duration)) -> Vec<Task> {
        let mut agenda = Agenda::new(Duration::from_secs(60));
        let (mut base, mut tasks) = (None, Vec::new());
        for now in (1..=seconds).map(Duration::from_secs) {
            if agenda.is_repair_due(now, Demand::None) {
                agenda.repaired(now);
                base = None;
            }
            let demand = base.map_or(Demand::Due, |_| Demand::None);
            if let Some(task) = agenda.next(now, base, demand) {
                base = Some(full(1));
                end(&mut agenda, task, now);
                tasks.push(task);
            }
        }
        tasks
    }

    fn count(tasks: &[Task], wanted: Task) -> usize {
        tasks.iter().filter(|task| **task == wanted).count()
    }

    #[test]
    fn an_idle_cluster_checks_each_minute_and_reads_its_base_daily() {
        let (tasks, read) = (tasks(2 * DAY, Agenda::done), Task::Read(full(1)));
        assert_eq!(tasks[..4], [Task::Full, Task::Check, read, Task::Tidy]);
        let counts = [Task::Full, Task::Check, read].map(|task| count(&tasks, task));
        assert_eq!(counts, [1, 2 * 1440, 2]);
    }

    #[test]
    fn nothing_is_removed_or_written_again_while_the_base_cannot_be_judged() {
        for failing in [Task::Check, Task::Read(full(1))] {
            let tasks = tasks(DAY, |agenda, task, now| match task == failing {
                true => agenda.failed(task, now),
                false => agenda.done(task, now),
            });
            assert_eq!(
                [Task::Full, Task::Tidy].map(|task| count(&tasks, task)),
                [1, 0]
            );
        }
    }

    #[test]
    fn a_bucket_that_damages_all_files_is_not_filled() {
        let written = |days| {
            let tasks = tasks(days * DAY, |agenda, task, now| match task {
                Task::Read(_) => agenda.damaged(),
                _ => agenda.done(task, now),
            });
            assert_eq!(count(&tasks, Task::Tidy), 0);
            count(&tasks, Task::Full)
        };
        assert!(written(1) <= 20);
        assert_eq!(written(2) - written(1), 4);
    }
}
