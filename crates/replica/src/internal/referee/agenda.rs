//! Decides when to ask whom for what.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ferrod_node::{LogIndex, MemberId};

use super::inquiry::PAUSE;
use super::round::Round;
use super::{Action, Began, Check, KeyHash, Phase, Question, Referee, Roles, Situation, Witness};

/// An etcd that is asked before its compaction has ended scans its whole store in vain. So it gets a
/// second for each so many bytes.
const COMPACTED_BYTES_PER_SECOND: u64 = 16 << 20;
/// The newest state is compared if no hash of a compaction could be compared for this time. Members
/// that take long for a hash skip compactions, and each may hash others than the rest.
const UNMATCHED_MAX: Duration = Duration::from_secs(3600);
/// The longest pause of an open check after the leader or a connection has changed.
const CHANGE_PAUSE: Duration = Duration::from_secs(2);
const HAND_OVER_PAUSE: Duration = Duration::from_secs(2);

/// What has been compared, and what is due.
#[derive(Debug, Default)]
pub(super) struct Agenda {
    /// The entry up to which no more summaries are needed.
    pub(super) summarised: LogIndex,
    /// The list that an etcd had too, and the number of changes then.
    pub(super) members: Option<(Roles, u64)>,
    /// The revision up to which no more compactions are compared.
    pub(super) compacted: i64,
    /// The hashes of compactions that are still to be tried, the latest last.
    pub(super) compactions: Vec<KeyHash>,
    /// Since when all members are there, and yet none of these could be compared.
    pub(super) unmatched_since: Option<Duration>,
    pub(super) accusation: Option<KeyHash>,
    compactions_due: Option<Duration>,
    all_rows_due: Option<Duration>,
    /// The last member that was offered the leadership, and when the next may be.
    successor: (MemberId, Duration),
    /// The leader and the members at the last input.
    seen: (MemberId, BTreeMap<MemberId, Witness>),
}

/// Whether a period has passed. The first begins with the first call.
fn has_passed(due: &mut Option<Duration>, period: Option<Duration>, now: Duration) -> bool {
    let has_passed = due.is_some_and(|due| now >= due);
    if has_passed || due.is_none() {
        *due = period.map(|period| now.saturating_add(period));
    }
    has_passed
}

impl Referee {
    pub(super) fn open_accusation(&mut self, hash: KeyHash) {
        if !self.settings.is_fenced && !self.inquiry(Check::Accused).is_open {
            self.agenda.accusation = Some(hash);
            self.inquiry_mut(Check::Accused).is_open = true;
        }
    }

    /// Opens the checks for which the situation gives a reason.
    pub(super) fn open_checks(&mut self, situation: &Situation) {
        let now = situation.now;
        if (self.agenda.seen.0, &self.agenda.seen.1) != (situation.leader, &situation.members) {
            self.agenda.seen = (situation.leader, situation.members.clone());
            for inquiry in self
                .inquiries
                .iter_mut()
                .filter(|inquiry| inquiry.attempts > 0)
            {
                inquiry.not_before = inquiry.not_before.min(now + CHANGE_PAUSE);
                inquiry.attempts = inquiry.attempts.min(super::rulings::ATTEMPTS_MAX);
            }
        }
        // The etcds may have accepted a change that has left this member's list as it was.
        self.inquiry_mut(Check::Members).is_open = situation.is_mixed()
            && self.agenda.members != Some((situation.roles(), situation.conf_changes));
        self.inquiry_mut(Check::Summaries).is_open =
            self.awaits_summaries() || situation.summarised > Some(self.agenda.summarised);
        if self.settings.is_fenced {
            return;
        }
        let leads = situation.leader == self.settings.member && situation.members.len() > 1;
        if has_passed(&mut self.agenda.all_rows_due, self.settings.all_rows, now) && leads {
            self.inquiry_mut(Check::AllRows).is_open = true;
        }
        let is_due = has_passed(
            &mut self.agenda.compactions_due,
            self.settings.compactions,
            now,
        );
        // An etcd leader compares nothing by default, so in a mixed cluster each ferrod does.
        if !self.inquiry(Check::Compaction).is_open && (situation.is_mixed() || (is_due && leads)) {
            self.open_compactions(situation);
        }
    }

    fn open_compactions(&mut self, situation: &Situation) {
        let (agenda, now) = (&mut self.agenda, situation.now);
        let hashes = situation
            .compactions
            .iter()
            .copied()
            .map(KeyHash::Compaction);
        let digests = situation.digests.iter().copied().map(KeyHash::Digest);
        agenda.compactions = match situation.is_mixed() {
            true => hashes.take(1).collect(),
            false => digests.chain(hashes).rev().collect(),
        };
        agenda
            .compactions
            .retain(|hash| hash.revision() > agenda.compacted);
        let Some(latest) = agenda.compactions.last() else {
            return;
        };
        if situation.is_mixed() {
            agenda.compacted = latest.revision();
            let compacting = Duration::from_secs(situation.bytes / COMPACTED_BYTES_PER_SECOND);
            self.inquiry_mut(Check::Compaction).not_before = now + PAUSE + compacting;
        } else if situation.connected().count() < situation.members.len() {
            agenda.unmatched_since = None;
        } else if now >= *agenda.unmatched_since.get_or_insert(now) + UNMATCHED_MAX {
            agenda.unmatched_since = None;
            self.inquiry_mut(Check::Requested).is_open = true;
        }
        self.inquiry_mut(Check::Compaction).is_open = true;
    }

    pub(super) fn begin_rounds(&mut self, situation: &Situation) {
        for check in Check::ALL {
            let inquiry = self.inquiry(check);
            let is_due =
                inquiry.is_open && inquiry.round.is_none() && situation.now >= inquiry.not_before;
            if !is_due || !self.may_begin(check, situation) {
                continue;
            }
            let awaited = self.witnesses(check, situation);
            if check == Check::Start
                && awaited.len() == 1
                && situation.is_mixed()
                && inquiry.suspicion.is_none()
                && !self.settings.is_fenced
            {
                // There is no other ferrod, and the etcds have a check of their own.
                if !self.expects_witness(situation) {
                    self.inquiry_mut(check).close();
                }
                continue;
            }
            let Some(question) = self.question(check, &awaited, situation) else {
                continue;
            };
            for member in &awaited {
                self.act(Action::Ask(check, *member, question), situation);
            }
            self.inquiry_mut(check).round = Some(Round {
                own: self.settings.member,
                question,
                roles: situation.roles(),
                conf_changes: situation.conf_changes,
                awaited,
                answers: BTreeMap::new(),
            });
        }
    }

    fn may_begin(&self, check: Check, situation: &Situation) -> bool {
        match check {
            // With other members it may never catch up.
            Check::Members => true,
            _ if self.phase == Phase::CatchingUp => false,
            _ if self.inquiry(check).suspicion.is_some() => true,
            Check::Etcd if self.settings.is_fenced => false,
            Check::Etcd => {
                situation.following_etcd().is_some()
                    || (self.needs_leader(check, situation) && self.has_tried_others(situation))
            }
            Check::Start if self.phase == Phase::Starting => {
                self.admission.has_passed_summaries || situation.is_mixed()
            }
            // Otherwise an alarm might name the only member that is right.
            Check::Start => situation.is_mixed() || !self.may_know_better(situation),
            _ => true,
        }
    }

    /// The members to ask. An etcd holds up its writes while it hashes, so few are asked at first.
    fn witnesses(&self, check: Check, situation: &Situation) -> BTreeSet<MemberId> {
        let (inquiry, start) = (self.inquiry(check), self.admission.start);
        let needs_all = inquiry.suspicion.is_some() || self.settings.is_fenced;
        let needs_leader = self.needs_leader(check, situation);
        // Any voter may lead by the time that the question arrives.
        let hands_over = self.settings.is_fenced && situation.leader == self.settings.member;
        let joins = self.phase == Phase::Starting && start.is_unconfirmed && !start.is_strict;
        let is_asked = |id: &MemberId| match check {
            Check::Summaries => !situation.is_etcd(*id),
            Check::Members => situation.is_etcd(*id) && situation.votes(*id),
            _ if situation.is_leading_etcd(*id) => needs_leader,
            _ if hands_over && situation.is_etcd(*id) && situation.votes(*id) => needs_leader,
            _ if needs_all => true,
            Check::Etcd => situation.following_etcd() == Some(*id),
            Check::Start if situation.is_mixed() => !situation.is_etcd(*id),
            Check::Start if joins => *id == situation.leader,
            _ => true,
        };
        situation
            .connected()
            .filter(is_asked)
            .chain([self.settings.member])
            .collect()
    }

    fn question(
        &self,
        check: Check,
        asked: &BTreeSet<MemberId>,
        situation: &Situation,
    ) -> Option<Question> {
        let rows = KeyHash::Rows(situation.newest);
        let asks_etcd = asked.iter().any(|id| situation.is_etcd(*id));
        let digest = situation.digests.first().filter(|_| !asks_etcd);
        let cheap = digest.copied().map_or(rows, KeyHash::Digest);
        Some(Question::Keys(match check {
            Check::Members => return Some(Question::Members),
            Check::Summaries => {
                // Only a member that has applied the log from its beginning can lack a backup.
                let may_lack = self.admission.start.is_new || self.settings.began == Began::Empty;
                let or_keys = may_lack && self.phase == Phase::Starting;
                return situation
                    .summarised
                    .map(|index| Question::Summary { index, or_keys });
            }
            Check::Compaction => self.agenda.compactions.last().copied().unwrap_or(cheap),
            Check::Accused => match self.agenda.accusation {
                Some(KeyHash::Rows(_)) => rows,
                Some(KeyHash::Digest(_)) | None => cheap,
                Some(kept @ KeyHash::Compaction(_)) => kept,
            },
            // A digest describes the rows as they were written, so it disproves no verdict.
            Check::Start if self.settings.is_fenced || self.is_strict(situation) => rows,
            Check::AllRows | Check::Etcd => rows,
            Check::Start | Check::Requested => cheap,
        }))
    }

    /// A fenced leader offers its role to one voter after the other.
    pub(super) fn hand_over(&mut self, situation: &Situation) {
        let (own, (last, due)) = (self.settings.member, self.agenda.successor);
        if !self.settings.is_fenced || situation.leader != own || situation.now < due {
            return;
        }
        let voters = situation
            .connected()
            .filter(|id| *id != own && situation.votes(*id));
        if let Some(next) = voters.min_by_key(|id| (*id <= last, *id)) {
            self.agenda.successor = (next, situation.now + HAND_OVER_PAUSE);
            self.act(Action::HandOver(next), situation);
        }
    }
}
