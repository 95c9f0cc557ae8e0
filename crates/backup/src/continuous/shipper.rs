//! The thread that ships the log, and starts full backups.

use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, TryRecvError};
use std::time::Duration;

use ferrod_archive::{Error, File, Generation, Moment};
use ferrod_env::background;
use ferrod_proto::etcdserverpb::AlarmType;

use super::records::{record, timestamp};
use super::report::{Failure, Step};
use super::succession::{self, Progress, Reason, Succession};
use super::turn::{self, Turn};
use super::{Shared, full};

const TICK: Duration = Duration::from_millis(50);
/// The time from one log file to the next. With a tick and the upload, it is below a second.
const FILE_INTERVAL: Duration = Duration::from_millis(700);
/// A file is written earlier if so much waits.
const FILE_BYTES: usize = 4 << 20;
const BASE_CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// The first pause after a failure.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const FULL_PAUSE_MAX: Duration = Duration::from_secs(60);
/// The limit of the pause between generations. A bucket that cannot keep up with the log would
/// otherwise be filled with full backups.
const GENERATION_PAUSE_MAX: Duration = Duration::from_secs(10 * 60);
/// Each try lists the bucket, and a right to delete may be missing for good.
const TIDY_PAUSE_MAX: Duration = Duration::from_secs(10 * 60);

/// What the thread of a full backup reports, in this order.
enum FullEvent {
    Written(Result<File, Failure>),
    Tidied(Result<Option<Moment>, Failure>),
}

pub(super) struct Shipper {
    shared: Arc<Shared>,
    turn: Option<Turn>,
    /// `None` until this member has found where to continue.
    progress: Option<Progress>,
    /// Whether the present gap has been reported.
    is_gap_known: bool,
    /// When the last log file was begun.
    last_file: Duration,
    /// When the full backup was last looked for.
    base_seen: Duration,
    /// When to try again after a failure.
    retry_at: Option<Duration>,
    running_full: Option<(Generation, Receiver<FullEvent>)>,
    full_pause: Pause,
    generation_pause: Pause,
    /// `Some` while the removal of old files must be repeated.
    tidy_pause: Option<Pause>,
}

/// A pause that doubles each time.
#[derive(Default)]
struct Pause {
    length: Duration,
    until: Duration,
}

impl Pause {
    fn begin(&mut self, now: Duration, max: Duration) {
        let was_long_ago = now > self.until + max;
        self.length = if was_long_ago {
            PAUSE_MIN
        } else {
            (self.length * 2).max(PAUSE_MIN)
        }
        .min(max);
        self.until = now + self.length;
    }
}

impl Shipper {
    pub(super) fn new(shared: Arc<Shared>) -> Shipper {
        Shipper {
            shared,
            turn: None,
            progress: None,
            is_gap_known: false,
            last_file: Duration::ZERO,
            base_seen: Duration::ZERO,
            retry_at: None,
            running_full: None,
            full_pause: Pause::default(),
            generation_pause: Pause::default(),
            tidy_pause: None,
        }
    }

    pub(super) fn run(mut self, stop: &Receiver<()>) {
        while stop.recv_timeout(TICK) == Err(RecvTimeoutError::Timeout) {
            self.step(false);
        }
        self.step(true);
        // Only the first full backup of a generation is worth waiting for.
        if self.progress.is_none_or(|progress| progress.full.is_some()) {
            self.shared.archive.cancel();
        }
        if let Some((_, events)) = self.running_full {
            events.iter().for_each(drop);
        }
    }

    fn now(&self) -> Duration {
        self.shared.engine.clock.now()
    }

    fn step(&mut self, is_last: bool) {
        self.follow_full();
        self.follow_turn();
        if self.turn.is_none() || !is_last && self.retry_at.is_some_and(|at| self.now() < at) {
            return;
        }
        match self.ship(is_last) {
            Ok(()) => {
                if self.retry_at.take().is_some() {
                    self.shared.report.outcome(Step::Log, None);
                    self.full_pause = Pause::default();
                    self.tidy_pause = self.tidy_pause.take().map(|_| Pause::default());
                }
                self.start_due_work(is_last);
            }
            Err(Error::Canceled) => {}
            Err(error) => {
                self.shared.report.outcome(Step::Log, Some(error.into()));
                self.retry_at = Some(self.now() + PAUSE_MIN);
            }
        }
    }

    fn follow_turn(&mut self) {
        let turn = turn::next(&self.shared.engine, self.turn.as_ref());
        if turn == self.turn {
            return;
        }
        // The next member may be stopped too, before it has found where to continue.
        if turn.is_none() && self.progress.is_some() && self.retry_at.is_none() {
            let _left_to_the_next = self.ship(true);
        }
        self.turn = turn;
        self.seek_again();
        if self.turn.is_none() {
            (self.retry_at, self.is_gap_known) = (None, false);
            self.shared.report.relieved();
        }
    }

    fn seek_again(&mut self) {
        self.progress = None;
        self.shared.report.seeking();
    }

    /// Writes the files that are due.
    fn ship(&mut self, is_last: bool) -> Result<(), Error> {
        if self.progress.is_none() {
            self.seek()?;
        }
        let shared = self.shared.clone();
        let file_bytes = FILE_BYTES.min(shared.settings.buffer_bytes / 4);
        // Later entries wait for the next step, so that a steady stream does not hold up the rest.
        let (_, applied) = shared.log.span();
        while let Some(progress) = self.progress.filter(|progress| progress.shipped < applied) {
            let is_due =
                is_last || self.retry_at.is_some() || self.now() >= self.last_file + FILE_INTERVAL;
            if !is_due && shared.log.bytes_after(progress.shipped) < file_bytes {
                break;
            }
            let Some(entries) = shared.log.after(progress.shipped, FILE_BYTES) else {
                self.note_gap();
                self.seek_again();
                return self.seek();
            };
            if !self.has_base(&progress)? {
                tracing::warn!(
                    url = shared.settings.url,
                    "the newest full backup has disappeared"
                );
                self.seek_again();
                return self.seek();
            }
            let began = self.now();
            let records: Vec<_> = entries.into_iter().map(record).collect();
            let file = shared.archive.write_log(progress.generation, &records)?;
            if file.end.index >= applied {
                self.last_file = began;
            }
            shared.report.uploaded(&file);
            self.advance(Progress {
                shipped: file.end.index,
                end: Some(file.end),
                ..progress
            });
            if let Some(request) = shared.log.request_up_to(file.end.index) {
                shared.log.release_before(request);
            }
        }
        Ok(())
    }

    /// Whether the full backup that the log builds on is still there. A volume that was unmounted
    /// takes writes as if nothing had happened, and a bucket may have been emptied.
    fn has_base(&mut self, progress: &Progress) -> Result<bool, Error> {
        let is_free = self.shared.settings.url.starts_with("file:");
        let is_due = is_free || self.now() >= self.base_seen + BASE_CHECK_INTERVAL;
        // A running removal may have taken it.
        let Some((_, newest)) = progress
            .full
            .filter(|_| is_due && self.running_full.is_none())
        else {
            return Ok(true);
        };
        self.base_seen = self.now();
        self.shared.archive.has(newest)
    }

    fn seek(&mut self) -> Result<(), Error> {
        if self.is_gap_known && self.now() < self.generation_pause.until {
            return Ok(());
        }
        let url = self.shared.settings.url.clone();
        match succession::find(&self.shared)? {
            Succession::Unknown => {}
            Succession::Continues(progress) => {
                let (generation, index) = (progress.generation.number, progress.shipped);
                tracing::info!(url, generation, index, "continuing the backup");
                self.advance(progress);
            }
            Succession::Begins(progress, reason) => {
                if reason == Reason::Gap {
                    self.note_gap();
                }
                let generation = progress.generation.number;
                tracing::info!(url, generation, %reason, "beginning a new generation of the backup");
                self.advance(progress);
            }
        }
        Ok(())
    }

    fn note_gap(&mut self) {
        if !std::mem::replace(&mut self.is_gap_known, true) {
            self.shared.report.gap();
        }
    }

    fn advance(&mut self, progress: Progress) {
        self.is_gap_known &= progress.end.is_none();
        self.progress = Some(progress);
        self.shared.report.progress(&progress);
    }

    /// Starts a full backup, or repeats the removal of old files.
    fn start_due_work(&mut self, is_last: bool) {
        let Some(progress) = self.progress.filter(|_| self.running_full.is_none()) else {
            return;
        };
        let is_tidy_due = self
            .tidy_pause
            .as_ref()
            .is_some_and(|pause| self.now() >= pause.until);
        match (progress.full, self.is_full_due(&progress)) {
            (Some(_), _) if is_last => {}
            (_, true) => self.start_thread(progress.generation, true),
            (Some(_), false) if is_tidy_due => self.start_thread(progress.generation, false),
            (_, false) => {}
        }
    }

    fn is_full_due(&self, progress: &Progress) -> bool {
        if self.now() < self.full_pause.until || progress.end.is_none() {
            return false;
        }
        let Shared {
            engine,
            log,
            settings,
            ..
        } = &*self.shared;
        let cluster = engine.cluster.load();
        let Some((_, File { end: newest, .. })) = progress.full else {
            // Without a version of the cluster, an export could not say which etcd can read it.
            return cluster.version.is_some();
        };
        // A time in the future must not put off all backups.
        let age = timestamp(engine.clock.wall())
            .duration_since(newest.time)
            .unsigned_abs();
        age >= settings.interval
            && log.span().1 > newest.index
            && !cluster.alarms.is_raised(AlarmType::Corrupt)
    }

    fn start_thread(&mut self, generation: Generation, writes: bool) {
        let (tell, events) = mpsc::channel();
        let shared = self.shared.clone();
        drop(background::run("backup-full", move || {
            if writes {
                let written = full::write(&shared, generation);
                let has_failed = written.is_err();
                if tell.send(FullEvent::Written(written)).is_err() || has_failed {
                    return;
                }
            }
            let _stopped = tell.send(FullEvent::Tidied(full::tidy(&shared, generation)));
        }));
        self.running_full = Some((generation, events));
    }

    /// A full backup runs to its end even if the turn is over, because it is right for its generation.
    fn follow_full(&mut self) {
        while let Some((generation, events)) = &self.running_full {
            let progress = self
                .progress
                .filter(|progress| progress.generation == *generation);
            match events.try_recv() {
                Ok(FullEvent::Written(written)) => self.on_written(written, progress),
                Ok(FullEvent::Tidied(oldest)) => self.on_tidied(oldest, progress),
                Err(TryRecvError::Empty) => return,
                Err(TryRecvError::Disconnected) => self.running_full = None,
            }
        }
    }

    fn on_written(&mut self, written: Result<File, Failure>, progress: Option<Progress>) {
        let now = self.now();
        self.report(Step::Full, written.as_ref().err());
        let Ok(file) = written else {
            return self.full_pause.begin(now, FULL_PAUSE_MAX);
        };
        self.shared.report.uploaded(&file);
        let full = progress.and_then(|progress| progress.full);
        if full.is_none() {
            let max = GENERATION_PAUSE_MAX.min(self.shared.settings.interval);
            self.generation_pause.begin(now, max);
        }
        if let Some(progress) = progress {
            let full = Some((full.map_or(file.end, |(oldest, _)| oldest), file));
            self.advance(Progress { full, ..progress });
        }
    }

    fn on_tidied(&mut self, oldest: Result<Option<Moment>, Failure>, progress: Option<Progress>) {
        self.report(Step::Removal, oldest.as_ref().err());
        let mut pause = self.tidy_pause.take().unwrap_or_default();
        pause.begin(self.now(), TIDY_PAUSE_MAX);
        self.tidy_pause = oldest.is_err().then_some(pause);
        match (oldest, progress) {
            (Ok(Some(oldest)), Some(progress)) => {
                let full = progress.full.map(|(_, newest)| (oldest, newest));
                self.advance(Progress { full, ..progress });
            }
            (Ok(None), Some(_)) => self.seek_again(),
            (Err(_), _) | (_, None) => {}
        }
    }

    fn report(&self, step: Step, failure: Option<&Failure>) {
        if self.turn.is_some() && !self.shared.archive.is_canceled() {
            self.shared.report.outcome(step, failure.cloned());
        }
    }
}
