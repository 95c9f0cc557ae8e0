//! What the gRPC services of all runtimes share, apart from the engine.

use std::sync::Arc;

use ferrod_config::Config;
use ferrod_queue::Queues;
use ferrod_replica::internal::autopilot::Listing;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use crate::audit::AuditLog;
use crate::callers::{Callers, Refusals};
use crate::limits::password_work::PasswordWork;
use crate::limits::turns;
use crate::limits::write_window::WriteWindow;
use crate::serving::ServingState;
use crate::spans::Tracer;
use ferrod_backup::HeldCalls;
use ferrod_backup::internal::FullRequests;
use ferrod_engine::{Engine, RevisionTimes};

/// Everything that calls need in addition to the engine.
pub struct CallServices {
    /// Hashes and compares passwords.
    pub(crate) password_work: PasswordWork,
    /// Limits the backups that are sent at the same time.
    pub(crate) backup_permits: Arc<Semaphore>,
    /// Checks backups while the member is not ready.
    pub held_calls: HeldCalls,
    pub(crate) audit_log: Option<Arc<AuditLog>>,
    pub(crate) tracer: Option<Arc<Tracer>>,
    /// What health checks are told.
    pub serving: ServingState,
    /// The table of each runtime.
    pub(crate) callers: Mutex<Vec<Arc<Callers>>>,
    /// The fair queues, which share a limit of memory.
    pub queues: Queues,
    pub(crate) write_window: WriteWindow,
    pub(crate) refusals: Refusals,
    /// The permit to look at the children of a prefix.
    pub(crate) usage_permit: Arc<Semaphore>,
    /// Further defragmentations wait for this, and not each on a thread.
    pub(crate) defragmentation_permit: Arc<Semaphore>,
    /// Which revision the member had when.
    pub revision_times: RevisionTimes,
    /// Requests for a full backup in the bucket.
    pub full_requests: FullRequests,
    /// The members file, if there is one.
    pub listing: Mutex<Option<Listing>>,
}

impl CallServices {
    /// Services without a running call.
    pub fn new(
        password_work: PasswordWork,
        held_calls: HeldCalls,
        audit_log: Option<AuditLog>,
        tracer: Option<Tracer>,
        serving: ServingState,
        config: &Config,
    ) -> CallServices {
        let queued_bytes_max = turns::queued_bytes_max(ferrod_env::process::memory_limit());
        let queues = Queues::new(queued_bytes_max);
        let window_bytes = config.inflight_write_bytes_max.unwrap_or(u64::MAX);
        // The leader holds the windows of all members.
        let grown_bytes_max = config.write_window_grows.then_some(queued_bytes_max / 8);
        CallServices {
            password_work,
            backup_permits: Arc::new(Semaphore::new(ferrod_backup::SENT_MAX)),
            held_calls,
            audit_log: audit_log.map(Arc::new),
            tracer: tracer.map(Arc::new),
            serving,
            callers: Mutex::default(),
            write_window: WriteWindow::new(&queues, window_bytes, grown_bytes_max),
            queues,
            refusals: Refusals::default(),
            usage_permit: Arc::new(Semaphore::new(1)),
            defragmentation_permit: Arc::new(Semaphore::new(1)),
            revision_times: RevisionTimes::default(),
            full_requests: FullRequests::default(),
            listing: Mutex::default(),
        }
    }

    /// Returns the room of abandoned writes, and logs who is refused. Never returns.
    pub async fn run_upkeep(self: Arc<CallServices>, engine: Arc<Engine>) {
        tokio::join!(self.write_window.reclaim(&engine), self.refusals.log());
    }

    /// Waits until the spans and the audit records of the last calls are written.
    pub async fn write_call_records(&self) {
        if let Some(tracer) = &self.tracer {
            tracer.flush().await;
        }
        if let Some(audit_log) = self.audit_log.clone() {
            // A panic is already logged.
            let _ = tokio::task::spawn_blocking(move || audit_log.flush()).await;
        }
    }
}
