//! The leader's step: the first change that is due and that no guard forbids.

use std::time::Duration;

use super::AutopilotMutant as Mutant;
use super::back_off::BackOff;
use super::observations::Observations;
use super::view::{Leadership, MemberView, View};
use super::{Blocked, Decision, Step, StepKind, Survey};

/// What one process remembers between its rounds as the leader. Nothing of it is stored: the next
/// leader continues from what it sees.
#[derive(Debug, Default)]
pub struct Autopilot {
    observations: Observations,
    back_off: BackOff,
}

/// A step that is due, or the guard that forbids it.
type Due = Result<Step, Blocked>;

impl Autopilot {
    /// Decides on a survey that began after a read barrier.
    ///
    /// # Panics
    /// If the own standing has no data.
    pub fn decide(&mut self, survey: &Survey, leadership: &Leadership) -> Decision {
        let view = View::new(survey, leadership);
        self.observations.update(&view);
        if let Err(blocked) = view.check() {
            return Decision::Blocked(blocked);
        }
        let due = remove_replaced(&view)
            .chain(self.remove_silent(&view).map(Ok))
            .chain(self.promote(&view).map(Ok))
            .chain(remove_unlisted(&view))
            .chain(update_url(&view))
            .chain(self.add(&view))
            .chain(self.hand_over(&view).map(Ok));
        // A step that is forbidden does not hold up those after it.
        match due.min_by_key(Result::is_err) {
            Some(Ok(step)) => self.take(step, &view),
            Some(Err(blocked)) => Decision::Blocked(blocked),
            None if view.learners().any(|learner| self.is_catching_up(learner)) => {
                Decision::Waiting
            }
            None => Decision::Settled,
        }
    }

    /// Notes that a step has taken effect.
    pub fn note_taken(&mut self, step: &Step, now: Duration) {
        if step.kind == StepKind::RemoveReplaced {
            self.back_off.note_replaced(&step.name, now);
        }
    }

    /// Every step passes here.
    fn take(&mut self, step: Step, view: &View<'_>) -> Decision {
        assert!(
            step.id != view.survey.own.id || matches!(step.kind, StepKind::UpdateUrl(_)),
            "the leader changes its own role"
        );
        assert_eq!(
            matches!(step.kind, StepKind::Add(_)),
            !view.own.roster.present.contains_key(&step.id),
            "exactly the other steps concern a member: {step}"
        );
        if step.kind == StepKind::HandOver {
            // Writes wait during a hand-over, so one that fails must not be repeated at once.
            self.observations.reset_readiness();
        }
        Decision::Take(step)
    }

    fn remove_silent(&self, view: &View<'_>) -> Option<Step> {
        let has_spare = view
            .learners()
            .any(|learner| self.observations.is_ready(learner));
        if !has_spare && !view.has_extra_voters() && !Mutant::RemovedWithoutSpare.is_on() {
            return None;
        }
        let limit = view.survey.listing.replace_after;
        let is_given_up = |voter: &&MemberView<'_>| {
            self.observations.silence(voter).is_some_and(|silence| {
                voter.listed_at.is_none() || limit.is_some_and(|limit| silence >= limit)
            })
        };
        let given_up = view.voters().filter(is_given_up);
        let voter = given_up.min_by_key(|voter| voter.listed_at.is_some())?;
        Some(voter.step(StepKind::RemoveSilent))
    }

    fn promote(&self, view: &View<'_>) -> Option<Step> {
        let listed = view.voters().filter(|voter| voter.listed_at.is_some());
        let learner = view
            .learners()
            .find(|learner| self.observations.is_ready(learner))?;
        (listed.count() < view.survey.listing.voters).then(|| learner.step(StepKind::Promote))
    }

    fn add(&self, view: &View<'_>) -> impl Iterator<Item = Due> {
        let is_busy = view
            .learners()
            .any(|learner| self.observations.is_receiving(learner))
            && !Mutant::TransfersAtOnce.is_on();
        let listed = view.survey.listing.members.iter();
        listed
            .filter(move |(_, url)| !is_busy && !view.own.roster.has_url(url))
            .filter_map(|(name, url)| Some((name, url, view.applicant_at(url)?)))
            .map(|(name, url, applicant)| {
                view.check_applicant(applicant)?;
                if self.back_off.delays(name, view.leadership.now) && !Mutant::NoBackOff.is_on() {
                    return Err(Blocked::BackingOff(name.clone()));
                }
                Ok(Step {
                    kind: StepKind::Add(url.clone()),
                    id: applicant.id,
                    name: name.clone(),
                })
            })
    }

    /// An unlisted leader hands over to any ready voter, which then removes it.
    fn hand_over(&self, view: &View<'_>) -> Option<Step> {
        let own = view.voters().find(|voter| voter.id == view.survey.own.id)?;
        let ready = view
            .voters()
            .filter(|voter| voter.id != own.id && self.observations.is_ready(voter));
        let heir = ready.min_by_key(|voter| view.avoids(voter))?;
        let is_leaving = own.listed_at.is_none() && view.has_extra_voters();
        (is_leaving || (view.avoids(own) && !view.avoids(heir)))
            .then(|| heir.step(StepKind::HandOver))
    }

    fn is_catching_up(&self, learner: &MemberView<'_>) -> bool {
        let seen = &self.observations;
        seen.is_receiving(learner) || (seen.fitness(learner).is_some() && !seen.is_ready(learner))
    }
}

fn remove_replaced(view: &View<'_>) -> impl Iterator<Item = Due> {
    let is_gone =
        |member: &&MemberView<'_>| !member.is_connected || Mutant::TwinReplacesMember.is_on();
    view.members.iter().filter(is_gone).filter_map(|member| {
        let checked = view.check_applicant(view.applicant_at(member.listed_at?)?);
        Some(checked.map(|()| member.step(StepKind::RemoveReplaced)))
    })
}

fn update_url(view: &View<'_>) -> impl Iterator<Item = Due> {
    view.members.iter().filter_map(|member| {
        let url = member
            .listed_at
            .filter(|url| !member.entry.peer_urls.contains(url))?;
        view.survey
            .at(url)
            .filter(|answer| answer.id == member.id && answer.data.is_some())?;
        // Whoever answers there would get all data.
        Some(match view.leadership.may_admit {
            true => Ok(member.step(StepKind::UpdateUrl(url.clone()))),
            false => Err(Blocked::UrlDiffers(member.name.clone())),
        })
    })
}

fn remove_unlisted(view: &View<'_>) -> impl Iterator<Item = Due> {
    let extra = view.voters().filter(|_| view.has_extra_voters());
    view.learners()
        .chain(extra)
        .filter(|member| member.listed_at.is_none() && member.id != view.survey.own.id)
        .map(|member| {
            view.check_removal(member)?;
            Ok(member.step(StepKind::RemoveUnlisted))
        })
}
