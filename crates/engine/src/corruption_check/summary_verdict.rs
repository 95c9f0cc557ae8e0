//! Decides what the summaries of the members at one entry mean for this member.
//!
//! Usually a majority is right. But members that got only the log of a restored cluster lack the
//! data of its backup, and they may be the majority. So a member that began with a backup, and has
//! more changes, is right against any number that began empty. And no member that may have a
//! backup's data gives them up for a majority that may lack them.

use ferrod_node::MemberId;
use ferrod_recovery::Origin;
use ferrod_store::Summary;

/// What a member has reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct MemberSummary {
    pub(super) member: MemberId,
    pub(super) summary: Summary,
    pub(super) origin: Origin,
}

/// The result of a comparison, for one member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum SummaryVerdict {
    /// Its state is right. If others differ, they find that out themselves.
    Right,
    /// Its state is wrong, and that of these members is right.
    Wrong { right: Vec<MemberId> },
    /// States differ, and a person must decide.
    Undecided {
        /// The members whose keys or users were changed more often than its own.
        ahead: Vec<MemberId>,
    },
}

/// The members that have the same summary.
struct Group {
    summary: Summary,
    members: Vec<MemberSummary>,
}

impl Group {
    fn is_restored(&self) -> bool {
        self.members
            .iter()
            .any(|member| matches!(member.origin, Origin::Restored(_)))
    }

    fn began_empty(&self) -> bool {
        !self.is_restored()
            && self
                .members
                .iter()
                .any(|member| member.origin == Origin::Empty)
    }
}

/// Compares the summary of this member with those of the others that have one. The cluster has
/// `members_count` members.
pub(super) fn compare_summaries(
    own: MemberSummary,
    others: &[MemberSummary],
    members_count: usize,
) -> SummaryVerdict {
    let mut groups: Vec<Group> = Vec::new();
    for member in [own].iter().chain(others) {
        match groups
            .iter_mut()
            .find(|group| group.summary == member.summary)
        {
            Some(group) => group.members.push(*member),
            None => groups.push(Group {
                summary: member.summary,
                members: vec![*member],
            }),
        }
    }
    match right_group(&groups, members_count) {
        Some(group) if group.summary == own.summary => SummaryVerdict::Right,
        Some(group) => SummaryVerdict::Wrong {
            right: group.members.iter().map(|right| right.member).collect(),
        },
        None => {
            let ahead = others
                .iter()
                .filter(|other| other.summary.has_more_than(&own.summary));
            SummaryVerdict::Undecided {
                ahead: ahead.map(|other| other.member).collect(),
            }
        }
    }
}

fn right_group(groups: &[Group], members_count: usize) -> Option<&Group> {
    let others = |of: &Group| {
        let summary = of.summary;
        groups.iter().filter(move |other| other.summary != summary)
    };
    // Also true of the only group.
    let has_what_all_others_lack = |group: &&Group| {
        others(group).all(|other| {
            group.is_restored()
                && other.began_empty()
                && group.summary.has_more_than(&other.summary)
        })
    };
    if let Some(group) = groups.iter().find(has_what_all_others_lack) {
        return Some(group);
    }
    let majority = groups
        .iter()
        .find(|group| group.members.len() > members_count / 2)?;
    let may_know_better = |other: &Group| {
        other.is_restored()
            || (!other.began_empty() && other.summary.has_more_than(&majority.summary))
    };
    (majority.is_restored() || !others(majority).any(may_know_better)).then_some(majority)
}

#[cfg(test)]
mod tests {
    use super::*;

    const RESTORED: Origin = Origin::Restored(None);
    const EMPTY: Origin = Origin::Empty;
    const UNKNOWN: Origin = Origin::Unknown;

    /// The verdicts of members with these revisions and origins, of which there are `count` in all.
    fn verdicts(members: &[(i64, Origin)], count: usize) -> String {
        let members = (1..)
            .zip(members)
            .map(|(id, (revision, origin))| MemberSummary {
                member: MemberId(id),
                summary: Summary {
                    revision: *revision,
                    ..Summary::of_empty_store()
                },
                origin: *origin,
            });
        let members: Vec<_> = members.collect();
        let ids = |ids: Vec<MemberId>| ids.iter().map(MemberId::to_string).collect::<String>();
        let verdicts = members.iter().map(|own| {
            let others: Vec<_> = members
                .iter()
                .copied()
                .filter(|other| other != own)
                .collect();
            match compare_summaries(*own, &others, count) {
                SummaryVerdict::Right => "right".to_owned(),
                SummaryVerdict::Wrong { right } => format!("from:{}", ids(right)),
                SummaryVerdict::Undecided { ahead } => format!("?{}", ids(ahead)),
            }
        });
        verdicts.collect::<Vec<_>>().join(" ")
    }

    /// covers: D-25
    #[test]
    fn a_majority_is_right() {
        assert_eq!(verdicts(&[(5, EMPTY), (5, UNKNOWN)], 5), "right right");
        assert_eq!(
            verdicts(&[(5, EMPTY), (5, EMPTY), (9, EMPTY)], 3),
            "right right from:12"
        );
        assert_eq!(
            verdicts(&[(5, UNKNOWN), (5, UNKNOWN), (2, UNKNOWN)], 3),
            "right right from:12"
        );
        assert_eq!(
            verdicts(&[(5, RESTORED), (5, UNKNOWN), (9, RESTORED)], 3),
            "right right from:12"
        );
    }

    /// covers: M-11
    #[test]
    fn a_restored_member_is_right_against_any_number_that_began_empty() {
        assert_eq!(verdicts(&[(9, RESTORED), (2, EMPTY)], 2), "right from:1");
        assert_eq!(
            verdicts(&[(9, RESTORED), (2, EMPTY), (2, UNKNOWN)], 3),
            "right from:1 from:1"
        );
    }

    /// covers: M-11, D-25
    #[test]
    fn in_doubt_no_member_gives_up_its_state() {
        // A member that has lost a write also differs from a replay of its log.
        assert_eq!(
            verdicts(&[(3, RESTORED), (8, EMPTY), (8, EMPTY)], 3),
            "?23 ? ?"
        );
        assert_eq!(
            verdicts(&[(9, UNKNOWN), (2, UNKNOWN), (2, EMPTY)], 3),
            "? ?1 ?1"
        );
        assert_eq!(
            verdicts(&[(9, RESTORED), (2, UNKNOWN), (2, UNKNOWN)], 3),
            "? ?1 ?1"
        );
        assert_eq!(verdicts(&[(5, EMPTY), (6, EMPTY)], 3), "?2 ?");
        assert_eq!(verdicts(&[(5, RESTORED), (6, RESTORED)], 2), "?2 ?");
    }
}
