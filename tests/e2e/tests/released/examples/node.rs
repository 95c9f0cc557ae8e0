//! The front page of `ferrod-node`.

use std::sync::{Arc, mpsc};

use ferrod_env::{RealClock, RealDisk};
use ferrod_node::*;
use ferrod_wal::{Identity, Options};

struct Machine(mpsc::Sender<Vec<u8>>);

impl StateMachine for Machine {
    fn apply(&mut self, entries: Vec<Entry>) -> Result<(), BoxError> {
        entries
            .iter()
            .try_for_each(|entry| self.0.send(entry.payload.to_vec()))?;
        Ok(())
    }
    fn judge_change(&mut self, _: &CommittedChange) -> bool {
        true
    }
    fn apply_change(&mut self, _: AppliedChange) -> Result<(), BoxError> {
        Ok(()) // A real one stores the configuration with the applied index.
    }
    fn install(&mut self, _: &StateMeta) -> Result<(), BoxError> {
        Err("no copy can have come: there are no peers".into())
    }
    fn role_changed(&mut self, _: SoftState) {}
}

struct Silent;

impl Observer for Silent {
    fn dropped(&self, _: Vec<ProposalId>, _: DropReason) {}
    fn failed(&self, _: &Error) {}
}

#[test]
fn works() -> Result<(), Box<dyn std::error::Error>> {
    let scratch = tempfile::tempdir()?;
    let (disk, dir) = (Arc::new(RealDisk), scratch.path().join("wal"));
    let (member, identity) = (
        MemberId(1),
        Identity {
            cluster: 1,
            member: 1,
        },
    );
    let options = Options {
        segment_bytes: 1 << 20,
        ..Options::default()
    };
    let voter = ConfChange {
        id: 0,
        kind: ConfChangeKind::AddVoter,
        member,
        context: "who it is".into(),
    };
    drop(DurableLog::create(
        disk.clone(),
        &dir,
        options,
        identity,
        &[voter],
    )?);

    let (log, opened) = DurableLog::open(disk, &dir, options, Some(identity))?;
    let (applied, results) = mpsc::channel();
    let node = Node::start(Parts {
        config: Config::new(member, /* seed */ 7, /* boot nonce */ 1),
        // Was: pace
        timing: Pace::default(),
        log,
        recovered: opened.recovered,
        from: StartingPoint::default(), // Where the state machine stands: nothing applied yet.
        machine: Machine(applied),
        transport: NoPeers,
        observer: Arc::new(Silent),
        clock: Arc::new(RealClock::new()),
    })?;
    while !node.handle().reads_alone() {
        std::thread::yield_now(); // A server waits for `StateMachine::role_changed`.
    }
    // Was: propose(ProposalId(1), "hello".into())
    node.handle()
        .propose(Proposal::normal(ProposalId(1), "hello".into()))?;
    assert!(results.iter().any(|payload| payload == b"hello"));
    node.stop()?;
    Ok(())
}
