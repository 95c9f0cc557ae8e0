//! The thread that writes to the database: flushes, and deletes superseded rows after compactions.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, UNIX_EPOCH};

use ferrod_env::Clock;
use ferrod_gotext::GoDuration;
use ferrod_mvcc::backend::Backend;
use ferrod_mvcc::{Error, FlushProgress, Flusher, KeySpaceOptions, Views, Wake};
use ferrod_node::{LogIndex, NodeHandle};
use ferrod_recovery::RecoveryState;
use tokio::sync::{Notify, watch};

use super::Engine;

/// Rows are written after this time even if there are only few, so that a restart has few entries
/// to apply.
const FLUSH_INTERVAL: Duration = Duration::from_secs(5);

/// Maximum of the unflushed bytes at which a flush is due.
const FLUSH_BYTES_MAX: usize = 12 << 20;

/// Rows take more space in the database than in memory, so the size that counts for the quota jumps
/// at each flush. A flush of this fraction of the quota cannot jump from the level at which
/// `/v2` writers wait for a compaction to the quota.
const FLUSHES_PER_QUOTA: u64 = 16;

/// Flushes should be at least this far apart, because the sync of each delays those of the log. If
/// rows come so fast that they would be closer together, more of them are flushed at a time.
const FLUSHES_APART: Duration = Duration::from_millis(50);

/// With less space than this on the disk, deletes do not wait for snapshots and backups. It is the
/// reserve, what commits leave free, and a flush.
const SHORT_BYTES: u64 = 72 << 20;

/// Interval of new attempts while the disk is full.
const FULL_INTERVAL: Duration = Duration::from_millis(500);

/// There are pauses between deletes, so that they do not delay syncs of the log. There are none if
/// more rows than this wait, or a caller waits for the end of the compaction.
const HURRY_ROWS: usize = 100_000;
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// The state of the thread that writes to the database.
pub struct FlushLoop {
    flusher: Flusher,
    views: Views,
    backend: Arc<dyn Backend>,
    /// Near the quota, deletes do not wait for snapshots and backups.
    quota_bytes: Option<u64>,
    /// The configured pause between deletes. It is never shortened.
    fixed_pause: Option<Duration>,
    /// See [`flush_bytes_range`].
    flush_bytes: RangeInclusive<usize>,
    /// When the last flush that has written rows began.
    last_flush: Duration,
    /// The time of the next deletes.
    deletes_from: Duration,
    /// The compaction whose rows are being deleted.
    compaction: CompactionWork,
    /// Whether the disk is full, so that requests which need space are refused.
    disk_full: Arc<AtomicBool>,
    node: NodeHandle,
    clock: Arc<dyn Clock>,
    metrics: Arc<ferrod_metrics::Metrics>,
    fatal: watch::Sender<Option<String>>,
    recovery: Arc<RecoveryState>,
    /// Signals the end of a compaction.
    compacted: Arc<Notify>,
}

impl FlushLoop {
    /// For the key space of this engine. `fixed_pause` is the configured pause between deletes. An
    /// error that must stop the member is sent to `fatal`.
    pub fn new(
        engine: &Engine,
        flusher: Flusher,
        fixed_pause: Option<Duration>,
        fatal: watch::Sender<Option<String>>,
    ) -> FlushLoop {
        FlushLoop {
            flusher,
            views: engine.views.clone(),
            backend: engine.backend.clone(),
            quota_bytes: engine.limits.quota_bytes,
            fixed_pause,
            flush_bytes: flush_bytes_range(engine.limits.quota_bytes),
            deletes_from: Duration::ZERO,
            last_flush: Duration::ZERO,
            compaction: CompactionWork::default(),
            disk_full: engine.disk_full.clone(),
            node: engine.node.clone(),
            clock: engine.clock.clone(),
            metrics: engine.metrics.clone(),
            fatal,
            recovery: engine.recovery.clone(),
            compacted: engine.compacted.clone(),
        }
    }

    /// Runs until the key space is dropped, and then writes the remaining rows.
    pub fn run(mut self) {
        while let Some(result) = self.step() {
            if let Err(error) = result {
                self.recovery.check_error(&error);
                let text = ferrod_logging::error_chain(&error);
                // Without a receiver, the member is already stopping.
                let _stopping = self.fatal.send(Some(text));
                return;
            }
        }
    }

    /// Waits for work and does it. Returns `None` after the last step.
    fn step(&mut self) -> Option<Result<(), Error>> {
        let wake = self.wait();
        let began = self.clock.now();
        let needs_space = self.views.is_freeing() && self.is_space_short();
        if needs_space {
            self.views.prefer_deletes();
        }
        self.flusher
            .hold_deletes(self.fixed_pause.is_some() && began < self.deletes_from);
        let flushed = self.flusher.flush();
        if wake == Wake::Closed && flushed.is_ok() {
            return None;
        }
        Some(flushed.map(|mut progress| {
            progress.awaited |= needs_space;
            self.account_for(&progress, began);
        }))
    }

    /// Whether writes are refused for lack of space, or soon will be.
    fn is_space_short(&self) -> bool {
        let sizes = self.views.sizes_for_quota(self.quota_bytes);
        let used = sizes.map_or(0, |sizes| sizes.used_bytes);
        self.quota_bytes.is_some_and(|max| used >= max / 16 * 15)
            || self.disk_full.load(Ordering::Relaxed)
            || self
                .backend
                .spare_bytes()
                .is_ok_and(|spare| spare < SHORT_BYTES)
    }

    /// Waits until there is work. Between two steps of deletes, only a flush counts.
    fn wait(&mut self) -> Wake {
        let interval = self.interval();
        let pause = self.deletes_from.saturating_sub(self.clock.now());
        if !pause.is_zero() {
            let wake = self.flusher.wait_between_deletes(pause.min(interval));
            if wake != Wake::Timeout || pause > interval {
                return wake;
            }
        }
        self.flusher.hold_deletes(false);
        let until = self.clock.now() + interval;
        loop {
            let left = until.saturating_sub(self.clock.now());
            let wake = self.flusher.wait(left);
            if wake != Wake::NothingYet || left.is_zero() {
                return wake;
            }
        }
    }

    fn account_for(&mut self, progress: &FlushProgress, began: Duration) {
        let now = self.clock.now();
        let took = now.saturating_sub(began);
        if progress.rows_written + progress.rows_deleted > 0 {
            let histogram = &self.metrics.disk.backend_commit_duration_seconds;
            histogram.observe(took.as_secs_f64());
        }
        if progress.bytes_written > 0 {
            let since = began.saturating_sub(self.last_flush);
            let bytes = flush_bytes(progress.bytes_written, since, &self.flush_bytes);
            self.flusher.set_flush_bytes(bytes);
            self.last_flush = began;
        }
        self.tell_room(progress.disk_full);
        if progress.rows_deleted > 0 {
            let hurries = progress.awaited || progress.deletes_pending >= HURRY_ROWS;
            let pause = match self.fixed_pause {
                Some(pause) => pause,
                None if hurries => Duration::ZERO,
                None => (took * 3).clamp(PAUSE_MIN, PAUSE_MAX),
            };
            self.deletes_from = now + pause;
        }
        self.measure_compaction(progress, began, took);
        self.node.flushed(LogIndex(progress.applied_index));
        if progress.compaction_finished.is_some() {
            self.compacted.notify_waiters();
        }
    }

    /// Records compactions in whole milliseconds, as etcd does.
    fn measure_compaction(&mut self, progress: &FlushProgress, began: Duration, took: Duration) {
        let mvcc = &self.metrics.mvcc;
        let millis = |span: Duration| span.as_millis() as f64;
        if progress.rows_deleted > 0 {
            mvcc.db_compaction_keys_total
                .inc_by(progress.rows_deleted as u64);
            mvcc.db_compaction_pause_duration_milliseconds
                .observe(millis(took));
            self.compaction.deleted(progress.rows_deleted, began);
        }
        if let Some(revision) = progress.compaction_finished {
            let spent = self.compaction.finish(revision, began + took);
            mvcc.db_compaction_total_duration_milliseconds
                .observe(millis(spent));
            let now = self.clock.wall().duration_since(UNIX_EPOCH);
            let seconds = now.map_or(0, |now| now.as_secs().cast_signed());
            mvcc.db_compaction_last.set(seconds);
        }
    }

    fn interval(&self) -> Duration {
        if self.disk_full.load(Ordering::Relaxed) {
            FULL_INTERVAL
        } else {
            FLUSH_INTERVAL
        }
    }

    /// Logs when the disk is full, and when there is space again. Applied rows stay in memory and
    /// in the log meanwhile.
    fn tell_room(&self, disk_full: bool) {
        match (self.disk_full.swap(disk_full, Ordering::Relaxed), disk_full) {
            (false, true) => tracing::error!(
                "no space left for the backend; writes are refused unless a majority has some"
            ),
            (true, false) => tracing::info!("the backend has space again"),
            _ => {}
        }
    }
}

/// Returns the range of unflushed bytes at which a flush is due, for a store with this quota.
pub fn flush_bytes_range(quota: Option<u64>) -> RangeInclusive<usize> {
    let share = quota.and_then(|quota| usize::try_from(quota / FLUSHES_PER_QUOTA).ok());
    let max = share.map_or(FLUSH_BYTES_MAX, |share| share.clamp(1, FLUSH_BYTES_MAX));
    KeySpaceOptions::default().flush_bytes.min(max)..=max
}

/// Returns the unflushed bytes at which the next flush is due, if this many bytes were written in
/// this time.
fn flush_bytes(written: usize, time: Duration, range: &RangeInclusive<usize>) -> usize {
    let per_second = written as f64 / time.as_secs_f64();
    let bytes = per_second * FLUSHES_APART.as_secs_f64();
    (bytes as usize).clamp(*range.start(), *range.end())
}

/// Duration and size of one compaction.
#[derive(Debug, Default)]
struct CompactionWork {
    began: Option<Duration>,
    rows: usize,
}

impl CompactionWork {
    fn deleted(&mut self, rows: usize, began: Duration) {
        self.began.get_or_insert(began);
        self.rows += rows;
    }

    /// Logs the result, and returns the duration.
    fn finish(&mut self, revision: i64, now: Duration) -> Duration {
        let CompactionWork { began, rows } = std::mem::take(self);
        let took = now.saturating_sub(began.unwrap_or(now));
        tracing::info!(
            "compact-revision" = revision,
            took = %GoDuration::from(took),
            "number-of-keys-compacted" = rows,
            "finished scheduled compaction"
        );
        took
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_that_come_fast_are_flushed_together() {
        let mib = |written: usize, millis| {
            let time = Duration::from_millis(millis);
            flush_bytes(written << 20, time, &flush_bytes_range(None)) as f64 / f64::from(1 << 20)
        };
        assert_eq!(mib(1, 5_000), 2.0);
        assert_eq!(mib(2, 100), 2.0);
        assert_eq!(mib(2, 20), 5.0);
        assert_eq!(mib(5, 50), 5.0);
        assert_eq!(mib(60, 1), 12.0);
        assert_eq!(mib(1, 0), 12.0);
    }

    #[test]
    fn a_flush_is_small_against_the_quota() {
        assert_eq!(flush_bytes_range(Some(2 << 30)), flush_bytes_range(None));
        assert_eq!(flush_bytes_range(Some(64 << 20)), 2 << 20..=4 << 20);
        assert_eq!(flush_bytes_range(Some(4 << 20)), 256 << 10..=256 << 10);
        assert_eq!(flush_bytes_range(Some(1)), 1..=1);
    }
}
