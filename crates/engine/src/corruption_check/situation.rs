//! Gathers what the referee knows without asking.

use ferrod_mvcc::{KeyRange, Views};
use ferrod_node::MemberId;
use ferrod_proto::etcdserverpb::AlarmType;
use ferrod_replica::internal::referee::{HashPoint, LARGE_BYTES, Settings, Situation, Witness};
use ferrod_store::{ClusterLevel, ClusterView};

use super::CorruptionChecker;

/// Whether the store is too large to hash regularly, and all ferrods have digests. That the rows on disk
/// are those of the digest is checked by the scrub.
pub(super) fn digests_suffice(views: &Views, cluster: &ClusterView) -> bool {
    let is_alone = cluster.load().members.present.len() == 1;
    (is_alone || cluster.level() >= ClusterLevel::LARGE_STORES)
        && views.load().usage(KeyRange::ALL).bytes() > LARGE_BYTES
}

impl CorruptionChecker {
    /// The settings of this member, without periodic checks.
    #[doc(hidden)]
    pub fn settings(&self) -> Settings {
        Settings {
            member: self.engine.member,
            began: super::summaries::began(self.origin),
            is_fenced: self.engine.recovery.is_fenced(),
            ahead: self.ahead.lock().iter().copied().map(MemberId).collect(),
            ..Settings::default()
        }
    }

    pub(super) fn situation(&self) -> Situation {
        let (engine, cluster) = (&self.engine, self.engine.cluster.load());
        let members = cluster.members.present.values().map(|member| {
            let id = MemberId(member.id);
            let witness = Witness {
                is_learner: member.is_learner,
                runs_etcd: engine.runs_etcd(id),
                is_connected: id == engine.member || engine.peers.active_since(id).is_some(),
            };
            (id, witness)
        });
        let kept = engine.views.compaction_hashes().into_iter();
        let mut compactions: Vec<_> = kept
            .map(|hash| HashPoint {
                revision: hash.hash_revision,
                compacted: hash.compact_revision,
            })
            .collect();
        compactions.sort_by_key(|point| std::cmp::Reverse(point.revision));
        let digests =
            digests_suffice(&engine.views, &engine.cluster).then(|| self.summaries.digests());
        Situation {
            now: engine.clock.now(),
            leader: engine.node.status().soft.leader,
            members: members.collect(),
            conf_changes: engine.conf_changes.decided(),
            summarised: self.summaries.latest().map(|(index, _)| index),
            newest: self.newest(),
            compactions,
            digests: digests
                .into_iter()
                .flatten()
                .map(|(revision, _)| revision)
                .collect(),
            bytes: engine.views.load().usage(KeyRange::ALL).bytes(),
            has_alarm: !cluster.alarms.list(AlarmType::Corrupt as i32).is_empty(),
        }
    }

    pub(super) fn newest(&self) -> HashPoint {
        let view = self.engine.views.load();
        HashPoint {
            revision: view.revision(),
            compacted: view.compacted(),
        }
    }
}
