//! The answers to one question, and who is right by them.
//!
//! Usually a majority is right. But members that got only the log of a restored cluster lack the
//! data of its backup, and they may be the majority. So a member that began with a backup, and has
//! more changes, is right against any number that began empty. And no member that may have a
//! backup's data gives them up for a majority that may lack them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use ferrod_node::MemberId;

use super::evidence::{Began, Evidence, KeyHash, Question, Roles};
use super::mutants::RefereeMutant;
use super::situation::{RunsEtcd, Situation};

/// What a round says about this member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing {
    /// Nobody contradicts it. That may be because nobody has answered.
    Unopposed,
    /// Others differ, and it is right.
    Right,
    /// Others differ, and are so certainly right that it may take their state.
    Wrong,
    /// A majority of the voters differs, but no majority of all members.
    Outvoted,
    /// Others differ, and it is not known who is right.
    Disputed,
}

/// One question to several members, among them this one.
#[derive(Debug)]
pub(super) struct Round {
    pub(super) own: MemberId,
    pub(super) question: Question,
    /// The members when it began.
    pub(super) roles: Roles,
    /// The number of membership changes when it began.
    pub(super) conf_changes: u64,
    pub(super) awaited: BTreeSet<MemberId>,
    pub(super) answers: BTreeMap<MemberId, Evidence>,
}

/// Members with the same state. Never empty.
type Group = Vec<MemberId>;

impl Round {
    /// Removes the differences that mean nothing.
    pub(super) fn normalise(&mut self, situation: &Situation) {
        let own = self.own_evidence().clone();
        for answer in self.answers.values_mut() {
            match (&mut *answer, &own) {
                (Evidence::DoubtfulHash(hash), Evidence::Hash(own)) if hash == own => {
                    *answer = Evidence::Hash(*own)
                }
                // This checksum includes the level, which members that began beside an etcd reach at
                // different entries. They compare their members with the etcd.
                (Evidence::Summary { summary, .. }, Evidence::Summary { summary: own, .. })
                    if situation.runs_etcd() != RunsEtcd::No =>
                {
                    summary.members = own.members;
                }
                _ => {}
            }
            // Hashes decide among the members with the summary of this one.
            if answer.agrees_with(&own)
                && let Evidence::Summary { digest, .. } = answer
            {
                *digest = None;
            }
        }
    }

    pub(super) fn own_evidence(&self) -> &Evidence {
        &self.answers[&self.own]
    }

    /// The other members with the state of this one.
    pub(super) fn agreeing(&self) -> Vec<MemberId> {
        self.others(|answer| answer.agrees_with(self.own_evidence()))
    }

    /// The members with another state.
    pub(super) fn differing(&self) -> Vec<MemberId> {
        let own = self.own_evidence();
        self.others(|answer| own.counts() && answer.counts() && !answer.agrees_with(own))
    }

    pub(super) fn others(&self, matches: impl Fn(&Evidence) -> bool) -> Vec<MemberId> {
        let found = self
            .answers
            .iter()
            .filter(|(id, answer)| **id != self.own && matches(answer));
        found.map(|(id, _)| *id).collect()
    }

    pub(super) fn has_evidence_of(&self, member: MemberId) -> bool {
        self.answers.get(&member).is_some_and(Evidence::counts)
    }

    pub(super) fn is_complete(&self) -> bool {
        self.roles
            .keys()
            .all(|id| self.has_evidence_of(MemberId(*id)))
    }

    /// Whether this member and at least one other are a majority, of all members or of the voters.
    pub(super) fn is_proof(&self) -> bool {
        let mut group = self.agreeing();
        group.push(self.own);
        group.len() > 1 && (self.is_majority(&group) || self.is_quorum(&group))
    }

    /// The standing of this member, and the members that are right.
    pub(super) fn judge(&self) -> (Standing, Vec<MemberId>) {
        if self.differing().is_empty() {
            return (Standing::Unopposed, Vec::new());
        }
        let groups = self.groups();
        let beats_all = |group: &Group, beats: fn(&Round, &Group, &Group) -> bool| {
            groups
                .iter()
                .all(|other| other == group || beats(self, group, other))
        };
        let restored = groups
            .iter()
            .find(|group| beats_all(group, Round::has_backup_that_lacks));
        let overruling = || {
            groups
                .iter()
                .filter(|group| beats_all(group, Round::may_overrule))
        };
        let certain = restored.or_else(|| overruling().find(|group| self.is_majority(group)));
        match certain.or_else(|| overruling().find(|group| self.is_quorum(group))) {
            Some(right) if right.contains(&self.own) => (Standing::Right, right.clone()),
            Some(right) if certain.is_some() => (Standing::Wrong, right.clone()),
            Some(right) => (Standing::Outvoted, right.clone()),
            None => (Standing::Disputed, Vec::new()),
        }
    }

    fn groups(&self) -> Vec<Group> {
        let mut groups: Vec<Group> = Vec::new();
        for (id, answer) in self.answers.iter().filter(|(_, answer)| answer.counts()) {
            match groups
                .iter_mut()
                .find(|group| self.answers[&group[0]].agrees_with(answer))
            {
                Some(group) => group.push(*id),
                None => groups.push(vec![*id]),
            }
        }
        groups
    }

    fn is_majority(&self, group: &Group) -> bool {
        if RefereeMutant::SilentMembersIgnored.is_on() {
            return group.len()
                > self
                    .answers
                    .values()
                    .filter(|answer| answer.counts())
                    .count()
                    / 2;
        }
        group.len() > self.roles.len() / 2
    }

    fn is_quorum(&self, group: &Group) -> bool {
        let voters = || self.roles.iter().filter(|(_, is_learner)| !**is_learner);
        voters()
            .filter(|(id, _)| group.contains(&MemberId(**id)))
            .count()
            > voters().count() / 2
    }

    fn began(&self, group: &Group) -> Began {
        let has = |began: &Began| group.iter().any(|id| self.answers[id].began() == *began);
        [Began::Restored, Began::Empty]
            .into_iter()
            .find(has)
            .unwrap_or_default()
    }

    fn has_more(&self, group: &Group, other: &Group) -> bool {
        self.answers[&group[0]].has_more_than(&self.answers[&other[0]])
    }

    fn has_backup_that_lacks(&self, group: &Group, other: &Group) -> bool {
        (self.began(group), self.began(other)) == (Began::Restored, Began::Empty)
            && self.has_more(group, other)
    }

    fn may_overrule(&self, group: &Group, other: &Group) -> bool {
        let may_know_better = match self.began(other) {
            Began::Restored => true,
            // Only members that began empty can lack a backup that the other has.
            Began::Unknown => self.began(group) == Began::Empty && self.has_more(other, group),
            Began::Empty => false,
        };
        self.began(group) == Began::Restored
            || !may_know_better
            || RefereeMutant::MajorityOverrulesBackup.is_on()
    }
}

impl fmt::Display for Round {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.question {
            Question::Summary { index, .. } => write!(f, "after entry {index}, ")?,
            Question::Keys(KeyHash::Digest(revision)) => {
                write!(f, "by the digests at revision {revision}, ")?
            }
            Question::Keys(hash) => write!(f, "at revision {}, ", hash.revision())?,
            Question::Members => {}
        }
        let answers = self
            .answers
            .iter()
            .map(|(id, answer)| format!("member {id} {answer}"));
        f.write_str(&answers.collect::<Vec<_>>().join("; "))
    }
}
