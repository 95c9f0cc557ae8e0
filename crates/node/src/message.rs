//! The messages between members. The transport chooses their encoding.

use bytes::Bytes;

use crate::{Entry, EntryKind, LogIndex, MemberId, SnapshotMeta, Term};

/// A message from one member to another. It may be lost, repeated or overtaken.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerMessage {
    /// The sender.
    pub from: MemberId,
    /// The receiver.
    pub to: MemberId,
    /// The sender's term, or for a pre-vote the term it would campaign in; 0 for
    /// [`PeerBody::ReadIndex`], and for [`PeerBody::Propose`] to or from an etcd.
    pub term: Term,
    /// The content.
    pub body: PeerBody,
}

/// The content of a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PeerBody {
    /// The leader appends to the receiver's log after an entry that both must have.
    Append {
        /// Index of the entry before the first one sent.
        prev_index: LogIndex,
        /// Term of that entry.
        prev_term: Term,
        /// The leader's commit index.
        commit: LogIndex,
        /// Contiguous from `prev_index + 1`; may be empty.
        entries: Vec<Entry>,
    },
    /// The sender has everything up to `index` on disk.
    Accepted {
        /// Last index that agrees with the leader's log.
        index: LogIndex,
        /// The sender's commit index.
        commit: LogIndex,
    },
    /// The sender lacks the entry before the first one in the message.
    Rejected {
        /// That entry's index.
        index: LogIndex,
        /// The index to try next.
        hint_index: LogIndex,
        /// Term of the sender's entry there.
        hint_term: Term,
        /// The sender's commit index.
        commit: LogIndex,
    },
    /// The leader sends this regularly, so that the others do not campaign.
    Heartbeat {
        /// The receiver may commit up to here.
        commit: LogIndex,
        /// Context of the latest read that waits for a quorum. The response contains it again.
        context: Bytes,
    },
    /// Response to a heartbeat.
    HeartbeatResponse {
        /// The sender's commit index.
        commit: LogIndex,
        /// As in the heartbeat.
        context: Bytes,
    },
    /// A candidate requests a vote.
    Vote {
        /// Whether this is a pre-vote, which only tells whether the candidate would win.
        pre: bool,
        /// Last index of the candidate's log.
        last_index: LogIndex,
        /// Term of that entry.
        last_term: Term,
        /// The candidate's commit index.
        commit: LogIndex,
        /// Term of that entry.
        commit_term: Term,
        /// The leader has requested this election, so its lease does not forbid the vote.
        transfer: bool,
    },
    /// Response to a vote request.
    VoteResponse {
        /// As in the request.
        pre: bool,
        /// Whether the candidate gets the vote.
        granted: bool,
        /// The voter's commit index, if it refused.
        commit: LogIndex,
        /// Term of that entry.
        commit_term: Term,
    },
    /// The leader transfers its role to the receiver, which must campaign at once.
    TimeoutNow,
    /// Requests the index that must be applied before a linearizable read.
    ReadIndex {
        /// Identifies the request. The response contains it again.
        context: Bytes,
    },
    /// Response to a read index request, after a quorum has confirmed the leader.
    ReadIndexResponse {
        /// The index to wait for.
        index: LogIndex,
        /// As in the request.
        context: Bytes,
    },
    /// Proposals that a follower forwards. The receiver only accepts them while it leads the
    /// message's term. Without a term they are never sent again, and any leader accepts them.
    Propose(Forward),
    /// A snapshot of the leader's state machine, because entries that the receiver lacks were
    /// purged. Delivered when the whole snapshot has arrived.
    Snapshot(SnapshotMeta),
}

/// A batch of forwarded proposals. The leader accepts each number once.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Forward {
    /// A random number of the sender's current run.
    pub nonce: u64,
    /// Counts the sender's batches under that nonce, from 1.
    pub number: u64,
    /// Kinds and payloads.
    pub proposals: Vec<(EntryKind, Bytes)>,
}
