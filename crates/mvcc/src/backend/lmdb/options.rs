//! Options of the LMDB backend.

/// How to open an [`Lmdb`](super::Lmdb).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LmdbOptions {
    /// Address space reserved for the map, rounded up to whole MiB. It is address space only, not
    /// disk and not memory.
    ///
    /// It never changes while the store is open, because LMDB would unmap pages that readers use.
    /// When the map is full, commits fail, so reserve far more than the store may ever need. Where
    /// a process gets less address space, as in an emulator, a half or a quarter of this is
    /// reserved.
    pub map_bytes: u64,
    /// Read transactions that may exist at the same time.
    pub readers_max: u32,
    /// Whether the kernel reads ahead after page faults. That slows down random reads of a file
    /// that is not in memory. Without it, the store reads ahead for scans by itself, and reports
    /// [cold reads](crate::backend::Backend::is_cold), but only on Linux.
    pub read_ahead: bool,
    /// Whether the store may be on a network file system. LMDB does not support this.
    pub remote_allowed: bool,
    /// Whether the rows of keys in a received snapshot are read back before it counts as complete.
    ///
    /// Opening a key space verifies them too, but only after the snapshot has replaced the state in
    /// use. So turn this off only for a new store, which is deleted if it cannot be opened.
    pub verifies_received_keys: bool,
}

const GIB: u64 = 1 << 30;
const MAP_BYTES_MIN: u64 = 64 * GIB;

impl LmdbOptions {
    /// Options for a store that may hold `quota_bytes`.
    ///
    /// Copy-on-write needs free pages even to delete, hence the factor.
    pub fn for_quota(quota_bytes: u64) -> Self {
        let map_bytes = quota_bytes.saturating_mul(4).max(MAP_BYTES_MIN);
        Self {
            map_bytes,
            readers_max: 1024,
            read_ahead: true,
            remote_allowed: false,
            verifies_received_keys: true,
        }
    }
}

impl Default for LmdbOptions {
    fn default() -> Self {
        Self::for_quota(8 * GIB)
    }
}
