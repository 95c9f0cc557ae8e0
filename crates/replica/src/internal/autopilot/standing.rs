//! What a process says about itself, even without a log or a quorum.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use ferrod_node::{LogIndex, MemberId, Term};
use ferrod_recovery::internal::{MemberCondition, Purpose};
use ferrod_store::Members;

use super::AutopilotMutant;

/// By how much `recover` raises the revision at least. Clients may have seen revisions that are lost, and would
/// otherwise see them again with other contents.
pub const RECOVERY_BUMP: i64 = 1_000_000_000;

/// Seconds from 1970 to 2026.
const REVISION_EPOCH: Duration = Duration::from_secs(1_767_225_600);

/// The revision after a recovery: the microseconds since 2026, so that two recoveries from different members
/// share no revision. `None` if it cannot be raised.
#[must_use]
pub fn recovered_revision(revision: i64, now: SystemTime) -> Option<i64> {
    let elapsed = now
        .duration_since(UNIX_EPOCH + REVISION_EPOCH)
        .unwrap_or_default();
    Some(
        revision
            .checked_add(RECOVERY_BUMP)?
            .max(elapsed.as_micros().try_into().unwrap_or(0)),
    )
}

/// How far the start of a process is.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Phase {
    /// It takes part in raft, or is of a release that does not tell.
    #[default]
    Running,
    /// It has not decided yet.
    Checking,
    /// It has decided to wait.
    Held,
}

/// The answer of a process that has a members file.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Standing {
    /// Its `--name`.
    pub name: String,
    /// The digest of its members file.
    pub digest: u64,
    /// Its member id. An empty process has drawn it at random, and never stored it.
    pub id: MemberId,
    /// Whether it carries out `init` or `recover`. It says so before it asks the others, so of two
    /// that act at once, at least one sees the other.
    pub is_acting: bool,
    /// How far its start is.
    pub phase: Phase,
    /// What it finds where its backups go. Only `init` looks at this.
    pub backups: Backups,
    /// `None` if it is empty.
    pub data: Option<Holdings>,
}

/// What is in the backup directory and the bucket of a process.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Backups {
    /// Nothing, or neither is configured.
    #[default]
    Absent,
    /// At least one backup.
    Present,
    /// It cannot tell.
    Unreadable,
}

/// The data of a process.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Holdings {
    /// The cluster id, or 0 if damage hides it.
    pub cluster: u64,
    /// How far the data may be trusted.
    pub condition: MemberCondition,
    /// Whether the disk is full or stalled.
    pub has_disk_trouble: bool,
    /// The confirmed leader: a read barrier has passed that began after the question arrived, and
    /// `roster` was read after it. The leader's step does not look at this.
    pub leader: Option<MemberId>,
    /// The term of the last entry of the log.
    pub last_term: Term,
    /// The index of that entry.
    pub last_index: LogIndex,
    /// The last entry that is applied.
    pub applied: LogIndex,
    /// The revision of the store.
    pub revision: i64,
    /// When this directory was begun or last recovered, in milliseconds since 1970. 0.1.1 does not tell.
    pub since: Option<u64>,
    /// The applied membership.
    pub roster: Roster,
}

/// Who is a member, and who never will be again.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Roster {
    /// The members.
    pub present: BTreeMap<MemberId, RosterEntry>,
    /// The former members.
    pub removed: BTreeSet<MemberId>,
}

/// One member.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RosterEntry {
    /// Empty until the member has published it.
    pub name: String,
    /// Compared as text with the URLs of the file.
    pub peer_urls: Vec<String>,
    /// Whether it has no vote.
    pub is_learner: bool,
}

impl Standing {
    /// Whether the two have histories of which neither continues the other: those of two clusters, or of
    /// both sides of a recovery. This standing must be the older one.
    pub(super) fn is_rival_of(&self, other: &Standing) -> bool {
        let Some((own, its)) = self.data.as_ref().zip(other.data.as_ref()) else {
            return false;
        };
        let is_removed = |id| own.roster.removed.contains(id);
        let is_mutual =
            self.id != other.id && is_removed(&other.id) && its.roster.removed.contains(&self.id);
        let is_undone = its.leader.is_some() && its.roster.present.keys().any(is_removed);
        let is_split = (self.is_alone_unlike(other) && own.is_raised_above(its))
            || (other.is_alone_unlike(self) && its.is_raised_above(own));
        own.is_foreign_to(its)
            || ((is_mutual || is_undone || is_split) && !AutopilotMutant::ForkUnnoticed.is_on())
    }

    /// Whether an operator has recovered the other's cluster with these data, and without that member. A
    /// survivor that it had removed before was no member any more, and proves nothing.
    pub(super) fn has_recovered_from(&self, other: &Standing) -> bool {
        let Some((own, its)) = self.data.as_ref().zip(other.data.as_ref()) else {
            return false;
        };
        own.cluster == its.cluster
            && own.since.is_some()
            && own.succeeds(its)
            && own.roster.has_removed_any_of(&its.roster)
            && !own.roster.present.contains_key(&other.id)
            && !its.roster.has_removed_any_of(&own.roster)
            && !AutopilotMutant::RecoveryUnnoticed.is_on()
    }

    /// Whether these data are a copy from when their member was the only voter, as the other's data prove.
    /// Such a copy needs nobody to confirm it as the leader.
    pub(super) fn is_outdated_by(&self, other: &Standing) -> bool {
        self.is_alone_unlike(other)
            && !self.is_rival_of(other)
            && !AutopilotMutant::OlderCopyStarts.is_on()
    }

    /// Only a sole voter can commit a second one, so it cannot have missed that.
    fn is_alone_unlike(&self, other: &Standing) -> bool {
        let Some((own, its)) = self.data.as_ref().zip(other.data.as_ref()) else {
            return false;
        };
        own.cluster == its.cluster
            && own.roster.voters().eq([self.id])
            && (own.leader.is_some() || own.applied == own.last_index)
            && its.roster.voters().any(|voter| voter != self.id)
            && !own.roster.has_removed_any_of(&its.roster)
    }
}

impl Holdings {
    /// Whether a cluster may go on with these data alone.
    #[must_use]
    pub fn is_sound(&self) -> bool {
        self.cluster != 0 && self.condition.may(Purpose::ForceNewCluster)
    }

    /// Whether most voters of this roster are among these, with sound data. A roster does not count if one
    /// of its members has a newer one.
    pub(super) fn has_majority_in(&self, holders: &[(&Standing, &Holdings)]) -> bool {
        let data_of = |id: MemberId| {
            let found = holders
                .iter()
                .find(|(holder, data)| holder.id == id && data.cluster == self.cluster);
            found.map(|(_, data)| *data)
        };
        let mut members = self.roster.present.keys().copied().filter_map(data_of);
        !members.any(|data| data.applied > self.applied)
            && is_majority(
                self.roster
                    .voters()
                    .map(|id| data_of(id).is_some_and(Holdings::is_sound)),
            )
    }

    /// Whether a recovery or a restore has raised this revision, and not the other.
    fn is_raised_above(&self, other: &Holdings) -> bool {
        self.revision.saturating_sub(other.revision) > RECOVERY_BUMP / 2
    }

    /// The same, and that was not before the other directory was begun.
    pub(super) fn succeeds(&self, other: &Holdings) -> bool {
        self.is_raised_above(other) && self.since.is_none_or(|since| Some(since) >= other.since)
    }

    /// Of two clusters, the one with more voters is the real one, unless an operator has made the other since.
    pub(super) fn outnumbers(&self, other: &Holdings) -> bool {
        self.is_foreign_to(other)
            && self.roster.voters().count() > other.roster.voters().count()
            && !other.succeeds(self)
    }

    /// Whether both know their cluster, and it is not the same.
    pub(super) fn is_foreign_to(&self, other: &Holdings) -> bool {
        self.cluster != other.cluster && self.cluster != 0 && other.cluster != 0
    }
}

impl Roster {
    /// The members that vote.
    pub fn voters(&self) -> impl Iterator<Item = MemberId> {
        let voters = self.present.iter().filter(|(_, entry)| !entry.is_learner);
        voters.map(|(id, _)| *id)
    }

    /// An older copy of the other roster has not.
    pub(super) fn has_removed_any_of(&self, other: &Roster) -> bool {
        other.present.keys().any(|id| self.removed.contains(id))
    }

    pub(super) fn has_url(&self, url: &str) -> bool {
        self.present
            .values()
            .flat_map(|entry| &entry.peer_urls)
            .any(|taken| taken == url)
    }

    /// Whether this is a member that votes.
    #[must_use]
    pub fn votes(&self, id: MemberId) -> bool {
        self.present.get(&id).is_some_and(|entry| !entry.is_learner)
    }
}

impl From<&Members> for Roster {
    fn from(members: &Members) -> Roster {
        let present = members.present.values().map(|member| {
            let entry = RosterEntry {
                name: member.name.clone(),
                peer_urls: member.peer_urls.clone(),
                is_learner: member.is_learner,
            };
            (MemberId(member.id), entry)
        });
        Roster {
            present: present.collect(),
            removed: members.removed.iter().copied().map(MemberId).collect(),
        }
    }
}

pub(super) fn is_majority(votes: impl Iterator<Item = bool>) -> bool {
    votes.map(|is_for| if is_for { 1 } else { -1 }).sum::<i64>() > 0
}
