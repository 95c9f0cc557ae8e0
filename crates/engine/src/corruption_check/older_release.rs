//! Compares the keys with those of a member whose release makes no summaries. Such a leader sends only
//! its log to a new member, even if that began with a backup.

use std::time::Duration;

use ferrod_node::MemberId;
use ferrod_replica::internal::referee::{HashPoint, KeyHash};

use super::CorruptionChecker;
use super::hashes::to_wire;

/// Time in which a member hashes its first revision. One that lacks the revision waits longer.
const PROMPT_TIMEOUT: Duration = Duration::from_secs(1);

impl CorruptionChecker {
    pub(super) async fn differs_from_older(&self, older: MemberId) -> bool {
        let rows = KeyHash::Rows(self.newest());
        match tokio::join!(self.own_hash(rows), self.request_hash(older, to_wire(rows))) {
            (Ok(Some(own)), Ok(Some(theirs))) => {
                own != theirs || self.lacks_first_write(older).await
            }
            (Ok(Some(_)), Ok(None)) => self.lacks_first_compaction(older).await,
            _ => false,
        }
    }

    /// Before the first write all hashes are equal. Returns whether this member has had none,
    /// although the other one has.
    async fn lacks_first_write(&self, other: MemberId) -> bool {
        let has_none = || self.newest().revision == 1;
        let first = HashPoint {
            revision: 2,
            ..self.newest()
        };
        has_none()
            && matches!(self.prompt_hash(other, first).await, Some(Some(_)))
            && self.engine.barrier(None).await.is_ok()
            && has_none()
    }

    /// Hashes with different compactions cannot be compared. Returns whether this member has had
    /// none, although the other one has.
    async fn lacks_first_compaction(&self, other: MemberId) -> bool {
        let has_none = || self.newest().compacted == -1;
        let empty = HashPoint {
            revision: 1,
            compacted: -1,
        };
        has_none()
            && self.prompt_hash(other, empty).await == Some(None)
            && self.engine.barrier(None).await.is_ok()
            && has_none()
    }

    /// The answer of a member that need not wait for the revision.
    async fn prompt_hash(&self, other: MemberId, point: HashPoint) -> Option<Option<u32>> {
        let hash = tokio::time::timeout(
            PROMPT_TIMEOUT,
            self.request_hash(other, to_wire(KeyHash::Rows(point))),
        );
        hash.await.ok()?.ok()
    }
}
