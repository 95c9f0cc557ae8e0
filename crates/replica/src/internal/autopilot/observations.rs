//! What a leader has seen of each member over time: silence, readiness, and the first transfer.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use ferrod_node::{LogIndex, MemberId, Term};
use ferrod_recovery::internal::Purpose;

use super::AutopilotMutant as Mutant;
use super::view::{MemberView, View};

/// A member is ready when it has kept up for this long.
const READY_AFTER: Duration = Duration::from_secs(5);
/// It keeps up if it has applied what the leader had this long ago. A little under a second, so that
/// the previous round counts even if this one is early.
const LAG_MAX: Duration = Duration::from_millis(900);
/// A leader that has not looked for this long knows nothing about the time in between.
const GAP_MAX: Duration = Duration::from_secs(15);
/// How long a new learner holds up the next one before it connects.
const CONNECT_PATIENCE: Duration = Duration::from_secs(5);
/// How long it does so at most. A transfer that takes longer goes on beside the next.
const TRANSFER_PATIENCE: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(super) struct Observations {
    term: Term,
    now: Duration,
    /// What the leader had applied in recent rounds. The first is the one to keep up with.
    applied: VecDeque<(Duration, LogIndex)>,
    members: BTreeMap<MemberId, Observed>,
}

#[derive(Debug, Clone, Copy)]
struct Observed {
    silent_since: Option<Duration>,
    fit_since: Option<Duration>,
    /// `None` once it has caught up.
    new_since: Option<Duration>,
}

impl Observations {
    pub(super) fn update(&mut self, view: &View<'_>) {
        let (term, now) = (view.leadership.term, view.leadership.now.max(self.now));
        if (term != self.term || now - self.now > GAP_MAX) && !Mutant::SilenceInherited.is_on() {
            *self = Observations::default();
        }
        (self.term, self.now) = (term, now);
        self.applied.push_back((now, view.own.applied));
        while self
            .applied
            .get(1)
            .is_some_and(|(at, _)| *at + LAG_MAX <= now)
        {
            self.applied.pop_front();
        }
        let observed = view
            .members
            .iter()
            .map(|member| (member.id, self.observe(member)));
        self.members = observed.collect();
    }

    fn observe(&self, member: &MemberView<'_>) -> Observed {
        let before = self.members.get(&member.id).copied().unwrap_or(Observed {
            silent_since: None,
            fit_since: None,
            new_since: Some(self.now),
        });
        let data = member.data().filter(|_| member.is_connected);
        let keeps_up = data.is_some_and(|data| data.applied >= self.applied[0].1);
        let is_well =
            data.is_some_and(|data| data.condition.may(Purpose::Serve) && !data.has_disk_trouble);
        let is_fit = (keeps_up || Mutant::LaggingIsReady.is_on())
            && (is_well || Mutant::UnwellIsReady.is_on());
        Observed {
            silent_since: member
                .is_silent()
                .then(|| before.silent_since.unwrap_or(self.now)),
            fit_since: is_fit.then(|| before.fit_since.unwrap_or(self.now)),
            new_since: before.new_since.filter(|_| !keeps_up),
        }
    }

    /// For how long the member has been silent.
    pub(super) fn silence(&self, member: &MemberView<'_>) -> Option<Duration> {
        Some(self.now - self.members[&member.id].silent_since?)
    }

    /// For how long a listed member has been well, and has kept up.
    pub(super) fn fitness(&self, member: &MemberView<'_>) -> Option<Duration> {
        member.listed_at?;
        Some(self.now - self.members[&member.id].fit_since?)
    }

    pub(super) fn is_ready(&self, member: &MemberView<'_>) -> bool {
        self.fitness(member) >= Some(READY_AFTER)
    }

    /// Whether the next learner should wait for this one.
    pub(super) fn is_receiving(&self, learner: &MemberView<'_>) -> bool {
        let patience = match learner.is_connected {
            _ if Mutant::StuckTransferBlocks.is_on() => Duration::MAX,
            true => TRANSFER_PATIENCE,
            false => CONNECT_PATIENCE,
        };
        let since = self.members[&learner.id].new_since;
        since.is_some_and(|since| self.now - since < patience)
    }

    /// Every member must prove anew that it is ready.
    pub(super) fn reset_readiness(&mut self) {
        for observed in self.members.values_mut() {
            observed.fit_since = None;
        }
    }
}
