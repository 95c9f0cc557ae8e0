//! The quota of what a member never moves to disk: the key index and the leases.
//!
//! All members have the same keys. Without a quota the kernel would end them at the same time, and
//! again at each start. The usage is computed, not measured: the resident size depends on buffers and
//! on the allocator, and need not fall when keys are deleted.

use std::sync::atomic::{AtomicU64, Ordering};

use ferrod_mvcc::{KeyRange, View};

use super::demand::{Change, Demands, Quota};

/// What a member needs without any keys.
const BASE_BYTES: u64 = 64 << 20;
/// A lease, with its deadline on the leader.
const LEASE_BYTES: u64 = 512;
/// About what a put adds, besides a new key.
const PUT_BYTES: u64 = 64;
/// For each key, a delete holds a change, an event, a row and a page until they are written.
const DELETE_BYTES_PER_KEY: u64 = 400;
const DELETE_COPIES_OF_KEY: u64 = 3;

/// kube-apiserver compacts only after it has written this key.
const COMPACTION_KEY: &[u8] = b"compact_rev_key";
/// That key is exempt until its own history takes this much.
const COMPACTION_KEY_BYTES_MAX: u64 = 64 << 10;

/// The memory of a member. `u64::MAX` means no limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemoryLimits {
    /// For keys and leases.
    pub quota_bytes: u64,
    /// For the whole process.
    pub total_bytes: u64,
}

impl MemoryLimits {
    const NONE: MemoryLimits = MemoryLimits {
        quota_bytes: u64::MAX,
        total_bytes: u64::MAX,
    };

    /// The limits for a value of `--quota-memory-bytes`, in a process with so much memory.
    ///
    /// By default, half is left for buffers, deletes, and the copies of the index that compactions
    /// and snapshots make. Go's garbage collector leaves etcd the same share.
    pub fn new(flag: i64, total_bytes: Option<u64>) -> MemoryLimits {
        match (u64::try_from(flag), total_bytes) {
            (Err(_), _) | (Ok(0), None) => MemoryLimits::NONE,
            (Ok(0), Some(total_bytes)) => MemoryLimits {
                quota_bytes: (total_bytes.saturating_sub(BASE_BYTES) / 2).max(total_bytes / 4),
                total_bytes,
            },
            (Ok(quota_bytes), total) => MemoryLimits {
                quota_bytes,
                total_bytes: total.unwrap_or(u64::MAX),
            },
        }
    }

    /// The quota, if there is one.
    pub fn quota(self) -> Option<u64> {
        (self.quota_bytes < u64::MAX).then_some(self.quota_bytes)
    }
}

/// The limits that this member enforces, and what counts for them.
#[derive(Debug)]
pub struct MemoryQuota {
    own: MemoryLimits,
    quota_bytes: AtomicU64,
    total_bytes: AtomicU64,
    /// A copy of their number, so that no put waits for the lock of the leases.
    leases: AtomicU64,
}

impl Default for MemoryQuota {
    fn default() -> MemoryQuota {
        MemoryQuota::new(MemoryLimits::NONE)
    }
}

impl MemoryQuota {
    pub(super) fn new(own: MemoryLimits) -> MemoryQuota {
        MemoryQuota {
            own,
            quota_bytes: own.quota_bytes.into(),
            total_bytes: own.total_bytes.into(),
            leases: 0.into(),
        }
    }

    /// The limits of this member alone.
    pub fn own(&self) -> MemoryLimits {
        self.own
    }

    /// The limits by which requests are refused.
    pub fn enforced(&self) -> MemoryLimits {
        MemoryLimits {
            quota_bytes: self.quota_bytes.load(Ordering::Relaxed),
            total_bytes: self.total_bytes.load(Ordering::Relaxed),
        }
    }

    /// Enforces what a majority of the voters can hold, running or not. One that has been silent since the
    /// start is taken to be like the smallest `known` one that could have let `used_bytes` pass.
    pub fn follow_quorum(&self, mut known: Vec<MemoryLimits>, voters: usize, used_bytes: u64) {
        known.sort_unstable_by_key(|limits| limits.quota_bytes);
        // Concurrent writes overshoot a little.
        let sufficient = known.iter().find(|it| it.quota_bytes >= used_bytes / 8 * 7);
        let assumed = *sufficient.or(known.last()).unwrap_or(&self.own);
        known.resize(voters.max(1), assumed);
        let of_quorum = |bytes: fn(&MemoryLimits) -> u64| {
            let mut all: Vec<u64> = known.iter().map(bytes).collect();
            all.sort_unstable();
            all[(all.len() - 1) / 2]
        };
        self.quota_bytes
            .store(of_quorum(|limits| limits.quota_bytes), Ordering::Relaxed);
        self.total_bytes
            .store(of_quorum(|limits| limits.total_bytes), Ordering::Relaxed);
    }

    /// Notes the number of leases.
    pub fn count_leases(&self, leases: usize) {
        self.leases.store(leases as u64, Ordering::Relaxed);
    }

    /// The memory of all keys, their history, and the leases.
    pub fn used_bytes(&self, view: &View) -> u64 {
        view.total_key_memory() + self.leases.load(Ordering::Relaxed) * LEASE_BYTES
    }

    /// About the same without any history.
    pub(super) fn live_bytes(&self, view: &View) -> u64 {
        let of_keys = view.key_count() * PUT_BYTES + view.key_bytes(KeyRange::ALL);
        of_keys.min(view.total_key_memory()) + self.leases.load(Ordering::Relaxed) * LEASE_BYTES
    }

    /// How many of so many keys, with this total length, one request may delete. Some always may,
    /// because that is the way out.
    pub(crate) fn deletable(&self, view: &View, keys: u64, key_bytes: u64) -> u64 {
        self.deletable_beside(self.used_bytes(view), keys, key_bytes)
    }

    /// Whether any lease may be too large to end. Deleting a key takes at most six times its memory.
    pub(crate) fn may_have_full_lease(&self, view: &View) -> bool {
        self.used_bytes(view) >= self.enforced().total_bytes / 64
    }

    /// Whether a lease with such keys could end even if the quota were used up. An eighth is left
    /// for the puts that are on their way.
    pub(crate) fn lease_has_room(&self, keys: u64, key_bytes: u64) -> bool {
        let MemoryLimits {
            quota_bytes,
            total_bytes,
        } = self.enforced();
        let [keys, key_bytes] = [keys, key_bytes].map(|count| count + count / 8);
        self.deletable_beside(quota_bytes.min(total_bytes / 2), keys, key_bytes) == keys
    }

    fn deletable_beside(&self, used_bytes: u64, keys: u64, key_bytes: u64) -> u64 {
        let total = self.enforced().total_bytes;
        let free = (total - total / 8).saturating_sub(BASE_BYTES + used_bytes);
        let each = DELETE_BYTES_PER_KEY + DELETE_COPIES_OF_KEY * key_bytes / keys.max(1);
        (free.max(total / 64) / each).max(1).min(keys)
    }

    /// Whether puts need a closer look.
    pub(super) fn is_near(&self, view: &View) -> bool {
        self.used_bytes(view) >= self.enforced().quota_bytes / 2
    }

    pub(super) fn add_put(&self, view: &View, key: &[u8], change: Change, demands: &mut Demands) {
        if key == COMPACTION_KEY
            && view.key_memory(KeyRange::Single(key)) < COMPACTION_KEY_BYTES_MAX
        {
            return;
        }
        let bytes = PUT_BYTES
            + if change == Change::Create {
                key.len() as u64
            } else {
                0
            };
        demands.add(Quota::Memory, self.enforced().quota_bytes, bytes, change);
    }

    /// A grant counts as an update, because kube-apiserver takes a new lease to update its endpoint.
    pub(super) fn add_grant(&self, demands: &mut Demands) {
        demands.add(
            Quota::Memory,
            self.enforced().quota_bytes,
            LEASE_BYTES,
            Change::Update,
        );
    }
}
