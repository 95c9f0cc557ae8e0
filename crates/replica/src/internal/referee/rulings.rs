//! Decides what follows from a round. [`Referee::rule`] is the decision table.

use std::time::Duration;

use ferrod_node::{LogIndex, MemberId};

use super::inquiry::{PAUSE, UNDECIDED_MAX};
use super::round::{Round, Standing};
use super::{
    Action, Check, Evidence, KeyHash, Phase, Question, Referee, RefereeMutant, Report, Situation,
    member_lists,
};

/// Limit of the repetitions of a round in which members had nothing to compare.
pub(super) const ATTEMPTS_MAX: u32 = 3;
/// Pause between the two samples of a difference that may pass.
const CONFIRMATION_PAUSE: Duration = Duration::from_secs(2);

const OTHERS_DIFFER: &str = "found data inconsistency: members differ from the majority; a ferrod member repairs itself, an etcd \
    member must be removed and added again";
const UNDECIDED: &str =
    "found data inconsistency: members differ, and it is not known which are right";
const KEEPS_BACKUP: &str = "this member keeps its data: it may have a restored backup that the majority lacks; upgrade all members";
const STAYS_FENCED: &str = "found data inconsistency with peers again; this member stays fenced";
const OTHER_MEMBERS: &str = "this member has other members than etcd, and stays because the etcds have no quorum without ferrod; \
    remove the members in which the lists differ before any other change";

/// Whether a check needs more rounds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Settled,
    Open,
}

impl Referee {
    pub(super) fn conclude(&mut self, check: Check, round: &Round, situation: &Situation) {
        self.inquiry_mut(check).not_before = situation.now + PAUSE;
        match round.question {
            Question::Summary { index, .. } => self.conclude_summaries(index, round, situation),
            Question::Keys(hash) => self.conclude_keys(check, hash, round, situation),
            Question::Members => self.conclude_members(round, situation),
        }
    }

    fn conclude_summaries(&mut self, index: LogIndex, round: &Round, situation: &Situation) {
        let (check, (standing, right)) = (Check::Summaries, round.judge());
        let is_confirmed = self.inquiry_mut(check).note(round, standing, situation.now);
        // Members that differ find that out themselves.
        let is_right = !self.inquiry(check).has_doubt();
        let has_answered = |id| {
            round
                .answers
                .get(&id)
                .is_some_and(|answer| *answer != Evidence::Silent)
        };
        let has_all = situation
            .ids()
            .all(|id| situation.is_etcd(id) || has_answered(id));
        self.has_matched_majority |= is_right && round.is_proof();
        // Neither etcds nor fenced members have summaries, so these may never find a majority. The keys decide.
        let is_moot = situation.is_mixed()
            && (is_right || standing == Standing::Disputed)
            && round.answers.keys().copied().all(has_answered);
        self.admission.has_equal_summaries = is_moot || (is_right && (round.is_proof() || has_all));
        // An alarm that was disarmed is not raised again for the same entry.
        let is_known = standing == Standing::Disputed && index <= self.agenda.summarised;
        let is_settled = match is_right {
            true => has_all,
            false => {
                is_known
                    || (is_confirmed
                        && self.rule(check, round, (standing, right), situation)
                            == Outcome::Settled)
            }
        };
        if is_settled {
            self.agenda.summarised = index;
            self.inquiry_mut(check).suspicion = None;
        }
        if self.phase == Phase::Starting {
            self.weigh_summaries(round, standing, situation);
        }
    }

    fn conclude_keys(&mut self, check: Check, hash: KeyHash, round: &Round, situation: &Situation) {
        let ((standing, right), now) = (round.judge(), situation.now);
        let agreeing = round.agreeing();
        self.once_equal.extend(&agreeing);
        self.differing.retain(|id| !agreeing.contains(id));
        if !agreeing.is_empty() {
            self.act(Action::Report(Report::Equal(hash, agreeing)), situation);
        }
        let is_confirmed = self.inquiry_mut(check).note(round, standing, now);
        if is_confirmed {
            self.differing.extend(round.differing());
        }
        if check == Check::Start {
            let is_proof = round.is_proof() || RefereeMutant::UnknownTakenForEqual.is_on();
            self.admission.has_equal_keys = is_proof && !self.inquiry(check).has_doubt();
        }
        let outcome = match standing {
            Standing::Unopposed if self.tries_earlier_compaction(check, hash, round, situation) => {
                return;
            }
            Standing::Unopposed => self.without_difference(check, round, situation),
            _ if is_confirmed => self.rule(check, round, (standing, right), situation),
            _ => {
                // What a ferrod has kept does not change, and etcd's own check reports it at once.
                let is_fixed = check == Check::Compaction && !situation.is_mixed();
                self.inquiry_mut(check).not_before = if is_fixed {
                    now
                } else {
                    now + CONFIRMATION_PAUSE
                };
                return;
            }
        };
        let lacks_proof =
            check == Check::Start && self.settings.is_fenced && !self.admission.has_equal_keys;
        match outcome {
            Outcome::Settled if !lacks_proof => self.inquiry_mut(check).close(),
            _ => {
                self.inquiry_mut(check).back_off(now);
                self.rest_leader(check, round, situation);
            }
        }
    }

    /// A leader looks for the latest compaction of which all members have a hash.
    fn tries_earlier_compaction(
        &mut self,
        check: Check,
        hash: KeyHash,
        round: &Round,
        situation: &Situation,
    ) -> bool {
        if check != Check::Compaction
            || situation.is_mixed()
            || self.inquiry(check).suspicion.is_some()
        {
            return false;
        }
        self.agenda.compactions.pop();
        if round.is_complete() {
            self.agenda.compactions.clear();
            (self.agenda.compacted, self.agenda.unmatched_since) = (hash.revision(), None);
        }
        self.inquiry_mut(check).not_before = situation.now;
        !self.agenda.compactions.is_empty()
    }

    fn without_difference(
        &mut self,
        check: Check,
        round: &Round,
        situation: &Situation,
    ) -> Outcome {
        let inquiry = self.inquiry(check);
        if inquiry.suspicion.is_some() {
            self.turn_to_newest(check, round);
            return Outcome::Open;
        }
        let has_all_asked = round.answers.values().all(Evidence::counts);
        let is_exhausted = inquiry.attempts >= ATTEMPTS_MAX;
        let is_settled = match check {
            Check::Etcd => round.agreeing().iter().any(|id| situation.is_etcd(*id)),
            Check::Compaction => !situation.is_mixed() || has_all_asked || is_exhausted,
            Check::AllRows => has_all_asked || inquiry.attempts > 0,
            Check::Start if situation.is_mixed() || !self.admission.start.had_data => {
                has_all_asked || is_exhausted
            }
            Check::Start => round.is_proof() || round.is_complete(),
            _ => round.is_complete() || is_exhausted,
        };
        if is_settled {
            Outcome::Settled
        } else {
            Outcome::Open
        }
    }

    /// A member that restarts loses the hashes that it has kept, so the newest state must tell. Returns whether
    /// the round was about such a hash.
    fn turn_to_newest(&mut self, check: Check, round: &Round) -> bool {
        match check {
            Check::Accused if matches!(round.question, Question::Keys(KeyHash::Compaction(_))) => {
                self.agenda.accusation.take().is_some()
            }
            Check::Compaction => !std::mem::take(&mut self.agenda.compactions).is_empty(),
            _ => false,
        }
    }

    /// Acts on a confirmed difference of summaries or keys.
    fn rule(
        &mut self,
        check: Check,
        round: &Round,
        (standing, mut right): (Standing, Vec<MemberId>),
        situation: &Situation,
    ) -> Outcome {
        // Summaries say what each member began with, so their standing has allowed for it.
        let may_know_better = check != Check::Summaries && self.may_know_better(situation);
        match standing {
            Standing::Wrong if !may_know_better => {
                right.retain(|id| !situation.is_etcd(*id));
                self.fence(check, round, right, situation)
            }
            Standing::Wrong | Standing::Outvoted if !may_know_better || situation.is_mixed() => {
                self.fence(check, round, Vec::new(), situation)
            }
            _ if check == Check::Start && self.is_strict(situation) => {
                self.act(Action::Stop(inconsistency(round)), situation);
                Outcome::Settled
            }
            Standing::Wrong | Standing::Outvoted => {
                self.report(check, KEEPS_BACKUP, round, situation);
                Outcome::Settled
            }
            Standing::Disputed => self.rule_on_dispute(check, round, situation),
            Standing::Right | Standing::Unopposed => self.accuse(check, round, situation),
        }
    }

    fn rule_on_dispute(&mut self, check: Check, round: &Round, situation: &Situation) -> Outcome {
        if round
            .answers
            .values()
            .any(|answer| *answer == Evidence::Lacking)
            && self.turn_to_newest(check, round)
        {
            return Outcome::Open;
        }
        let (agreeing, differing) = (round.agreeing(), round.differing());
        let has_etcd = |members: &[MemberId]| members.iter().any(|id| situation.is_etcd(*id));
        let suspicion = self.inquiry(check).suspicion.as_ref();
        let is_overdue =
            suspicion.is_some_and(|suspicion| situation.now >= suspicion.since + UNDECIDED_MAX);
        // With its answer there might be a majority.
        let is_missed = |id: MemberId| match round.answers.get(&id) {
            Some(answer) => !answer.counts() && !is_overdue,
            None => true,
        };
        if check != Check::Summaries
            && situation
                .connected()
                .any(|id| situation.is_etcd(id) && is_missed(id))
        {
            self.inquiry_mut(check).is_tied = true;
            return Outcome::Open;
        }
        // An etcd that has differed all along says nothing against a member that has matched another one.
        let is_vouched_for = self.once_equal.iter().any(|id| situation.is_etcd(*id))
            && !differing.iter().any(|id| self.once_equal.contains(id));
        let is_dispensable = self.phase != Phase::Serving
            || !situation.votes(round.own)
            || (agreeing.is_empty()
                && (situation.is_etcd(situation.leader) || check == Check::Etcd));
        let gives_way =
            is_dispensable && !is_vouched_for && has_etcd(&differing) && !has_etcd(&agreeing);
        // Its accuser has reached a majority that this member does not reach.
        let is_accused =
            check == Check::Accused && !round.is_complete() && !self.may_know_better(situation);
        if gives_way || is_accused || self.settings.is_fenced {
            return self.fence(check, round, Vec::new(), situation);
        }
        let is_first = self.report(check, UNDECIDED, round, situation);
        let lacks_summaries = check == Check::Summaries && situation.is_mixed();
        if is_first && lacks_summaries {
            let by_keys = self.inquiry_mut(Check::Requested);
            (by_keys.is_open, by_keys.is_tied) = (true, true);
        }
        if !(round.is_complete() || is_overdue) {
            return Outcome::Open;
        }
        let is_among_voters =
            self.may_raise_alarms(situation) && differing.iter().any(|id| situation.votes(*id));
        if is_among_voters && !lacks_summaries && !situation.has_alarm {
            self.act(Action::Alarm(MemberId::NONE), situation);
            return Outcome::Open;
        }
        Outcome::Settled
    }

    /// Tells the members that differ from the majority, which then compare themselves.
    fn accuse(&mut self, check: Check, round: &Round, situation: &Situation) -> Outcome {
        self.report(check, OTHERS_DIFFER, round, situation);
        let mut outcome = Outcome::Settled;
        for member in round.differing() {
            self.name_in_alarm(member, situation);
            if let (Question::Keys(of), Evidence::Hash(hash)) =
                (round.question, round.own_evidence())
                && !situation.is_etcd(member)
            {
                self.act(Action::Accuse(member, of, *hash), situation);
                // The message may be lost. Periodic checks repeat it anyway.
                if !matches!(check, Check::Compaction | Check::AllRows) {
                    outcome = Outcome::Open;
                }
            }
        }
        outcome
    }

    /// Stores a verdict against this member, and ends its process. The next one takes the database of a
    /// source, or else only votes.
    fn fence(
        &mut self,
        check: Check,
        round: &Round,
        sources: Vec<MemberId>,
        situation: &Situation,
    ) -> Outcome {
        if self.settings.is_fenced && sources.is_empty() {
            self.report(check, STAYS_FENCED, round, situation);
            return Outcome::Open;
        }
        let reason = inconsistency(round);
        let last_words = match sources.is_empty() {
            true => format!(
                "this member is fenced; start it again, so that it votes and is compared anew: {reason}"
            ),
            false => {
                format!("this member takes the state of another one at its next start: {reason}")
            }
        };
        self.act(Action::Fence { reason, sources }, situation);
        if self.phase == Phase::Serving && !matches!(check, Check::Summaries | Check::Accused) {
            self.name_in_alarm(round.own, situation);
        }
        self.act(Action::Stop(last_words), situation);
        Outcome::Settled
    }

    /// Raises the alarm that etcd's checks would. A ferrod that is on trial in a mixed cluster causes none.
    fn name_in_alarm(&mut self, member: MemberId, situation: &Situation) {
        let is_on_trial = situation.is_mixed() && !situation.is_etcd(member);
        if self.settings.wants_alarms && self.may_raise_alarms(situation) && !is_on_trial {
            self.act(Action::Alarm(member), situation);
        }
    }

    fn may_raise_alarms(&self, situation: &Situation) -> bool {
        situation.votes(self.settings.member) || RefereeMutant::LearnerRaisesAlarm.is_on()
    }

    /// Lists of members are not put to the vote, because they say who votes.
    fn conclude_members(&mut self, round: &Round, situation: &Situation) {
        let check = Check::Members;
        if !round.agreeing().is_empty() {
            self.agenda.members = Some((round.roles.clone(), round.conf_changes));
            self.inquiry_mut(check).close();
            return self.act(Action::Report(Report::SameMembers), situation);
        }
        let theirs = round
            .differing()
            .into_iter()
            .filter_map(|id| match &round.answers[&id] {
                Evidence::Members(roles) => Some(roles.clone()),
                _ => None,
            });
        let theirs: Vec<_> = theirs.collect();
        if theirs.is_empty()
            || !self
                .inquiry_mut(check)
                .note(round, Standing::Disputed, situation.now)
        {
            return;
        }
        let is_running_etcd = |id| {
            situation
                .connected()
                .any(|other| other.0 == id && situation.is_etcd(other))
        };
        if member_lists::stays(round.own.0, &round.roles, &theirs, is_running_etcd) {
            self.report(check, OTHER_MEMBERS, round, situation);
            return;
        }
        // With other quorums it must not even vote, so each start ends here.
        let reason = inconsistency(round);
        let last_words = format!(
            "{reason} (is --max-learners the same on all, or has a learner been updated through an etcd before 3.6.12?); run \
             `ferroctl member remove` at an etcd for the members in which the lists differ, and start this one again"
        );
        self.act(
            Action::Fence {
                reason,
                sources: Vec::new(),
            },
            situation,
        );
        self.act(Action::Stop(last_words), situation);
    }

    /// Reports when other etcds differ than before. The word of a fenced member does not count.
    pub(super) fn report_etcds(&mut self, situation: &Situation) {
        self.differing
            .retain(|id| situation.members.contains_key(id));
        let counts = |id: &MemberId| situation.is_etcd(*id) && !self.settings.is_fenced;
        let etcds: Vec<_> = self.differing.iter().copied().filter(counts).collect();
        if etcds != self.reported_etcds {
            self.reported_etcds.clone_from(&etcds);
            self.act(Action::Report(Report::DifferingEtcds(etcds)), situation);
        }
    }

    /// Reports each difference once. Returns whether it was new.
    fn report(
        &mut self,
        check: Check,
        meaning: &'static str,
        round: &Round,
        situation: &Situation,
    ) -> bool {
        let suspicion = self.inquiry_mut(check).suspicion.as_mut();
        let is_new =
            suspicion.is_some_and(|suspicion| !std::mem::replace(&mut suspicion.is_reported, true));
        if is_new {
            let answers = round.to_string();
            self.act(
                Action::Report(Report::Difference { meaning, answers }),
                situation,
            );
        }
        is_new
    }
}

/// Begins with the words of etcd's initial corruption check.
fn inconsistency(round: &Round) -> String {
    format!("{} found data inconsistency with peers: {round}", round.own)
}
