//! Compares the keys of a member that does not serve yet with those of a single other one.

use std::time::Duration;

use ferrod_node::MemberId;
use ferrod_recovery::Origin;
use ferrod_store::Member;

use super::hashes::HashKind;
use super::{CorruptionChecker, HashPoint, newest};

/// Time in which a member hashes its first revision. One that lacks the revision waits longer.
const PROMPT_TIMEOUT: Duration = Duration::from_secs(1);

impl CorruptionChecker {
    /// Compares a member that has joined with its leader, whose snapshot it has. If they differ, it
    /// is stopped, and this never returns.
    pub async fn check_against_leader(&self) {
        let cluster = self.engine.cluster.load();
        let id = self.engine.node.status().soft.leader;
        let Some(leader) = cluster
            .members
            .present
            .get(&id.0)
            .filter(|_| id != self.engine.member)
        else {
            return;
        };
        // An older leader was compared before, and cannot send its state again.
        if self.makes_summaries(leader).await == Ok(true)
            && self
                .hashes_at_newest(leader)
                .await
                .is_some_and(|(own, theirs)| theirs.is_some_and(|theirs| own != theirs))
        {
            let reason = format!("the hash of its keys is not that of its leader {id}");
            self.require_replacement(&reason, &[id]).await;
        }
    }

    /// Whether a member that makes no summaries has other keys than this one. Such a leader sends
    /// only its log to a new member, even if that began with a backup.
    pub(super) async fn differs_from_older(&self, id: MemberId) -> bool {
        let cluster = self.engine.cluster.load();
        let Some(older) = cluster.members.present.get(&id.0) else {
            return false;
        };
        let differs = match self.hashes_at_newest(older).await {
            Some((own, Some(theirs))) => own != theirs || self.lacks_first_write(older).await,
            Some((_, None)) => self.lacks_first_compaction(older).await,
            None => false,
        };
        if differs {
            let text = format!(
                "found data inconsistency with member {id}, which runs an older release; this one serves no client until that one is upgraded"
            );
            match self.origin {
                // Only its next start can find out that it has applied the log to no data.
                Origin::Unknown => self.engine.recovery.stop(text),
                _ => tracing::error!("{text}"),
            }
        }
        differs
    }

    /// The hash of this member, and that of another one if it has the same compaction.
    async fn hashes_at_newest(&self, other: &Member) -> Option<(u32, Option<u32>)> {
        let (point, kind) = self.cheap_point();
        let hashes = (
            self.hash_of(point, kind),
            self.request_hash(other, point, kind),
        );
        let (own, theirs) = futures_util::future::join(hashes.0, hashes.1).await;
        Some((own.ok()??, theirs.ok()?))
    }

    /// Before the first write all hashes are equal. Returns whether this member has had none,
    /// although the other one has.
    async fn lacks_first_write(&self, other: &Member) -> bool {
        let has_none = || newest(&self.engine).revision == 1;
        let first = HashPoint {
            revision: 2,
            ..newest(&self.engine)
        };
        has_none()
            && matches!(self.prompt_hash(other, first).await, Some(Some(_)))
            && self.engine.barrier(None).await.is_ok()
            && has_none()
    }

    /// Hashes with different compactions cannot be compared. Returns whether this member has had
    /// none, although the other one has.
    async fn lacks_first_compaction(&self, other: &Member) -> bool {
        let has_none = || newest(&self.engine).compacted == -1;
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
    async fn prompt_hash(&self, other: &Member, point: HashPoint) -> Option<Option<u32>> {
        let hash = tokio::time::timeout(
            PROMPT_TIMEOUT,
            self.request_hash(other, point, HashKind::Now),
        );
        hash.await.ok()?.ok()
    }
}
