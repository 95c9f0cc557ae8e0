//! Keeps the data directory locked for as long as any thread of the member can write to it.

use std::sync::{Arc, Weak};
use std::time::Duration;

use ferrod_datadir::internal::held_lock;
use ferrod_datadir::{DataDir, Directories};
use ferrod_mvcc::backend::Backend;

const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// How long a start waits for a directory. The supervisor tries again after that.
const LOCK_PATIENCE: Duration = Duration::from_secs(15);

/// The locked directory of a member whose log has begun to run.
pub(super) struct HeldDirectory {
    dir: DataDir,
    backend: Weak<dyn Backend>,
    /// Whether the threads of the log and the database were told to end.
    pub(super) is_closed: bool,
}

impl HeldDirectory {
    pub(super) fn new(dir: DataDir, backend: &Arc<dyn Backend>) -> HeldDirectory {
        HeldDirectory {
            dir,
            backend: Arc::downgrade(backend),
            is_closed: false,
        }
    }

    /// Unlocks the directory in a process that goes on. Work that the runtimes have abandoned, such as
    /// a defragmentation, ends first. If the log still runs, the lock stays until the process ends.
    #[expect(
        clippy::disallowed_methods,
        reason = "nothing signals the end of an `Arc`"
    )]
    pub(super) fn release_when_unused(self) {
        if !self.is_closed {
            return std::mem::forget(self.dir);
        }
        while self.backend.strong_count() > 0 {
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}

/// Waits a while if another process has the directories, such as a predecessor that is stopping. If it
/// keeps them, claiming them fails.
pub(super) async fn wait_until_free(dirs: &Directories) {
    let Some(path) = held_lock(dirs) else { return };
    tracing::warn!(path = %path.display(), limit = ?LOCK_PATIENCE, "waiting for another process to release the data directory");
    let free = async {
        while held_lock(dirs).is_some() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    let _still_held = tokio::time::timeout(LOCK_PATIENCE, free).await;
}
