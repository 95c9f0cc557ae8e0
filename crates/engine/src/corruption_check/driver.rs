//! The task that gives the referee its inputs, and carries out its actions.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::pin::pin;
use std::time::Duration;

use ferrod_node::MemberId;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{
    AlarmMember, AlarmRequest, AlarmType, alarm_request::AlarmAction,
};
use ferrod_recovery::RecoveryState;
use ferrod_replica::internal::referee::{
    Action, Evidence, Input, Question, Referee, Report, Settings, Situation, Start,
};
use ferrod_requests::RequestError;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use tokio::sync::oneshot;

use super::CorruptionChecker;

/// Interval of looking at the situation. It is shorter if a periodic check needs that.
const TICK_MAX: Duration = Duration::from_millis(250);
const TICK_MIN: Duration = Duration::from_millis(10);
const TICKS_PER_PERIOD: u32 = 20;

impl CorruptionChecker {
    /// Compares this member for as long as it runs.
    ///
    /// `start` ends when the member has published its name. `decision` then says that it may serve, or why
    /// it has been stopped. `on_behind` must store the members that may have data which it lacks.
    #[doc(hidden)]
    pub async fn drive(
        &self,
        settings: Settings,
        start: impl Future<Output = Option<Start>>,
        on_behind: impl Fn(&BTreeSet<u64>),
        decision: oneshot::Sender<Result<(), String>>,
    ) -> Infallible {
        let period = settings
            .compactions
            .into_iter()
            .chain(settings.all_rows)
            .min();
        let tick = period.map_or(TICK_MAX, |period| {
            (period / TICKS_PER_PERIOD).clamp(TICK_MIN, TICK_MAX)
        });
        let mut ticks = ferrod_env::beat::interval(tick);
        let mut decision = Some(decision);
        let mut decide = |decided| {
            // Nobody waits for it any more if the member is stopping.
            let _unheard = decision.take().map(|decision| decision.send(decided));
        };
        let (mut start, mut requests) = (pin!(start.fuse()), self.requests.subscribe());
        let (mut referee, mut calls) = (Referee::new(settings), FuturesUnordered::new());
        loop {
            let input = tokio::select! {
                _ = ticks.tick() => Input::Tick,
                Some(start) = &mut start => Input::Start(start),
                Some(answer) = calls.next() => answer,
                Ok(request) = requests.recv() => request,
            };
            let situation = self.situation();
            for action in referee.handle(input, &situation) {
                match action {
                    Action::Ask(check, member, question) => {
                        let asked = self.ask(member, question);
                        calls.push(
                            asked
                                .map(move |evidence| Input::Answer(check, member, evidence))
                                .boxed(),
                        );
                    }
                    Action::Accuse(member, of, hash) => {
                        calls.push(self.accuse(member, of, hash).map(|()| Input::Tick).boxed())
                    }
                    Action::Serve => decide(Ok(())),
                    Action::Await(ahead) => {
                        let ahead: BTreeSet<u64> = ahead.iter().map(|id| id.0).collect();
                        self.ahead.lock().clone_from(&ahead);
                        if !ahead.is_empty() {
                            on_behind(&ahead);
                        }
                    }
                    Action::Fence { reason, sources } => {
                        let sources = self.with_urls(&sources);
                        self.on_disk(move |recovery| recovery.store_verdict(&reason, sources))
                            .await;
                    }
                    Action::Acquit => self.on_disk(RecoveryState::acquit).await,
                    Action::HandOver(member) => self.engine.node.transfer_leader(member),
                    Action::Alarm(member) => self.raise_alarm(member).await,
                    Action::Stop(reason) => {
                        self.engine.recovery.stop(reason.clone());
                        decide(Err(reason));
                    }
                    Action::Report(report) => self.report(report, &situation),
                }
            }
        }
    }

    async fn ask(&self, member: MemberId, question: Question) -> Evidence {
        let answer = match question {
            Question::Summary { index, or_keys } => {
                self.ask_for_summary(member, index, or_keys).await
            }
            Question::Keys(hash) => self.ask_for_hash(member, hash).await,
            Question::Members => self.ask_for_members(member).await,
        };
        answer.unwrap_or_else(|error| {
            tracing::debug!("remote-peer-id" = %member, ?question, %error, "a member could not be compared");
            Evidence::Silent
        })
    }

    async fn ask_for_members(&self, member: MemberId) -> Result<Evidence, RequestError> {
        if member == self.engine.member {
            return Ok(Evidence::Members(self.situation().roles()));
        }
        // The etcd has applied at least as much as this member had, and this one then at least as much as it.
        let roles = self.engine.peers.roles_at_etcd(member).await?;
        self.engine.barrier(None).await?;
        Ok(Evidence::Members(roles))
    }

    fn with_urls(&self, members: &[MemberId]) -> Vec<(u64, String)> {
        let urls = |id: &MemberId| std::iter::repeat(id.0).zip(self.urls_of(*id));
        members.iter().flat_map(urls).collect()
    }

    pub(super) fn urls_of(&self, member: MemberId) -> Vec<String> {
        let cluster = self.engine.cluster.load();
        cluster
            .members
            .present
            .get(&member.0)
            .map(|member| member.peer_urls.clone())
            .unwrap_or_default()
    }

    async fn on_disk(&self, work: impl FnOnce(&RecoveryState) + Send + 'static) {
        let recovery = self.engine.recovery.clone();
        // This fails only if the member is stopping anyway.
        let _stopping = tokio::task::spawn_blocking(move || work(&recovery)).await;
    }

    /// If this fails, the next round tries again.
    async fn raise_alarm(&self, member: MemberId) {
        let alarm = AlarmMember {
            member_id: member.0,
            alarm: AlarmType::Corrupt as i32,
        };
        if self.engine.cluster.load().alarms.contains(&alarm) {
            return;
        }
        let request = Request::Alarm(AlarmRequest {
            action: AlarmAction::Activate as i32,
            member_id: alarm.member_id,
            alarm: alarm.alarm,
        });
        match self
            .engine
            .propose_as_member(request, &self.completions, None)
            .await
        {
            Ok(_) => tracing::warn!(alarm = "CORRUPT", "member-id" = %member, "alarm raised"),
            Err(error) => tracing::warn!(%error, "failed to raise alarm"),
        }
    }

    fn report(&self, report: Report, situation: &Situation) {
        match report {
            Report::Equal(hash, members) => {
                members
                    .iter()
                    .for_each(|member| self.engine.note_equal(*member));
                let request = super::hashes::to_wire(hash);
                let message = match members.len() + 1 == situation.members.len() {
                    true => "successfully checked hash on whole cluster",
                    false => "this member has the same hash as some others",
                };
                tracing::info!(
                    "number-of-peers-checked" = members.len(),
                    revision = request.revision,
                    "compact-revision" = request.compact_revision,
                    "{message}"
                );
            }
            Report::SameMembers => tracing::info!(
                members = situation.members.len(),
                "this member has the same members as etcd"
            ),
            Report::Difference { meaning, answers } => tracing::error!(answers, "{meaning}"),
            Report::DifferingEtcds(members) => {
                let ids = members.iter().map(MemberId::to_string);
                self.engine.metrics.outage.show_differing_etcds(ids);
            }
            Report::Uncompared => tracing::warn!(
                "this member has not been compared with etcd, because a hash would stall the leader; start another member, or run \
                 `ferroctl move-leader`"
            ),
            Report::Waiting(reason) => tracing::warn!(reason, "serving no client yet"),
        }
    }
}
