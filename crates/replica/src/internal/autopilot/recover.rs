//! Whether `cluster recover` may give up members, and who survives.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use ferrod_node::MemberId;

use super::survey::{list, refuse};
use super::{AutopilotMutant as Mutant, Holdings, Standing, Survey};

/// What `recover` would do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecoveryPlan {
    /// The name of the member that goes on alone.
    pub survivor: String,
    /// Its id.
    pub id: MemberId,
    /// Where it has answered. Empty if it is the process that has asked.
    pub url: String,
    /// The names of the silent members. The operator must vouch that they are off.
    pub lost: BTreeSet<String>,
    /// The names of those that answer with the data of a member that the survivor has seen replaced. The
    /// data of the replacement may still exist, and be newer than any that answer.
    pub set_back: Vec<String>,
}

/// Why nothing is given up. Each text has the names of the processes concerned.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RecoverRefusal {
    /// There is a quorum.
    #[error("the cluster has a leader, as confirmed by {0}: there is nothing to recover")]
    HasLeader(String),
    /// There could be one.
    #[error(
        "a majority of the voters answers with sound data: check that they reach each other at the peer URLs that they had with their last leader, and restart those that hold back. Otherwise stop all but one, and name them in --lost"
    )]
    HasMajority,
    /// Two commands at once.
    #[error("another init or recover is under way on {0}")]
    Busy(String),
    /// What runs at these URLs is neither off nor can it be compared.
    #[error(
        "etcd, an older ferrod, or one without --members-file answers at {0}: stop it, or restart it with that flag"
    )]
    Unmanaged(String),
    /// Their logs cannot be compared.
    #[error("the data of {0} belong to different clusters: stop those whose data you do not want")]
    SeveralClusters(String),
    /// All that answer are empty, damaged, unconfirmed or removed.
    #[error("no member that answers has sound data: start one that has, or restore a backup")]
    NoSurvivor,
    /// The operator has vouched for others than these.
    #[error(
        "--lost must name exactly the silent members: make sure that they are off, and pass --lost={0}"
    )]
    WrongLost(String),
    /// The answers have changed since the plan was made.
    #[error("the survivor is now {0}: run the command again")]
    OtherSurvivor(String),
}

impl RecoveryPlan {
    /// Compares the names that the operator has given with the silent members.
    ///
    /// # Errors
    /// [`RecoverRefusal::WrongLost`].
    pub fn check_lost(&self, lost: &BTreeSet<String>) -> Result<(), RecoverRefusal> {
        if *lost == self.lost || Mutant::LostUnchecked.is_on() {
            return Ok(());
        }
        Err(RecoverRefusal::WrongLost(list(self.lost.iter())))
    }
}

/// Chooses the sound member with the newest log. Every process with the same answers chooses the same.
///
/// # Errors
/// If there is no need to give anything up, or nothing to go on with.
pub fn plan_recovery(survey: &Survey) -> Result<RecoveryPlan, RecoverRefusal> {
    let led = survey
        .holders()
        .filter(|(_, data)| data.leader.is_some() && !Mutant::RecoverBesideLeader.is_on());
    refuse(RecoverRefusal::HasLeader, led.map(|(other, _)| &other.name))?;
    refuse(RecoverRefusal::Busy, survey.other_actors())?;
    refuse(RecoverRefusal::Unmanaged, survey.unmanaged.iter())?;
    let holders = || survey.holders().map(|(holder, _)| holder);
    let rivals = holders().filter(|one| holders().any(|other| one.is_rival_of(other)));
    refuse(
        RecoverRefusal::SeveralClusters,
        rivals.map(|rival| &rival.name),
    )?;

    // A member that an earlier recovery has left behind may have the highest term.
    let counts = |id| !survey.is_removed(id) || Mutant::RemovedSurvives.is_on();
    let members: Vec<_> = survey
        .holders()
        .filter(|(member, _)| counts(member.id) && survey.listing.other_owner(member).is_none())
        .collect();
    if members
        .iter()
        .any(|(_, data)| data.has_majority_in(&members))
        && !Mutant::RecoverBesideMajority.is_on()
    {
        return Err(RecoverRefusal::HasMajority);
    }
    let sound = members
        .into_iter()
        .filter(|(_, data)| data.is_sound() || Mutant::UnsoundSurvives.is_on());
    let (survivor, data) = sound
        .max_by_key(|&(member, data)| rank(member, data))
        .ok_or(RecoverRefusal::NoSurvivor)?;
    let answer = survey.others().find(|(_, other)| other.id == survivor.id);
    let set_back = survey.listing.members.iter().filter(|(_, url)| {
        data.roster.has_url(url)
            && survey
                .at(url)
                .is_some_and(|it| it.data.is_some() && data.roster.removed.contains(&it.id))
    });
    Ok(RecoveryPlan {
        set_back: set_back.map(|(name, _)| name.clone()).collect(),
        survivor: survivor.name.clone(),
        id: survivor.id,
        url: answer.map(|(url, _)| url.clone()).unwrap_or_default(),
        lost: silent_names(survey),
    })
}

/// The last check, by the survivor. It must have said that it acts before it asked.
///
/// # Errors
/// Those of [`plan_recovery`], or that the plan is not the operator's any more.
pub fn check_recovery(survey: &Survey, lost: &BTreeSet<String>) -> Result<(), RecoverRefusal> {
    let plan = plan_recovery(survey)?;
    plan.check_lost(lost)?;
    if plan.id != survey.own.id {
        return Err(RecoverRefusal::OtherSurvivor(plan.survivor));
    }
    Ok(())
}

fn rank(member: &Standing, data: &Holdings) -> impl Ord {
    let log = (!Mutant::AnyLogSurvives.is_on()).then_some((data.last_term, data.last_index));
    (
        log,
        data.roster.votes(member.id),
        Reverse(&member.name),
        member.id,
    )
}

/// A listed process may be a member of which nobody here has heard, and an unlisted member still votes.
fn silent_names(survey: &Survey) -> BTreeSet<String> {
    let answers_as = |url: &str, name: &str| {
        survey
            .at(url)
            .is_some_and(|answer| answer.name == name && !survey.is_stranger(answer))
    };
    let mut silent = BTreeSet::new();
    for (name, url) in &survey.listing.members {
        if !answers_as(url, name) {
            silent.insert(name.clone());
        }
    }
    for (id, entry) in survey.holders().flat_map(|(_, data)| &data.roster.present) {
        let name = survey.listing.name_of(*id, entry);
        let is_accounted_for = survey.is_removed(*id)
            || survey.holders().any(|(holder, _)| holder.id == *id)
            || entry.peer_urls.iter().any(|url| answers_as(url, &name));
        if !is_accounted_for && !Mutant::UnlistedNotLost.is_on() {
            silent.insert(name);
        }
    }
    silent
}
