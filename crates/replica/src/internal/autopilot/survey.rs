//! What every decision rests on: the members file, and one round of answers.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ferrod_node::MemberId;

use super::{AutopilotMutant, Holdings, Roster, RosterEntry, Standing};

/// A valid members file.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Listing {
    /// Equal for files that mean the same.
    pub digest: u64,
    /// How many members shall vote. At least 1.
    pub voters: usize,
    /// How long a voter may be silent before a spare takes its place. `None` is for ever.
    pub replace_after: Option<Duration>,
    /// The names of those that shall not lead.
    pub avoid_leader: BTreeSet<String>,
    /// Whether the leader must take no step.
    pub paused: bool,
    /// The peer URL for each name.
    pub members: BTreeMap<String, String>,
}

/// One round of questions. No answer may be carried over from an earlier one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Survey {
    /// The file of the process that asks.
    pub listing: Listing,
    /// Its own standing, from before it asked.
    pub own: Standing,
    /// The answers, by the URL that was asked. A silent URL is missing.
    pub answers: BTreeMap<String, Standing>,
    /// The URLs at which an etcd runs, an older ferrod, or one without a members file.
    pub unmanaged: BTreeSet<String>,
}

impl Listing {
    /// The members that shall not lead: those that the file says so of, and those that it does not name.
    #[must_use]
    pub fn avoided(&self, roster: &Roster) -> Vec<MemberId> {
        let avoided = roster.present.iter().filter(|(id, entry)| {
            let name = self.name_of(**id, entry);
            self.avoid_leader.contains(&name) || !self.members.contains_key(&name)
        });
        avoided.map(|(id, _)| *id).collect()
    }

    /// Whether the leader is to make a learner a voter.
    #[must_use]
    pub fn has_vacancy(&self, roster: &Roster) -> bool {
        let is_listed = |id: &MemberId| {
            self.members
                .contains_key(&self.name_of(*id, &roster.present[id]))
        };
        !self.paused && roster.voters().filter(is_listed).count() < self.voters
    }

    /// A clause for each way in which the members are not what this file says.
    #[must_use]
    pub fn differences(&self, roster: &Roster) -> Vec<String> {
        let absent = self.members.iter().filter(|(_, url)| !roster.has_url(url));
        let absent =
            absent.map(|(name, url)| format!("{name} is listed at {url}, but is no member there"));
        let names = roster
            .present
            .iter()
            .map(|(id, entry)| self.name_of(*id, entry));
        let unlisted = names
            .filter(|name| !self.members.contains_key(name))
            .map(|name| format!("{name} is not listed, but still a member"));
        let (voters, wanted) = (roster.voters().count(), self.voters);
        let count = (voters != wanted)
            .then(|| format!("the number of voters is {voters} instead of {wanted}"));
        absent.chain(unlisted).chain(count).collect()
    }

    /// The members that had run, and were removed although this file lists them.
    #[must_use]
    pub fn replaced(&self, before: &Roster, now: &Roster) -> Vec<(MemberId, String)> {
        let gone = before
            .present
            .iter()
            .filter(|(id, entry)| now.removed.contains(id) && !entry.name.is_empty());
        Vec::from_iter(gone.filter_map(|(id, entry)| {
            Some((
                *id,
                entry
                    .peer_urls
                    .iter()
                    .find_map(|url| self.name_at(url))?
                    .clone(),
            ))
        }))
    }

    pub(super) fn members_of(&self, roster: &Roster) -> Vec<String> {
        roster
            .present
            .iter()
            .map(|(id, entry)| self.name_of(*id, entry))
            .collect()
    }

    /// Whether a listed process has the data of a member that has always been alone, at an unlisted URL.
    pub(super) fn is_stray(&self, standing: &Standing) -> bool {
        let (Some(Holdings { roster, .. }), Some(url)) =
            (&standing.data, self.members.get(&standing.name))
        else {
            return false;
        };
        roster.present.keys().eq([&standing.id])
            && roster.removed.is_empty()
            && !roster.has_url(url)
    }

    /// The name of a member in the file, or else the one that it has published, or else its id.
    pub(super) fn name_of(&self, id: MemberId, entry: &RosterEntry) -> String {
        match entry.peer_urls.iter().find_map(|url| self.name_at(url)) {
            Some(listed) => listed.clone(),
            None if entry.name.is_empty() => id.to_string(),
            None => entry.name.clone(),
        }
    }

    /// Whose data a process has, if they are those of another listed one: copied, or mounted in the wrong place.
    pub(super) fn other_owner(&self, standing: &Standing) -> Option<&String> {
        let entry = standing.data.as_ref()?.roster.present.get(&standing.id)?;
        let owner = entry.peer_urls.iter().find_map(|url| self.name_at(url))?;
        (*owner != standing.name && entry.name != standing.name).then_some(owner)
    }

    fn name_at(&self, url: &str) -> Option<&String> {
        let found = self.members.iter().find(|(_, listed)| *listed == url);
        found.map(|(name, _)| name)
    }
}

impl Survey {
    /// A round in which nobody has answered yet.
    #[must_use]
    pub fn new(listing: Listing, own: Standing) -> Survey {
        Survey {
            listing,
            own,
            ..Survey::default()
        }
    }

    /// Whom to ask: the listed URLs, and those of all members that are known so far. Answers may
    /// name further members, whom `recover` must ask too.
    ///
    /// The URL that is listed for the own name is among them, unless this process is the member
    /// there: it may lead to a twin, or to a successor on another machine.
    #[must_use]
    pub fn urls(&self) -> BTreeSet<String> {
        let members = self
            .holders()
            .flat_map(|(_, data)| data.roster.present.values());
        let known = members.flat_map(|entry| &entry.peer_urls);
        let all = self.listing.members.values().chain(known);
        all.filter(|url| !self.is_own(url)).cloned().collect()
    }

    /// Who answers at a URL. An answer under another name than listed counts as silence.
    #[must_use]
    pub fn at(&self, url: &str) -> Option<&Standing> {
        if self.is_own(url) {
            return Some(&self.own);
        }
        let answer = self.answers.get(url)?;
        let is_expected = self
            .listing
            .name_at(url)
            .is_none_or(|name| *name == answer.name);
        (is_expected || AutopilotMutant::AnyNameAnswers.is_on()).then_some(answer)
    }

    /// A process that confirms itself as the leader.
    pub(super) fn leader(&self) -> Option<&Standing> {
        self.all().find(|it| {
            it.data
                .as_ref()
                .is_some_and(|data| data.leader == Some(it.id))
        })
    }

    /// The answers of other processes, with their URLs.
    pub(super) fn others(&self) -> impl Iterator<Item = (&String, &Standing)> {
        let all = self
            .answers
            .keys()
            .filter_map(|url| Some((url, self.at(url)?)));
        all.filter(|(_, other)| (other.id, &other.name) != (self.own.id, &self.own.name))
    }

    /// This process, and all that answer.
    pub(super) fn all(&self) -> impl Iterator<Item = &Standing> {
        std::iter::once(&self.own).chain(self.others().map(|(_, other)| other))
    }

    /// The names of the other processes that carry out a command. A survivor that was interrupted and then
    /// removed will never finish its own, so nobody waits for it.
    pub(super) fn other_actors(&self) -> impl Iterator<Item = &String> {
        let acts = |other: &&Standing| {
            other.is_acting && !self.is_removed(other.id) && !self.is_stranger(other)
        };
        let acting = self.others().map(|(_, other)| other).filter(acts);
        acting
            .filter(|_| !AutopilotMutant::TwoCommandsAtOnce.is_on())
            .map(|other| &other.name)
    }

    /// Whether anybody has applied the removal of this member.
    pub(super) fn is_removed(&self, id: MemberId) -> bool {
        self.holders()
            .any(|(_, data)| data.roster.removed.contains(&id))
    }

    /// All that have data, including this process. Another cluster with another file is left out:
    /// a stale address leads there.
    pub(super) fn holders(&self) -> impl Iterator<Item = (&Standing, &Holdings)> {
        self.all()
            .filter(|standing| !self.is_stranger(standing))
            .filter_map(|standing| Some((standing, standing.data.as_ref()?)))
    }

    pub(super) fn is_stranger(&self, other: &Standing) -> bool {
        let both = self.own.data.as_ref().zip(other.data.as_ref());
        other.digest != self.listing.digest && both.is_some_and(|(own, its)| own.is_foreign_to(its))
    }

    fn is_own(&self, url: &str) -> bool {
        let data = self.own.data.as_ref();
        let entry = data.and_then(|data| data.roster.present.get(&self.own.id));
        entry.is_some_and(|entry| entry.peer_urls.iter().any(|own| own == url))
            && self.listing.other_owner(&self.own).is_none()
    }
}

/// Refuses if there are any names.
pub(super) fn refuse<'a, R>(
    refusal: fn(String) -> R,
    names: impl Iterator<Item = &'a String>,
) -> Result<(), R> {
    let mut names = names.peekable();
    match names.peek() {
        Some(_) => Err(refusal(list(names))),
        None => Ok(()),
    }
}

/// Sorted, and separated as on a command line.
pub(super) fn list<'a>(names: impl Iterator<Item = &'a String>) -> String {
    let sorted: BTreeSet<_> = names.map(String::as_str).collect();
    Vec::from_iter(sorted).join(",")
}
