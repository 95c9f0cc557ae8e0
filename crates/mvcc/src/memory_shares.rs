//! Bounds for the work that needs memory beside the index, by what the process may use.

use std::sync::LazyLock;

#[cfg(feature = "lmdb")]
use ferrod_env::process::memory_limit;

/// The bounds of this process.
pub(crate) static SHARES: LazyLock<MemoryShares> =
    LazyLock::new(|| MemoryShares::of(memory_limit().unwrap_or(u64::MAX)));

pub(crate) struct MemoryShares {
    /// For the indexes and the runs of a load.
    pub(crate) load_bytes: u64,
    /// Superseded rows that are sorted together before they are deleted. The more there are, the
    /// more of them share a page.
    pub(crate) deletes_run: usize,
    /// With so many rows waiting to be deleted, the walk over the index pauses. Above a run.
    pub(crate) deletes_pending_max: usize,
}

impl MemoryShares {
    fn of(bytes: u64) -> MemoryShares {
        let deletes_run = (bytes / 1024).clamp(1 << 14, 1 << 20) as usize;
        MemoryShares {
            load_bytes: bytes / 2,
            deletes_run,
            deletes_pending_max: (2 * deletes_run).min(2_000_000),
        }
    }
}

/// Without a database on disk, the rows take far more memory than this work.
#[cfg(not(feature = "lmdb"))]
fn memory_limit() -> Option<u64> {
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::RecordKey;

    #[test]
    fn waiting_deletes_fill_a_run_but_not_the_memory() {
        for bytes in [32 << 20, 128 << 20, 1 << 30, u64::MAX] {
            let shares = MemoryShares::of(bytes);
            assert!(shares.deletes_run < shares.deletes_pending_max);
            assert!((shares.deletes_pending_max * size_of::<RecordKey>()) as u64 <= bytes / 16);
        }
    }
}
