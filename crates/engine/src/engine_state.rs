//! Shared state of a member that is no part of the public interface.
//!
//! Programs can build an `Engine` from its fields, so it cannot gain one. New state goes here, and
//! `Engine::state` finds it. Metrics may mirror it, but no decision reads them.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Mutex, MutexGuard, PoisonError};

use ferrod_node::MemberId;

use crate::quotas::{PeerDisks, Quotas};

/// One for each run of a member.
#[derive(Debug, Default)]
pub(crate) struct EngineState {
    /// The number of defragmentations that are running or waiting.
    pub(crate) defragmentations: AtomicUsize,
    pub(crate) quotas: Quotas,
    pub(crate) had_leader: AtomicBool,
    pub(crate) is_starting: AtomicBool,
    /// Whether its disk keeps this member from applying what the others have committed.
    pub(crate) is_behind: AtomicBool,
    /// Whether one of `peer_disks` is full, so that other writes need no lock.
    pub(crate) has_full_peer: AtomicBool,
    peer_disks: Mutex<PeerDisks>,
    equal_at: Mutex<BTreeMap<MemberId, i64>>,
}

impl EngineState {
    pub(crate) fn peer_disks(&self) -> MutexGuard<'_, PeerDisks> {
        self.peer_disks
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// When each member last had the same hash as this one, in seconds since 1970.
    pub(crate) fn equal_at(&self) -> MutexGuard<'_, BTreeMap<MemberId, i64>> {
        self.equal_at.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
