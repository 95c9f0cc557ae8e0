//! The continuous backup: one member ships the applied log to a bucket, with a full backup at
//! intervals.
//!
//! The members agree on nothing for this. Only committed entries are shipped, so it does no harm if
//! two of them ship at once. `turn.rs` says who ships, `succession.rs` where that member continues,
//! and `shipper.rs` ships the log, on a thread that nothing else waits for. `agenda.rs` says when
//! full backups are written, checked and removed, and `upkeep.rs` does that.

mod agenda;
mod chain;
mod check;
mod encryption;
mod full;
mod job;
mod kinship;
mod own_line;
mod pause;
mod records;
mod report;
mod requests;
mod shipper;
mod succession;
mod turn;
mod upkeep;

use std::io;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use ferrod_archive::{Archive, BucketAccess};
use ferrod_config::ContinuousBackup;
use ferrod_engine::Engine;
use ferrod_replica::AppliedLog;
use tokio::sync::oneshot;

use report::Report;
pub use requests::FullRequests;
use shipper::{Shipper, Stop};
pub use succession::MemberStart;

/// How long a member that stops waits for the bucket.
const FINISH_TIMEOUT: Duration = Duration::from_secs(3);
const METRICS_INTERVAL: Duration = Duration::from_millis(250);

/// A bucket whose settings have been checked.
#[derive(Debug)]
pub struct BackupDestination {
    pub(crate) archive: Archive,
    settings: ContinuousBackup,
}

impl BackupDestination {
    /// Reads credentials, keys and certificates. It does not matter whether the bucket answers.
    ///
    /// # Errors
    /// What is wrong with them, or with the URL.
    pub fn open(settings: &ContinuousBackup) -> Result<BackupDestination, ferrod_archive::Error> {
        let mut access = BucketAccess::new(&settings.url);
        access.endpoint.clone_from(&settings.endpoint);
        access.ca_file.clone_from(&settings.ca_file);
        access.key_file.clone_from(&settings.key_file);
        access.machine_credentials = settings.machine_credentials;
        Ok(BackupDestination {
            archive: Archive::create(&access)?,
            settings: settings.clone(),
        })
    }
}

/// What the threads of the backup share.
struct Shared {
    engine: Arc<Engine>,
    log: Arc<AppliedLog>,
    archive: Archive,
    settings: ContinuousBackup,
    report: Report,
    requests: FullRequests,
}

impl Shared {
    fn is_directory(&self) -> bool {
        self.archive.is_directory()
    }
}

/// The continuous backup of a member, which runs until this is dropped.
pub struct Shipping {
    shared: Arc<Shared>,
    stop: mpsc::Sender<Stop>,
    /// Closed when the threads have ended.
    ended: oneshot::Receiver<()>,
}

impl Shipping {
    /// Starts the thread.
    ///
    /// # Errors
    /// If it cannot be created.
    pub fn start(
        engine: Arc<Engine>,
        log: Arc<AppliedLog>,
        destination: BackupDestination,
    ) -> io::Result<Shipping> {
        Shipping::start_with(
            engine,
            log,
            destination,
            FullRequests::default(),
            MemberStart::default(),
        )
    }

    /// As [`Shipping::start`], and answers the requests of clients.
    #[doc(hidden)]
    pub fn start_with(
        engine: Arc<Engine>,
        log: Arc<AppliedLog>,
        destination: BackupDestination,
        requests: FullRequests,
        start: MemberStart,
    ) -> io::Result<Shipping> {
        let BackupDestination { archive, settings } = destination;
        let max_lag = settings.max_lag.as_secs_f64();
        engine.metrics.archive.max_lag_seconds.set(max_lag);
        requests.close();
        let shared = Arc::new(Shared {
            report: Report::new(&engine, log.clone(), &settings.url),
            engine,
            log,
            archive,
            settings,
            requests,
        });
        let observed = Arc::downgrade(&shared);
        shared.archive.on_trouble(move |error| {
            if let Some(shared) = observed.upgrade() {
                shared.report.trouble(error);
            }
        });
        let ((stop, stopping), (running, ended)) = (mpsc::channel(), oneshot::channel());
        let shipper = Shipper::new(shared.clone(), start);
        let thread = std::thread::Builder::new().name("backup-log".to_owned());
        thread.spawn(move || {
            shipper.run(&stopping);
            drop(running);
        })?;
        Ok(Shipping {
            shared,
            stop,
            ended,
        })
    }

    /// Keeps the lag up to date, also while the thread waits for the bucket.
    pub fn keep_metrics(&self) -> impl Future<Output = ()> + Send + use<> {
        let shared = self.shared.clone();
        async move {
            loop {
                shared.report.update_lag();
                tokio::time::sleep(METRICS_INTERVAL).await;
            }
        }
    }

    /// Does what still needs a running member. Returns `None` if the bucket has taken too long.
    #[doc(hidden)]
    pub async fn settle(self) -> Option<Shipping> {
        let (working, done) = oneshot::channel();
        let _ended_already = self.stop.send(Stop::Soon(working));
        if tokio::time::timeout(FINISH_TIMEOUT, done).await.is_ok() {
            return Some(self);
        }
        tracing::warn!("stopping before the continuous backup is complete");
        self.shared.archive.cancel();
        self.finish().await;
        None
    }

    /// Ships what is left, unless the bucket takes too long.
    pub async fn finish(mut self) {
        let _ended_already = self.stop.send(Stop::Now);
        if tokio::time::timeout(FINISH_TIMEOUT, &mut self.ended)
            .await
            .is_err()
        {
            tracing::warn!("stopping before the continuous backup is complete");
            self.shared.archive.cancel();
            let _closed = (&mut self.ended).await;
        }
    }
}

impl Drop for Shipping {
    fn drop(&mut self) {
        self.shared.archive.cancel();
    }
}

/// Waits for a future of the engine on a thread without a runtime.
fn wait_for<T>(future: impl Future<Output = T>) -> Option<T> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .build();
    Some(runtime.ok()?.block_on(future))
}
