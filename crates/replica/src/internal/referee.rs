//! Decides which members have the right state, and what follows for this one.
//!
//! [`Referee`] has no I/O and no clock: a driver gives it inputs, and carries out its actions in
//! their order. `agenda.rs` decides whom to ask for what, `round.rs` who is right, `rulings.rs` what
//! follows from that, and `admission.rs` when a starting member may serve.
//!
//! Four rules hold, which `Referee::act` asserts:
//!
//! 1. One sample decides nothing, and an etcd that leads is the last resort (`etcd_leader.rs`).
//! 2. A member that is wrong is fenced. It keeps its log and its vote, and each judges only itself.
//! 3. `CORRUPT` stops everybody, so only a voter raises it, and only if no majority agrees or the
//!    operator has enabled etcd's checks.
//! 4. A verdict is stored before it is acted on, and ends only with proof of equality or new data.
//!
//! `docs/consistency.md` has the decision table, and `testdata/referee.txt` a trace for each row.

mod admission;
mod agenda;
mod etcd_leader;
mod evidence;
mod inquiry;
mod member_lists;
mod mutants;
mod round;
mod rulings;
mod situation;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use ferrod_node::MemberId;

use admission::Admission;
use agenda::Agenda;
pub use evidence::{Began, Evidence, HashPoint, KeyHash, Question, Roles};
pub use inquiry::Check;
use inquiry::Inquiry;
pub use mutants::RefereeMutant;
pub use situation::{LARGE_BYTES, RunsEtcd, Settings, Situation, Start, Witness};

/// Everything that can happen to a referee.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// Time has passed, and the situation may have changed.
    Tick,
    /// The member has caught up and published its name, and wants to serve. At most once.
    Start(Start),
    /// The answer of a member. Each [`Action::Ask`] gets exactly one.
    Answer(Check, MemberId, Evidence),
    /// Another member asks for a comparison of all.
    Requested,
    /// Another member says that this one differs from the majority in this hash.
    Accused(KeyHash),
}

/// Everything that a referee can ask for, in the order in which it must take effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Ask a member, which may be this one.
    Ask(Check, MemberId, Question),
    /// Serve clients.
    Serve,
    /// Store that these members may have data which this one lacks.
    Await(BTreeSet<MemberId>),
    /// Store a verdict against this member, and serve no client and no snapshot any more.
    Fence {
        /// The difference.
        reason: String,
        /// The members from which its next start takes a database. Without any, it keeps its own.
        sources: Vec<MemberId>,
    },
    /// Remove the verdict.
    Acquit,
    /// Transfer the leadership to this member.
    HandOver(MemberId),
    /// Tell a member that the majority has this hash, and it has another.
    Accuse(MemberId, KeyHash, u32),
    /// Raise `CORRUPT` for a member, or for none.
    Alarm(MemberId),
    /// End the process with this message, which also ends all streams of its clients.
    Stop(String),
    /// Tell the operator.
    Report(Report),
}

/// What the operator is told.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Report {
    /// These other members have the same keys as this one.
    Equal(KeyHash, Vec<MemberId>),
    /// An etcd has the same members.
    SameMembers,
    /// A confirmed difference.
    Difference {
        /// What it means, and what leads out.
        meaning: &'static str,
        /// The answers of the members.
        answers: String,
    },
    /// All etcds that are now known to have other keys. Nothing but an operator repairs them.
    DifferingEtcds(Vec<MemberId>),
    /// Nobody but an etcd leader could be compared with this member, and the store is too large for that.
    Uncompared,
    /// What the member waits for before it serves.
    Waiting(&'static str),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    CatchingUp,
    Starting,
    Serving,
    Stopped,
}

/// Compares one member with the others, for the life of its process.
#[derive(Debug)]
pub struct Referee {
    /// `is_fenced` and `ahead` follow what is stored.
    settings: Settings,
    phase: Phase,
    /// One for each [`Check`].
    inquiries: [Inquiry; Check::ALL.len()],
    agenda: Agenda,
    admission: Admission,
    /// Whether a majority has had the same summary as this member.
    has_matched_majority: bool,
    /// The members that have had the same keys as this one, at any time in this run.
    once_equal: BTreeSet<MemberId>,
    /// The members whose keys are confirmed to differ from those of this one, and have not agreed since.
    differing: BTreeSet<MemberId>,
    /// The last [`Report::DifferingEtcds`].
    reported_etcds: Vec<MemberId>,
    actions: Vec<Action>,
}

impl Referee {
    /// For a member whose process has just started.
    #[must_use]
    pub fn new(settings: Settings) -> Referee {
        Referee {
            settings,
            phase: Phase::CatchingUp,
            inquiries: Default::default(),
            agenda: Agenda::default(),
            admission: Admission::default(),
            has_matched_majority: false,
            once_equal: BTreeSet::new(),
            differing: BTreeSet::new(),
            reported_etcds: Vec::new(),
            actions: Vec::new(),
        }
    }

    /// Returns what to do about an input. Nothing follows an [`Action::Stop`].
    pub fn handle(&mut self, input: Input, situation: &Situation) -> Vec<Action> {
        match input {
            _ if self.phase == Phase::Stopped => {}
            Input::Tick => {}
            Input::Start(start) => self.start(start, situation),
            Input::Answer(check, from, evidence) => self.hear(check, from, evidence, situation),
            Input::Requested => self.inquiry_mut(Check::Requested).is_open |= !situation.is_mixed(),
            Input::Accused(hash) => self.open_accusation(hash),
        }
        if self.phase != Phase::Stopped && situation.members.contains_key(&self.settings.member) {
            self.report_etcds(situation);
            self.open_checks(situation);
            self.admit(situation);
            self.hand_over(situation);
            self.begin_rounds(situation);
        }
        std::mem::take(&mut self.actions)
    }

    fn hear(&mut self, check: Check, from: MemberId, evidence: Evidence, situation: &Situation) {
        let slot = &mut self.inquiry_mut(check).round;
        let round = slot.as_mut().expect("an answer follows a question");
        assert!(round.awaited.remove(&from), "a question has one answer");
        round.answers.insert(from, evidence);
        // A majority of former members decides nothing, so such a round is repeated.
        if let Some(mut round) = slot.take_if(|round| round.awaited.is_empty())
            && (&round.roles, round.conf_changes) == (&situation.roles(), situation.conf_changes)
        {
            round.normalise(situation);
            self.conclude(check, &round, situation);
        }
    }

    /// Every action passes here.
    fn act(&mut self, action: Action, situation: &Situation) {
        assert_ne!(self.phase, Phase::Stopped, "{action:?} follows a stop");
        let own = self.settings.member;
        let is_confirmed = self.inquiries.iter().any(Inquiry::is_confirmed);
        match &action {
            Action::Ask(check, member, Question::Keys(_)) => assert!(
                !situation.is_leading_etcd(*member)
                    || situation.bytes <= LARGE_BYTES
                    || self.inquiry(*check).is_tied
                    || self.settings.is_fenced,
                "a hash would stall the leader of members that agree"
            ),
            Action::Serve => {
                assert!(
                    !self.settings.is_fenced && self.settings.ahead.is_empty(),
                    "a member serves in doubt"
                );
                assert_eq!(self.phase, Phase::Starting);
                self.phase = Phase::Serving;
            }
            Action::Fence { sources, .. } => {
                assert!(is_confirmed, "a verdict rests on one sample");
                assert!(
                    sources
                        .iter()
                        .all(|id| *id != own && !situation.is_etcd(*id)),
                    "a source cannot send a database"
                );
                self.settings.is_fenced = true;
            }
            Action::Acquit => {
                assert!(
                    self.settings.is_fenced && self.admission.has_equal_keys,
                    "a verdict ends without proof"
                );
                self.settings.is_fenced = false;
            }
            Action::Alarm(member) => {
                assert!(is_confirmed, "an alarm rests on one sample");
                assert!(situation.votes(own), "a learner raises an alarm");
                assert!(
                    *member == MemberId::NONE || self.settings.wants_alarms,
                    "an alarm stops a majority that agrees"
                );
            }
            Action::Accuse(..) => assert!(is_confirmed, "an accusation rests on one sample"),
            Action::Stop(_) => {
                assert!(
                    self.settings.is_fenced || self.phase == Phase::Starting,
                    "a member stops without a stored verdict"
                );
                self.phase = Phase::Stopped;
            }
            Action::Ask(..) | Action::Await(_) | Action::HandOver(_) | Action::Report(_) => {}
        }
        self.actions.push(action);
    }

    /// Whether this member may have restored data that the majority lacks. A hash cannot tell that
    /// from damage, so the member must not give up its state for one.
    fn may_know_better(&self, situation: &Situation) -> bool {
        let may_have_backup = match self.settings.began {
            Began::Restored => true,
            Began::Unknown => !situation.is_mixed(),
            Began::Empty => false,
        };
        may_have_backup && !self.has_matched_majority
    }

    fn inquiry(&self, check: Check) -> &Inquiry {
        &self.inquiries[check as usize]
    }

    fn inquiry_mut(&mut self, check: Check) -> &mut Inquiry {
        &mut self.inquiries[check as usize]
    }
}
