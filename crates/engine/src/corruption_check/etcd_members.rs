//! Compares the list of members with that of the etcds, after each change of it.
//!
//! Each member decides by itself whether a change is valid, so other flags or an old etcd can lead to
//! different lists, and thereby to different quorums.

use std::collections::BTreeMap;
use std::convert::Infallible;

use ferrod_node::MemberId;

use super::CorruptionChecker;
use super::beside_etcd::INTERVAL;

/// Whether each member is a learner.
type Roles = BTreeMap<u64, bool>;

impl CorruptionChecker {
    /// Stops this member as soon as it has other members than the etcds, unless they depend on it.
    pub async fn follow_members(&self) -> Infallible {
        let (mut compared, mut has_differed) = (None, false);
        let mut reported = String::new();
        loop {
            tokio::time::sleep(INTERVAL).await;
            let own = self.roles();
            // The etcds may have accepted a change that has left this member's list as it was.
            let state = Some((own.clone(), self.engine.conf_changes.decided()));
            if state == compared || !own.contains_key(&self.engine.member.0) {
                continue;
            }
            let theirs = self.roles_at_etcds(&own).await;
            if theirs.contains(&own) {
                tracing::info!(
                    members = own.len(),
                    "this member has the same members as etcd"
                );
                (compared, has_differed) = (state, false);
            } else if let Some(first) = theirs.first()
                && std::mem::replace(&mut has_differed, true)
            {
                let difference = format!(
                    "it has the members {}, and etcd has {} (is --max-learners the same on all, or has a learner been updated \
                     through an etcd before 3.6.12?)",
                    describe(&own),
                    describe(first)
                );
                let running = self.connected_etcds();
                let runs_etcd = |id| running.contains(&MemberId(id));
                if !stays(self.engine.member.0, &own, &theirs, runs_etcd) {
                    self.stop_beside_etcd(&difference);
                    return std::future::pending().await;
                }
                if difference != reported {
                    tracing::error!(
                        difference,
                        "this member has other members than etcd, and stays because the etcds have no quorum without ferrod; \
                         remove the members in which the lists differ before any other change"
                    );
                    reported = difference;
                }
            }
        }
    }

    fn roles(&self) -> Roles {
        let cluster = self.engine.cluster.load();
        let members = cluster.members.present.values();
        members
            .map(|member| (member.id, member.is_learner))
            .collect()
    }

    /// The members of each etcd that votes, at a time when this member had the `own` ones.
    async fn roles_at_etcds(&self, own: &Roles) -> Vec<Roles> {
        let mut etcds = self.connected_etcds();
        etcds.retain(|id| votes(own, id.0));
        if etcds.is_empty() {
            return Vec::new();
        }
        // They have applied at least as much as this member had, and it then at least as much as they.
        let asked = etcds
            .into_iter()
            .map(|id| self.engine.peers.roles_at_etcd(id));
        let theirs = futures_util::future::join_all(asked).await;
        match self.engine.barrier(None).await.is_ok() && self.roles() == *own {
            true => theirs.into_iter().flatten().collect(),
            false => Vec::new(),
        }
    }
}

/// Whether `member` keeps running although its list differs from `theirs`.
///
/// All ferrods find the same difference, so the cluster would stop with them if the running etcds have
/// no quorum alone. Going on is safe while the lists differ by at most one voter: all quorums overlap.
fn stays(member: u64, own: &Roles, theirs: &[Roles], runs_etcd: impl Fn(u64) -> bool) -> bool {
    let lacks_quorum =
        |list| voters(list).filter(|id| runs_etcd(*id)).count() <= voters(list).count() / 2;
    let is_needed = votes(own, member) && theirs.iter().any(lacks_quorum);
    let lists: Vec<&Roles> = theirs.iter().chain([own]).collect();
    let only_in = |one, other| voters(one).filter(|id| !votes(other, *id)).count();
    let overlap = |one, other| only_in(one, other) + only_in(other, one) <= 1;
    is_needed
        && lists
            .iter()
            .all(|one| lists.iter().all(|other| overlap(one, other)))
}

fn votes(roles: &Roles, id: u64) -> bool {
    roles.get(&id) == Some(&false)
}

fn voters(roles: &Roles) -> impl Iterator<Item = u64> {
    roles.keys().copied().filter(|id| votes(roles, *id))
}

fn describe(roles: &Roles) -> String {
    let describe = |(id, is_learner): (&u64, &bool)| {
        format!("{id:x}{}", if *is_learner { " (learner)" } else { "" })
    };
    roles.iter().map(describe).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn roles(voters: &[u64], learners: &[u64]) -> Roles {
        let voters = voters.iter().map(|id| (*id, false));
        voters
            .chain(learners.iter().map(|id| (*id, true)))
            .collect()
    }

    /// Member 1 is this one, and members from 10 on are etcds that run.
    fn stays_with(own: &Roles, theirs: &[Roles]) -> bool {
        stays(1, own, theirs, |id| id >= 10)
    }

    #[test]
    fn it_stops_if_the_cluster_can_do_without_it() {
        let own = roles(&[1, 10, 11], &[]);
        assert!(!stays_with(&own, &[roles(&[1, 10, 11], &[7])]));
        let own = roles(&[2, 3, 10], &[1]);
        assert!(!stays_with(&own, &[roles(&[2, 3, 10], &[1, 7])]));
    }

    #[test]
    fn a_member_that_is_needed_stays_while_all_quorums_overlap() {
        let own = roles(&[1, 2, 10], &[7]);
        assert!(stays_with(&own, &[roles(&[1, 2, 10], &[8, 9])]));
        assert!(stays_with(&own, &[roles(&[1, 2, 7, 10], &[])]));
        assert!(!stays_with(&own, &[roles(&[1, 2, 7, 8, 10], &[])]));
        assert!(!stays_with(&own, &[roles(&[1, 7, 10], &[])]));

        // The etcds count a voter that does not run.
        let own = roles(&[1, 10, 11], &[]);
        assert!(stays_with(&own, &[roles(&[1, 7, 10, 11], &[])]));

        let own = roles(&[1, 2, 10, 11], &[]);
        let [one, other] = [7, 8].map(|id| roles(&[1, 2, id, 10, 11], &[]));
        assert!(stays_with(&own, std::slice::from_ref(&one)));
        assert!(!stays_with(&own, &[one, other]));
    }
}
