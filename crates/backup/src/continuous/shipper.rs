//! The thread that ships the log.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;

use ferrod_archive::Error;
use ferrod_archive::internal::Began;
use tokio::sync::oneshot;

use super::agenda::Health;
use super::encryption::KeyGuard;
use super::pause::{PAUSE_MIN, Pause};
use super::records::record;
use super::report::{Failure, Step};
use super::succession::{MemberStart, Progress, Succession, Successor};
use super::turn::{self, Turn};
use super::upkeep::Upkeep;
use super::{Shared, check};

const TICK: Duration = Duration::from_millis(50);
/// The part of `--backup-max-lag` that is left for a tick and the upload.
const UPLOAD_TIME: Duration = Duration::from_millis(300);
/// A file is written earlier if so much waits.
const FILE_BYTES: usize = 4 << 20;
/// The limit of the pause between generations. A bucket that cannot keep up with the log would
/// otherwise be filled with full backups.
const GENERATION_PAUSE_MAX: Duration = Duration::from_secs(10 * 60);

/// Tells the thread to end.
pub(super) enum Stop {
    /// More entries may come. The sender is dropped when the earlier ones are shipped.
    Soon(oneshot::Sender<()>),
    Now,
}

pub(super) struct Shipper {
    shared: Arc<Shared>,
    turn: Option<Turn>,
    /// `None` until this member has found where to continue.
    progress: Option<Progress>,
    /// Whether the present gap has been reported.
    is_gap_known: bool,
    /// When the next log file is due.
    file_at: Duration,
    /// When to try again after a failure.
    retry_at: Option<Duration>,
    generation_pause: Pause,
    key_guard: KeyGuard,
    successor: Successor,
    upkeep: Upkeep,
}

impl Shipper {
    pub(super) fn new(shared: Arc<Shared>, start: MemberStart) -> Shipper {
        Shipper {
            successor: Successor::new(&shared, start),
            upkeep: Upkeep::new(shared.clone()),
            shared,
            turn: None,
            progress: None,
            is_gap_known: false,
            file_at: Duration::ZERO,
            retry_at: None,
            generation_pause: Pause::default(),
            key_guard: KeyGuard::default(),
        }
    }

    pub(super) fn run(mut self, stop: &Receiver<Stop>) {
        let first = loop {
            match stop.recv_timeout(TICK) {
                Err(RecvTimeoutError::Timeout) => self.step(false),
                first => break first,
            }
        };
        self.step(true);
        // Only the first full backup of a generation is worth waiting for.
        if self
            .progress
            .is_some_and(|progress| progress.full.is_none())
        {
            self.upkeep.finish();
        }
        if let Ok(Stop::Soon(working)) = first {
            drop(working);
            if stop.recv().is_ok() && self.progress.is_some() && self.retry_at.is_none() {
                let _left_to_the_next = self.ship(true);
            }
        }
        self.shared.archive.cancel();
        self.upkeep.finish();
    }

    fn now(&self) -> Duration {
        self.shared.engine.clock.now()
    }

    fn step(&mut self, is_last: bool) {
        self.follow_upkeep();
        self.follow_turn();
        if self.turn.is_none() || !is_last && self.retry_at.is_some_and(|at| self.now() < at) {
            return;
        }
        match self.ship(is_last).and_then(|()| self.successor.flush()) {
            Ok(()) => {
                if self.retry_at.take().is_some() {
                    self.shared.report.outcome(Step::Log, None);
                    self.upkeep.on_log_recovered();
                }
                if let Some(progress) = self.progress
                    && (!is_last || progress.full.is_none())
                {
                    self.upkeep.start(progress);
                }
            }
            Err(Error::Canceled) => {}
            Err(error) => {
                let failure = Failure::from(error);
                self.upkeep.on_log_failed(&failure);
                self.shared.report.outcome(Step::Log, Some(failure));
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
            self.shared.requests.close();
        } else {
            self.shared.requests.open();
        }
    }

    fn seek_again(&mut self) {
        self.progress = None;
        self.upkeep.reset();
        self.shared.report.seeking();
    }

    /// Writes the files that are due.
    fn ship(&mut self, is_last: bool) -> Result<(), Error> {
        match self.progress {
            None => self.seek(is_last)?,
            Some(damaged) if !is_last && self.upkeep.is_repair_due(&damaged) => {
                self.repair(&damaged)?
            }
            Some(_) => {}
        }
        let shared = self.shared.clone();
        let file_bytes = FILE_BYTES.min(shared.settings.buffer_bytes / 4);
        // Later entries wait for the next step, so that a steady stream does not hold up the rest.
        let (_, applied) = shared.log.span();
        while let Some(progress) = self.progress.filter(|progress| progress.shipped < applied) {
            let is_due = is_last || self.is_file_due(&progress);
            if !is_due && shared.log.bytes_after(progress.shipped) < file_bytes {
                break;
            }
            let Some(entries) = shared.log.after(progress.shipped, FILE_BYTES) else {
                self.note_gap();
                self.seek_again();
                return self.seek(is_last);
            };
            self.look_for_base(progress)?;
            let began = self.now();
            let records: Vec<_> = entries.into_iter().map(record).collect();
            let file = self.successor.write_log(&shared, &records)?;
            if file.end.index >= applied {
                self.file_at = began + shared.settings.max_lag.saturating_sub(UPLOAD_TIME);
            }
            shared.report.uploaded(&file);
            self.upkeep.on_log_written(file);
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

    fn is_file_due(&self, progress: &Progress) -> bool {
        // A full backup joins the window only when the log has reached it.
        let is_behind_base =
            (progress.full).is_some_and(|(_, base)| base.end.index > progress.shipped);
        self.now() >= self.file_at || self.retry_at.is_some() || is_behind_base
    }

    /// A volume that was unmounted takes writes as if nothing had happened. That must not wait for
    /// the next check, by which time it may be back.
    fn look_for_base(&mut self, progress: Progress) -> Result<(), Error> {
        if let Some((_, base)) = progress.full
            && self.shared.is_directory()
            && self.upkeep.health() == Health::Sound
            && !self.shared.archive.has(base)?
        {
            self.upkeep.on_defect(&check::missing(base), &progress);
            self.advance(progress);
        }
        Ok(())
    }

    /// Leaves a damaged generation. A new one needs none of its files, and no restore of the new
    /// window can meet them.
    fn repair(&mut self, damaged: &Progress) -> Result<(), Error> {
        let succession = self.successor.begin_after(&self.shared, damaged)?;
        if !matches!(succession, Succession::Unknown) {
            self.upkeep.on_repair();
        }
        self.follow_succession(succession);
        Ok(())
    }

    fn seek(&mut self, is_last: bool) -> Result<(), Error> {
        let may_wait = self.is_gap_known && !self.shared.requests.is_waiting();
        if may_wait && !self.generation_pause.is_over(self.now()) {
            return Ok(());
        }
        self.key_guard.check(&self.shared)?;
        let succession = self.successor.find(&self.shared, is_last)?;
        self.follow_succession(succession);
        Ok(())
    }

    fn follow_succession(&mut self, succession: Succession) {
        let url = self.shared.settings.url.clone();
        self.file_at = Duration::ZERO;
        match succession {
            Succession::Unknown => {}
            Succession::Continues(progress) => {
                let (generation, index) = (progress.generation.number, progress.shipped);
                tracing::info!(url, generation, index, "continuing the backup");
                self.advance(progress);
            }
            Succession::Begins(progress, reason, defect) => {
                if reason.how == Began::Gap {
                    self.note_gap();
                }
                if let Some(error) = defect {
                    self.shared.report.defect(&error.to_string());
                }
                let generation = progress.generation.number;
                tracing::info!(url, generation, %reason, "beginning a new generation of the backup");
                self.advance(progress);
            }
        }
    }

    fn note_gap(&mut self) {
        if !std::mem::replace(&mut self.is_gap_known, true) {
            self.shared.report.gap();
        }
    }

    fn advance(&mut self, progress: Progress) {
        self.is_gap_known &= progress.end.is_none();
        self.progress = Some(progress);
        self.shared.report.progress(&progress, self.upkeep.health());
    }

    fn follow_upkeep(&mut self) {
        let Some(progress) = self.upkeep.follow(self.progress) else {
            return;
        };
        if self.upkeep.must_object() {
            return self.seek_again();
        }
        if progress.full.is_some() && self.progress.is_some_and(|before| before.full.is_none()) {
            let max = GENERATION_PAUSE_MAX.min(self.shared.settings.interval);
            self.generation_pause.begin(self.now(), max);
        }
        self.advance(progress);
    }
}
