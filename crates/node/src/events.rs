//! How requests reach the node thread: [`NodeHandle`] sends events from any thread, and `NodeLoop`
//! passes them to the driver.

use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::{Arc, OnceLock, Weak};

use crate::core::Mandate;
use crate::queue::{Disconnected, QueueSender};
use crate::status::SharedStatus;
use crate::{
    BoxError, DropReason, Error, Input, LogIndex, MemberId, PeerMessage, ProgressCallback,
    Proposal, ProposalId, ReadFailure, SnapshotMeta, Status, Term,
};

/// Access to a running member from any thread. Cheap to clone.
#[derive(Clone)]
pub struct NodeHandle {
    events: EventSender,
    status: Arc<SharedStatus>,
}

// Programs may rely on these. A handle has only a queue and atomics; the node's state is not its own.
impl UnwindSafe for NodeHandle {}
impl RefUnwindSafe for NodeHandle {}

/// Called with the index that must be applied before a read. Runs in a step of the node, or within
/// the call, and must not block.
pub type ReadCallback = Box<dyn FnOnce(Result<LogIndex, ReadFailure>) + Send>;

/// Dropped when the messages that came with it have left the member's memory. Dropping it must not
/// block.
pub type Permit = Box<dyn Send>;

impl NodeHandle {
    pub(crate) fn new(events: EventSender, status: Arc<SharedStatus>) -> NodeHandle {
        NodeHandle { events, status }
    }

    /// Proposes a payload or a membership change. This pushes it to a queue, and wakes the node
    /// thread if it sleeps.
    ///
    /// The state machine applies the proposal, unless it is refused or lost with its leader. Both
    /// are reported to [`Observer::dropped`]. The outcome stays unknown if the member stops, or
    /// installs a snapshot that may contain the effect.
    ///
    /// # Errors
    /// [`DropReason::Stopped`].
    pub fn propose(&self, proposal: Proposal) -> Result<(), DropReason> {
        self.events
            .send_or_step(NodeEvent::Propose(proposal))
            .map_err(|_| DropReason::Stopped)
    }

    /// Withdraws a proposal whose caller has given up. If it has not left this member yet, it never
    /// will, and otherwise it is not sent again. Its outcome stays unknown.
    pub fn withdraw(&self, id: ProposalId) {
        self.send(NodeEvent::Withdraw(id));
    }

    /// Calls back with the index that must be applied before a linearizable read. If
    /// [`NodeHandle::skips_read_index`] is true, this happens within the call.
    ///
    /// Without a leader the read waits, so the caller needs a timeout.
    pub fn read_index(&self, callback: ReadCallback) {
        if self.skips_read_index() {
            return callback(Ok(self.status.committed()));
        }
        if let Err(error) = self.events.send_or_step(NodeEvent::Read(callback))
            && let NodeEvent::Read(callback) = error.0
        {
            callback(Err(ReadFailure::Stopped));
        }
    }

    /// Whether linearizable reads need no read index: the member leads, is the only member, and has
    /// applied every acknowledged entry. Call this before taking a view of the state.
    #[must_use]
    pub fn skips_read_index(&self) -> bool {
        self.status.skips_read_index()
    }

    /// Returns the state of the member a moment ago. Wakes no thread.
    #[must_use]
    pub fn status(&self) -> Status {
        self.status.read()
    }

    /// For how long entries have waited in the log while none was committed, as of the last tick.
    #[doc(hidden)]
    #[must_use]
    pub fn uncommitted_for(&self) -> std::time::Duration {
        self.status.uncommitted_for()
    }

    /// Whether entries wait because the log has no space for them.
    #[doc(hidden)]
    #[must_use]
    pub fn is_blocked(&self) -> bool {
        self.status.is_blocked()
    }

    /// Whether the member has stopped, by itself or on request.
    #[must_use]
    pub fn is_stopped(&self) -> bool {
        self.status.is_stopped()
    }

    /// Calls back with the replication progress of each member, which only a leader knows.
    pub fn progress(&self, callback: ProgressCallback) {
        if let Err(error) = self.events.send(NodeEvent::Progress(callback))
            && let NodeEvent::Progress(callback) = error.0
        {
            callback(None);
        }
    }

    /// Requests a transfer of the leadership to `member`, and returns at once. Ignored unless this
    /// member leads and `member` is a voter; given up after an election timeout.
    pub fn transfer_leader(&self, member: MemberId) {
        self.input(Input::TransferLeader(Some(member)));
    }

    /// As [`NodeHandle::propose`], for a change of the membership that is dropped if the mandate has lapsed.
    ///
    /// # Errors
    /// [`DropReason::Stopped`].
    #[doc(hidden)]
    pub fn propose_under(&self, mandate: Mandate, change: Proposal) -> Result<(), DropReason> {
        let sent = self.events.send(NodeEvent::ProposeUnder(mandate, change));
        sent.map_err(|_| DropReason::Stopped)
    }

    /// As [`NodeHandle::transfer_leader`], unless the mandate has lapsed.
    #[doc(hidden)]
    pub fn transfer_under(&self, mandate: Mandate, member: MemberId) {
        self.send(NodeEvent::TransferUnder(mandate, member));
    }

    /// These members campaign last and inherit the leadership last, from now on.
    #[doc(hidden)]
    pub fn avoid_leaders(&self, members: Vec<MemberId>) {
        self.send(NodeEvent::AvoidLeaders(members));
    }

    /// The term of the last entry of the log, a moment ago.
    #[doc(hidden)]
    #[must_use]
    pub fn last_term(&self) -> Term {
        self.status.last_term()
    }

    /// Shortens the election timeout by this many ticks, if no leader is known. For a member that
    /// has just started: an existing leader would have sent a message already.
    pub fn skip_ticks(&self, ticks: u32) {
        self.input(Input::SkipTicks(ticks));
    }

    /// Delivers a message from a peer.
    pub fn receive(&self, message: PeerMessage) {
        self.send(NodeEvent::Peer(vec![message], None));
    }

    /// Delivers messages that arrived together. Their queue has no limit, so the transport should
    /// stop receiving while too many of its permits are held.
    pub fn receive_all(&self, messages: Vec<PeerMessage>, permit: Permit) {
        let event = NodeEvent::Peer(messages, Some(permit));
        // A member that has stopped ignores all events.
        let _ = self.events.send_or_step(event);
    }

    /// There is a new connection to this peer. Messages on the old one may be lost, and some of
    /// them are sent again.
    pub fn connected(&self, peer: MemberId) {
        self.input(Input::Connected(peer));
    }

    /// There is a new connection with this peer that carries no proposals. Heartbeats and reads
    /// that were lost with the old one are repeated at once.
    pub fn reachable(&self, peer: MemberId) {
        self.send(NodeEvent::Reachable(peer));
    }

    /// Whether this peer runs etcd. Call this before the first message of each connection with it.
    pub fn set_etcd_peer(&self, peer: MemberId, is_etcd: bool) {
        self.send(NodeEvent::EtcdPeer(peer, is_etcd));
    }

    /// This peer seems to be dead: no connection with it is left, and a new one has failed. If it
    /// led, an election follows. A connection that merely breaks is no reason to call this.
    pub fn disconnected(&self, peer: MemberId) {
        self.input(Input::Disconnected(peer));
    }

    /// Messages to this peer are being lost.
    pub fn unreachable(&self, peer: MemberId) {
        self.input(Input::Unreachable(peer));
    }

    /// The transport has dropped messages with [`PeerBody::Propose`](crate::PeerBody::Propose) and
    /// these numbers, because too many waited on an open connection. Their proposals are reported
    /// to [`Observer::dropped`].
    pub fn forwards_dropped(&self, numbers: Vec<u64>) {
        self.input(Input::ForwardsDropped(numbers));
    }

    /// The state machine has made the effects of all entries up to `index` durable, so the log need
    /// not keep them.
    pub fn flushed(&self, index: LogIndex) {
        self.send(NodeEvent::Flushed(index));
    }

    /// The snapshot that [`Transport::prepare_snapshot`] requested can be sent, or there is none
    /// for this reason.
    pub fn snapshot_prepared(&self, to: MemberId, offer: Result<SnapshotMeta, BoxError>) {
        let offer = offer.map_err(|error| error.to_string());
        self.input(Input::SnapshotPrepared { to, offer });
    }

    /// The snapshot that [`Transport::send_snapshot`] has sent has arrived completely, or never
    /// will. Must be called once for each, also when the peer is removed or the member stops,
    /// because the peer gets nothing else until then.
    pub fn snapshot_sent(&self, to: MemberId, index: LogIndex, arrived: bool) {
        self.input(Input::SnapshotSent { to, index, arrived });
    }

    /// `member` has reported that it lost its log after `last`. If this member leads, it sends the
    /// entries again.
    pub fn log_lost(&self, member: MemberId, last: LogIndex) {
        self.input(Input::LogLost { member, last });
    }

    /// A leader was confirmed whose log ends at `index`. A recovering member takes part in
    /// elections again once it has applied that entry.
    pub fn lower_recovery_target(&self, index: LogIndex) {
        self.input(Input::LowerRecoveryTarget(index));
    }

    pub(crate) fn events(&self) -> &EventSender {
        &self.events
    }

    fn input(&self, input: Input) {
        self.send(NodeEvent::Input(input));
    }

    pub(crate) fn send(&self, event: NodeEvent) {
        // A member that has stopped ignores all events.
        let _ = self.events.send(event);
    }
}

/// Sends events to the node.
#[derive(Clone)]
pub(crate) struct EventSender {
    queue: QueueSender<NodeEvent>,
    /// Set if senders may take steps of the node.
    steps: Arc<OnceLock<Weak<dyn SharedSteps>>>,
}

/// Lets any other thread take a step in place of the node thread.
pub(crate) trait SharedSteps: Send + Sync {
    /// Tries to handle the event that the caller has just queued, which may be the request of a
    /// client. Never waits. Returns false if the node thread must be woken.
    fn try_step(&self, is_request: bool) -> bool;
}

impl EventSender {
    pub(crate) fn new(queue: QueueSender<NodeEvent>) -> EventSender {
        EventSender {
            queue,
            steps: Arc::default(),
        }
    }

    /// Lets this sender and all its clones take steps.
    pub(crate) fn share_steps(&self, steps: Weak<dyn SharedSteps>) {
        self.steps.get_or_init(|| steps);
    }

    pub(crate) fn send(&self, event: NodeEvent) -> Result<(), Disconnected<NodeEvent>> {
        self.queue.send(event)
    }

    /// Sends an event, and handles it on this thread if that saves a wake-up.
    pub(crate) fn send_or_step(&self, event: NodeEvent) -> Result<(), Disconnected<NodeEvent>> {
        let is_request = event.is_request();
        self.queue.send_or_take(event, || {
            let steps = self.steps.get().and_then(Weak::upgrade);
            steps.is_some_and(|steps| steps.try_step(is_request))
        })
    }
}

/// An event of the node thread.
pub(crate) enum NodeEvent {
    Propose(Proposal),
    ProposeUnder(Mandate, Proposal),
    TransferUnder(Mandate, MemberId),
    AvoidLeaders(Vec<MemberId>),
    Withdraw(ProposalId),
    Reachable(MemberId),
    EtcdPeer(MemberId, bool),
    Read(ReadCallback),
    Peer(Vec<PeerMessage>, Option<Permit>),
    Progress(ProgressCallback),
    /// An input for the core.
    Input(Input),
    /// The state machine has made the effects up to this index durable.
    Flushed(LogIndex),
    /// A worker thread has finished some jobs.
    Done {
        writes: usize,
        applies: usize,
        answer: Option<Input>,
    },
    /// A worker thread has failed.
    Failed(Error),
    Stop,
}

impl NodeEvent {
    /// Whether this comes from a client, and so may be one of many.
    pub(crate) fn is_request(&self) -> bool {
        matches!(self, NodeEvent::Propose(_) | NodeEvent::Read(_))
    }

    /// The result of jobs of a worker thread.
    pub(crate) fn done(
        writes: usize,
        applies: usize,
        result: Result<Option<Input>, Error>,
    ) -> NodeEvent {
        match result {
            Ok(answer) => NodeEvent::Done {
                writes,
                applies,
                answer,
            },
            Err(error) => NodeEvent::Failed(error),
        }
    }
}
