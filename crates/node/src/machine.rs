//! The traits that users of this crate implement: state machine, transport and observer.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::{
    AppliedChange, BoxError, CommittedChange, DropReason, Entry, Error, MemberId, PeerMessage,
    ProposalId, Refusal, SnapshotMeta, SoftState, WriteStats,
};

/// Applies committed entries. Called from one thread at a time, in log order.
pub trait StateMachine: Send + 'static {
    /// Applies entries, and responds to the callers that wait for them. Each entry is applied once.
    /// An entry with an empty payload only changes the applied index.
    ///
    /// # Errors
    /// Any error stops the member, because an entry must have the same effect on all members.
    fn apply(&mut self, entries: Vec<Entry>) -> Result<(), BoxError>;

    /// Returns whether a membership change takes effect. The result may only depend on the entries
    /// applied so far. Not called for a change that raft has refused.
    #[expect(deprecated, reason = "an implementation may have only the old name")]
    fn check_change(&mut self, change: &CommittedChange) -> bool {
        self.judge_change(change)
    }

    #[deprecated(note = "use `check_change`")]
    #[doc(hidden)]
    fn judge_change(&mut self, change: &CommittedChange) -> bool {
        let _ = change;
        true
    }

    /// Stores a membership change with the resulting configuration and the applied index in one
    /// atomic step, and responds to the caller that waits for it.
    ///
    /// # Errors
    /// Like [`StateMachine::apply`].
    fn apply_change(&mut self, change: AppliedChange) -> Result<(), BoxError>;

    /// Replaces the state by the leader's snapshot that the transport has received and made
    /// durable. The log has a record of it, so the next start finishes an interrupted installation.
    ///
    /// # Errors
    /// Like [`StateMachine::apply`].
    fn install(&mut self, snapshot: &SnapshotMeta) -> Result<(), BoxError> {
        let _ = snapshot;
        Err("this state machine installs no snapshots".into())
    }

    /// Does a small step of work that can wait, and returns whether there is more. Called while
    /// there is nothing to apply: immediately again if there is more, and otherwise now and then.
    fn idle(&mut self) -> bool {
        false
    }

    /// Called when role, leader or term changes. A new leader's own entries are applied after this
    /// call.
    fn role_changed(&mut self, state: SoftState) {
        let _ = state;
    }

    /// The part of the state machine that the node may call while entries are applied. Called once.
    #[doc(hidden)]
    fn monitor(&self) -> Option<Arc<dyn Monitor>> {
        None
    }
}

/// The part of a state machine that answers while the rest is busy. It must not block.
pub trait Monitor: Send + Sync {
    /// This member leads, and appends these entries to its log. No member has applied those of its
    /// own term.
    fn appending(&self, entries: &[Entry]);

    /// The number of entries that the state machine has begun to apply.
    fn entries_begun(&self) -> u64;

    /// The processor time of the thread that applies an entry now, if there is one and that is known.
    fn processor_time(&self) -> Option<Duration>;
}

/// Sends messages and snapshots to the peers. Called on the node thread, or on one that takes its
/// step: see [`Node::start_combining`](crate::Node::start_combining).
pub trait Transport: Send + 'static {
    /// Sends messages without blocking. It may drop some, and then reports
    /// [`NodeHandle::unreachable`](crate::NodeHandle::unreachable).
    fn send(&mut self, messages: Vec<PeerMessage>);

    /// Removes these payloads from the messages with [`PeerBody::Propose`](crate::PeerBody::Propose)
    /// that still wait to be sent, because their proposers have given up.
    fn withdraw(&mut self, payloads: &[Bytes]) {
        let _ = payloads;
    }

    /// Prepares a snapshot for a member that lags too far, on another thread. Must call
    /// [`NodeHandle::snapshot_prepared`](crate::NodeHandle::snapshot_prepared) when it can be sent.
    ///
    /// If a transport does not support snapshots, that member never catches up.
    #[expect(deprecated, reason = "an implementation may have only the old name")]
    fn prepare_snapshot(&mut self, to: MemberId) {
        self.offer_state(to);
    }

    #[deprecated(note = "use `prepare_snapshot`")]
    #[doc(hidden)]
    fn offer_state(&mut self, to: MemberId) {
        let _ = to;
    }

    /// Drops the snapshot that is prepared for this member, or is being prepared.
    #[expect(deprecated, reason = "an implementation may have only the old name")]
    fn cancel_snapshot(&mut self, to: MemberId) {
        self.withdraw_state(to);
    }

    #[deprecated(note = "use `cancel_snapshot`")]
    #[doc(hidden)]
    fn withdraw_state(&mut self, to: MemberId) {
        let _ = to;
    }

    /// Sends the prepared snapshot with this message, whose body is
    /// [`PeerBody::Snapshot`](crate::PeerBody::Snapshot). Must call
    /// [`NodeHandle::snapshot_sent`](crate::NodeHandle::snapshot_sent) at the end, also after a
    /// failure.
    #[expect(deprecated, reason = "an implementation may have only the old name")]
    fn send_snapshot(&mut self, message: PeerMessage) {
        self.send_state(message);
    }

    #[deprecated(note = "use `send_snapshot`")]
    #[doc(hidden)]
    fn send_state(&mut self, message: PeerMessage) {
        let _ = message;
    }

    /// A message of this peer was dropped. If [`Refusal::is_absurd`], the transport should close
    /// the connection.
    fn refused(&mut self, from: MemberId, refusal: Refusal) {
        let _ = (from, refusal);
    }

    /// Deletes a received snapshot that is not needed.
    #[expect(deprecated, reason = "an implementation may have only the old name")]
    fn discard_snapshot(&mut self, snapshot: &SnapshotMeta) {
        self.state_refused(snapshot);
    }

    #[deprecated(note = "use `discard_snapshot`")]
    #[doc(hidden)]
    fn state_refused(&mut self, snapshot: &SnapshotMeta) {
        let _ = snapshot;
    }
}

/// The transport of a member without peers.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoPeers;

impl Transport for NoPeers {
    fn send(&mut self, _messages: Vec<PeerMessage>) {}
}

/// Receives reports about a member. Called on the member's threads; must not block.
pub trait Observer: Send + Sync + 'static {
    /// These proposals are not in the log and will never be.
    fn dropped(&self, ids: Vec<ProposalId>, reason: DropReason);

    /// These proposals went to an etcd that leads no more, and have not come back. They may still
    /// be committed, so they must not be proposed again.
    #[doc(hidden)]
    fn abandoned(&self, ids: Vec<ProposalId>) {
        let _ = ids;
    }

    /// The member has stopped because of this error. Called once.
    fn failed(&self, error: &Error);

    /// A write to the log has reached the operating system, and is not durable yet.
    fn appended(&self, took: Duration) {
        let _ = took;
    }

    /// A write to the log is complete, and durable if it was synced.
    fn written(&self, took: Duration, stats: WriteStats) {
        let _ = (took, stats);
    }

    /// An entry was committed this long after this leader had appended it. Not every entry is
    /// measured, and none while this member is the only voter.
    fn committed(&self, took: Duration) {
        let _ = took;
    }

    /// A member has an entry on disk, this long after this leader had appended it. Not every entry
    /// is measured.
    fn replicated(&self, member: MemberId, took: Duration) {
        let _ = (member, took);
    }
}

/// Ignores all reports.
impl Observer for () {
    fn dropped(&self, _ids: Vec<ProposalId>, _reason: DropReason) {}

    fn failed(&self, _error: &Error) {}
}
