//! The rounds of one check: when the next may begin, and whether a difference is confirmed.

use std::time::Duration;

use ferrod_node::MemberId;

use super::evidence::Evidence;
use super::mutants::RefereeMutant;
use super::round::{Round, Standing};

/// Time for which members that have not answered may still decide a difference. An alarm stays until
/// a person disarms it, even if the difference heals.
pub(super) const UNDECIDED_MAX: Duration = Duration::from_secs(30);
/// The shortest pause between two rounds.
pub(super) const PAUSE: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(3600);

/// A reason to compare. Each has at most one round at a time, so a slow hash delays no other check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Check {
    /// Any member has started: the summaries.
    Summaries,
    /// A membership change was decided in a mixed cluster: the lists of members.
    Members,
    /// This member has started: its keys.
    Start,
    /// An etcd can be asked for the first time since then: its keys.
    Etcd,
    /// The history was compacted: the hashes that all have kept.
    Compaction,
    /// `--corrupt-check-time` has passed: all rows.
    AllRows,
    /// Another member or another check has asked for it: the keys.
    Requested,
    /// Another member says that this one differs from the majority: the keys.
    Accused,
}

impl Check {
    pub(super) const ALL: [Check; 8] = [
        Check::Summaries,
        Check::Members,
        Check::Start,
        Check::Etcd,
        Check::Compaction,
        Check::AllRows,
        Check::Requested,
        Check::Accused,
    ];
}

/// The state of one check.
#[derive(Debug, Default)]
pub(super) struct Inquiry {
    /// Whether it needs another round.
    pub(super) is_open: bool,
    pub(super) not_before: Duration,
    pub(super) round: Option<Round>,
    /// The number of rounds that have settled nothing.
    pub(super) attempts: u32,
    pub(super) suspicion: Option<Suspicion>,
    /// Whether a difference is confirmed which only an etcd leader could decide.
    pub(super) is_tied: bool,
}

/// A difference that was seen, and has not been disproved.
#[derive(Debug)]
pub(super) struct Suspicion {
    pub(super) standing: Standing,
    differing: Vec<MemberId>,
    /// When the standing was first seen.
    pub(super) since: Duration,
    /// The last round that has seen it, or in which nobody has answered.
    upheld_at: Duration,
    /// The number of rounds in a row that have seen it.
    samples: u32,
    pub(super) is_reported: bool,
}

impl Inquiry {
    /// Notes what a round has found. Returns whether that confirms a difference.
    pub(super) fn note(&mut self, round: &Round, standing: Standing, now: Duration) -> bool {
        if standing == Standing::Unopposed {
            self.suspicion
                .take_if(|suspicion| suspicion.ends_with(round, now));
            self.is_tied &= self.suspicion.is_some();
            return false;
        }
        let differing = round.differing();
        let earlier = self
            .suspicion
            .take()
            .filter(|earlier| earlier.standing == standing);
        let repeated = earlier
            .as_ref()
            .filter(|earlier| differing.iter().all(|id| earlier.differing.contains(id)));
        let samples = repeated.map_or(1, |earlier| earlier.samples.saturating_add(1));
        self.suspicion = Some(Suspicion {
            standing,
            differing,
            since: earlier.as_ref().map_or(now, |earlier| earlier.since),
            upheld_at: now,
            samples,
            is_reported: repeated.is_some_and(|earlier| earlier.is_reported),
        });
        self.is_confirmed()
    }

    pub(super) fn is_confirmed(&self) -> bool {
        self.suspicion.as_ref().is_some_and(|suspicion| {
            suspicion.samples > 1 || RefereeMutant::OneSampleDecides.is_on()
        })
    }

    /// Whether this member may be the one that is wrong.
    pub(super) fn has_doubt(&self) -> bool {
        self.suspicion
            .as_ref()
            .is_some_and(|suspicion| suspicion.standing != Standing::Right)
    }

    /// Triples the pause, because a round may read the whole store of each member.
    pub(super) fn back_off(&mut self, now: Duration) {
        self.not_before = now + (PAUSE * 3_u32.saturating_pow(self.attempts)).min(PAUSE_MAX);
        self.attempts = self.attempts.saturating_add(1);
    }

    pub(super) fn close(&mut self) {
        assert!(self.round.is_none(), "a check ends between its rounds");
        *self = Inquiry::default();
    }
}

impl Suspicion {
    /// Whether a round without a difference ends it. The member that differed may be restarting.
    fn ends_with(&mut self, round: &Round, now: Duration) -> bool {
        self.samples = 0;
        if round
            .others(|answer| *answer != Evidence::Silent)
            .is_empty()
        {
            self.upheld_at = now;
        }
        let agreeing = round.agreeing();
        let is_settled = |id: &MemberId| agreeing.contains(id) || !round.roles.contains_key(&id.0);
        round.is_proof()
            || self.differing.iter().all(is_settled)
            || now >= self.upheld_at + UNDECIDED_MAX
    }
}
