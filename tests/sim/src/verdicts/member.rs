//! A member: its directory, and the process that a supervisor starts in it.

use std::collections::BTreeSet;
use std::time::Duration;

use ferrod_node::MemberId;
use ferrod_recovery::internal::{Doubt, MemberCondition};
use ferrod_replica::internal::referee::{
    Action, Began, Evidence, Input, KeyHash, Question, Referee, Settings, Start,
};
use ferrod_store::Summary;

use super::Log;

/// The data of a member: what its summary shows, and what its hashes show.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct State {
    pub(super) revision: i64,
    pub(super) keys: u32,
}

impl State {
    pub(super) const RIGHT: State = State {
        revision: 100,
        keys: 0,
    };
}

#[derive(Debug, Default)]
pub(super) struct Member {
    pub(super) is_learner: bool,
    pub(super) is_etcd: bool,
    pub(super) began: Began,
    pub(super) state: State,
    pub(super) condition: MemberCondition,
    pub(super) ahead: BTreeSet<MemberId>,
    pub(super) sources: Vec<MemberId>,
    /// Whether a verdict against its state is in force, whatever its directory says.
    pub(super) is_condemned: bool,
    pub(super) meets_false_hash: bool,
    pub(super) process: Option<Process>,
    /// The step from which it is started again.
    pub(super) back_at: u32,
}

#[derive(Debug)]
pub(super) struct Process {
    pub(super) referee: Referee,
    /// It has no summaries and no hashes from before.
    pub(super) began_at: Log,
    /// Present until it has published its name.
    start: Option<Start>,
    serves: bool,
    /// Each with the step at which it arrives.
    inputs: Vec<(u32, Input)>,
}

impl Member {
    pub(super) fn is_right(&self) -> bool {
        self.state == State::RIGHT
    }

    pub(super) fn serves(&self) -> bool {
        self.process.as_ref().is_some_and(|process| process.serves)
    }

    pub(super) fn begin(&mut self, member: MemberId, began_at: Log, wants_alarms: bool) {
        let is_unconfirmed = self.condition.has(Doubt::Unconfirmed);
        let referee = Referee::new(Settings {
            member,
            began: self.began,
            is_fenced: self.condition.has(Doubt::Differs),
            ahead: self.ahead.clone(),
            compactions: Some(Duration::from_secs(10)),
            all_rows: None,
            wants_alarms,
        });
        let start = Some(Start {
            had_data: true,
            is_new: is_unconfirmed,
            is_unconfirmed,
            is_strict: false,
        });
        self.process = Some(Process {
            referee,
            began_at,
            start,
            serves: false,
            inputs: Vec::new(),
        });
    }

    pub(super) fn end(&mut self, back_at: u32) {
        (self.process, self.back_at) = (None, back_at);
    }

    pub(super) fn replace(&mut self, state: State) {
        (self.state, self.began, self.is_condemned) = (state, Began::Unknown, false);
        self.condition = self
            .condition
            .without(Doubt::Replacing)
            .without(Doubt::Differs);
        self.ahead.clear();
    }

    pub(super) fn deliver(&mut self, step: u32, input: Input) {
        if let Some(process) = &mut self.process {
            process.inputs.push((step, input));
        }
    }

    pub(super) fn take_inputs(&mut self, step: u32, has_leader: bool) -> Vec<Input> {
        let Some(process) = self.process.as_mut().filter(|_| !self.is_etcd) else {
            return Vec::new();
        };
        let first = process
            .start
            .take_if(|_| has_leader)
            .map_or(Input::Tick, Input::Start);
        let arrived = process.inputs.extract_if(.., |(at, _)| *at <= step);
        std::iter::once(first)
            .chain(arrived.map(|(_, input)| input))
            .collect()
    }

    /// Changes the directory as the server does.
    pub(super) fn store(&mut self, action: Action) {
        let condition = self.condition;
        self.condition = match action {
            Action::Serve => {
                self.process.as_mut().expect("only a process acts").serves = true;
                self.ahead.clear();
                condition.without(Doubt::Unconfirmed)
            }
            Action::Await(ahead) => {
                self.ahead = ahead;
                condition.with(Doubt::Unconfirmed)
            }
            Action::Fence { sources, .. } => {
                (self.sources, self.is_condemned) = (sources, true);
                match self.sources.is_empty() {
                    true => condition.with(Doubt::Differs).with(Doubt::Unconfirmed),
                    false => condition.with(Doubt::Replacing),
                }
            }
            Action::Acquit => {
                self.is_condemned = false;
                condition.without(Doubt::Differs)
            }
            _ => condition,
        };
    }

    /// Its answer to a question about its data; `None` for one about the members.
    pub(super) fn answer(&self, question: Question, is_own: bool) -> Option<Evidence> {
        let Some(Process { began_at, .. }) = &self.process else {
            return Some(Evidence::Silent);
        };
        let is_fenced = self.condition.has(Doubt::Differs) && !is_own;
        Some(match question {
            Question::Summary { index, .. } if is_fenced || index.0 <= began_at.starts => {
                Evidence::Lacking
            }
            Question::Summary { .. } => Evidence::Summary {
                summary: Summary {
                    revision: self.state.revision,
                    ..Summary::of_empty_store()
                },
                began: self.began,
                ahead: self.ahead.first().copied(),
                digest: (!is_own).then_some(self.state.keys),
            },
            Question::Keys(KeyHash::Compaction(point))
                if point.revision <= began_at.compactions =>
            {
                Evidence::Lacking
            }
            Question::Keys(_) if is_fenced => Evidence::DoubtfulHash(self.state.keys),
            Question::Keys(_) => Evidence::Hash(self.state.keys),
            Question::Members => return None,
        })
    }
}
