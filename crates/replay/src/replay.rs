//! Carries out a plan.

use std::collections::VecDeque;
use std::sync::Arc;

use ferrod_archive::internal::Position;
use ferrod_archive::{
    FetchedLog, File, Generation, LogRecord, Moment, RecordedState, RestorePlan, Target,
};
use ferrod_mvcc::Views;
use ferrod_mvcc::backend::Backend;
use ferrod_snapshot::{Backup, Header};

use crate::error::Error;
use crate::left_out;
use crate::lookout::Lookout;
use crate::machine::{self, ApplyFault, Machine};
use crate::source::ClusterBackup;

/// Limits of the log files that are downloaded ahead.
const AHEAD_FILES: usize = 64;
const AHEAD_BYTES: u64 = 32 << 20;

/// Is told how many bytes of the files are done, and how many there are.
pub type ReplayProgress<'p> = &'p mut dyn FnMut(u64, u64);

/// A database with one moment of a backup.
pub struct Replay {
    pub(crate) source: ClusterBackup,
    machine: Machine,
    backend: Arc<dyn Backend>,
    base: File,
    /// The last turn of the line.
    pub(crate) head: Generation,
    /// The turn of the last applied file.
    folder: Generation,
    moment: Moment,
    /// The file with an entry that has made the database useless.
    pub(crate) spoiled_by: Option<File>,
    remarks: Remarks,
    pub(crate) following: Following,
}

/// What the user should know about the moment.
struct Remarks {
    auth_change: Option<Moment>,
    /// The highest end of the windows before.
    earlier: Option<(Generation, Moment)>,
    rival: Option<Generation>,
    replaces: Option<String>,
    /// What is wrong with the newer full backups that were passed over.
    passed_over: Vec<ferrod_archive::Error>,
}

/// A full backup that has been received, and the log to apply to it.
struct Start {
    base: File,
    header: Header,
    plan: RestorePlan,
    passed_over: Vec<ferrod_archive::Error>,
}

/// What a replay remembers from one look at the bucket to the next.
#[derive(Debug, Default)]
pub(crate) struct Following {
    /// `None` if the line must be chosen again.
    pub(crate) lookout: Option<Lookout>,
    /// A sentence for each line of another cluster.
    pub(crate) other_lines: Vec<String>,
    /// A warning for each line that a restore has replaced.
    pub(crate) guesses: Vec<String>,
    /// Whether the bucket is known to have more.
    pub(crate) is_behind: bool,
    /// A file that has led to a wrong state, and the error.
    pub(crate) refused: Option<(File, Error)>,
}

impl Replay {
    /// Rebuilds a moment in an empty database.
    ///
    /// # Errors
    /// [`Error`]. The caller must delete the database then.
    pub fn to(
        source: ClusterBackup,
        target: Target,
        backend: Arc<dyn Backend>,
        progress: ReplayProgress<'_>,
    ) -> Result<Replay, Error> {
        let plan = source
            .archive
            .plan(source.cluster, &source.selector, target)?;
        let start = Start::receive(&source, plan, &backend, progress)?;
        let (mut replay, plan) = Replay::install(source, backend, start)?;
        replay.following.guesses.clone_from(&plan.guesses);
        let (logs, base_bytes) = (replay.unapplied(&plan.logs), replay.base.bytes);
        replay.apply(logs, target, &mut |done, total| {
            progress(base_bytes + done, base_bytes + total)
        })?;
        replay.machine.settle()?;
        let later = replay.unapplied(&plan.same_revision);
        replay.remarks.auth_change =
            left_out::last_auth_change(&replay.source.archive, later, replay.moment)?;
        Ok(replay)
    }

    /// Receives another full backup beside the present state, which stays if that fails.
    pub(crate) fn start_over(
        self,
        plan: RestorePlan,
    ) -> Result<(Replay, Result<(), Error>), Error> {
        let start = match Start::receive(&self.source, plan, &self.backend, &mut |_, _| {}) {
            Ok(start) => start,
            Err(error) => return Ok((self, Err(error))),
        };
        drop(self.machine);
        let (mut replay, plan) = Replay::install(self.source, self.backend, start)?;
        replay.following = self.following;
        let applied = replay.apply(replay.unapplied(&plan.logs), Target::Newest, &mut |_, _| {});
        Ok((replay, applied))
    }

    fn install(
        source: ClusterBackup,
        backend: Arc<dyn Backend>,
        start: Start,
    ) -> Result<(Replay, RestorePlan), Error> {
        let Start {
            base,
            header,
            plan,
            passed_over,
        } = start;
        let machine = Machine::install(&backend, base.end.index)?;
        let found = machine.state();
        let recorded = RecordedState {
            revision: header.revision,
            hash: header.context[..]
                .try_into()
                .map_or(found.hash, u64::from_le_bytes),
        };
        machine::compare(found, recorded).map_err(|difference| Error::Diverged {
            text: format!("the file {} {difference}", base.name()),
            last_good: plan
                .bases
                .iter()
                .find(|file| file.end < base.end)
                .map(|file| (file.generation, file.end))
                .or(plan.earlier),
        })?;
        let mut replay = Replay {
            source,
            machine,
            backend,
            base,
            moment: base.end,
            head: plan.head,
            folder: base.generation,
            spoiled_by: None,
            remarks: Remarks {
                auth_change: None,
                earlier: plan.highest_earlier,
                rival: plan.rival,
                replaces: plan.replaces.clone(),
                passed_over,
            },
            following: Following::default(),
        };
        replay.set_head(plan.head);
        Ok((replay, plan))
    }

    /// The moment that the database has.
    #[must_use]
    pub fn moment(&self) -> Moment {
        self.moment
    }

    /// The same with its line.
    #[doc(hidden)]
    #[must_use]
    pub fn position(&self) -> Position {
        Position {
            folder: self.head,
            moment: self.moment,
        }
    }

    pub(crate) fn last_applied(&self) -> Position {
        Position {
            folder: self.folder,
            moment: self.moment,
        }
    }

    /// If a revision was wanted: the last change of users, roles or authentication between its write
    /// and the next one. The database lacks these changes.
    #[must_use]
    pub fn left_out_auth_change(&self) -> Option<Moment> {
        self.remarks.auth_change
    }

    /// The generation that it is from.
    #[must_use]
    pub fn generation(&self) -> Generation {
        self.base.generation
    }

    /// The full backup that it began with.
    #[must_use]
    pub fn base(&self) -> File {
        self.base
    }

    /// The end of an earlier window, if it has a higher revision. Then the cluster was set back.
    #[must_use]
    pub fn abandoned(&self) -> Option<(Generation, Moment)> {
        self.remarks
            .earlier
            .filter(|(_, end)| end.revision > self.moment.revision)
    }

    /// An older generation that has the wanted revision too, as after a restore.
    #[must_use]
    pub fn rival(&self) -> Option<Generation> {
        self.remarks.rival
    }

    /// A warning for each line that may be the real one instead.
    #[doc(hidden)]
    #[must_use]
    pub fn guesses(&self) -> &[String] {
        &self.following.guesses
    }

    /// The flag for the line that a cluster with this state replaces.
    #[doc(hidden)]
    #[must_use]
    pub fn replaces(&self) -> Option<&str> {
        self.remarks.replaces.as_deref()
    }

    /// What is wrong with newer full backups, which an older one and more of the log have replaced.
    #[must_use]
    pub fn passed_over(&self) -> &[ferrod_archive::Error] {
        &self.remarks.passed_over
    }

    /// The keys, for reading.
    ///
    /// # Errors
    /// [`Error::Storage`].
    pub fn views(&mut self) -> Result<Views, Error> {
        self.machine.settle()?;
        Ok(self.machine.views().clone())
    }

    /// Passes on the pieces of a backup in etcd's format, each with the length of the whole.
    ///
    /// # Errors
    /// [`Error::Storage`], and those of `write`.
    pub fn export<E: From<Error>>(
        mut self,
        mut write: impl FnMut(&[u8], u64) -> Result<(), E>,
    ) -> Result<(), E> {
        // Nothing is deleted meanwhile, so no rows are held.
        let export = self.views()?.export(0).map_err(Error::storage)?;
        let mut pieces = Backup::new(export).map_err(Error::storage)?;
        let total = pieces.file_bytes();
        pieces.try_for_each(|piece| write(&piece.map_err(Error::storage)?, total))
    }

    /// Returns the database, with everything on disk.
    ///
    /// # Errors
    /// [`Error::Storage`].
    pub fn into_database(mut self) -> Result<Arc<dyn Backend>, Error> {
        self.machine.settle()?;
        Ok(self.backend)
    }

    /// Those of the files, which are in order, that end after the present moment.
    pub(crate) fn unapplied<'f>(&self, logs: &'f [File]) -> &'f [File] {
        &logs[logs.partition_point(|file| file.end.index <= self.moment.index)..]
    }

    /// Applies an unbroken log up to the target.
    pub(crate) fn apply(
        &mut self,
        logs: &[File],
        target: Target,
        progress: ReplayProgress<'_>,
    ) -> Result<(), Error> {
        let (mut done, total) = (0, logs.iter().map(|file| file.bytes).sum());
        let (mut waiting, mut ahead_bytes) = (logs.iter(), 0);
        let mut ahead: VecDeque<FetchedLog> = VecDeque::new();
        for file in logs {
            if self.has_reached(target) {
                break;
            }
            while ahead.len() < AHEAD_FILES
                && ahead_bytes < AHEAD_BYTES
                && let Some(next) = waiting.next()
            {
                ahead.push_back(self.source.archive.fetch_log(*next));
                ahead_bytes += next.bytes;
            }
            let fetched = ahead.pop_front().expect("at least this file is fetched");
            ahead_bytes -= file.bytes;
            // Only the last file passes the time. Others may have times of a wrong clock.
            let target = match target {
                Target::Time(time) if Some(file) != logs.last() || file.end.time <= time => {
                    Target::Newest
                }
                target => target,
            };
            match self
                .read(file, fetched)
                .map_err(|error| Error::of_file(error, self.last_good()))
            {
                Err(Error::Unusable { .. }) if target == Target::Time(self.moment.time) => break,
                records => self.apply_file(file, records?, target)?,
            }
            done += file.bytes;
            progress(done, total);
        }
        Ok(())
    }

    /// Returns the records of a file, if it continues the present state.
    fn read(
        &self,
        file: &File,
        fetched: FetchedLog,
    ) -> Result<Vec<LogRecord>, ferrod_archive::Error> {
        let (header, records) = fetched.read()?;
        let overlap = records
            .iter()
            .find(|record| record.index == self.moment.index);
        match overlap.map_or(header.before, |record| record.after) {
            Some(state) if state != self.machine.state() => Err(ferrod_archive::Error::File {
                name: file.name(),
                problem: "continues another history than the files before it".to_owned(),
            }),
            _ => Ok(records),
        }
    }

    fn apply_file(
        &mut self,
        file: &File,
        records: Vec<LogRecord>,
        target: Target,
    ) -> Result<(), Error> {
        let applied = self.moment.index;
        // The advice names a time, so it must not be that of a bad entry.
        let mut last_good = self.last_good();
        for record in records
            .into_iter()
            .skip_while(|record| record.index <= applied)
        {
            if self.has_reached(target)
                || matches!(target, Target::Time(time) if record.time > time)
            {
                break;
            }
            let (index, time) = (record.index, record.time);
            if time > self.moment.time {
                last_good = self.last_good();
            }
            let outcome = self.machine.apply(record);
            self.spoiled_by = outcome.is_err().then_some(*file);
            outcome.map_err(|fault| match fault {
                ApplyFault::Storage(error) => error,
                ApplyFault::Diverged(difference) => Error::Diverged {
                    text: format!("entry {index} in {} {difference}", file.name()),
                    last_good,
                },
            })?;
            let revision = self.machine.revision();
            self.folder = file.generation;
            self.moment = Moment {
                index,
                revision,
                time,
            };
        }
        Ok(())
    }

    fn has_reached(&self, target: Target) -> bool {
        matches!(target, Target::Revision(revision) if self.moment.revision >= revision)
    }

    pub(crate) fn last_good(&self) -> Option<(Generation, Moment)> {
        Some((self.generation(), self.moment))
    }
}

impl Start {
    /// Receives the newest full backup of the plan that can be read.
    fn receive(
        source: &ClusterBackup,
        mut plan: RestorePlan,
        backend: &Arc<dyn Backend>,
        progress: ReplayProgress<'_>,
    ) -> Result<Start, Error> {
        let mut passed_over = Vec::new();
        let mut tried = Vec::new();
        while let Some(&base) = plan.bases.iter().find(|file| !tried.contains(*file)) {
            let logs = plan
                .logs
                .iter()
                .filter(|file| file.end.index > base.end.index);
            let total = base.bytes + logs.map(|file| file.bytes).sum::<u64>();
            match machine::receive(&source.archive, base, backend, &mut |done| {
                progress(done, total)
            }) {
                Ok(header) => {
                    return Ok(Start {
                        base,
                        header,
                        plan,
                        passed_over,
                    });
                }
                Err(Error::Unusable { cause, .. }) => passed_over.push(cause),
                Err(error) => return Err(error),
            }
            if tried.is_empty() {
                plan = source.archive.widen(&plan)?;
            }
            tried.push(base);
        }
        Err(match passed_over.swap_remove(0) {
            // The right key mends this, and no earlier moment is likely to open without it.
            cause @ ferrod_archive::Error::Key { .. } => cause.into(),
            cause => Error::Unusable {
                cause,
                last_good: plan.earlier,
            },
        })
    }
}
