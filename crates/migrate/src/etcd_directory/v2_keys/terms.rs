//! Appends entries to the log of one member, without a leader and without asking the others.
//!
//! Each member appends other entries, so each uses a term of its own, and the first leader replaces
//! those of the others. Elections compare the terms of the last entries. So these terms have the
//! same order as the logs had before, and a member that lacks a committed entry still cannot win.
//! All later terms are above them.

use bytes::Bytes;
use ferrod_raftlog::{Entry, EntryKind, MemberId, Term};

use super::super::{RESTART, State};
use crate::Error;

/// The term in which the members go on. A new member accepts none above 2^32 from its first leader.
const FIRST_TERM: u64 = 4_000_000_000;
const MEMBERS_MAX: u64 = 8;
/// A later term counts as much as this many entries. That keeps the order, as long as a log has
/// fewer that are not committed.
const UNCOMMITTED_MAX: u64 = 4096;

/// Appends entries. `members` are those at the end of the log.
///
/// # Errors
/// [`Error::NeedsEtcd`] if no term keeps the order.
pub(super) fn append(state: &mut State, members: &[u64], entries: Vec<Bytes>) -> Result<(), Error> {
    let last = state.entries.last();
    let (mut index, last_term) = last.map_or((state.applied, state.applied_term), |last| {
        (last.index, last.term)
    });
    let hard_state = &mut state.hard_state;
    let term = if members.len() > 1 {
        if index.0 - hard_state.commit.0 >= UNCOMMITTED_MAX {
            return Err(Error::NeedsEtcd(format!(
                "many entries of etcd's log are not committed: {RESTART}"
            )));
        }
        let rank = members.iter().position(|id| *id == state.identity.member);
        let term = own_term(last_term.0, index.0, rank.unwrap_or(members.len()) as u64);
        let term = term.filter(|_| hard_state.term.0 < FIRST_TERM).ok_or_else(|| {
            Error::NeedsEtcd(
                "the cluster is too old or too large to bring the keys of the v2 API along on each member: start one etcd with --force-new-cluster, stop it, migrate it, and add the other members again".into(),
            )
        })?;
        hard_state.term = Term(FIRST_TERM);
        Term(term)
    } else {
        hard_state.term = Term(hard_state.term.0.saturating_add(1));
        hard_state.term
    };
    hard_state.vote = MemberId::NONE;
    // Also without keys, the log must compare well with those that have some.
    for payload in entries.into_iter().chain([Bytes::new()]) {
        index = index.next();
        state.entries.push(Entry {
            index,
            term,
            kind: EntryKind::Normal,
            payload,
        });
    }
    Ok(())
}

fn own_term(last_term: u64, last_index: u64, rank: u64) -> Option<u64> {
    let position = last_term.checked_mul(UNCOMMITTED_MAX)?;
    let position = position.checked_add(last_index)?;
    let term = position.checked_mul(MEMBERS_MAX)?.checked_add(rank)?;
    (rank < MEMBERS_MAX && term < FIRST_TERM).then_some(term)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terms_keep_the_order_of_logs_and_differ_between_members() {
        let ascending = [
            (2, 100, 0),
            (2, 100, 7),
            (2, 101, 0),
            // A deposed leader, with entries after 100 that no other member has.
            (2, 99 + UNCOMMITTED_MAX, 7),
            (3, 101, 0),
            (1000, 400_000_000, 0),
        ];
        let terms = ascending.map(|(term, index, rank)| own_term(term, index, rank).unwrap());
        assert!(terms.is_sorted_by(|a, b| a < b), "{terms:?}");
        for (term, index, rank) in [(2, 100, 8), (2, 500_000_000, 0), (u64::MAX, 1, 0)] {
            assert_eq!(own_term(term, index, rank), None);
        }
    }
}
