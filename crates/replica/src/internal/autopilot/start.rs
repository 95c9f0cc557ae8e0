//! Whether a process with data may start raft, or sets its data aside.

use ferrod_node::MemberId;

use super::{AutopilotMutant as Mutant, Holdings, Standing, Survey};

/// What a process with data does next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fate {
    /// It starts raft.
    Run,
    /// It keeps its data, but neither votes nor serves, and asks again.
    Hold(Hold),
    /// It renames its data, and waits like an empty process.
    SetAside {
        /// The confirmed leader of the cluster that goes on without it.
        leader: MemberId,
    },
}

/// Why a process might form a second cluster if it started. Each text is the name of a process.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Hold {
    /// It was removed, but its data may still be needed.
    #[error(
        "{0} reports that this member was removed: it keeps its data until a leader confirms that"
    )]
    Removed(String),
    /// It is about to be removed.
    #[error("{0} is recovering the cluster")]
    Recovery(String),
    /// One id must not vote from two disks.
    #[error("the data directory is that of {0}: mount the right one, or wait for a leader")]
    Misplaced(String),
    /// It would serve old data alone.
    #[error(
        "the data are an older copy, as those of {0} show: start the other members, which replace this one"
    )]
    Outdated(String),
    /// That one is about to notice.
    #[error(
        "{0} serves alone from an older copy of its data: stop it, unless it does so by itself"
    )]
    OutdatedLeader(String),
    /// Only a person can choose between two histories.
    #[error(
        "{0} belongs to a second cluster with the same members file: decide which data to keep, move the other data directories away, and restart"
    )]
    Rival(String),
}

/// Decides on one start, in as many rounds as it is held.
#[derive(Debug, Default)]
pub struct StartCheck {
    /// A removal or a rival is not forgotten when its witness falls silent. Only a confirmed leader ends that.
    held: Option<Hold>,
}

impl StartCheck {
    /// Silence holds nobody up who was not held before: a majority must start without the rest.
    pub fn decide(&mut self, survey: &Survey) -> Fate {
        let Some(own) = survey.own.data.as_ref().filter(|own| own.cluster != 0) else {
            return Fate::Run;
        };
        let (rivals, mut fellows): (Vec<_>, Vec<_>) = survey
            .holders()
            .partition(|(other, _)| survey.own.is_rival_of(other));
        fellows.retain(|(_, data)| data.cluster == own.cluster);
        if let Some(owner) = survey.listing.other_owner(&survey.own)
            && !Mutant::CopyStarts.is_on()
        {
            return give_way(survey, own)
                .unwrap_or_else(|| Fate::Hold(Hold::Misplaced(owner.clone())));
        }
        if let Some((witness, _)) = fellows
            .iter()
            .find(|(other, _)| survey.own.is_outdated_by(other))
        {
            let hold = self
                .held
                .insert(Hold::Outdated(witness.name.clone()))
                .clone();
            return give_way(survey, own).unwrap_or(Fate::Hold(hold));
        }
        let misleads = |(other, data): &&(&Standing, &Holdings)| {
            data.leader.is_some() && other.is_outdated_by(&survey.own)
        };
        if let Some((leader, _)) = fellows.iter().find(misleads) {
            return Fate::Hold(Hold::OutdatedLeader(leader.name.clone()));
        }
        if let Some(fate) =
            overtaken(survey, own).or_else(|| by_leader(survey.own.id, own, &fellows))
        {
            return fate;
        }
        let id = survey.own.id;
        let earlier = self
            .held
            .take()
            .filter(|_| !Mutant::SilenceEndsHold.is_on());
        self.held = by_rivals(&rivals)
            .or_else(|| by_removal(id, &fellows))
            .or(earlier);
        let is_fellow = |name: &&String| fellows.iter().any(|(other, _)| other.name == **name);
        let recovery = survey
            .other_actors()
            .find(is_fellow)
            .cloned()
            .map(Hold::Recovery);
        self.held.clone().or(recovery).map_or(Fate::Run, Fate::Hold)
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
    own.leader.is_none().then_some(Fate::SetAside { leader })
}

/// A confirmed roster need not say "removed": a survivor may never have heard of this member. But neither
/// have older copies of the others' data. Unlike these, a survivor has removed some of its fellows.
fn by_leader(id: MemberId, own: &Holdings, fellows: &[(&Standing, &Holdings)]) -> Option<Fate> {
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
        false if is_left_behind => Fate::SetAside { leader },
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
fn by_rivals(rivals: &[(&Standing, &Holdings)]) -> Option<Hold> {
    let may_serve =
        |(_, data): &&(&Standing, &Holdings)| data.leader.is_some() || data.has_majority_in(rivals);
    let (rival, _) = rivals.iter().find(may_serve)?;
    (!Mutant::StartsBesideRival.is_on()).then(|| Hold::Rival(rival.name.clone()))
}
