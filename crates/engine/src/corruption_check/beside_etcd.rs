//! Compares this member with the others while one of them runs etcd.
//!
//! An etcd leader compares nothing by default, so each ferrod compares by itself: the newest state
//! before it serves, the hash of each compaction, and the members after each change of them.
//!
//! A ferrod that differs stops, without an alarm and without a recovery. An alarm would stop the
//! whole cluster, and the others can go on without it.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ferrod_mvcc::KeyRange;
use ferrod_node::MemberId;

use super::comparison::{describe, log_diverged};
use super::hashes::HashKind;
use super::verdict::{HashVerdict, PeerHash, compare_hashes};
use super::{CorruptionChecker, HashPoint, newest};

/// Interval of looking whether there is something to compare.
pub(super) const INTERVAL: Duration = Duration::from_millis(500);

/// Limit of the attempts to compare the newest state before serving. A compaction in between makes
/// one fail.
const START_ATTEMPTS_MAX: usize = 3;

/// Pause between two later attempts.
const NEWEST_PAUSE: Duration = Duration::from_secs(10);

/// Limit of the requests for the hash of one compaction. The pause triples with each.
const COMPACTION_ATTEMPTS_MAX: u32 = 4;

/// An etcd that is asked before its compaction has ended scans its whole store in vain. So it gets a
/// second for each so many bytes.
const COMPACTED_BYTES_PER_SECOND: u64 = 16 << 20;

/// What to do about the hashes of a cluster with an etcd.
#[derive(Debug, PartialEq, Eq)]
enum Consequence {
    None,
    /// This member leaves the cluster to the others.
    Stop,
    /// These members differ from the majority, which has this hash.
    Report(Vec<MemberId>, u32),
    /// Hashes differ, and only those that are missing could decide.
    Undecided,
    /// No majority has the same hash.
    Alarm,
}

/// `is_dispensable`: the cluster does not rely on this member yet, because it is starting or a learner.
fn consequence(
    own: MemberId,
    hashes: &[PeerHash],
    is_etcd: impl Fn(MemberId) -> bool,
    is_dispensable: bool,
) -> Consequence {
    let own_hash = hash_of(own, hashes);
    let is_other_etcd =
        |(member, hash): &PeerHash| is_etcd(*member) && hash.is_some() && *hash != own_hash;
    match compare_hashes(hashes) {
        HashVerdict::Equal | HashVerdict::Incomplete { .. } => Consequence::None,
        HashVerdict::Minority { diverged, .. } if diverged.contains(&own) => Consequence::Stop,
        HashVerdict::Minority { diverged, hash } => Consequence::Report(diverged, hash),
        HashVerdict::NoMajority { .. }
            if is_dispensable && own_hash.is_some() && hashes.iter().any(is_other_etcd) =>
        {
            Consequence::Stop
        }
        HashVerdict::NoMajority { missing } if missing.is_empty() => Consequence::Alarm,
        HashVerdict::NoMajority { .. } => Consequence::Undecided,
    }
}

fn hash_of(member: MemberId, hashes: &[PeerHash]) -> Option<u32> {
    hashes.iter().find(|(of, _)| *of == member)?.1
}

/// Compares this member whenever that is due and the cluster has an etcd. Never returns.
pub async fn compare_beside_etcd(checker: Arc<CorruptionChecker>) {
    let newest = async {
        while !checker.has_compared_with_etcd.load(Ordering::Relaxed) {
            checker.compare_newest_with_etcd(false).await;
            tokio::time::sleep(NEWEST_PAUSE).await;
        }
    };
    tokio::join!(
        newest,
        checker.follow_compactions(),
        checker.follow_members()
    );
}

impl CorruptionChecker {
    /// Compares a member that does not serve yet with an etcd, if one is connected. If it differs, it
    /// is stopped, and this never returns.
    pub async fn check_against_etcd(&self) {
        if !self.engine.has_etcd() {
            return;
        }
        for _ in 0..START_ATTEMPTS_MAX {
            if self.compare_newest_with_etcd(true).await {
                return;
            }
        }
        tracing::warn!(
            "no etcd could be compared with this member; that is done as soon as one answers"
        );
    }

    /// Returns whether there was an etcd with a hash to compare.
    async fn compare_newest_with_etcd(&self, is_starting: bool) -> bool {
        // An etcd holds up its writes while it hashes, so only one is asked, and rather no leader.
        let (engine, cluster) = (&self.engine, self.engine.cluster.load());
        let leader = engine.node.status().soft.leader;
        let etcds = self.connected_etcds().into_iter();
        let etcds = etcds.filter_map(|id| cluster.members.present.get(&id.0));
        let Some(etcd) = etcds.min_by_key(|etcd| (etcd.is_learner, etcd.id == leader.0)) else {
            return false;
        };
        let point = newest(engine);
        let (own, theirs) = tokio::join!(
            self.hash_of(point, HashKind::Now),
            self.request_hash(etcd, point, HashKind::Now)
        );
        let (Ok(Some(own)), Ok(Some(theirs))) = (own, theirs) else {
            return false;
        };
        let mut hashes = vec![
            (engine.member, Some(own)),
            (MemberId(etcd.id), Some(theirs)),
        ];
        if own != theirs {
            self.add_missing_hashes(&mut hashes, point, HashKind::Now)
                .await;
        }
        self.act_beside_etcd((point, HashKind::Now), &hashes, is_starting, true)
            .await;
        self.has_compared_with_etcd.store(true, Ordering::Relaxed);
        true
    }

    pub(super) fn connected_etcds(&self) -> Vec<MemberId> {
        let mut etcds = self.engine.etcd_members();
        etcds.retain(|id| self.engine.peers.active_since(*id).is_some());
        etcds
    }

    /// Asks the connected members whose hashes are not known yet. Afterwards the list has all members.
    async fn add_missing_hashes(
        &self,
        hashes: &mut Vec<PeerHash>,
        point: HashPoint,
        kind: HashKind,
    ) {
        let (cluster, known) = (self.engine.cluster.load(), &*hashes);
        let requests = cluster.members.present.values().map(async |member| {
            let id = MemberId(member.id);
            match hash_of(id, known) {
                None if self.engine.peers.active_since(id).is_some() => (
                    id,
                    self.request_hash(member, point, kind).await.ok().flatten(),
                ),
                hash => (id, hash),
            }
        });
        *hashes = futures_util::future::join_all(requests).await;
    }

    async fn follow_compactions(&self) {
        let mut compared = -1;
        loop {
            tokio::time::sleep(INTERVAL).await;
            let own = self.engine.views.compaction_hashes().into_iter();
            let own = own.max_by_key(|own| own.hash_revision);
            if let Some(own) =
                own.filter(|own| own.hash_revision > compared && self.engine.has_etcd())
            {
                compared = own.hash_revision;
                let point = HashPoint {
                    revision: own.hash_revision,
                    compacted: own.compact_revision,
                };
                self.compare_compaction(point, own.hash).await;
            }
        }
    }

    async fn compare_compaction(&self, point: HashPoint, own: u32) {
        // An etcd that has not applied the compaction yet computes a hash, and without any key that
        // is another one than it keeps afterwards.
        if self.engine.views.load().was_empty_at(point.revision) {
            return;
        }
        let bytes = self.engine.views.load().usage(KeyRange::ALL).bytes();
        tokio::time::sleep(Duration::from_secs(bytes / COMPACTED_BYTES_PER_SECOND)).await;
        let mut hashes = vec![(self.engine.member, Some(own))];
        for attempt in 1..=COMPACTION_ATTEMPTS_MAX {
            tokio::time::sleep(INTERVAL * 3_u32.pow(attempt - 1)).await;
            self.add_missing_hashes(&mut hashes, point, HashKind::OfCompaction)
                .await;
            let is_last = attempt == COMPACTION_ATTEMPTS_MAX;
            let is_decided = self
                .act_beside_etcd((point, HashKind::OfCompaction), &hashes, false, is_last)
                .await;
            let has_hash = |id: &MemberId| hash_of(*id, &hashes).is_some();
            if is_decided && self.connected_etcds().iter().all(has_hash) {
                return;
            }
        }
    }

    /// Acts on the hashes of the members. Returns false if it waits for missing ones, which it does not
    /// if this `is_last` attempt. Never returns if this member must stop.
    pub(super) async fn act_beside_etcd(
        &self,
        (point, kind): (HashPoint, HashKind),
        hashes: &[PeerHash],
        is_starting: bool,
        is_last: bool,
    ) -> bool {
        let engine = &self.engine;
        self.note_equals(hashes);
        let is_dispensable = is_starting || engine.is_learner();
        match consequence(
            engine.member,
            hashes,
            |id| engine.is_etcd(id),
            is_dispensable,
        ) {
            Consequence::None => tracing::info!(
                revision = point.revision,
                "compact-revision" = point.compacted,
                hashes = describe(hashes),
                "compared this member with the others"
            ),
            Consequence::Undecided if !is_last => return false,
            Consequence::Stop => {
                let difference = format!(
                    "at revision {}, the hashes are {}",
                    point.revision,
                    describe(hashes)
                );
                self.stop_beside_etcd(&difference);
                std::future::pending().await
            }
            Consequence::Report(diverged, hash) => {
                log_diverged(point, hashes, &compare_hashes(hashes));
                let (etcds, ferrods): (Vec<_>, Vec<_>) =
                    diverged.into_iter().partition(|id| engine.is_etcd(*id));
                self.raise_alarms(&etcds).await;
                self.report_diverged(&ferrods, point, kind, hash).await;
            }
            Consequence::Undecided | Consequence::Alarm => {
                log_diverged(point, hashes, &compare_hashes(hashes));
                self.raise_alarms(&[MemberId::NONE]).await;
            }
        }
        true
    }

    /// Notes which members have the hash of this one.
    pub(super) fn note_equals(&self, hashes: &[PeerHash]) {
        let own = hash_of(self.engine.member, hashes);
        for (member, hash) in hashes {
            if *member != self.engine.member && own.is_some() && *hash == own {
                self.engine.note_equal(*member);
            }
        }
    }

    pub(super) fn stop_beside_etcd(&self, difference: &str) {
        self.engine.recovery.stop(format!(
            "found data inconsistency with peers: {difference}; this member stops and leaves the cluster to the others. Keep its \
             directory for a report, remove the member, and add it again with an empty one"
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Member 1 is this one, and members from 10 on run etcd. The hash 0 is a missing one.
    fn of(hashes: &[(u64, u32)], is_dispensable: bool) -> Consequence {
        let hash = |&(id, hash): &(u64, u32)| (MemberId(id), (hash != 0).then_some(hash));
        let hashes: Vec<_> = hashes.iter().map(hash).collect();
        consequence(MemberId(1), &hashes, |id| id.0 >= 10, is_dispensable)
    }

    #[test]
    fn a_ferrod_that_differs_from_the_majority_stops() {
        assert_eq!(of(&[(1, 7), (10, 8), (11, 8)], false), Consequence::Stop);
        assert_eq!(of(&[(1, 7), (2, 8), (10, 8)], false), Consequence::Stop);
        assert_eq!(of(&[(1, 7), (10, 7), (11, 0)], true), Consequence::None);
    }

    #[test]
    fn a_starting_member_or_a_learner_gives_way_to_a_single_etcd() {
        assert_eq!(of(&[(1, 7), (10, 8)], true), Consequence::Stop);
        assert_eq!(of(&[(1, 7), (10, 8), (11, 0)], true), Consequence::Stop);
        assert_eq!(of(&[(1, 7), (10, 8)], false), Consequence::Alarm);
        assert_eq!(
            of(&[(1, 7), (10, 8), (11, 0)], false),
            Consequence::Undecided
        );
    }

    #[test]
    fn it_stays_if_the_majority_agrees_with_it() {
        let report = Consequence::Report(vec![MemberId(11)], 7);
        assert_eq!(of(&[(1, 7), (10, 7), (11, 8)], true), report);
    }
}
