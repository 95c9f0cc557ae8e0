//! The inputs of a core, and the actions that it returns.

use crate::{
    ConfChange, ConfState, DropReason, Entry, Fetch, LogBatch, LogIndex, MemberId, PeerMessage,
    Proposal, ProposalId, ReadFailure, ReadId, ReadyNumber, Refusal, SnapshotMeta, Term,
};

/// Everything that can happen to a member.
#[derive(Debug, Clone)]
pub enum Input {
    /// One tick of raft's clock has passed.
    Tick,
    /// Campaign as soon as that is safe. For the only voter, which need not wait for an election
    /// timeout.
    Campaign,
    /// Shorten the election timeout by this many ticks: an existing leader would have sent a
    /// message to a member that has just started.
    SkipTicks(u32),
    /// A message from a peer.
    Peer(PeerMessage),
    /// Messages to this peer are being lost.
    Unreachable(MemberId),
    /// Forwarded batches of proposals with these numbers were not sent, because too many messages
    /// waited for the leader.
    ForwardsDropped(Vec<u64>),
    /// There is a new connection to this peer. Messages on the old one may be lost.
    Connected(MemberId),
    /// This peer's connections have closed, and a new one has failed. If it led, it is forgotten,
    /// so that votes are possible before its lease ends.
    Disconnected(MemberId),
    /// The delay after [`Action::CampaignSoon`] is over.
    CampaignDue,
    /// Transfer the leadership to this voter, if this member leads. Without a voter, to the one
    /// with the longest log.
    TransferLeader(Option<MemberId>),
    /// Step down as leader, without waiting for a successor.
    StepDown,
    /// Whether the state machine makes no progress on committed entries. A stalled member must not
    /// lead.
    Stalled(bool),
    /// Append these proposals to the log.
    Propose(Vec<Proposal>),
    /// Determine the index that must be applied before a linearizable read.
    Read(ReadId),
    /// This batch and all before it are durable.
    Persisted(ReadyNumber),
    /// The state machine has applied all entries up to this one.
    Applied(LogIndex),
    /// The result of [`Action::CheckChange`].
    ChangeChecked {
        /// Index of the change.
        index: LogIndex,
        /// Whether it takes effect. This is the same on every member.
        accepted: bool,
    },
    /// The result of [`Action::Fetch`]: entries from its first index on, or none if the first one
    /// was purged.
    Fetched {
        /// The first requested index.
        low: LogIndex,
        /// Contiguous entries.
        entries: Vec<Entry>,
    },
    /// Entries up to this index may be purged from the disk.
    Released(LogIndex),
    /// The result of [`Action::PrepareSnapshot`].
    SnapshotPrepared {
        /// The member that needs it.
        to: MemberId,
        /// The snapshot that can be sent, or the reason why there is none.
        offer: Result<SnapshotMeta, String>,
    },
    /// The transmission of a snapshot that was sent as
    /// [`PeerBody::Snapshot`](crate::PeerBody::Snapshot) has ended.
    SnapshotSent {
        /// The receiver.
        to: MemberId,
        /// Index of the snapshot.
        index: LogIndex,
        /// Whether the receiver has the whole snapshot.
        arrived: bool,
    },
    /// A member has lost entries that it had acknowledged. The leader must send them again.
    LogLost {
        /// The member.
        member: MemberId,
        /// The last index of its log; 0 if the log is empty.
        last: LogIndex,
    },
    /// A recovering member takes part in elections again once it has applied this index. Ignored if
    /// it is higher than the index before.
    LowerRecoveryTarget(LogIndex),
    /// The member has been idle for a while. If only the commit index has changed, it can be
    /// written now.
    Idle,
}

/// Everything that the core can request. Actions must take effect in this order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Role, leader or term changed.
    RoleChanged(SoftState),
    /// The leader is gone or deposed. Send [`Input::CampaignDue`] after this part of
    /// [`Timing::campaign_within`](crate::Timing::campaign_within). Replaces an earlier action of
    /// this kind.
    CampaignSoon {
        /// The part, in thousandths; below 1500.
        permille: u32,
    },
    /// Send messages, which may be lost, repeated or overtaken.
    Send(Vec<PeerMessage>),
    /// Write to the log. [`Input::Persisted`] follows when this is durable.
    Persist(LogBatch),
    /// Read entries from the disk for a member that lags. [`Input::Fetched`] follows.
    Fetch(Fetch),
    /// Prepare a snapshot for a member that lags. [`Input::SnapshotPrepared`] follows, and until
    /// then no other one is requested for it.
    PrepareSnapshot {
        /// The member that needs it.
        to: MemberId,
    },
    /// The snapshot for this member is not needed any more.
    CancelSnapshot {
        /// The member for which it was prepared.
        to: MemberId,
    },
    /// Delete a snapshot that was received, because it is not needed.
    DiscardSnapshot(SnapshotMeta),
    /// Install the received snapshot. The log already has a durable record of it, because later
    /// actions rely on it.
    InstallSnapshot(SnapshotMeta),
    /// Apply committed entries. Each member gets the same ones in the same order, all of them
    /// [`Normal`](crate::EntryKind::Normal).
    Apply(Vec<Entry>),
    /// Ask the state machine whether a committed membership change takes effect.
    /// [`Input::ChangeChecked`] follows.
    CheckChange(CommittedChange),
    /// Store a membership change together with the applied index. The change is in force now, or
    /// was refused.
    ApplyChange(AppliedChange),
    /// These reads can continue once this index is applied.
    ReadReady {
        /// The reads that waited for the same request.
        reads: Vec<ReadId>,
        /// The index to wait for.
        index: LogIndex,
    },
    /// These reads have failed, and may be repeated.
    ReadFailed {
        /// The reads that waited for the same request.
        reads: Vec<ReadId>,
        /// Why.
        reason: ReadFailure,
    },
    /// A message was dropped. If a correct member never sends such a message, the connection should
    /// be closed.
    Refused {
        /// The sender.
        from: MemberId,
        /// The reason.
        refusal: Refusal,
    },
    /// The member must stop, and an operator must find out which of two logs is right.
    Contradicted(Contradiction),
    /// The member must stop, because it has lost entries that it had acknowledged.
    LostEntries(LostEntries),
    /// These proposals are not in the log and will never be.
    Dropped {
        /// The proposals.
        ids: Vec<ProposalId>,
        /// Why.
        reason: DropReason,
    },
}

/// A leader's log differs from an entry that was committed here.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "member {leader}, which leads term {leader_term}, has entry {index} of term {theirs} where an \
     entry of term {ours} was committed here"
)]
pub struct Contradiction {
    /// The leader.
    pub leader: MemberId,
    /// The term it leads.
    pub leader_term: Term,
    /// The index at which the logs differ.
    pub index: LogIndex,
    /// The term of the entry that was committed here.
    pub ours: Term,
    /// The term of the leader's entry.
    pub theirs: Term,
}

/// This member's log ends before an entry that it has acknowledged to its current leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "member {leader}, which leads term {leader_term}, relies on entry {counted} of this member, whose log \
     ends at {last}: its disk was restored from an older copy, or has lost synced data"
)]
pub struct LostEntries {
    /// The leader.
    pub leader: MemberId,
    /// The term it leads.
    pub leader_term: Term,
    /// The leader relies on this member having all entries up to this one.
    pub counted: LogIndex,
    /// The last entry that it has.
    pub last: LogIndex,
}

/// A committed change of membership.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommittedChange {
    /// The entry's index.
    pub index: LogIndex,
    /// The entry's term.
    pub term: Term,
    /// The change.
    pub change: ConfChange,
}

/// A membership change, after it was accepted or refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppliedChange {
    /// The committed change.
    pub committed: CommittedChange,
    /// The membership in force from now on; `None` if the change was refused.
    pub conf_state: Option<ConfState>,
}

/// The role of a member.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Role {
    /// Follows a leader, or waits for one.
    #[default]
    Follower,
    /// Requests pre-votes, to learn whether it would win.
    PreCandidate,
    /// Requests votes.
    Candidate,
    /// Leads.
    Leader,
}

/// Role, leader and term. None of this needs to be on disk, except the term as a part of the hard
/// state.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SoftState {
    /// This member's role.
    pub role: Role,
    /// The leader of `term`, or [`MemberId::NONE`].
    pub leader: MemberId,
    /// The current term.
    pub term: Term,
}
