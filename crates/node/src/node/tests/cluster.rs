//! Three members with real threads, connected by channels.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::OnceLock;
use std::time::Duration;

use super::*;
use crate::events::NodeEvent;

type Handles = Arc<OnceLock<BTreeMap<MemberId, NodeHandle>>>;

/// Delivers messages immediately, on the sender's thread.
struct Local(Handles);

thread_local! {
    /// The number of messages that were sent on this thread.
    static SENT: Cell<usize> = const { Cell::new(0) };
    /// Whether a message that is sent on this thread causes a panic.
    static PANICS: Cell<bool> = const { Cell::new(false) };
}

/// Events of which at least one finds the node thread asleep.
const ATTEMPTS: usize = 10_000;
/// The state machine fails on this payload.
const BROKEN: &[u8] = b"broken";

impl Transport for Local {
    fn send(&mut self, messages: Vec<PeerMessage>) {
        let Some(handles) = self.0.get() else { return };
        for message in messages {
            if let Some(handle) = handles.get(&message.to) {
                assert!(!PANICS.get(), "as requested");
                SENT.set(SENT.get() + 1);
                handle.receive_all(vec![message], Box::new(()));
            }
        }
    }
}

/// Reports the name of the thread whose step has failed.
struct FailedOn(mpsc::Sender<Option<String>>);

impl Observer for FailedOn {
    fn dropped(&self, _: Vec<ProposalId>, _: DropReason) {}

    fn failed(&self, _: &Error) {
        let _ = self.0.send(std::thread::current().name().map(String::from));
    }
}

struct Cluster {
    members: BTreeMap<MemberId, (Node<Machine>, mpsc::Receiver<Bytes>)>,
    failed_on: mpsc::Receiver<Option<String>>,
}

type Start = fn(NodeParts<Machine, Local>) -> Result<Node<Machine>, Error>;

fn start_cluster(start: Start) -> Cluster {
    let ids = [1, 2, 3].map(MemberId);
    let initial = ids.map(|id| add(id, ConfChangeKind::AddVoter, ""));
    let handles = Handles::default();
    let mut members = BTreeMap::new();
    let (report, failed_on) = mpsc::channel();
    for member in ids {
        let disk = SimDisk::new(member.0);
        let identity = Identity {
            cluster: 1,
            member: member.0,
        };
        let dir = Path::new("/wal");
        let options = WalOptions {
            segment_bytes: 64 << 10,
            ..WalOptions::default()
        };
        drop(DurableLog::create(disk.clone(), dir, options, identity, &initial).unwrap());
        let (log, opened) = DurableLog::open(disk, dir, options, Some(identity)).unwrap();
        let (applied, results) = mpsc::channel();
        let node = start(NodeParts {
            config: NodeConfig::new(member, 1, 1),
            timing: Timing {
                tick: Duration::from_millis(5),
                ..Timing::default()
            },
            log,
            recovered: opened.recovered,
            from: StartingPoint::default(),
            machine: Machine {
                durable: Durable::default(),
                applied,
                fails_on: Some(Bytes::from_static(BROKEN)),
            },
            transport: Local(handles.clone()),
            observer: Arc::new(FailedOn(report.clone())),
            clock: Arc::new(RealClock::new()),
        });
        members.insert(member, (node.unwrap(), results));
    }
    let all = members
        .iter()
        .map(|(id, (node, _))| (*id, node.handle().clone()))
        .collect();
    handles.set(all).unwrap_or_else(|_| panic!("set once"));
    Cluster { members, failed_on }
}

impl Cluster {
    /// Waits until all know one leader.
    fn leader(&self) -> MemberId {
        loop {
            let known = self
                .members
                .values()
                .map(|(node, _)| node.handle().status().soft.leader);
            let known: Vec<_> = known.collect();
            if known[0] != MemberId::NONE && known.iter().all(|leader| *leader == known[0]) {
                return known[0];
            }
            std::thread::yield_now();
        }
    }

    fn handle(&self, member: MemberId) -> &NodeHandle {
        self.members[&member].0.handle()
    }

    /// Proposes until the payload is applied, because a proposal may be lost with its leader.
    fn propose(&self, at: MemberId, payload: &Bytes) {
        loop {
            self.leader();
            self.handle(at)
                .propose(Proposal::normal(ProposalId(1), payload.clone()))
                .unwrap();
            let (_, applied) = &self.members[&at];
            let deadline = Duration::from_secs(2);
            while let Ok(result) = applied.recv_timeout(deadline) {
                if result == payload {
                    return;
                }
            }
        }
    }

    fn read(&self, at: MemberId) -> LogIndex {
        loop {
            let (send, index) = mpsc::channel();
            let answer = Box::new(move |result| {
                let _ = send.send(result);
            });
            self.handle(at).read_index(answer);
            if let Ok(Ok(index)) = index.recv() {
                return index;
            }
        }
    }
}

/// covers: P-KV-05
#[test]
fn writes_and_reads_work_on_every_member() {
    write_and_read(start_cluster(Node::start));
    assert_eq!(SENT.get(), 0, "only node threads send");
}

#[test]
fn a_caller_takes_the_step_of_a_sleeping_node_thread() {
    let cluster = start_cluster(Node::start_combining);
    let has_stepped = (0..ATTEMPTS).any(|_| {
        cluster.propose(cluster.leader(), &Bytes::from_static(b"first"));
        SENT.get() > 0
    });
    assert!(has_stepped);
    write_and_read(cluster);
}

#[test]
fn a_member_stops_when_a_step_of_a_caller_panics() {
    let mut cluster = start_cluster(Node::start_combining);
    PANICS.set(true);
    let stopped = (0..ATTEMPTS).find_map(|_| {
        let leader = cluster.leader();
        let propose = AssertUnwindSafe(|| cluster.propose(leader, &Bytes::from_static(b"a")));
        std::panic::catch_unwind(propose).err().map(|_| leader)
    });
    let (node, _) = cluster.members.remove(&stopped.unwrap()).unwrap();
    assert!(matches!(node.stop(), Err(Error::Stopped)));
}

#[test]
fn a_failure_in_the_step_of_another_thread_stops_the_member() {
    let has_failed_elsewhere = (0..ATTEMPTS).any(|_| {
        let mut cluster = start_cluster(Node::start_combining);
        let leader = cluster.leader();
        cluster.propose(leader, &Bytes::from_static(b"first"));
        // Only this member fails, so the report is its own.
        let error = Error::StateMachine("broken".into());
        let events = cluster.handle(leader).events();
        assert!(events.send_or_step(NodeEvent::Failed(error)).is_ok());
        let failed_on = cluster.failed_on.recv().unwrap();
        assert!(cluster.handle(leader).is_stopped());
        let (node, _) = cluster.members.remove(&leader).unwrap();
        assert!(matches!(node.stop(), Err(Error::StateMachine(_))));
        failed_on.as_deref() == std::thread::current().name()
    });
    assert!(has_failed_elsewhere);
}

#[test]
fn a_failure_of_the_state_machine_stops_a_member_that_shares_its_steps() {
    let cluster = start_cluster(Node::start_combining);
    let leader = cluster.leader();
    cluster.propose(leader, &Bytes::from_static(b"first"));
    while !cluster.handle(leader).is_stopped() {
        let broken = Proposal::normal(ProposalId(2), Bytes::from_static(BROKEN));
        let _stopped = cluster.handle(leader).propose(broken);
        std::thread::yield_now();
    }
    let (node, _) = { cluster }.members.remove(&leader).unwrap();
    assert!(matches!(node.stop(), Err(Error::StateMachine(_))));
}

fn write_and_read(cluster: Cluster) {
    let leader = cluster.leader();
    let ids: Vec<_> = cluster.members.keys().copied().collect();
    for n in 0..50u64 {
        for at in &ids {
            let payload = Bytes::from(format!("{n} at {at}"));
            cluster.propose(*at, &payload);
            let applied = cluster.handle(*at).status().applied;
            let reader = ids[usize::try_from(n).unwrap() % ids.len()];
            assert!(cluster.read(reader) >= applied);
        }
    }
    assert!(!ids.iter().any(|id| cluster.handle(*id).skips_read_index()));
    let other = ids.iter().copied().find(|id| *id != leader).unwrap();
    while cluster.leader() != other {
        cluster.handle(cluster.leader()).transfer_leader(other);
        std::thread::yield_now();
    }
    cluster.propose(leader, &Bytes::from_static(b"last"));
    let states = cluster
        .members
        .into_values()
        .map(|(node, _)| node.stop().unwrap().durable.payloads);
    let states: Vec<_> = states.collect();
    let shortest = states.iter().map(Vec::len).min().unwrap();
    assert!(shortest >= 100);
    assert!(
        states
            .iter()
            .all(|state| state[..shortest] == states[0][..shortest])
    );
}
