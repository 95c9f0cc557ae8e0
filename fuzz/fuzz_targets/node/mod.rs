//! A member of three, for the targets that send it messages.

use bytes::Bytes;
use ferrod_node::{
    Action, ConfChange, ConfChangeKind, Core, Entry, EntryKind, HardState, Input, LogIndex,
    MemberId, NodeConfig, PeerMessage, RecoveredLog, StartingPoint, Term,
};

pub const LOCAL: MemberId = MemberId(1);
pub const PEER: MemberId = MemberId(2);
const VOTERS: u64 = 3;

/// After each message the member's disk and state machine finish their work, and time passes.
pub fn receive(core: &mut Core, messages: impl IntoIterator<Item = PeerMessage>) {
    let mut actions = Vec::new();
    for message in messages {
        core.handle(Input::Peer(message), &mut actions);
        if !catch_up(core, &mut actions) {
            return;
        }
        core.handle(Input::Tick, &mut actions);
        catch_up(core, &mut actions);
    }
}

/// Creates one of three members. Its log only contains the entries that add them.
pub fn member() -> Core {
    let mut log = RecoveredLog::default();
    for id in 1..=VOTERS {
        let change = ConfChange {
            id: 0,
            kind: ConfChangeKind::AddVoter,
            member: MemberId(id),
            context: Bytes::new(),
        };
        let entry = Entry {
            index: LogIndex(id),
            term: Term(1),
            kind: EntryKind::ConfChange,
            payload: change.encode(),
        };
        log.push_entry(entry)
            .expect("the entries follow each other");
    }
    log.push_hard_state(HardState {
        term: Term(1),
        vote: MemberId::NONE,
        commit: LogIndex(VOTERS),
    });
    let config = NodeConfig::new(LOCAL, 7, 1);
    let mut core =
        Core::new(config, log, &StartingPoint::default()).expect("a new cluster is sound");
    let mut actions = Vec::new();
    core.handle(Input::Tick, &mut actions);
    catch_up(&mut core, &mut actions);
    core
}

/// Executes all writes and applies that the core requests. Returns false if the member must stop
/// because its log and that of a leader contradict each other.
fn catch_up(core: &mut Core, actions: &mut Vec<Action>) -> bool {
    while !actions.is_empty() {
        for action in std::mem::take(actions) {
            let done = match action {
                Action::Persist(batch) => Input::Persisted(batch.number),
                Action::Apply(entries) => match entries.last() {
                    Some(last) => Input::Applied(last.index),
                    None => continue,
                },
                Action::CheckChange(change) => Input::ChangeChecked {
                    index: change.index,
                    accepted: true,
                },
                Action::ApplyChange(change) => Input::Applied(change.committed.index),
                Action::InstallSnapshot(state) => Input::Applied(state.index),
                Action::Contradicted(_) | Action::LostEntries(_) => return false,
                _ => continue,
            };
            core.handle(done, actions);
        }
    }
    true
}
