//! A data directory: a log, and the store that it is applied to.

use anyhow::Result;
use ferrod_node::{
    ConfChange, ConfState, Entry, EntryKind, HardState, LogBatch, MemberId, RecoveredLog,
    StartingPoint, Term,
};
use ferrod_replica::internal::autopilot::{Roster, RosterEntry};
use ferrod_replica::{to_conf_change, to_member_change};
use ferrod_store::{Member, MemberChange};

use super::machine::{name, place, url};

#[derive(Clone, Default)]
pub(super) struct Disk {
    /// The history that it belongs to, which only the simulation knows.
    pub(super) era: u64,
    pub(super) cluster: u64,
    pub(super) id: MemberId,
    pub(super) log: RecoveredLog,
    pub(super) store: Store,
    pub(super) is_unconfirmed: bool,
    /// Whether it is that of a survivor whose recovery is not finished.
    pub(super) has_marker: bool,
}

#[derive(Clone, Default)]
pub(super) struct Store {
    pub(super) point: StartingPoint,
    pub(super) roster: Roster,
    pub(super) writes: Vec<u64>,
}

impl Disk {
    /// A cluster of one with these writes. `number` names it, its member and its era.
    pub(super) fn found(at: usize, number: u64, writes: &[u64]) -> Result<Disk> {
        let mut disk = Disk {
            era: number,
            cluster: number,
            id: MemberId(number),
            ..Disk::default()
        };
        disk.force(at)?;
        for write in writes {
            disk.commit(EntryKind::Normal, write.to_be_bytes().to_vec().into())?;
        }
        Ok(disk)
    }

    /// Commits the whole log, and leaves all other members behind.
    pub(super) fn force(&mut self, at: usize) -> Result<()> {
        self.commit(EntryKind::Normal, bytes::Bytes::new())?;
        let own = Member {
            id: self.id.0,
            peer_urls: vec![url(at)],
            ..Member::default()
        };
        let mut changes = vec![MemberChange::Add(own), MemberChange::Promote(self.id.0)];
        let others = self
            .store
            .roster
            .present
            .keys()
            .filter(|id| **id != self.id);
        changes.extend(others.map(|id| MemberChange::Remove(id.0)));
        for change in changes {
            self.commit(EntryKind::ConfChange, to_conf_change(0, &change).encode())?;
        }
        Ok(())
    }

    pub(super) fn write(&mut self, batch: LogBatch) -> Result<()> {
        for entry in batch.entries {
            self.log.push_entry(entry)?;
        }
        if let Some(state) = batch.hard_state {
            self.log.push_hard_state(state);
        }
        Ok(())
    }

    pub(super) fn unapplied(&self) -> &[Entry] {
        &self.log.entries()[self.store.point.applied.0 as usize..]
    }

    /// Appends an entry, and applies the log up to it without asking anybody.
    fn commit(&mut self, kind: EntryKind, payload: bytes::Bytes) -> Result<()> {
        let state = self.log.hard_state();
        let (index, term) = (self.log.last().next(), state.term.max(Term(1)));
        self.log.push_entry(Entry {
            index,
            term,
            kind,
            payload,
        })?;
        self.log.push_hard_state(HardState {
            term,
            commit: index,
            ..state
        });
        self.store = self.store_at_end();
        Ok(())
    }

    /// What the store will be if the whole log is committed.
    pub(super) fn store_at_end(&self) -> Store {
        let mut store = self.store.clone();
        self.unapplied().iter().for_each(|entry| store.apply(entry));
        store
    }
}

impl Store {
    pub(super) fn apply(&mut self, entry: &Entry) {
        (self.point.applied, self.point.applied_term) = (entry.index, entry.term);
        if entry.kind == EntryKind::Normal {
            self.writes
                .extend(entry.payload[..].try_into().map(u64::from_be_bytes));
        } else if let Some(change) = ConfChange::decode(entry.payload.clone())
            && let Some(roster) = self.roster_after(&change)
        {
            let (voters, learners) = roster.present.keys().partition(|id| roster.votes(**id));
            self.point.conf_state = ConfState::new(voters, learners);
            self.roster = roster;
        }
    }

    /// `None` if the change is refused.
    pub(super) fn roster_after(&self, change: &ConfChange) -> Option<Roster> {
        let (id, mut roster) = (change.member, self.roster.clone());
        match to_member_change(change)? {
            MemberChange::Add(member) | MemberChange::AddLearner(member, _) => {
                let Member {
                    peer_urls,
                    is_learner,
                    ..
                } = member;
                let is_taken = roster
                    .present
                    .values()
                    .any(|entry| entry.peer_urls == peer_urls);
                if is_taken || roster.removed.contains(&id) || roster.present.contains_key(&id) {
                    return None;
                }
                let name = name(place(&peer_urls[0]));
                roster.present.insert(
                    id,
                    RosterEntry {
                        name,
                        peer_urls,
                        is_learner,
                    },
                );
            }
            MemberChange::Promote(_) => roster.present.get_mut(&id)?.is_learner = false,
            MemberChange::Remove(_) => {
                roster.present.remove(&id)?;
                roster.removed.insert(id);
            }
            MemberChange::Update(_) => return None,
        }
        let has_voter = roster.voters().next().is_some();
        has_voter.then_some(roster)
    }
}
