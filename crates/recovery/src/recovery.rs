//! Whether this member is recovering, and how it stops when it finds that it must recover.

use std::io;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use ferrod_logging::error_chain;
use ferrod_mvcc::backend::Lmdb;
use ferrod_raftlog::RECOVERY_VOTERS_MIN;
use ferrod_store::ClusterView;
use tokio::sync::watch;

use crate::internal::differs;
use crate::{RecoveryMarker, ReplacementMarker, unconfirmed};

/// Whether this member is recovering, and how it stops when it finds that it must recover.
pub struct RecoveryState {
    /// The member's directory.
    dir: PathBuf,
    cluster: ClusterView,
    /// The reason to stop this member, if there is one.
    fatal: watch::Sender<Option<String>>,
    is_recovering: AtomicBool,
    /// Why the member was recovering when it started.
    reason: String,
    is_fenced: AtomicBool,
    /// The first verdict against the member in this run.
    verdict: OnceLock<String>,
}

impl RecoveryState {
    /// For a member that has started; `reason` says why it must recover, if it must.
    pub fn new(
        dir: PathBuf,
        cluster: ClusterView,
        fatal: watch::Sender<Option<String>>,
        reason: Option<String>,
    ) -> RecoveryState {
        RecoveryState {
            dir,
            cluster,
            fatal,
            is_recovering: AtomicBool::new(reason.is_some()),
            reason: reason.unwrap_or_default(),
            is_fenced: AtomicBool::new(false),
            verdict: OnceLock::new(),
        }
    }

    /// Whether this member is recovering, and must not answer clients.
    pub fn is_recovering(&self) -> bool {
        self.is_recovering.load(Ordering::Acquire)
    }

    /// Why this member answers no client: it is recovering, or its state is wrong.
    pub fn reason(&self) -> Option<&str> {
        let verdict = || self.verdict.get().filter(|_| self.is_fenced());
        self.is_recovering()
            .then_some(&self.reason)
            .or_else(verdict)
            .map(String::as_str)
    }

    /// Ends the recovery: the member has caught up with everything that it may have acknowledged.
    pub fn finish(&self) {
        self.is_recovering.store(false, Ordering::Release);
    }

    /// Writes the marker and stops the member, so that it recovers at its next start. Returns
    /// false, and changes nothing, if the cluster has fewer than three voters, because the others
    /// could not tell what was lost.
    ///
    /// Waits for the disk.
    pub fn require(&self, reason: &str) -> bool {
        let members = &self.cluster.load().members;
        let voters = members.present.values().filter(|m| !m.is_learner).count();
        // A member that has not read its log yet may know of no voters. Its next start asks the
        // other members.
        if (1..RECOVERY_VOTERS_MIN).contains(&voters) {
            tracing::error!(
                reason,
                "found damage, but the cluster has too few members to recover from"
            );
            return false;
        }
        tracing::error!(reason, "this member must recover from its peers");
        if let Err(error) = self.write_marker(reason) {
            // Without a marker, the next start or the next read finds the damage again.
            let error = error_chain(&error);
            tracing::error!(error, "failed to write the recovery marker");
        }
        self.stop(format!(
            "this member recovers from its peers at its next start: {reason}"
        ));
        true
    }

    /// Like [`RecoveryState::require`], for a member that has forgotten what it acknowledged: it
    /// also stops if it cannot recover.
    pub fn require_or_stop(&self, reason: &str) {
        if !self.require(reason) {
            self.stop(format!(
                "this member must not continue, and cannot recover in a cluster of fewer than three voting members: {reason}; \
                 put its latest data back, or start another member once with --force-new-cluster and add this one again with a new directory"
            ));
        }
    }

    /// Writes a [`ReplacementMarker`] and stops the member, so that its next start replaces its
    /// database by that of one of the `sources`, each an id with a peer URL.
    ///
    /// Waits for the disk.
    pub fn require_replacement(&self, reason: &str, sources: Vec<(u64, String)>) {
        self.store_verdict(reason, sources);
        self.stop(format!(
            "this member takes the state of another one at its next start: {reason}"
        ));
    }

    /// Whether the state of this member is wrong, so that no client and no member may get it.
    #[doc(hidden)]
    pub fn is_fenced(&self) -> bool {
        self.is_fenced.load(Ordering::Acquire)
    }

    /// Fences the member for this run.
    #[doc(hidden)]
    pub fn fence(&self, reason: &str) {
        self.verdict.get_or_init(|| reason.to_owned());
        self.is_fenced.store(true, Ordering::Release);
    }

    /// Fences the member for all runs, until it is acquitted or has the database of one of the `sources`.
    ///
    /// Waits for the disk.
    #[doc(hidden)]
    pub fn store_verdict(&self, reason: &str, sources: Vec<(u64, String)>) {
        self.fence(reason);
        let stored = match sources.is_empty() {
            // Earlier releases know only the second file.
            true => differs::mark(&self.dir, reason).and(unconfirmed::mark(&self.dir)),
            false => ReplacementMarker {
                reason: reason.to_owned(),
                sources,
                number: None,
                aside: false,
            }
            .write(&self.dir),
        };
        if let Err(error) = stored {
            // The next start has to find the difference again.
            let error = error_chain(&error);
            tracing::error!(error, "failed to store that this member differs");
        }
    }

    /// Ends the verdict against a member that was proved equal to the others.
    ///
    /// Waits for the disk.
    #[doc(hidden)]
    pub fn acquit(&self) {
        match differs::clear(&self.dir) {
            Ok(()) => {
                tracing::info!("this member has the state of a majority, and is no longer fenced");
                self.is_fenced.store(false, Ordering::Release);
            }
            Err(error) => self.stop(format!(
                "remove {}: {error}",
                differs::path(&self.dir).display()
            )),
        }
    }

    /// Requires recovery if an error reports damage.
    pub fn check_error(&self, error: &(dyn std::error::Error + 'static)) {
        let links = std::iter::successors(Some(error), |link| link.source());
        let mut backend = links.filter_map(|link| link.downcast_ref());
        // An entry that cannot be decoded does not count: it is the same on all members, and they
        // must not all stop.
        if backend.any(Lmdb::is_damage) {
            self.require(&error_chain(error));
        }
    }

    /// Stops the member. Only the first reason is reported.
    pub fn stop(&self, reason: String) {
        // Without a receiver, the member is already stopping.
        let _first = self.fatal.send_if_modified(|fatal| {
            let first = fatal.is_none();
            fatal.get_or_insert(reason);
            first
        });
    }

    fn write_marker(&self, reason: &str) -> io::Result<()> {
        let marker = RecoveryMarker {
            reason: reason.to_owned(),
            plan: None,
        };
        marker.write(&self.dir)
    }
}
