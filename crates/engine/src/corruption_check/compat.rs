//! Entry points of earlier releases. Each runs the one comparison, for as long as it used to run its part.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::future::{pending, ready};
use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;

use ferrod_config::CorruptionCheckConfig;
use ferrod_env::Clock;
use ferrod_mvcc::Views;
use ferrod_recovery::RecoveryState;
use ferrod_replica::internal::referee::{Input, Settings, Start};
use ferrod_store::ClusterView;
use tokio::sync::oneshot;

use super::{CorruptionChecker, hashing};

/// The task that compares the summaries of one member.
pub struct SummaryComparison {
    checker: Arc<CorruptionChecker>,
}

impl SummaryComparison {
    /// A comparison that has not begun.
    pub fn new(checker: Arc<CorruptionChecker>) -> SummaryComparison {
        SummaryComparison { checker }
    }

    /// Waits until this member, which has published its name, may serve clients. If its state is
    /// wrong, it is stopped instead.
    ///
    /// A member that `is_new` to the data needs an answer of another one. `on_behind` is called
    /// whenever other members than before may have data that this one lacks.
    pub async fn pass(&mut self, is_new: bool, on_behind: impl Fn(&BTreeSet<u64>)) {
        self.checker
            .pass(
                Start {
                    is_new,
                    ..Start::default()
                },
                on_behind,
            )
            .await;
    }

    /// Compares this member after each further start. Never returns.
    pub async fn run(self) {
        self.checker
            .follow(self.checker.settings(), Some(Start::default()))
            .await;
    }
}

impl CorruptionChecker {
    /// Compares a member that does not serve yet with an etcd, if one is connected. If it differs, it
    /// is stopped, and this never returns.
    pub async fn check_against_etcd(&self) {
        if self.engine.has_etcd() {
            self.pass(
                Start {
                    is_strict: true,
                    ..Start::default()
                },
                |_| {},
            )
            .await;
        }
    }

    /// Compares a member that has joined with its leader. If it is wrong, it is stopped, and this never
    /// returns.
    pub async fn check_against_leader(&self) {
        self.pass(
            Start {
                is_unconfirmed: true,
                ..Start::default()
            },
            |_| {},
        )
        .await;
    }

    /// Stops this member as soon as it has other members than the etcds, unless they depend on it.
    pub async fn follow_members(&self) -> Infallible {
        self.follow(self.settings(), None).await
    }

    async fn follow(&self, settings: Settings, start: Option<Start>) -> Infallible {
        self.drive(settings, ready(start), |_| {}, oneshot::channel().0)
            .await
    }

    async fn pass(&self, start: Start, on_behind: impl Fn(&BTreeSet<u64>)) {
        if self.decide(start, on_behind).await.is_err() {
            pending().await
        }
    }

    async fn decide(&self, start: Start, on_behind: impl Fn(&BTreeSet<u64>)) -> Result<(), String> {
        let (decision, decided) = oneshot::channel();
        tokio::select! {
            never = self.drive(self.settings(), ready(Some(start)), on_behind, decision) => match never {},
            Ok(decided) = decided => decided,
        }
    }
}

/// Compares the members while this one leads. Never returns.
pub async fn compare(checker: Arc<CorruptionChecker>, checks: CorruptionCheckConfig) {
    let settings = Settings {
        compactions: checks.compactions,
        all_rows: checks.newest,
        wants_alarms: true,
        ..checker.settings()
    };
    checker.follow(settings, Some(Start::default())).await;
}

/// Compares this member whenever that is due and the cluster has an etcd. Never returns.
pub async fn compare_beside_etcd(checker: Arc<CorruptionChecker>) {
    SummaryComparison::new(checker).run().await;
}

/// Lets [`compare`] compare all members now.
pub async fn request_comparison(checker: Arc<CorruptionChecker>) {
    let _not_running = checker.requests.send(Input::Requested);
}

/// Compares this member with all others that can be reached, like etcd's initial corruption check.
///
/// # Errors
/// The message with which the start fails.
pub async fn check_before_serving(checker: &CorruptionChecker) -> Result<(), String> {
    checker
        .decide(
            Start {
                is_strict: true,
                ..Start::default()
            },
            |_| {},
        )
        .await
}

/// Starts the thread that hashes each compaction. It ends with the key space.
///
/// # Errors
/// If the thread cannot be created.
pub fn start_hashing(
    views: &Views,
    clock: Arc<dyn Clock>,
    recovery: Arc<RecoveryState>,
) -> io::Result<JoinHandle<()>> {
    hashing::spawn(views, clock, recovery, || true)
}

/// `start_hashing_while_needed` for a cluster without etcd.
///
/// # Errors
/// If the thread cannot be created.
pub fn start_hashing_while_small(
    views: &Views,
    cluster: ClusterView,
    clock: Arc<dyn Clock>,
    recovery: Arc<RecoveryState>,
) -> io::Result<JoinHandle<()>> {
    hashing::start(views, cluster, clock, recovery, |_| false)
}
