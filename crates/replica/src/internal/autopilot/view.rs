//! The cluster as its leader sees it in one round, and the guards that need no memory.

use std::collections::BTreeSet;
use std::time::Duration;

use ferrod_node::{MemberId, Term};
use ferrod_recovery::internal::Doubt;

use super::AutopilotMutant as Mutant;
use super::standing::is_majority;
use super::{Blocked, Holdings, RosterEntry, Standing, Step, StepKind, Survey};

/// What the leader knows besides the answers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Leadership {
    /// The term in which a read barrier has passed, before the survey began.
    pub term: Term,
    /// The time on a monotonic clock.
    pub now: Duration,
    /// The members with which raft has a connection.
    pub connected: BTreeSet<MemberId>,
    /// Whether peer certificates are verified against a CA, or clients need not authenticate either.
    pub may_admit: bool,
}

pub(super) struct View<'a> {
    pub(super) survey: &'a Survey,
    pub(super) leadership: &'a Leadership,
    pub(super) own: &'a Holdings,
    /// Sorted by name.
    pub(super) members: Vec<MemberView<'a>>,
}

pub(super) struct MemberView<'a> {
    pub(super) id: MemberId,
    pub(super) name: String,
    pub(super) entry: &'a RosterEntry,
    /// The URL under which the file lists it.
    pub(super) listed_at: Option<&'a String>,
    pub(super) is_connected: bool,
    pub(super) answer: Option<&'a Standing>,
}

impl<'a> View<'a> {
    pub(super) fn new(survey: &'a Survey, leadership: &'a Leadership) -> View<'a> {
        let own = survey.own.data.as_ref().expect("a leader has data");
        let is_ours = |standing: &Standing| !standing.data.iter().any(|its| its.is_foreign_to(own));
        let view = |(&id, entry): (&MemberId, &'a RosterEntry)| MemberView {
            id,
            name: survey.listing.name_of(id, entry),
            entry,
            listed_at: listed_at(survey, own, id, entry),
            is_connected: id == survey.own.id || leadership.connected.contains(&id),
            answer: survey
                .all()
                .find(|answer| answer.id == id && is_ours(answer)),
        };
        let mut members: Vec<_> = own.roster.present.iter().map(view).collect();
        members.sort_by(|left, right| left.name.cmp(&right.name));
        View {
            survey,
            leadership,
            own,
            members,
        }
    }

    pub(super) fn voters(&self) -> impl Iterator<Item = &MemberView<'a>> {
        self.members
            .iter()
            .filter(|member| !member.entry.is_learner)
    }

    pub(super) fn learners(&self) -> impl Iterator<Item = &MemberView<'a>> {
        self.members.iter().filter(|member| member.entry.is_learner)
    }

    pub(super) fn has_extra_voters(&self) -> bool {
        self.voters().count() > self.survey.listing.voters
    }

    pub(super) fn avoids(&self, member: &MemberView<'_>) -> bool {
        self.survey.listing.avoid_leader.contains(&member.name)
    }

    /// The empty process at this URL, if it has an id that was never used.
    pub(super) fn applicant_at(&self, url: &str) -> Option<&'a Standing> {
        let roster = &self.own.roster;
        self.survey.at(url).filter(|answer| {
            let is_used =
                roster.present.contains_key(&answer.id) || roster.removed.contains(&answer.id);
            answer.data.is_none() && answer.id != MemberId::NONE && !is_used
        })
    }

    /// The guards of all steps.
    pub(super) fn check(&self) -> Result<(), Blocked> {
        let survey = self.survey;
        if survey.listing.paused && !Mutant::PauseIgnored.is_on() {
            return Err(Blocked::Paused);
        }
        let is_unmanaged = |member: &&MemberView<'_>| {
            let mut urls = member.entry.peer_urls.iter();
            member.is_connected && urls.any(|url| survey.unmanaged.contains(url))
        };
        if let Some(member) = self.members.iter().find(is_unmanaged)
            && !Mutant::UnmanagedIgnored.is_on()
        {
            return Err(Blocked::Unmanaged(member.name.clone()));
        }
        // The barrier has confirmed it.
        let mut own = survey.own.clone();
        if let Some(data) = &mut own.data {
            data.leader = Some(own.id);
        }
        if let Some((rival, _)) = survey.holders().find(|(other, _)| {
            own.is_rival_of(other) || own.is_outdated_by(other) || other.has_recovered_from(&own)
        }) && !Mutant::SecondClusterIgnored.is_on()
        {
            return Err(Blocked::SecondCluster(rival.name.clone()));
        }
        let mut answers = self.voters().filter_map(|voter| voter.answer);
        if let Some(answer) = answers.find(|answer| answer.digest != survey.listing.digest)
            && !Mutant::DigestsIgnored.is_on()
        {
            return Err(Blocked::FilesDiffer(answer.name.clone()));
        }
        if !is_majority(self.voters().map(MemberView::is_working))
            && !Mutant::MinorityDecides.is_on()
        {
            return Err(Blocked::NoMajority);
        }
        Ok(())
    }

    /// The guards of the steps that trust an empty process.
    pub(super) fn check_applicant(&self, applicant: &Standing) -> Result<(), Blocked> {
        if applicant.digest != self.survey.listing.digest && !Mutant::EmptyDigestIgnored.is_on() {
            return Err(Blocked::FilesDiffer(applicant.name.clone()));
        }
        if !self.leadership.may_admit && !Mutant::UnverifiedAdmitted.is_on() {
            return Err(Blocked::UnverifiedPeers(applicant.name.clone()));
        }
        Ok(())
    }

    /// The working voters must remain a majority. After [`View::check`], only the removal of one of
    /// them can change that: a learner does not count, and is promoted only while it works.
    pub(super) fn check_removal(&self, member: &MemberView<'_>) -> Result<(), Blocked> {
        let staying = self.voters().filter(|voter| voter.id != member.id);
        if is_majority(staying.map(MemberView::is_working)) || Mutant::MajorityNotKept.is_on() {
            return Ok(());
        }
        Err(Blocked::QuorumAtRisk(member.name.clone()))
    }
}

impl MemberView<'_> {
    pub(super) fn data(&self) -> Option<&Holdings> {
        self.answer?.data.as_ref()
    }

    /// Either sign of life is enough: a name server may fail while a connection lasts.
    pub(super) fn is_silent(&self) -> bool {
        self.answer.is_none() && (!self.is_connected || Mutant::ConnectedTakenForSilent.is_on())
    }

    /// Whether a quorum can rely on it. A recovering member does not vote.
    pub(super) fn is_working(&self) -> bool {
        self.is_connected
            && self
                .data()
                .is_some_and(|data| !data.condition.has(Doubt::Recovering))
    }

    pub(super) fn step(&self, kind: StepKind) -> Step {
        Step {
            kind,
            id: self.id,
            name: self.name.clone(),
        }
    }
}

/// A member is listed by its URL. Failing that, it is listed by its name for as long as nobody else
/// is at the URL of that name, which may be another spelling, or mistyped, or cut off.
fn listed_at<'a>(
    survey: &'a Survey,
    own: &Holdings,
    id: MemberId,
    entry: &RosterEntry,
) -> Option<&'a String> {
    let listed = &survey.listing.members;
    let is_free = |url: &&String| {
        !own.roster.has_url(url) && survey.at(url).is_none_or(|answer| answer.id == id)
    };
    let by_url = listed.values().find(|url| entry.peer_urls.contains(url));
    by_url.or_else(|| listed.get(&entry.name).filter(is_free))
}
