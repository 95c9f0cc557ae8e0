//! Committed entries on their way to the state machine, in order. A membership change holds up the
//! entries after it.
//!
//! raft-rs hands out committed entries without regard to their kind. A membership change must be in
//! force in the core before later entries are applied, and the state machine may refuse it. So the
//! entries after it wait here.
//!
//! A removal must also wait until it is committed on this member's disk and, if this member leads,
//! until a majority of the remaining voters knows that it is committed. The removed member may be
//! switched off as soon as its removal is acknowledged. Members that do not know that it is
//! committed would then request its vote forever. For the same reason the removed member itself
//! continues to run until another voter says that it knows, also after a restart.

use std::collections::VecDeque;

use ferrod_env::{Mutant, mutated};

use crate::{
    Action, CommittedChange, ConfChange, ConfChangeKind, Entry, EntryKind, LogIndex, MemberId,
};

/// Committed entries that the state machine has not received yet.
#[derive(Default)]
pub(super) struct ApplyQueue {
    queue: VecDeque<Entry>,
    /// The membership change that the state machine is checking.
    checking: Option<CommittedChange>,
    /// The latest change of membership that was committed.
    last_change: LogIndex,
    /// The latest change that is not the removal of this member.
    last_change_here: LogIndex,
    /// The latest removal that was committed.
    last_removal: LogIndex,
    /// The commit index on disk, which a restart would find.
    persisted_commit: LogIndex,
    /// The highest commit index that another voter has sent since the start.
    others_committed: LogIndex,
    /// The latest removal, if this member led when it was committed or is the removed one, until
    /// enough others know that it is committed.
    unconfirmed_removal: Option<(LogIndex, MemberId)>,
}

impl ApplyQueue {
    /// Notes the removals among committed entries, before [`ApplyQueue::push`] gets them. Returns
    /// whether there is one whose commit is not on disk yet. Then the commit index must be written.
    /// `own` is this member, and `leads` whether it leads.
    pub(super) fn note_removals(&mut self, entries: &[Entry], leads: bool, own: MemberId) -> bool {
        let is_own_removal =
            |change: &ConfChange| change.kind == ConfChangeKind::Remove && change.member == own;
        let changes_others = |entry: &&Entry| change_in(entry).is_some_and(|c| !is_own_removal(&c));
        if let Some(entry) = entries.iter().rev().find(changes_others) {
            self.last_change_here = entry.index;
        }
        let removals = entries
            .iter()
            .filter_map(|e| Some((e.index, removed_by(e)?)));
        let Some(removal) = removals.last() else {
            return false;
        };
        if mutated(Mutant::RemovalForgotten) {
            self.commit_persisted(removal.0);
            return false;
        }
        self.last_removal = removal.0;
        let is_only_known_here = removal.1 == own && self.others_committed < removal.0;
        self.unconfirmed_removal = (leads || is_only_known_here).then_some(removal);
        self.unsynced_removal().is_some()
    }

    /// Notes that another voter has committed up to this index.
    pub(super) fn others_committed(&mut self, commit: LogIndex) {
        self.others_committed = self.others_committed.max(commit);
    }

    /// A removal that waits until enough others know that it is committed.
    pub(super) fn unconfirmed_removal(&self) -> Option<(LogIndex, MemberId)> {
        self.unconfirmed_removal
    }

    /// The same, once all earlier changes are in force. Before that, the configuration does not
    /// tell which members remain: a start may find the whole history of the cluster in the log.
    pub(super) fn next_unconfirmed_removal(&self) -> Option<(LogIndex, MemberId)> {
        let next = self.queue.front().map(|entry| entry.index);
        self.unconfirmed_removal
            .filter(|(index, _)| self.checking.is_none() && next == Some(*index))
    }

    /// Notes that enough others know that the removal is committed.
    pub(super) fn removal_confirmed(&mut self, actions: &mut Vec<Action>) {
        self.unconfirmed_removal = None;
        self.release(actions);
    }

    /// The latest removal, if its commit is not on this member's disk yet. No message may say until
    /// then that it is committed.
    pub(super) fn unsynced_removal(&self) -> Option<LogIndex> {
        Some(self.last_removal).filter(|removal| *removal > self.persisted_commit)
    }

    /// Notes that this commit index is on disk.
    pub(super) fn commit_persisted(&mut self, commit: LogIndex) {
        self.persisted_commit = self.persisted_commit.max(commit);
    }

    /// Adds committed entries, and requests to apply those that can be applied now.
    pub(super) fn push(&mut self, mut entries: Vec<Entry>, actions: &mut Vec<Action>) {
        if entries.is_empty() {
            return;
        }
        entries.iter_mut().for_each(neutralize);
        let changes = entries
            .iter()
            .rev()
            .find(|entry| entry.kind == EntryKind::ConfChange);
        if let Some(entry) = changes {
            self.last_change = entry.index;
        } else if self.queue.is_empty() && self.checking.is_none() {
            actions.push(Action::Apply(entries));
            return;
        }
        self.queue.extend(entries);
        self.release(actions);
    }

    /// Returns the membership change at `index`, if the state machine was checking it. Later
    /// entries need not wait for it any more.
    pub(super) fn take_checked(&mut self, index: LogIndex) -> Option<CommittedChange> {
        self.checking.take_if(|change| change.index == index)
    }

    /// Requests to apply the entries that can be applied now.
    pub(super) fn release(&mut self, actions: &mut Vec<Action>) {
        if self.checking.is_some() || self.queue.is_empty() {
            return;
        }
        let is_change = |entry: &Entry| entry.kind == EntryKind::ConfChange;
        let normal = self
            .queue
            .iter()
            .position(is_change)
            .unwrap_or(self.queue.len());
        if mutated(Mutant::ConfChangeAppliedEarly) && normal < self.queue.len() {
            self.queue.swap(0, normal);
            return self.release_change(actions);
        }
        if normal > 0 {
            actions.push(Action::Apply(self.queue.drain(..normal).collect()));
        }
        self.release_change(actions);
    }

    /// Asks the state machine to check the membership change at the front of the queue, if there is
    /// one and it can be applied now.
    fn release_change(&mut self, actions: &mut Vec<Action>) {
        let early = |entry: &Entry| {
            let unconfirmed_removal = self.unconfirmed_removal.map(|(index, _)| index);
            entry.index > self.persisted_commit || unconfirmed_removal == Some(entry.index)
        };
        let waits = |entry: &Entry| early(entry) && removed_by(entry).is_some();
        if self.queue.front().is_some_and(waits) {
            return;
        }
        if let Some(entry) = self.queue.pop_front() {
            let change = ConfChange::decode(entry.payload)
                .expect("only changes that decode are queued as such");
            let change = CommittedChange {
                index: entry.index,
                term: entry.term,
                change,
            };
            self.checking = Some(change.clone());
            actions.push(Action::CheckChange(change));
        }
    }

    /// Clears the queue after a snapshot up to `index`.
    pub(super) fn start_over(&mut self, index: LogIndex) {
        self.queue.clear();
        self.checking = None;
        self.last_change = self.last_change.min(index);
        self.last_change_here = self.last_change_here.min(index);
        self.last_removal = self.last_removal.min(index);
        self.unconfirmed_removal = None;
        self.commit_persisted(index);
    }

    /// Index of the latest committed removal; 0 if there was none.
    pub(super) fn last_removal(&self) -> LogIndex {
        self.last_removal
    }

    /// Index of the latest committed change of membership; 0 if there was none.
    pub(super) fn last_change(&self) -> LogIndex {
        self.last_change
    }

    /// Returns the index of the change that must be in force before this member answers a leader or
    /// a candidate; 0 if there was none.
    ///
    /// If it restarted without remembering that the change is committed, it could campaign with the
    /// configuration before it. A removal is remembered, and the removed member must answer until
    /// another voter knows that the removal is committed.
    pub(super) fn change_before_answers(&self) -> LogIndex {
        self.last_change_here
    }
}

/// The membership change in an entry, if there is a valid one.
fn change_in(entry: &Entry) -> Option<ConfChange> {
    let is_change = entry.kind == EntryKind::ConfChange;
    is_change.then(|| ConfChange::decode(entry.payload.clone()))?
}

/// The member that an entry removes, if it is a removal.
fn removed_by(entry: &Entry) -> Option<MemberId> {
    let change = change_in(entry)?;
    (change.kind == ConfChangeKind::Remove).then_some(change.member)
}

/// Makes an entry empty, because every member must apply an invalid membership change in the same
/// way.
fn neutralize(entry: &mut Entry) {
    if entry.kind == EntryKind::ConfChange && change_in(entry).is_none() {
        entry.kind = EntryKind::Normal;
        entry.payload.clear();
    }
}
