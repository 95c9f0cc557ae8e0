//! Compares large stores without reading their rows.
//!
//! The key index keeps a digest of the keys that exist, and each member notes it at compactions and
//! starts. Members ask each other for it as for the hash of a compaction, with a revision that no
//! compaction has. That the rows on disk are those of the index is checked by the scrub.

use ferrod_mvcc::{KeyRange, Views};
use ferrod_store::{ClusterLevel, ClusterView};

use super::hashes::HashKind;
use super::{CorruptionChecker, HashPoint};

/// Bytes of rows above which a store is large. Hashing so many takes less than 0.1 s.
const LARGE_BYTES: u64 = 64 << 20;
/// Stands for the compaction in the point of a digest.
const NO_COMPACTION: i64 = -2;

/// Whether the store is too large to hash regularly, and no other member needs its hashes.
pub(super) fn suffice(views: &Views, cluster: &ClusterView) -> bool {
    let is_alone = cluster.load().members.present.len() == 1;
    (is_alone || cluster.level() >= ClusterLevel::LARGE_STORES)
        && views.load().usage(KeyRange::ALL).bytes() > LARGE_BYTES
}

impl HashPoint {
    pub(super) fn is_of_digest(self) -> bool {
        self.compacted == NO_COMPACTION
    }
}

impl CorruptionChecker {
    /// The points of this member's digests, the latest first; none while hashes are compared.
    pub(super) fn digest_points(&self) -> Vec<HashPoint> {
        if !suffice(&self.engine.views, &self.engine.cluster) {
            return Vec::new();
        }
        let point = |(revision, _)| HashPoint {
            revision,
            compacted: NO_COMPACTION,
        };
        self.summaries.digests().into_iter().map(point).collect()
    }

    /// The latest state that can be compared without much work.
    pub(super) fn cheap_point(&self) -> (HashPoint, HashKind) {
        match self.digest_points().first() {
            Some(point) => (*point, HashKind::OfCompaction),
            None => (super::newest(&self.engine), HashKind::Now),
        }
    }

    pub(super) fn digest_at(&self, revision: i64) -> Option<u32> {
        let mut digests = self.summaries.digests().into_iter();
        let (_, digest) = digests.find(|(at, _)| *at == revision)?;
        Some((digest ^ digest >> 32) as u32)
    }
}
