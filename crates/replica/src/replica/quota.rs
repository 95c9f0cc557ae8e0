//! The quota of the store, as it is checked when entries are applied.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use ferrod_mvcc::backend::Backend;
use ferrod_proto::ApiError;
use ferrod_store::Answer;

/// The quota of the store.
pub struct StorageQuota {
    /// The limit in bytes; `None` means no limit.
    pub bytes: Option<u64>,
    /// The database. The size that counts is that of the key space, with its unflushed rows.
    pub backend: Arc<dyn Backend>,
    /// Set when the quota is exceeded, so that the server raises the alarm.
    pub exceeded: Arc<AtomicBool>,
}

impl StorageQuota {
    /// A committed request is applied even beyond the quota, because all members must do the same.
    /// But the client gets an error.
    pub(super) fn check(
        &self,
        cost: u64,
        stored: u64,
        answer: Result<Answer, ApiError>,
    ) -> Result<Answer, ApiError> {
        let over = self.bytes.is_some_and(|quota| stored + cost >= quota);
        if cost == 0 || !over || answer.is_err() {
            return answer;
        }
        self.exceeded.store(true, Ordering::Relaxed);
        Err(ApiError::NoSpace)
    }
}
