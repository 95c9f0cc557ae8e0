//! Validates each message of a peer before raft-rs sees it.
//!
//! raft-rs trusts its callers. A message could cause these panics:
//!
//! | raft-rs 0.7.0 | reached by | refused as |
//! |---|---|---|
//! | `commit_to` beyond the last index | a heartbeat's commit index | `LostEntries`, `BeyondLog`; see `rollback.rs` |
//! | `append`, `truncate_and_append`: gaps | entries that do not follow each other | `Entries` |
//! | `maybe_append`: conflict with committed entries | entries that contradict them | `Contradiction` |
//! | arithmetic on indexes and terms | numbers near the end of their range | `Number` |
//! | `become_leader`: log not persisted | a vote that comes before the log is on disk | `EarlyVote` |
//! | `restore`: impossible configuration | a snapshot with such a configuration | `Snapshot` |
//! | `step_leader`: proposal without entries | never: an empty batch is not proposed | |
//! | `step_leader`: read without entries | never: our form of it has one | |
//! | `on_persist_entries`, `maybe_commit`: leader that is no member | its removal | it steps down at once |
//!
//! This also refuses impossible messages that raft-rs would accept: an acknowledgement of entries
//! that have never existed, a second leader of a term, a vote request with an impossible log. A
//! broken or hostile peer must not be able to stop this member, so each message is first compared
//! with the [`LocalState`] of the core.
//!
//! Two findings do stop the member. If a leader's log differs from the entries committed here, one
//! of the two has lost acknowledged data. If the leader relies on entries that this member does not
//! have any more, this member has lost them.

use crate::{
    ConfChange, ConfState, Entry, EntryKind, Forward, LogIndex, MemberId, PeerBody, PeerMessage,
    Refusal, SnapshotMeta, Term,
};

/// Above any number that a cluster reaches, and far enough below `u64::MAX` that adding to it
/// cannot overflow.
const NUMBER_MAX: u64 = 1 << 62;

/// Highest accepted distance from this member's term: ten elections per second for ten years.
/// Without a bound one message could use up all terms, and no member could be elected any more.
const TERM_LEAP_MAX: u64 = 1 << 32;

/// Highest accepted distance from this member's log to a leader's commit index. No member can have
/// lost more entries than that.
const INDEX_LEAP_MAX: u64 = 1 << 32;

/// Length of the context of a read, which consists of member, start and counter.
pub(super) const CONTEXT_BYTES: usize = 24;

/// Limit of the context of a heartbeat from an etcd, which is a counter or the context of a read.
const ETCD_CONTEXT_BYTES_MAX: usize = 64;

/// Number of other members' reads that may wait for a quorum. Each member sends about one in five
/// ticks, and a leader without a quorum steps down after a few of them.
const READS_WAITING_MAX: usize = 1024;

/// The state with which a message is compared.
pub(super) struct LocalState<'a> {
    /// The id of this member.
    pub(super) member: MemberId,
    /// Its term.
    pub(super) term: Term,
    /// Whether it leads that term.
    pub(super) leads: bool,
    /// The leader of that term, if it is known.
    pub(super) leader: MemberId,
    /// Last index of its log.
    pub(super) last_index: u64,
    /// Its commit index.
    pub(super) committed: u64,
    /// Whether entries or a vote are on their way to the disk.
    pub(super) writing: bool,
    /// Reads that wait for a quorum.
    pub(super) reads_waiting: usize,
    /// Bytes of the largest proposal.
    pub(super) proposal_bytes_max: u64,
    /// Whether the sender runs etcd.
    pub(super) is_from_etcd: bool,
    /// Whether a member is in the configuration.
    pub(super) is_member: &'a dyn Fn(MemberId) -> bool,
    /// Returns the term of an entry in the log, if it is known.
    pub(super) term_at: &'a dyn Fn(u64) -> Option<Term>,
}

/// Validates a message.
pub(super) fn validate(message: &PeerMessage, view: &LocalState<'_>) -> Result<(), Refusal> {
    if message.to != view.member {
        return Err(Refusal::Misdirected);
    }
    if message.from == MemberId::NONE || message.from == view.member {
        return Err(Refusal::Sender);
    }
    number(message.term.0)?;
    if message.term.0 > view.term.0 + TERM_LEAP_MAX {
        return Err(Refusal::Number);
    }
    let needs_term = match message.body {
        PeerBody::ReadIndex { .. } => false,
        PeerBody::Propose(_) => !view.is_from_etcd,
        _ => true,
    };
    if needs_term != (message.term.0 > 0) {
        return Err(Refusal::Term);
    }
    if !may_come_from_unknown(&message.body) && !(view.is_member)(message.from) {
        return Err(Refusal::Stranger);
    }
    validate_leadership(message, view)?;
    validate_body(message, view)
}

/// Refuses a second leader in a term, because raft-rs would follow the one that has sent the last
/// message.
fn validate_leadership(message: &PeerMessage, view: &LocalState<'_>) -> Result<(), Refusal> {
    let refusal = match &message.body {
        PeerBody::Append { .. } | PeerBody::Heartbeat { .. } | PeerBody::Snapshot(_) => {
            Refusal::SecondLeader
        }
        // This may arrive after a message from the leader of a later term.
        PeerBody::TimeoutNow | PeerBody::ReadIndexResponse { .. } => Refusal::NotLeader,
        _ => return Ok(()),
    };
    let other = view
        .leader
        .known()
        .is_some_and(|leader| leader != message.from);
    if message.term == view.term && other {
        return Err(refusal);
    }
    Ok(())
}

/// Returns whether the message may come from an unknown leader or candidate. It may have been added
/// by a membership change that this member has not received yet.
fn may_come_from_unknown(body: &PeerBody) -> bool {
    matches!(
        body,
        PeerBody::Append { .. }
            | PeerBody::Heartbeat { .. }
            | PeerBody::Vote { .. }
            | PeerBody::TimeoutNow
            | PeerBody::Snapshot(_)
    )
}

fn validate_body(message: &PeerMessage, view: &LocalState<'_>) -> Result<(), Refusal> {
    match &message.body {
        PeerBody::Append {
            prev_index,
            prev_term,
            commit,
            entries,
        } => {
            numbers(&[prev_index.0, commit.0])?;
            if *prev_term > message.term || (prev_index.0 == 0) != (prev_term.0 == 0) {
                return Err(Refusal::Entries);
            }
            validate_entries(prev_index.0, *prev_term, message.term, entries)?;
            if message.term < view.term {
                return Ok(());
            }
            agrees(*prev_index, *prev_term, view)?;
            let mut committed = entries.iter().take_while(|e| e.index.0 <= view.committed);
            committed.try_for_each(|entry| agrees(entry.index, entry.term, view))
        }
        PeerBody::Accepted { index, commit } => {
            within_log(index.0, message.term, view)?;
            within_log(commit.0, message.term, view)
        }
        PeerBody::Rejected {
            index,
            hint_index,
            hint_term,
            commit,
        } => {
            numbers(&[index.0, hint_index.0, hint_term.0])?;
            within_log(commit.0, message.term, view)
        }
        PeerBody::Heartbeat { commit, context } => {
            // The context of an etcd is only returned to it.
            if !view.is_from_etcd || context.len() > ETCD_CONTEXT_BYTES_MAX {
                short(context)?;
            }
            validate_heartbeat(message, *commit, view)
        }
        PeerBody::HeartbeatResponse { commit, context } => {
            short(context)?;
            within_log(commit.0, message.term, view)
        }
        PeerBody::Vote {
            last_index,
            last_term,
            commit,
            commit_term,
            ..
        } => {
            numbers(&[last_index.0, last_term.0, commit.0, commit_term.0])?;
            // The sender campaigns in a new term, in which there are no entries yet.
            let sound = *last_term < message.term && (last_index.0 == 0) == (last_term.0 == 0);
            if !sound || commit > last_index || commit_term > last_term {
                return Err(Refusal::Vote);
            }
            agrees(*commit, *commit_term, view)
        }
        PeerBody::VoteResponse {
            commit,
            commit_term,
            ..
        } => {
            if view.writing {
                return Err(Refusal::EarlyVote);
            }
            numbers(&[commit.0, commit_term.0])?;
            agrees(*commit, *commit_term, view)
        }
        PeerBody::TimeoutNow => Ok(()),
        PeerBody::Snapshot(snapshot) => {
            validate_snapshot(snapshot, message.term, view)?;
            if message.term < view.term {
                return Ok(());
            }
            agrees(snapshot.index, snapshot.term, view)
        }
        PeerBody::ReadIndex { context } => validate_read(message.from, context, view),
        PeerBody::ReadIndexResponse { index, context } => {
            short(context)?;
            number(index.0)
        }
        PeerBody::Propose(forward) => validate_proposals(message.term, forward, view),
    }
}

fn validate_heartbeat(
    message: &PeerMessage,
    commit: LogIndex,
    view: &LocalState<'_>,
) -> Result<(), Refusal> {
    number(commit.0)?;
    // The sender is the leader of an earlier term, and only learns the new term.
    if message.term < view.term || commit.0 <= view.last_index {
        return Ok(());
    }
    if commit.0 > view.last_index + INDEX_LEAP_MAX {
        return Err(Refusal::BeyondLog);
    }
    if message.term == view.term && view.leader == message.from {
        return Err(Refusal::LostEntries {
            counted: commit,
            last: LogIndex(view.last_index),
        });
    }
    // The sender is not known as the leader yet. The heartbeat is accepted without its
    // commit index.
    Ok(())
}

fn validate_read(from: MemberId, context: &[u8], view: &LocalState<'_>) -> Result<(), Refusal> {
    if !view.leads {
        return Err(Refusal::NotLeader);
    }
    // raft-rs merges reads with equal contexts, so a context must contain its sender.
    let own = context.len() == CONTEXT_BYTES && context.starts_with(&from.0.to_be_bytes());
    if !own {
        return Err(Refusal::Context);
    }
    if view.reads_waiting >= READS_WAITING_MAX {
        return Err(Refusal::Busy);
    }
    Ok(())
}

fn validate_proposals(term: Term, forward: &Forward, view: &LocalState<'_>) -> Result<(), Refusal> {
    // Late proposals are ignored silently, because every election causes some.
    let another_leads = !view.leads && view.leader != MemberId::NONE;
    if term > view.term || term == view.term && another_leads {
        return Err(Refusal::NotLeader);
    }
    number(forward.number)?;
    let validate_one = |(kind, payload): &(EntryKind, bytes::Bytes)| {
        if payload.len() as u64 > view.proposal_bytes_max {
            return Err(Refusal::Size);
        }
        let sound = *kind == EntryKind::Normal || ConfChange::decode(payload.clone()).is_some();
        sound.then_some(()).ok_or(Refusal::ConfChange)
    };
    forward.proposals.iter().try_for_each(validate_one)
}

/// Refuses an entry that differs from the committed entry with the same index, because committed
/// entries are the same in all logs.
///
/// If the term of the committed entry is not known, the two cannot be compared.
fn agrees(index: LogIndex, term: Term, view: &LocalState<'_>) -> Result<(), Refusal> {
    if index.0 == 0 || term.0 == 0 || index.0 > view.committed {
        return Ok(());
    }
    match (view.term_at)(index.0) {
        Some(ours) if ours != term => Err(Refusal::Contradiction {
            index,
            ours,
            theirs: term,
        }),
        _ => Ok(()),
    }
}

/// raft-rs panics on a membership that contradicts itself.
fn validate_snapshot(
    snapshot: &SnapshotMeta,
    term: Term,
    view: &LocalState<'_>,
) -> Result<(), Refusal> {
    numbers(&[snapshot.index.0, snapshot.term.0])?;
    let conf = &snapshot.conf;
    let known = conf.voters.contains(&view.member) || conf.learners.contains(&view.member);
    let sound = snapshot.index.0 > 0 && snapshot.term.0 > 0 && snapshot.term <= term;
    // The core recognizes an accepted snapshot by its configuration, which raft-rs returns sorted.
    let sorted = *conf == ConfState::new(conf.voters.clone(), conf.learners.clone());
    if sound && known && sorted && conf.flaw().is_none() {
        Ok(())
    } else {
        Err(Refusal::Snapshot)
    }
}

/// Refuses a follower's claim that it has entries which this leader never made, or has committed
/// them. raft-rs would believe it.
fn within_log(index: u64, term: Term, view: &LocalState<'_>) -> Result<(), Refusal> {
    number(index)?;
    let counts = view.leads && term == view.term;
    if counts && index > view.last_index {
        Err(Refusal::BeyondLog)
    } else {
        Ok(())
    }
}

fn validate_entries(
    prev_index: u64,
    prev_term: Term,
    term: Term,
    entries: &[Entry],
) -> Result<(), Refusal> {
    let mut before = (prev_index, prev_term);
    for entry in entries {
        let follows = entry.index.0 == before.0 + 1 && entry.term >= before.1;
        if !follows || entry.term > term || entry.term.0 == 0 {
            return Err(Refusal::Entries);
        }
        number(entry.index.0)?;
        if entry.kind == EntryKind::ConfChange
            && ConfChange::decode(entry.payload.clone()).is_none()
        {
            return Err(Refusal::ConfChange);
        }
        before = (entry.index.0, entry.term);
    }
    Ok(())
}

fn short(context: &[u8]) -> Result<(), Refusal> {
    if context.is_empty() || context.len() == CONTEXT_BYTES {
        Ok(())
    } else {
        Err(Refusal::Context)
    }
}

fn number(number: u64) -> Result<(), Refusal> {
    if number < NUMBER_MAX {
        Ok(())
    } else {
        Err(Refusal::Number)
    }
}

fn numbers(numbers: &[u64]) -> Result<(), Refusal> {
    numbers.iter().try_for_each(|n| number(*n))
}

#[cfg(test)]
mod tests;
