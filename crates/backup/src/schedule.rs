//! Writes a backup at intervals, on the leader.
//!
//! There is at most one leader, and it has every acknowledged write, so the members need not agree
//! on anything else. A new leader continues at the time of the newest file in its directory. If the
//! members share a directory, nothing changes for them. If each has its own, the new leader may
//! write its first backup early, and none is ever late.
//!
//! All members remove their old files, because a member that has lost the leadership still has
//! some.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use ferrod_config::Backups;
use ferrod_env::background;
use ferrod_gotext::{GoDuration, format_size};
use ferrod_node::Role;
use ferrod_requests::flush_applied;
use ferrod_snapshot::Error;

use super::directory::{BackupDirectory, BackupError, BackupFile};
use ferrod_engine::Engine;

/// Limit of the time between two looks at the directory. The leader may have changed meanwhile.
const LOOK_INTERVAL: Duration = Duration::from_secs(60);
/// Pause after a failure.
const RETRY_PAUSE: Duration = Duration::from_secs(60);

/// Writes backups until it is dropped.
pub async fn run(engine: Arc<Engine>, backups: Option<Backups>) {
    let Some(backups) = backups else {
        return;
    };
    let schedule = Arc::new(BackupSchedule {
        directory: BackupDirectory::new(&backups.dir, engine.cluster_id, engine.member),
        backups,
        engine,
    });
    loop {
        tokio::time::sleep(schedule.work().await).await;
    }
}

struct BackupSchedule {
    engine: Arc<Engine>,
    backups: Backups,
    directory: BackupDirectory,
}

impl BackupSchedule {
    /// Does everything that is due, and returns the time until the next task.
    async fn work(self: &Arc<BackupSchedule>) -> Duration {
        let interval = self.backups.interval;
        match self.try_to_work().await {
            // The time in a name has no fractions of a second.
            Ok(left) => left.clamp(Duration::from_secs(1), LOOK_INTERVAL),
            Err(reason) => {
                self.engine.metrics.backup.failures_total.inc();
                tracing::error!(
                    dir = %self.backups.dir.display(),
                    error = reason,
                    "failed to write a backup"
                );
                RETRY_PAUSE.min(interval)
            }
        }
    }

    /// Returns the time until the next backup.
    async fn try_to_work(self: &Arc<BackupSchedule>) -> Result<Duration, String> {
        let interval = self.backups.interval;
        let newest = self.off_thread(BackupSchedule::tidy).await?;
        let left = newest.map_or(Duration::ZERO, |newest| {
            interval.saturating_sub(newest.age(self.engine.clock.wall()))
        });
        // Without a version of the cluster, a backup could not say which version of etcd can read
        // it.
        let is_new = self.engine.cluster.load().version.is_none();
        if self.engine.node.status().soft.role != Role::Leader
            || is_new
            || self.engine.recovery.is_fenced()
        {
            return Ok(interval);
        }
        if !left.is_zero() {
            return Ok(left);
        }
        // A member that has lost the leadership without noticing does not get past this.
        let leads = self.engine.barrier(None).await;
        leads.map_err(|error| error.to_string())?;
        if !flush_applied(&self.engine.views, self.engine.limits.request_timeout).await {
            return Err("the database was not flushed in time".to_owned());
        }
        self.off_thread(BackupSchedule::write).await?;
        self.off_thread(BackupSchedule::tidy).await?;
        Ok(interval)
    }

    /// Runs `work` on a thread that may wait for the disk.
    async fn off_thread<T: Send + 'static>(
        self: &Arc<BackupSchedule>,
        work: impl FnOnce(&BackupSchedule) -> Result<T, BackupError> + Send + 'static,
    ) -> Result<T, String> {
        let schedule = self.clone();
        let done = background::run("backup", move || work(&schedule)).await;
        let done = done.ok_or("the thread has ended")?;
        done.map_err(|error| {
            if let BackupError::Backup(Error::Storage(error)) = &error {
                self.engine.recovery.check_error(error);
            }
            ferrod_logging::error_chain(&error)
        })
    }

    fn write(&self) -> Result<(), BackupError> {
        let began = self.engine.clock.now();
        let time = self.engine.clock.wall();
        let backup = crate::begin(&self.engine.views).map_err(BackupError::Backup)?;
        let revision = backup.revision();
        let file = self.directory.write(backup, time)?;
        let took = self.engine.clock.now().saturating_sub(began);
        let durations = &self.engine.metrics.disk.backend_snapshot_duration_seconds;
        durations.observe(took.as_secs_f64());
        tracing::info!(
            path = %file.path.display(),
            revision,
            "total-bytes" = file.bytes,
            size = format_size(file.bytes),
            took = %GoDuration::from(took),
            "wrote a backup"
        );
        Ok(())
    }

    /// Removes what need not be kept, and returns the newest backup.
    fn tidy(&self) -> Result<Option<BackupFile>, BackupError> {
        self.directory.prepare()?;
        let now = self.engine.clock.wall();
        let Backups { keep, interval, .. } = self.backups;
        let newest = self.directory.remove_old(keep, interval, now)?;
        if let Some(newest) = &newest {
            let since_epoch = newest.time.duration_since(UNIX_EPOCH).unwrap_or_default();
            let backups = &self.engine.metrics.backup;
            let seconds = since_epoch.as_secs().cast_signed();
            backups.last_success_timestamp_seconds.set(seconds);
            backups.last_size_bytes.set(newest.bytes.cast_signed());
        }
        Ok(newest)
    }
}
