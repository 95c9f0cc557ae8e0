//! The summaries of the state at the starts of members.
//!
//! Users, leases and members have no history, so two members can compare them only if both have
//! summarised them at the same entry. Each start publishes the member's name through the log, and
//! all members make a summary when they apply that entry.
//!
//! There and at each compaction they also note the digest of their keys, which the key index knows
//! only for the newest revision.

use std::collections::VecDeque;

use ferrod_mvcc::KeySpace;
use ferrod_node::LogIndex;
use ferrod_store::{Store, Summary};
use parking_lot::Mutex;

/// Number of summaries that are kept. Members ask for one soon after its entry.
const KEPT_MAX: usize = 64;

/// The summaries that this member has made since it started.
#[derive(Debug, Default)]
pub struct StartSummaries {
    /// The latest comes last.
    kept: Mutex<VecDeque<(LogIndex, Summary, Rights)>>,
    /// Revisions with the digest of the keys; the latest comes last.
    digests: Mutex<VecDeque<(i64, u64)>>,
}

/// Users and roles, whatever the order of their permissions.
#[derive(Debug, Clone, Copy)]
pub struct Rights {
    /// Equal for the same rights.
    pub checksum: u32,
    /// Whether a member with the same rights may have another `users` in its summary.
    pub has_open_order: bool,
}

impl StartSummaries {
    /// The latest summary, with the index of its entry.
    pub fn latest(&self) -> Option<(LogIndex, Summary)> {
        self.kept
            .lock()
            .back()
            .map(|(index, summary, _)| (*index, *summary))
    }

    /// The summary after this entry, if there is one.
    pub fn at(&self, index: LogIndex) -> Option<Summary> {
        let kept = self.kept.lock();
        let found = kept.iter().find(|(at, ..)| *at == index);
        found.map(|(_, summary, _)| *summary)
    }

    /// The rights that belong to that summary.
    #[doc(hidden)]
    pub fn rights_at(&self, index: LogIndex) -> Option<Rights> {
        let kept = self.kept.lock();
        let found = kept.iter().find(|(at, ..)| *at == index);
        found.map(|(.., rights)| *rights)
    }

    /// The revisions that have a digest of the keys, with it, the latest first.
    pub fn digests(&self) -> Vec<(i64, u64)> {
        self.digests.lock().iter().rev().copied().collect()
    }

    pub(crate) fn note_digest(&self, keys: &KeySpace) {
        let mut digests = self.digests.lock();
        digests.retain(|(revision, _)| *revision != keys.revision());
        if digests.len() == KEPT_MAX {
            digests.pop_front();
        }
        digests.push_back((keys.revision(), keys.keys_digest()));
    }

    /// Forgets the digests, because a snapshot has replaced the keys that they describe.
    pub(crate) fn forget_digests(&self) {
        self.digests.lock().clear();
    }

    pub(crate) fn push(&self, index: LogIndex, store: &Store) {
        let (summary, unordered) = (store.summary(), store.unordered_users());
        let rights = Rights {
            checksum: unordered.unwrap_or(summary.users),
            has_open_order: unordered.is_some(),
        };
        let mut kept = self.kept.lock();
        if kept.len() == KEPT_MAX {
            kept.pop_front();
        }
        kept.push_back((index, summary, rights));
    }
}
