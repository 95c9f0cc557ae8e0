//! Member 1 of three, whose peers are played by the tests as etcd would answer.

use super::*;
use crate::{
    ConfChange, ConfChangeKind, Entry, EntryKind, Forward, HardState, Input, NodeConfig, Proposal,
    ProposalId, RecoveredLog, StartingPoint, Term,
};

struct Member {
    core: Core,
    sent: Vec<PeerMessage>,
    /// All actions that need no answer.
    others: Vec<Action>,
}

fn change(kind: ConfChangeKind, member: u64) -> ConfChange {
    ConfChange {
        id: 0,
        kind,
        member: MemberId(member),
        context: Bytes::new(),
    }
}

impl Member {
    fn new() -> Member {
        let mut log = RecoveredLog::default();
        for id in 1..=3 {
            let entry = Entry {
                index: LogIndex(id),
                term: Term(1),
                kind: EntryKind::ConfChange,
                payload: change(ConfChangeKind::AddVoter, id).encode(),
            };
            log.push_entry(entry).unwrap();
        }
        log.push_hard_state(HardState {
            term: Term(1),
            vote: MemberId::NONE,
            commit: LogIndex(3),
        });
        let config = NodeConfig::new(MemberId(1), 7, 1);
        let mut member = Member {
            core: Core::new(config, log, &StartingPoint::default()).unwrap(),
            sent: Vec::new(),
            others: Vec::new(),
        };
        member.core.set_etcd_peer(MemberId(2), true);
        member.core.set_etcd_peer(MemberId(3), true);
        member.handle(Input::Tick);
        member
    }

    /// It leads term 2, whose first entry, number 4, is committed.
    fn leader() -> Member {
        let mut member = Member::new();
        member.handle(Input::Campaign);
        for pre in [true, false] {
            let vote = PeerBody::VoteResponse {
                pre,
                granted: true,
                commit: LogIndex::ZERO,
                commit_term: Term(0),
            };
            member.receive(2, 2, vote);
        }
        member.accepted_by(2, 4);
        assert_eq!(member.core.committed(), LogIndex(4));
        member.sent.clear();
        member
    }

    fn handle(&mut self, input: Input) {
        let mut actions = Vec::new();
        self.core.handle(input, &mut actions);
        while !actions.is_empty() {
            for action in std::mem::take(&mut actions) {
                let done = match action {
                    Action::Persist(batch) => Input::Persisted(batch.number),
                    Action::Apply(entries) => Input::Applied(entries.last().unwrap().index),
                    Action::CheckChange(change) => Input::ChangeChecked {
                        index: change.index,
                        accepted: true,
                    },
                    Action::ApplyChange(change) => Input::Applied(change.committed.index),
                    Action::Send(messages) => {
                        self.sent.extend(messages);
                        continue;
                    }
                    other => {
                        self.others.push(other);
                        continue;
                    }
                };
                self.core.handle(done, &mut actions);
            }
        }
    }

    fn receive(&mut self, from: u64, term: u64, body: PeerBody) {
        self.handle(Input::Peer(PeerMessage {
            from: MemberId(from),
            to: MemberId(1),
            term: Term(term),
            body,
        }));
    }

    fn accepted_by(&mut self, peer: u64, index: u64) {
        let (index, commit) = (LogIndex(index), LogIndex::ZERO);
        self.receive(peer, 2, PeerBody::Accepted { index, commit });
    }

    /// The context of the last heartbeat to member 2.
    fn heartbeat(&mut self) -> Bytes {
        let context = |message: PeerMessage| match message.body {
            PeerBody::Heartbeat { context, .. } if message.to == MemberId(2) => Some(context),
            _ => None,
        };
        self.sent.drain(..).rev().find_map(context).unwrap()
    }

    fn echo(&mut self, context: Bytes) {
        let commit = LogIndex::ZERO;
        self.receive(2, 2, PeerBody::HeartbeatResponse { commit, context });
    }

    /// The contexts of the reads that were answered since the last call.
    fn answered_reads(&mut self) -> Vec<Bytes> {
        let context = |message: PeerMessage| match message.body {
            PeerBody::ReadIndexResponse { context, .. } => Some(context),
            _ => None,
        };
        self.sent.drain(..).filter_map(context).collect()
    }

    /// The first entry of a term arrives from its leader, as committed.
    fn led_by(&mut self, leader: u64, term: u64) {
        let prev_index = self.core.last_index();
        let entry = Entry {
            index: prev_index.next(),
            term: Term(term),
            kind: EntryKind::Normal,
            payload: Bytes::new(),
        };
        let append = PeerBody::Append {
            prev_index,
            prev_term: Term(term - 1),
            commit: entry.index,
            entries: vec![entry],
        };
        self.receive(leader, term, append);
        assert_eq!(self.core.committed(), prev_index.next());
    }

    /// The term of each proposal that it has sent.
    fn forwarded(&self) -> Vec<Term> {
        let forwards = self
            .sent
            .iter()
            .filter(|sent| matches!(sent.body, PeerBody::Propose(_)));
        forwards.map(|sent| sent.term).collect()
    }

    fn has(&self, is_such: impl Fn(&Action) -> bool) -> bool {
        self.others.iter().any(is_such)
    }
}

fn proposal_of_etcd() -> PeerBody {
    PeerBody::Propose(Forward {
        nonce: 0,
        number: 0,
        proposals: vec![(EntryKind::Normal, "put".into())],
    })
}

#[test]
fn a_proposal_for_an_etcd_is_neither_repeated_nor_reported_as_lost() {
    for is_etcd in [true, false] {
        let mut member = Member::new();
        member.core.set_etcd_peer(MemberId(2), is_etcd);
        member.led_by(2, 2);
        member.handle(Input::Propose(vec![Proposal::normal(
            ProposalId(1),
            "put".into(),
        )]));
        member.handle(Input::Connected(MemberId(2)));
        member.led_by(3, 3);
        let expected: &[Term] = if is_etcd { &[Term(0)] } else { &[Term(2); 2] };
        assert_eq!(member.forwarded(), expected);
        assert_eq!(
            member.has(|action| matches!(action, Action::Dropped { .. })),
            !is_etcd
        );
    }
}

#[test]
fn a_proposal_that_a_deposed_etcd_has_not_passed_on_is_abandoned() {
    let mut member = Member::new();
    let propose = |id: u64| {
        Input::Propose(vec![Proposal::normal(
            ProposalId(id),
            id.to_string().into(),
        )])
    };
    member.led_by(2, 2);
    member.handle(propose(1));
    member.handle(propose(2));
    member.led_by(3, 3);
    member.handle(propose(3));
    member.handle(Input::Tick);
    assert_eq!(member.core.take_abandoned(), []);

    let passed_on = |commit| PeerBody::Append {
        prev_index: LogIndex(5),
        prev_term: Term(3),
        commit: LogIndex(commit),
        entries: vec![Entry {
            index: LogIndex(6),
            term: Term(3),
            kind: EntryKind::Normal,
            payload: "2".into(),
        }],
    };
    member.receive(3, 3, passed_on(5));
    member.handle(Input::Tick);
    assert_eq!(member.core.take_abandoned(), []);
    member.receive(3, 3, passed_on(6));
    assert_eq!(member.core.take_abandoned(), [ProposalId(1)]);
    assert!(!member.has(|action| matches!(action, Action::Dropped { .. })));
}

#[test]
fn a_leader_appends_each_proposal_of_an_etcd_and_a_follower_none() {
    let mut leader = Member::leader();
    leader.receive(2, 0, proposal_of_etcd());
    leader.receive(2, 0, proposal_of_etcd());
    assert_eq!(leader.core.last_index(), LogIndex(6));

    leader.core.set_etcd_peer(MemberId(2), false);
    leader.receive(2, 0, proposal_of_etcd());
    assert_eq!(leader.core.last_index(), LogIndex(6));

    let mut follower = Member::new();
    follower.led_by(2, 2);
    follower.receive(3, 0, proposal_of_etcd());
    assert_eq!(follower.forwarded(), []);
}

#[test]
fn a_late_heartbeat_response_confirms_no_read_that_repeats_a_context() {
    let (mut leader, context) = (Member::leader(), Bytes::from_static(b"8 bytes."));
    let read = || PeerBody::ReadIndex {
        context: context.clone(),
    };
    leader.receive(3, 0, read());
    let first = leader.heartbeat();
    leader.echo(first.clone());
    assert_eq!(leader.answered_reads(), std::slice::from_ref(&context));

    leader.receive(3, 0, read());
    let second = leader.heartbeat();
    leader.echo(first);
    assert!(leader.answered_reads().is_empty());
    leader.echo(second);
    assert_eq!(leader.answered_reads(), [context]);
}

#[test]
fn the_context_of_an_etcds_heartbeat_is_returned() {
    let (mut follower, context) = (Member::new(), Bytes::from_static(b"8 bytes."));
    let commit = LogIndex(3);
    follower.receive(
        2,
        2,
        PeerBody::Heartbeat {
            commit,
            context: context.clone(),
        },
    );
    let response = PeerBody::HeartbeatResponse { commit, context };
    assert_eq!(follower.sent.pop().unwrap().body, response);
}

#[test]
fn a_removal_takes_effect_when_an_etcd_has_answered_a_heartbeat_with_its_commit() {
    let mut leader = Member::leader();
    leader.handle(Input::Tick);
    let earlier = leader.heartbeat();
    let removal = Proposal::conf_change(ProposalId(1), &change(ConfChangeKind::Remove, 3));
    leader.handle(Input::Propose(vec![removal]));
    leader.accepted_by(2, 5);
    leader.echo(earlier);
    assert_eq!(leader.core.committed(), LogIndex(5));
    assert_eq!(leader.core.conf_state().voters.len(), 3);

    leader.handle(Input::Tick);
    let later = leader.heartbeat();
    leader.echo(later);
    assert_eq!(leader.core.conf_state().voters.len(), 2);
}
