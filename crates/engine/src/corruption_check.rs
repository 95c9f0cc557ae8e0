//! Detects members whose state differs from the others.
//!
//! The referee of `ferrod-replica` makes all decisions, and one task drives it (`driver.rs`). The other
//! files fetch and give evidence: hashes and digests of the keys (`hashes.rs`, `hashing.rs`), and
//! summaries of the whole state (`summaries.rs`).
//!
//! Source: etcd's corruption checks, and fault D-23.

mod compat;
mod driver;
mod hashes;
mod hashing;
mod older_release;
mod situation;
mod summaries;

pub use compat::{
    SummaryComparison, check_before_serving, compare, compare_beside_etcd, request_comparison,
    start_hashing, start_hashing_while_small,
};
pub use hashing::start as start_hashing_while_needed;

use std::collections::BTreeSet;
use std::sync::Arc;

use ferrod_recovery::Origin;
use ferrod_replica::internal::referee::Input;
use ferrod_replica::{CompletionQueue, StartSummaries};
use parking_lot::Mutex;
use tokio::sync::{Semaphore, broadcast};

use crate::engine::Engine;

/// Limit of the requests of other members that wait for the driver. They repeat those that matter.
const REQUESTS_MAX: usize = 16;

/// Compares this member with the others, and answers their questions.
pub struct CorruptionChecker {
    engine: Arc<Engine>,
    /// Takes the requests of other members to the driver.
    requests: broadcast::Sender<Input>,
    /// Limits how many hashes of the newest state are computed at the same time, because each reads
    /// the whole store.
    hash_permits: Semaphore,
    summaries: Arc<StartSummaries>,
    /// What the log of this member began with.
    origin: Origin,
    /// The members that may have data which this one lacks, even if they do not answer any more.
    ahead: Mutex<BTreeSet<u64>>,
    /// Receives the results of proposals; no runtime waits for them.
    completions: Arc<CompletionQueue>,
}

impl CorruptionChecker {
    /// `ahead` are the members that may have data which this one lacks.
    pub fn new(
        engine: Arc<Engine>,
        summaries: Arc<StartSummaries>,
        origin: Origin,
        ahead: BTreeSet<u64>,
    ) -> CorruptionChecker {
        CorruptionChecker {
            engine,
            requests: broadcast::Sender::new(REQUESTS_MAX),
            hash_permits: Semaphore::new(1),
            summaries,
            origin,
            ahead: Mutex::new(ahead),
            completions: Arc::default(),
        }
    }
}
