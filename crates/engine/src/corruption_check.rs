//! Detects members whose state differs from the others.
//!
//! The hash of a state depends on the history, a revision and the latest compaction, but not on how
//! far a member has deleted compacted rows. So if two members have different hashes for the same
//! [`HashPoint`], their states have diverged. Only equal points are compared.
//!
//! The leader compares. Regularly it collects the hashes that each member computes at each
//! compaction (`hashing.rs`), which costs little. When a member has started, or if the
//! configuration demands it, all members hash their newest state (`comparison.rs`). They exchange
//! hashes over the peer port (`hashes.rs`). If a majority of all members agrees (`verdict.rs`), an
//! alarm names the others. Each of them verifies this, and recovers from its peers (`report.rs`).
//! Without a majority, the alarm names no member.
//!
//! Those hashes read all rows. Large stores are compared by the digests of their key indexes instead
//! (`digests.rs`), in the same way.
//!
//! Hashes cover only keys, and take long. So a starting member first compares a summary of its whole
//! state (`summaries.rs`).
//!
//! While a member runs etcd, each ferrod compares by itself instead (`beside_etcd.rs`).
//!
//! Source: etcd's corruption checks, and fault D-23.

mod beside_etcd;
mod comparison;
mod digests;
mod etcd_members;
mod hashes;
mod hashing;
mod joining;
mod report;
mod start_wait;
mod summaries;
mod summary_verdict;
mod verdict;

pub use beside_etcd::compare_beside_etcd;
pub use comparison::{check_before_serving, compare, request_comparison};
pub use hashing::{
    start as start_hashing, start_while_needed as start_hashing_while_needed,
    start_while_small as start_hashing_while_small,
};
pub use summaries::SummaryComparison;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use ferrod_recovery::Origin;
use ferrod_replica::{CompletionQueue, StartSummaries};
use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore};

use crate::engine::Engine;

/// Compares the members as their leader, and computes the hashes of this member.
pub struct CorruptionChecker {
    engine: Arc<Engine>,
    /// Requests a comparison of all members now.
    comparison_requested: Notify,
    /// Limits how many hashes of the newest state are computed at the same time, because each reads
    /// the whole store.
    hash_permits: Semaphore,
    summaries: Arc<StartSummaries>,
    /// What the log of this member began with.
    origin: Origin,
    /// Whether a majority had the same summary as this member, at any time since its start.
    agrees_with_majority: AtomicBool,
    /// Whether its newest state was compared with that of an etcd, at any time since its start.
    has_compared_with_etcd: AtomicBool,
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
            comparison_requested: Notify::new(),
            hash_permits: Semaphore::new(1),
            summaries,
            origin,
            agrees_with_majority: AtomicBool::new(false),
            has_compared_with_etcd: AtomicBool::new(false),
            ahead: Mutex::new(ahead),
            completions: Arc::default(),
        }
    }

    /// Whether this member may have restored data that the majority lacks. A hash cannot tell that
    /// from damage, so the member must not give up its state for one.
    fn may_know_better(&self) -> bool {
        self.origin != Origin::Empty && !self.agrees_with_majority.load(Ordering::Relaxed)
    }
}

/// Identifies the state that a hash belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct HashPoint {
    pub(crate) revision: i64,
    /// The latest compaction that the hash includes; -1 for none.
    pub(crate) compacted: i64,
}

/// The point of the newest state.
fn newest(engine: &Engine) -> HashPoint {
    let view = engine.views.load();
    HashPoint {
        revision: view.revision(),
        compacted: view.compacted(),
    }
}
