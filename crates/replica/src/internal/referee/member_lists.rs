//! Decides whether a member may go on with another list of members than the etcds.
//!
//! Each member decides by itself whether a change is valid, so other flags or an old etcd can lead to
//! different lists, and thereby to different quorums.

use super::evidence::Roles;

/// Whether `member` keeps running although its list differs from `theirs`.
///
/// All ferrods find the same difference, so the cluster would stop with them if the running etcds have
/// no quorum alone. Going on is safe while the lists differ by at most one voter: all quorums overlap.
pub(super) fn stays(
    member: u64,
    own: &Roles,
    theirs: &[Roles],
    runs_etcd: impl Fn(u64) -> bool,
) -> bool {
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
