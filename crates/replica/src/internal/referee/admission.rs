//! Decides when a starting member may serve clients.

use std::time::Duration;

use ferrod_node::MemberId;

use super::inquiry::Inquiry;
use super::round::{Round, Standing};
use super::{
    Action, Began, Check, Evidence, LARGE_BYTES, Phase, Referee, Report, Situation, Start,
};

/// Time for which a member asks again if no other one has a summary for it.
const UNANSWERED_MAX: Duration = Duration::from_secs(5);
/// Limit of the rounds with an etcd before serving. A compaction in between makes one fail.
const ETCD_ATTEMPTS_MAX: u32 = 3;
/// Interval of saying what the member waits for.
const REPORT_INTERVAL: Duration = Duration::from_secs(30);

const FOR_PROOF: &str = "this member is fenced: it votes, but serves no client until a majority has the same state, or a ferrod \
    member of that majority can send its own. Start the members that are down. If it stays fenced, keep its directory, \
    run `ferroctl member remove`, and add it again with an empty one";
const FOR_AHEAD: &str = "waiting for the members that may have data which this one lacks; start them. If they are lost or \
    wrong, run `ferroctl member remove` for them at a member that serves; if they are right, replace this one. If they are \
    lost and no member serves, stop all members and delete member/unconfirmed on each";
const FOR_DECISION: &str =
    "waiting for enough members to decide a difference; start those that are down";
const FOR_SUMMARY: &str =
    "waiting for another member to compare this one with; start those that are down";
const FOR_HASHES: &str = "waiting for the hashes of other members";

/// How far a start has come.
#[derive(Debug, Default)]
pub(super) struct Admission {
    pub(super) start: Start,
    pub(super) started_at: Duration,
    /// Whether the latest summaries let the member serve.
    pub(super) has_passed_summaries: bool,
    /// Whether they are as much proof of equality as summaries can be.
    pub(super) has_equal_summaries: bool,
    /// Whether a majority has had the same hash of all rows.
    pub(super) has_equal_keys: bool,
    /// The last time at which it could not have served, however long it had waited for summaries.
    held_at: Duration,
    report_due: Duration,
    has_reported_ahead: bool,
    has_reported_uncompared: bool,
}

impl Referee {
    pub(super) fn start(&mut self, start: Start, situation: &Situation) {
        assert_eq!(self.phase, Phase::CatchingUp, "a process starts once");
        self.phase = Phase::Starting;
        self.admission = Admission {
            start,
            started_at: situation.now,
            held_at: situation.now,
            report_due: situation.now + UNANSWERED_MAX,
            ..Admission::default()
        };
        let has_own_past = start.had_data || start.is_unconfirmed || start.is_strict;
        self.inquiry_mut(Check::Start).is_open =
            self.settings.is_fenced || (has_own_past && situation.members.len() > 1);
        self.inquiry_mut(Check::Etcd).is_open = true;
    }

    /// Whether any difference of keys ends this start.
    pub(super) fn is_strict(&self, situation: &Situation) -> bool {
        self.phase == Phase::Starting
            && self.admission.start.is_strict
            && !situation.is_mixed()
            && !self.settings.is_fenced
    }

    pub(super) fn awaits_summaries(&self) -> bool {
        let lacks_proof = self.settings.is_fenced && !self.admission.has_equal_summaries;
        self.phase == Phase::Starting && (!self.admission.has_passed_summaries || lacks_proof)
    }

    /// Serves, or says why not.
    pub(super) fn admit(&mut self, situation: &Situation) {
        let is_uncompared = self.phase == Phase::Serving
            && situation.bytes > LARGE_BYTES
            && self.has_only_leader(situation)
            && self.has_tried_others(situation);
        if is_uncompared && !std::mem::replace(&mut self.admission.has_reported_uncompared, true) {
            self.act(Action::Report(Report::Uncompared), situation);
        }
        if self.phase != Phase::Starting {
            return;
        }
        let is_proved = self.admission.has_equal_keys
            && self.admission.has_equal_summaries
            && !self.inquiry(Check::Members).is_open;
        if self.settings.is_fenced && is_proved {
            self.act(Action::Acquit, situation);
        }
        match self.obstacle(situation) {
            None => self.act(Action::Serve, situation),
            Some(obstacle) if situation.now >= self.admission.report_due => {
                self.admission.report_due = situation.now + REPORT_INTERVAL;
                self.act(Action::Report(Report::Waiting(obstacle)), situation);
            }
            Some(_) => {}
        }
    }

    fn obstacle(&self, situation: &Situation) -> Option<&'static str> {
        // A large store is compared with etcd while it serves, because that takes as long as its start.
        let hashes_first = situation.is_mixed()
            && (situation.bytes <= LARGE_BYTES || self.admission.start.is_strict);
        let is_strict = self.is_strict(situation);
        let (own, etcd) = (self.inquiry(Check::Start), self.inquiry(Check::Etcd));
        let is_pending = |inquiry: &Inquiry, attempts_max| {
            inquiry.is_open
                && if inquiry.suspicion.is_some() {
                    is_strict
                } else {
                    inquiry.attempts < attempts_max
                }
        };
        let awaits_own = (hashes_first || is_strict || self.admission.start.is_unconfirmed)
            && is_pending(own, 1);
        let awaits_etcd = hashes_first
            && (situation.following_etcd().is_some() || self.needs_leader(Check::Etcd, situation))
            && is_pending(etcd, ETCD_ATTEMPTS_MAX);
        let has_doubt =
            |check: &Check| *check != Check::Members && self.inquiry(*check).has_doubt();
        let obstacles = [
            (self.settings.is_fenced, FOR_PROOF),
            (!self.settings.ahead.is_empty(), FOR_AHEAD),
            (Check::ALL.iter().any(has_doubt), FOR_DECISION),
            (!self.admission.has_passed_summaries, FOR_SUMMARY),
            (awaits_own || awaits_etcd, FOR_HASHES),
        ];
        obstacles
            .into_iter()
            .find_map(|(holds, text)| holds.then_some(text))
    }

    /// Notes what a round of summaries means for a starting member.
    pub(super) fn weigh_summaries(
        &mut self,
        round: &Round,
        standing: Standing,
        situation: &Situation,
    ) {
        let (own, now) = (self.settings.member, situation.now);
        let is_only_voter = situation.ids().all(|id| id == own || !situation.votes(id));
        let is_comparable =
            |answer: &Evidence| !matches!(answer, Evidence::Lacking | Evidence::Silent);
        let is_enough =
            is_only_voter || situation.is_mixed() || !round.others(is_comparable).is_empty();
        if self.admission.start.is_new
            && round
                .others(|answer| *answer != Evidence::Silent)
                .is_empty()
        {
            self.admission.held_at = now;
        }
        self.update_ahead(round, standing, situation);
        self.admission.has_passed_summaries = (is_enough
            || now >= self.admission.held_at + UNANSWERED_MAX)
            && self.settings.ahead.is_empty()
            && !self.inquiry(Check::Summaries).has_doubt();
    }

    /// Stores which members may have data that this one lacks, so that a restart without them does not
    /// let it serve.
    fn update_ahead(&mut self, round: &Round, standing: Standing, situation: &Situation) {
        let (agreeing, mut ahead) = (round.agreeing(), self.settings.ahead.clone());
        ahead.extend(agreeing.iter().filter_map(|id| match round.answers[id] {
            Evidence::Summary { ahead, .. } => ahead,
            _ => None,
        }));
        // An etcd has no summary by which it could ever agree.
        let can_agree =
            |id: &MemberId| situation.members.contains_key(id) && !situation.is_etcd(*id);
        ahead.retain(|id| can_agree(id) && *id != round.own && !agreeing.contains(id));
        if standing == Standing::Disputed {
            ahead.extend(round.others(|answer| answer.has_more_than(round.own_evidence())));
        }
        let mut older = round.others(|answer| *answer == Evidence::OlderRelease { differs: true });
        older.retain(|id| ahead.insert(*id));
        let is_first = !std::mem::replace(&mut self.admission.has_reported_ahead, true);
        if ahead != self.settings.ahead || (is_first && !ahead.is_empty()) {
            self.settings.ahead.clone_from(&ahead);
            self.act(Action::Await(ahead), situation);
        }
        if !older.is_empty() {
            let meaning = "found data inconsistency with a member which runs an older release; this one serves no client until that one is upgraded";
            let answers = round.to_string();
            let action = match self.settings.began {
                // Only its next start can find out that it has applied the log to no data.
                Began::Unknown => Action::Stop(format!("{meaning}: {answers}")),
                Began::Empty | Began::Restored => {
                    Action::Report(Report::Difference { meaning, answers })
                }
            };
            self.act(action, situation);
        }
    }
}
