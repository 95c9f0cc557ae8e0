//! The one decision at a start, with and without a members file: run, wait, refuse, or set the data aside.
//!
//! `docs/internals/autopilot.md` has its five rules.

use std::collections::BTreeSet;
use std::time::Duration;

use ferrod_node::MemberId;

use super::{
    AutopilotMutant as Mutant, Directory, Fate, Hold, Holdings, Objector, Owner, Phase, Standing,
    Survey,
};

/// How much later than the others the owner of a directory may start.
const OWNER_GRACE: Duration = Duration::from_secs(15);

/// Decides on one start, in as many rounds as it is held.
#[derive(Debug, Default)]
pub struct StartCheck {
    /// It outlasts the silence of its witness.
    held: Option<Hold>,
    /// The members of another history that holds this one. The hold ends when all of them have given it up.
    witnesses: BTreeSet<String>,
    majority_since: Option<Duration>,
}

impl StartCheck {
    /// `survey` is `None` without a members file.
    ///
    /// # Panics
    /// If data would be set aside without the word of a leader.
    pub fn judge(&mut self, directory: Directory, survey: Option<&Survey>) -> Fate {
        let leader = survey.and_then(Survey::leader);
        let fate = match (directory, survey) {
            (Directory::Empty(Objector::None), _) => Fate::Run,
            (Directory::Empty(Objector::Caller(reason)), _)
            | (Directory::Unusable(reason), None) => Fate::Refuse(reason),
            (Directory::Half(reason), _) if Mutant::LateTakenForLost.is_on() => {
                self.judge(Directory::Unusable(reason), survey)
            }
            (Directory::Empty(Objector::Initial(reason)) | Directory::Half(reason), _) => {
                Fate::Hold(Hold::Directory(reason))
            }
            (Directory::Unusable(reason), Some(survey)) => match leader {
                Some(leader) if leader.digest == survey.listing.digest => {
                    set_aside(survey, leader.id)
                }
                _ => Fate::Hold(Hold::Directory(reason)),
            },
            (Directory::Opened { was_removed, owner }, _) => {
                match survey.map_or(Fate::Run, |survey| self.decide(survey)) {
                    Fate::Run if was_removed && leader.is_none() => Fate::Hold(Hold::Unconfirmed),
                    Fate::Run => self.by_owner(owner),
                    fate => fate,
                }
            }
        };
        let is_led = |survey: &Survey| {
            survey
                .all()
                .flat_map(|it| &it.data)
                .any(|data| data.leader.is_some())
        };
        assert!(
            !matches!(fate, Fate::SetAside { .. }) || survey.is_some_and(is_led),
            "only a leader makes data dispensable"
        );
        fate
    }

    /// A silent owner is awaited for as long as this process could not serve anyway, and a little longer.
    fn by_owner(&mut self, owner: Owner) -> Fate {
        match owner {
            Owner::Here => Fate::Run,
            Owner::Elsewhere(reason) => Fate::Refuse(reason),
            Owner::Silent { name, majority_at } => {
                self.majority_since = majority_at.map(|now| self.majority_since.unwrap_or(now));
                match majority_at.zip(self.majority_since) {
                    Some((now, since)) if now >= since + OWNER_GRACE => Fate::Run,
                    _ => Fate::Hold(Hold::Owner(name)),
                }
            }
        }
    }

    /// The part for opened data and a members file, which a running member repeats when it is in trouble.
    pub fn decide(&mut self, survey: &Survey) -> Fate {
        match self.by_answers(survey) {
            Fate::Hold(Hold::Paused) => Fate::Hold(self.hold(Hold::Paused, [])),
            fate => fate,
        }
    }

    fn by_answers(&mut self, survey: &Survey) -> Fate {
        let Some(own) = survey.own.data.as_ref().filter(|own| own.cluster != 0) else {
            return Fate::Run;
        };
        let (mut rivals, mut fellows): (Vec<_>, Vec<_>) = survey
            .holders()
            .partition(|(other, _)| survey.own.is_rival_of(other));
        let is_unrivalled = rivals
            .iter()
            .all(|(other, _)| survey.listing.is_stray(other));
        fellows.retain(|(_, data)| data.cluster == own.cluster);
        rivals
            .retain(|(other, _)| may_hold(survey, other) || Mutant::StrangerHoldsMajority.is_on());
        if let Some(owner) = survey.listing.other_owner(&survey.own)
            && !Mutant::CopyStarts.is_on()
        {
            return give_way(survey, own)
                .unwrap_or_else(|| Fate::Hold(Hold::Misplaced(owner.clone())));
        }
        if let Some(name) = doubter_of_stray(survey) {
            return Fate::Hold(Hold::Stray(name.clone()));
        }
        if let Some((rival, data)) = rivals
            .iter()
            .find(|(_, data)| data.leader.is_some() && data.outnumbers(own))
        {
            return Fate::Hold(self.hold(
                Hold::Outnumbered(rival.name.clone()),
                survey.listing.members_of(&data.roster),
            ));
        }
        let heirs = fellows
            .iter()
            .filter(|(other, _)| other.has_recovered_from(&survey.own));
        if let Some((heir, data)) = heirs.max_by_key(|(_, data)| data.leader) {
            let hold = self.hold(Hold::Recovered(heir.name.clone()), []);
            return data
                .leader
                .map_or(Fate::Hold(hold), |leader| set_aside(survey, leader));
        }
        if let Some((witness, data)) = fellows
            .iter()
            .find(|(other, _)| survey.own.is_outdated_by(other))
        {
            let hold = self.hold(
                Hold::Outdated(witness.name.clone()),
                survey.listing.members_of(&data.roster),
            );
            return give_way(survey, own).unwrap_or(Fate::Hold(hold));
        }
        let misleads = |(other, data): &&(&Standing, &Holdings)| {
            data.leader.is_some() && other.is_outdated_by(&survey.own)
        };
        if let Some((leader, _)) = fellows.iter().find(misleads) {
            return Fate::Hold(Hold::OutdatedLeader(leader.name.clone()));
        }
        if let Some(fate) = overtaken(survey, own).or_else(|| by_leader(survey, own, &fellows)) {
            return fate;
        }
        let has_given_up = |name: &String| {
            survey
                .all()
                .any(|it| it.name == *name && !survey.own.is_rival_of(it))
        };
        if (is_unrivalled && !self.witnesses.is_empty() && self.witnesses.iter().all(has_given_up))
            || Mutant::SilenceEndsHold.is_on()
        {
            self.held = None;
        }
        if let Some((rival, data)) = serving(&rivals) {
            self.hold(
                Hold::Rival(rival.name.clone()),
                survey.listing.members_of(&data.roster),
            );
        } else if let Some(removal) = by_removal(survey.own.id, &fellows) {
            self.hold(removal, []);
        }
        let is_fellow = |name: &&String| fellows.iter().any(|(other, _)| other.name == **name);
        let recovery = survey
            .other_actors()
            .find(is_fellow)
            .cloned()
            .map(Hold::Recovery);
        self.held.clone().or(recovery).map_or(Fate::Run, Fate::Hold)
    }

    fn hold(&mut self, hold: Hold, witnesses: impl IntoIterator<Item = String>) -> Hold {
        self.witnesses = witnesses.into_iter().collect();
        self.held.insert(hold).clone()
    }
}

fn set_aside(survey: &Survey, leader: MemberId) -> Fate {
    match survey.listing.paused {
        true => Fate::Hold(Hold::Paused),
        false => Fate::SetAside { leader },
    }
}

/// A store that was founded outside the file may be the first of its cluster only if no other listed
/// process can have data.
fn doubter_of_stray(survey: &Survey) -> Option<&String> {
    if survey.own.phase == Phase::Running
        || !survey.listing.is_stray(&survey.own)
        || Mutant::StrayStarts.is_on()
    {
        return None;
    }
    let cluster = |of: &Standing| of.data.as_ref().map(|data| data.cluster);
    let mut others = survey
        .listing
        .members
        .iter()
        .filter(|(name, _)| **name != survey.own.name);
    let found = others.find(|(_, url)| {
        survey
            .at(url)
            .is_none_or(|other| other.data.is_some() && cluster(other) != cluster(&survey.own))
    });
    found.map(|(name, _)| name)
}

/// Whether a member of another history counts against this one.
fn may_hold(survey: &Survey, rival: &Standing) -> bool {
    let Some((own, its)) = survey.own.data.as_ref().zip(rival.data.as_ref()) else {
        return false;
    };
    let is_beaten = survey.own.has_recovered_from(rival)
        || survey.listing.is_stray(rival)
        || own.outnumbers(its);
    !is_beaten
        && match rival.phase {
            Phase::Running => true,
            Phase::Checking => !own.succeeds(its),
            Phase::Held => false,
        }
}

/// A survivor that was interrupted has served nobody. If its cluster has a leader by now, it gives way.
fn overtaken(survey: &Survey, own: &Holdings) -> Option<Fate> {
    if !survey.own.is_acting || Mutant::LateSurvivorGoesOn.is_on() {
        return None;
    }
    give_way(survey, own)
}

/// Sets the data aside if the cluster has a leader without them.
fn give_way(survey: &Survey, own: &Holdings) -> Option<Fate> {
    let mut others = survey.others().filter_map(|(_, other)| other.data.as_ref());
    let leader = others.find_map(|data| data.leader.filter(|_| data.cluster == own.cluster))?;
    own.leader.is_none().then(|| set_aside(survey, leader))
}

/// A confirmed roster need not say "removed": a survivor may never have heard of this member. But neither
/// have older copies of the others' data. Unlike these, a survivor has removed some of its fellows.
fn by_leader(survey: &Survey, own: &Holdings, fellows: &[(&Standing, &Holdings)]) -> Option<Fate> {
    let id = survey.own.id;
    let confirmed = fellows.iter().filter_map(|(other, data)| {
        let believed = (Mutant::AnybodySetsAside.is_on() && other.id != id).then_some(other.id);
        Some((data.leader.or(believed)?, &data.roster, &other.name))
    });
    let (leader, roster, name) = confirmed.max_by_key(|(_, roster, _)| {
        (
            roster.removed.contains(&id),
            roster.present.contains_key(&id),
        )
    })?;
    let is_left_behind =
        !own.roster.present.contains_key(&id) || roster.has_removed_any_of(&own.roster);
    Some(match roster.present.contains_key(&id) {
        true => Fate::Run,
        false if is_left_behind => set_aside(survey, leader),
        false => Fate::Hold(Hold::Rival(name.clone())),
    })
}

fn by_removal(id: MemberId, fellows: &[(&Standing, &Holdings)]) -> Option<Hold> {
    let (witness, _) = fellows
        .iter()
        .find(|(_, data)| data.roster.removed.contains(&id))?;
    (!Mutant::RemovedMemberStarts.is_on()).then(|| Hold::Removed(witness.name.clone()))
}

/// The remains of another cluster hold nobody up, or no restore could start beside them.
fn serving<'a>(rivals: &[(&'a Standing, &'a Holdings)]) -> Option<(&'a Standing, &'a Holdings)> {
    let may_serve =
        |(_, data): &&(&Standing, &Holdings)| data.leader.is_some() || data.has_majority_in(rivals);
    rivals
        .iter()
        .find(may_serve)
        .copied()
        .filter(|_| !Mutant::StartsBesideRival.is_on())
}
