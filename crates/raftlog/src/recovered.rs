//! The log after it was read, and the check whether it matches the state machine.

use ferrod_env::{Mutant, mutated};

use crate::{ConfState, Entry, Error, HardState, LogIndex, SnapshotMeta, Term};

/// The log after it was read, without the records that later ones have replaced.
///
/// Invariant: entries are contiguous, and follow the snapshot if there was one. Terms never
/// decrease, and that of the hard state is at least that of the last entry.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RecoveredLog {
    /// The last snapshot from a leader, which has replaced everything before it.
    snapshot: Option<SnapshotMeta>,
    entries: Vec<Entry>,
    hard_state: HardState,
}

impl RecoveredLog {
    /// Adds a leader's snapshot, which replaces everything written so far.
    ///
    /// # Errors
    /// [`Error::CommittedReplaced`] if the snapshot ends before the commit index.
    pub fn push_snapshot(&mut self, snapshot: SnapshotMeta) -> Result<(), Error> {
        let commit = self.hard_state.commit;
        if snapshot.index < commit {
            let index = snapshot.index;
            return Err(Error::CommittedReplaced { index, commit });
        }
        self.entries.clear();
        self.snapshot = Some(snapshot);
        Ok(())
    }

    /// Adds the next entry in the log.
    ///
    /// # Errors
    /// [`Error::Gap`], [`Error::CommittedReplaced`] or [`Error::TermOrder`].
    pub fn push_entry(&mut self, entry: Entry) -> Result<(), Error> {
        let begun = self.snapshot.is_some() || !self.entries.is_empty();
        if entry.index <= self.hard_state.commit && begun {
            return Err(Error::CommittedReplaced {
                index: entry.index,
                commit: self.hard_state.commit,
            });
        }
        let first = self.first().unwrap_or(entry.index);
        let kept = entry
            .index
            .0
            .checked_sub(first.0)
            .and_then(|kept| usize::try_from(kept).ok());
        let first = self.entries.first();
        let is_of_other_term = first.is_some_and(|first| first.term != entry.term);
        match kept {
            Some(kept) if kept <= self.entries.len() => self.entries.truncate(kept),
            // The entry replaces all of them, and also entries whose segment was deleted because
            // the state machine has already applied their replacements. Its term may be lower,
            // because a new leader also sends entries of earlier terms. But no leader replaces
            // entries of its own term.
            None if self.snapshot.is_none() && is_of_other_term => self.entries.clear(),
            _ => {
                return Err(Error::Gap {
                    before: self.last(),
                    found: entry.index,
                });
            }
        }
        let before = self.entries.last().map(|last| last.term);
        let before = before.or(self.snapshot.as_ref().map(|snapshot| snapshot.term));
        let low = before.unwrap_or(Term(1));
        if entry.term < low {
            return Err(Error::TermOrder {
                index: entry.index,
                term: entry.term,
                low,
                high: self.hard_state.term,
            });
        }
        self.entries.push(entry);
        Ok(())
    }

    /// Adds the next hard state in the log.
    pub fn push_hard_state(&mut self, hard_state: HardState) {
        self.hard_state = hard_state;
    }

    /// Returns the entries, which are contiguous.
    #[must_use]
    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// Returns the leader's snapshot before the entries, if the member has ever received one.
    ///
    /// If the state machine has not reached it, its installation was interrupted, and must be
    /// finished before a core starts.
    #[must_use]
    pub fn snapshot(&self) -> Option<&SnapshotMeta> {
        self.snapshot.as_ref()
    }

    /// Returns the last hard state.
    #[must_use]
    pub fn hard_state(&self) -> HardState {
        self.hard_state
    }

    /// Returns the index of the last entry, or that of the snapshot if there are no entries, or 0.
    #[must_use]
    pub fn last(&self) -> LogIndex {
        let snapshot = self.snapshot.as_ref().map(|snapshot| snapshot.index);
        let last = self.entries.last().map(|entry| entry.index);
        last.or(snapshot).unwrap_or_default()
    }

    /// Returns whether the log has all entries from index 1 on, so that a new state machine could
    /// apply them.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        self.first() == Some(LogIndex(1))
    }

    /// Returns whether a state machine that has applied this entry can continue with this log.
    #[must_use]
    pub fn contains(&self, index: LogIndex, term: Term) -> bool {
        let snapshot = self
            .snapshot
            .iter()
            .map(|snapshot| (snapshot.index, snapshot.term));
        let entries = self.entries.iter().map(|entry| (entry.index, entry.term));
        snapshot.chain(entries).any(|known| known == (index, term))
    }

    /// Returns the index of the first entry, or the one after the snapshot if there are no entries.
    fn first(&self) -> Option<LogIndex> {
        let first = self.entries.first().map(|entry| entry.index);
        first.or(self.snapshot.as_ref().map(|snapshot| snapshot.index.next()))
    }

    /// Checks everything that would make raft-rs panic, or that it would silently accept, and
    /// raises the commit index to the applied one.
    ///
    /// A change of the commit index alone is not synced, so the one on disk may be lower than the
    /// applied index of the state machine.
    ///
    /// # Errors
    /// [`Error::Membership`], [`Error::AppliedOutsideLog`], [`Error::AppliedTerm`],
    /// [`Error::TermOrder`] or [`Error::CommitBeyondLog`].
    pub fn into_checked(mut self, from: &StartingPoint) -> Result<CheckedLog, Error> {
        if let Some(flaw) = from.conf_state.flaw() {
            return Err(Error::Membership(flaw));
        }
        self.check_applied(from)?;
        let snapshot = self
            .snapshot
            .as_ref()
            .map(|snapshot| (snapshot.index, snapshot.term));
        let last = self.entries.last().map(|last| (last.index, last.term));
        if let Some((index, term)) = last.or(snapshot)
            && term > self.hard_state.term
        {
            let high = self.hard_state.term;
            return Err(Error::TermOrder {
                index,
                term,
                low: Term(1),
                high,
            });
        }
        if !mutated(Mutant::CommitNotRaised) {
            self.hard_state.commit = self.hard_state.commit.max(from.applied);
        }
        if self.hard_state.commit > self.last() {
            return Err(Error::CommitBeyondLog {
                commit: self.hard_state.commit,
                last: self.last(),
            });
        }
        Ok(CheckedLog {
            before: self.before(),
            entries: self.entries,
            hard_state: self.hard_state,
        })
    }

    /// Returns the index and the term before the first entry. The term is unknown if earlier
    /// entries were purged.
    fn before(&self) -> (LogIndex, Option<Term>) {
        let first = self.first().unwrap_or(LogIndex(1));
        let before = LogIndex(first.0 - 1);
        match &self.snapshot {
            Some(snapshot) if snapshot.index == before => (before, Some(snapshot.term)),
            _ if before == LogIndex::ZERO => (before, Some(Term(0))),
            _ => (before, None),
        }
    }

    fn check_applied(&self, from: &StartingPoint) -> Result<(), Error> {
        let first = self.first().unwrap_or(LogIndex(1));
        let (applied, last) = (from.applied, self.last());
        if applied == LogIndex::ZERO && first == LogIndex(1) {
            return Ok(());
        }
        if let Some(snapshot) = self
            .snapshot
            .as_ref()
            .filter(|snapshot| snapshot.index == applied)
        {
            return check_installed(snapshot, from);
        }
        let outside = Error::AppliedOutsideLog {
            applied,
            first,
            last,
        };
        let position = applied
            .0
            .checked_sub(first.0)
            .and_then(|position| usize::try_from(position).ok());
        let entry = position
            .and_then(|position| self.entries.get(position))
            .ok_or(outside)?;
        if entry.term != from.applied_term {
            return Err(Error::AppliedTerm {
                index: applied,
                applied: from.applied_term,
                logged: entry.term,
            });
        }
        Ok(())
    }
}

/// A log that has passed all checks, with which a core can start.
pub struct CheckedLog {
    /// Index of the entry before the first one, and its term if this is known.
    pub before: (LogIndex, Option<Term>),
    /// Contiguous entries. The first one follows `before`.
    pub entries: Vec<Entry>,
    /// Its commit index is at least the applied index.
    pub hard_state: HardState,
}

fn check_installed(snapshot: &SnapshotMeta, from: &StartingPoint) -> Result<(), Error> {
    if snapshot.term != from.applied_term {
        return Err(Error::AppliedTerm {
            index: snapshot.index,
            applied: from.applied_term,
            logged: snapshot.term,
        });
    }
    if snapshot.conf != from.conf_state {
        return Err(Error::Membership(
            "not that of the state that was installed",
        ));
    }
    Ok(())
}

/// The state of the state machine at the start. All three values must be read in one of its
/// transactions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StartingPoint {
    /// Index of the last entry that it has applied; 0 if it is new.
    pub applied: LogIndex,
    /// Term of that entry.
    pub applied_term: Term,
    /// The membership after that entry. Empty if the state machine is new, because the first
    /// entries of the log will add the members.
    pub conf_state: ConfState,
}

#[cfg(test)]
mod tests;
