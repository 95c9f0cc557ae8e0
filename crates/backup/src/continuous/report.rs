//! The metrics and log lines of the continuous backup.

use std::sync::Arc;
use std::time::SystemTime;

use ferrod_archive::{Cause, File, Moment};
use ferrod_engine::Engine;
use ferrod_env::Clock;
use ferrod_metrics::Metrics;
use ferrod_replica::AppliedLog;
use parking_lot::Mutex;

use super::agenda::Health;
use super::records::timestamp;
use super::succession::Progress;

/// Why a step has failed.
#[derive(Debug, Clone)]
pub(super) struct Failure {
    cause: Cause,
    text: String,
}

impl Failure {
    pub(super) fn text(&self) -> &str {
        &self.text
    }

    pub(super) fn damaged(text: &str) -> Failure {
        Failure {
            cause: Cause::Damaged,
            text: text.to_owned(),
        }
    }

    pub(super) fn unlisted(file: File) -> Failure {
        Failure {
            cause: Cause::Refused,
            text: format!(
                "the bucket has the file {}, but its lists do not show it, so a restore would not find it: \
                 check --backup-endpoint and the addressing style",
                file.name()
            ),
        }
    }

    pub(super) fn local(text: impl Into<String>) -> Failure {
        Failure {
            cause: Cause::Local,
            text: text.into(),
        }
    }
}

impl From<ferrod_archive::Error> for Failure {
    fn from(error: ferrod_archive::Error) -> Failure {
        Failure {
            cause: error.cause(),
            text: error.to_string(),
        }
    }
}

/// The steps that fail and recover independently.
#[derive(Debug, Clone, Copy)]
pub(super) enum Step {
    Log,
    Full,
    Check,
    Read,
    Removal,
    /// A request of any step that is still being repeated.
    Request,
}

pub(super) struct Report {
    metrics: Arc<Metrics>,
    clock: Arc<dyn Clock>,
    log: Arc<AppliedLog>,
    url: String,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The last entry that can be restored, if this member ships and knows it.
    restorable: Option<u64>,
    /// When the entry after it was applied. It is remembered, because the log may drop that entry.
    behind_since: Option<SystemTime>,
    other_lines: usize,
    /// By [`Step`].
    failures: [Option<Failure>; 6],
}

impl Report {
    pub(super) fn new(engine: &Engine, log: Arc<AppliedLog>, url: &str) -> Report {
        Report {
            metrics: engine.metrics.clone(),
            clock: engine.clock.clone(),
            log,
            url: url.to_owned(),
            state: Mutex::default(),
        }
    }

    /// This member has to find out where the backup ends.
    pub(super) fn seeking(&self) {
        self.metrics.archive.shipping.set(1);
        let mut state = self.state.lock();
        state.restorable = None;
        state.behind_since.get_or_insert(self.clock.wall());
    }

    /// Another member ships.
    pub(super) fn relieved(&self) {
        *self.state.lock() = State::default();
        self.metrics.archive.shipping.set(0);
        self.metrics.archive.set_error(None);
        self.metrics.archive.checked_timestamp_seconds.set(0);
        self.metrics.archive.other_lines.set(0);
        self.metrics.archive.unconfirmed_lines.set(0);
        self.show_window(None);
        self.update_lag();
    }

    pub(super) fn progress(&self, progress: &Progress, health: Health) {
        let full = progress.full.filter(|_| health != Health::Damaged);
        let window = full.map(|(oldest, File { end: newest, .. })| {
            let end = progress.end.map_or(oldest, |end| end.max(oldest));
            // A full backup that is ahead of the log is not part of the window yet.
            let is_reached = newest.index <= end.index;
            let end = if is_reached { end.max(newest) } else { end };
            (oldest, newest, end)
        });
        self.show_window(window.filter(|_| health == Health::Sound));
        if let Some((.., end)) = window {
            let mut state = self.state.lock();
            if state.restorable.replace(end.index) != Some(end.index) {
                state.behind_since = None;
            }
        }
        self.update_lag();
    }

    /// Takes the oldest and the newest full backup, and the end.
    fn show_window(&self, window: Option<(Moment, Moment, Moment)>) {
        let metrics = &self.metrics.archive;
        let show = |part: fn((Moment, Moment, Moment)) -> i64| window.map_or(0, part);
        metrics
            .window_start_timestamp_seconds
            .set(show(|(start, ..)| start.time.as_second()));
        metrics
            .window_start_revision
            .set(show(|(start, ..)| start.revision));
        metrics
            .full_timestamp_seconds
            .set(show(|(_, full, _)| full.time.as_second()));
        metrics
            .window_end_timestamp_seconds
            .set(show(|(.., end)| end.time.as_second()));
        metrics
            .window_end_revision
            .set(show(|(.., end)| end.revision));
    }

    pub(super) fn update_lag(&self) {
        let (now, mut state) = (self.clock.wall(), self.state.lock());
        if let (Some(index), None) = (state.restorable, state.behind_since)
            && index < self.log.span().1
        {
            state.behind_since = Some(self.log.get(index + 1).map_or(now, |applied| applied.time));
        }
        let lag = state
            .behind_since
            .and_then(|since| now.duration_since(since).ok());
        let metrics = &self.metrics.archive;
        metrics
            .lag_seconds
            .set(lag.unwrap_or_default().as_secs_f64());
        metrics.buffer_bytes.set(self.log.bytes() as i64);
    }

    pub(super) fn uploaded(&self, file: &File) {
        self.metrics.archive.uploaded_bytes_total.inc_by(file.bytes);
    }

    /// A check that began at this time has passed.
    pub(super) fn checked(&self, began: SystemTime) {
        let metric = &self.metrics.archive.checked_timestamp_seconds;
        metric.set(timestamp(began).as_second());
    }

    pub(super) fn defect(&self, text: &str) {
        self.metrics.archive.defects_total.inc();
        tracing::error!(
            url = self.url,
            error = text,
            "a part of the continuous backup cannot be restored"
        );
    }

    /// Takes a sentence for each other history with the id of this cluster.
    pub(super) fn other_lines(&self, lines: &[String]) {
        let before = std::mem::replace(&mut self.state.lock().other_lines, lines.len());
        self.metrics.archive.other_lines.set(lines.len() as i64);
        if lines.len() > before {
            tracing::error!(
                url = self.url,
                lines = lines.join("; "),
                "the bucket has another history with the id of this cluster"
            );
        }
    }

    pub(super) fn gap(&self) {
        self.metrics.archive.gaps_total.inc();
        tracing::error!(
            url = self.url,
            "the continuous backup has a gap, because entries were dropped before they were shipped; \
             the next full backup begins a new window"
        );
    }

    /// A full backup may go on after the turn, when the metrics are those of another member.
    pub(super) fn trouble(&self, error: Option<&ferrod_archive::Error>) {
        if error.is_none() || self.metrics.archive.shipping.get() == 1 {
            self.outcome(Step::Request, error.cloned().map(Failure::from));
        }
    }

    /// Logs only changes, because a step is repeated every second.
    pub(super) fn outcome(&self, step: Step, failure: Option<Failure>) {
        let (metrics, url) = (&self.metrics.archive, &self.url);
        let mut state = self.state.lock();
        let before = state.failures[step as usize]
            .as_ref()
            .map(|failure| failure.cause);
        let step_name = match step {
            Step::Log => "ship the log",
            Step::Full => "write a full backup",
            Step::Check => "check the files",
            Step::Read => "read the full backup",
            Step::Removal => "remove old files",
            Step::Request => "repeat a request",
        };
        match &failure {
            None if before.is_none() => return,
            None => tracing::info!(url, step = step_name, "the continuous backup works again"),
            Some(Failure { cause, text }) => {
                metrics.upload_failures_total.inc();
                let now = timestamp(self.clock.wall());
                metrics.last_error_timestamp_seconds.set(now.as_second());
                if before != Some(*cause) {
                    tracing::error!(
                        url,
                        step = step_name,
                        error = text,
                        "the continuous backup has failed"
                    );
                }
            }
        }
        state.failures[step as usize] = failure;
        let shown = state.failures.iter().flatten().next();
        metrics.set_error(shown.map(|failure| (failure.cause.name(), failure.text.clone())));
    }
}
