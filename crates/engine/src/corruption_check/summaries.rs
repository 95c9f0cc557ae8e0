//! Compares revisions, users, roles, leases and members whenever a member starts.
//!
//! All members summarise their state at the entry by which a starting member publishes its name.
//! Each asks the others for theirs, and judges only itself (`summary_verdict.rs`). This reads no
//! row of a key, so the starting member can wait for it before it serves clients.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ferrod_node::{LogIndex, MemberId};
use ferrod_proto::Code;
use ferrod_proto::peer::{
    PeerResponse, StateSummary, SummaryRequest, SummaryResponse, peer_request, peer_response,
};
use ferrod_recovery::Origin;
use ferrod_requests::{PeerKind, RequestError, RequestTimeouts};
use ferrod_store::{Member, Summary};

use super::CorruptionChecker;
use super::start_wait::{Evidence, StartWait, UNDECIDED_MAX};
use super::summary_verdict::{MemberSummary, SummaryVerdict, compare_summaries};

/// Limit of waiting until this member has applied the requested entry.
const CATCH_UP_TIMEOUT: Duration = Duration::from_millis(500);
const CATCH_UP_POLL: Duration = Duration::from_millis(2);
/// Timeout for a summary. A member that hangs delays the start of another one by this much.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause between two comparisons, while one is incomplete or undecided.
const PAUSE: Duration = Duration::from_millis(500);

/// The answer of a member about one entry.
enum SummaryAnswer {
    /// With a member that is ahead of it.
    Summary(MemberSummary, Option<u64>),
    /// It got a snapshot in place of the entry, or has restarted since.
    Passed,
    /// It runs a version that makes no summaries.
    Older(MemberId),
}

/// What the members have answered about one entry.
struct Round {
    index: LogIndex,
    own: MemberSummary,
    others: Vec<MemberSummary>,
    /// The members that are ahead of those which agree with this one.
    ahead_of_equals: Vec<u64>,
    /// The members that run a version without summaries.
    older: Vec<MemberId>,
    /// Number of other members that have answered, with a summary or without one.
    answers_count: usize,
    /// Number of members that run etcd. They are not asked, and compared in another way.
    etcds_count: usize,
    members_count: usize,
}

impl Round {
    fn verdict(&self) -> SummaryVerdict {
        compare_summaries(self.own, &self.others, self.members_count)
    }

    fn agreeing(&self) -> impl Iterator<Item = MemberId> {
        let agreeing = self
            .others
            .iter()
            .filter(|other| other.summary == self.own.summary);
        agreeing.map(|other| other.member)
    }

    fn has_all_summaries(&self) -> bool {
        self.others.len() + 1 == self.members_count
    }

    fn agrees_with_majority(&self) -> bool {
        self.agreeing().count() + 1 > self.members_count / 2
    }

    /// What this means for a member that starts. The only voter `is_alone`.
    fn evidence(&self, is_alone: bool, has_alarm: bool) -> Evidence {
        if self.verdict() != SummaryVerdict::Right {
            return match has_alarm {
                true => Evidence::Complete,
                false => Evidence::Disputed,
            };
        }
        if self.has_all_summaries() || self.agrees_with_majority() {
            Evidence::Complete
        } else if is_alone
            || self.etcds_count > 0
            || !self.others.is_empty()
            || !self.older.is_empty()
        {
            Evidence::Partial
        } else if self.answers_count > 0 {
            Evidence::NoSummary
        } else {
            Evidence::NoAnswer
        }
    }

    fn describe(&self) -> String {
        let all = std::iter::once(&self.own).chain(&self.others);
        let all = all.map(|of| {
            format!(
                "member {} began with {} and has {}",
                of.member, of.origin, of.summary
            )
        });
        format!(
            "after entry {}, {}",
            self.index,
            all.collect::<Vec<_>>().join("; ")
        )
    }
}

/// The task that compares the summaries of one member.
pub struct SummaryComparison {
    checker: Arc<CorruptionChecker>,
    /// The entry up to which there is nothing more to ask.
    completed: LogIndex,
    /// The latest entry for whose difference an alarm was raised.
    alarmed: LogIndex,
    /// The latest entry at which a difference was undecided, and since when.
    undecided: Option<(LogIndex, Duration)>,
}

impl SummaryComparison {
    /// A comparison that has not begun.
    pub fn new(checker: Arc<CorruptionChecker>) -> SummaryComparison {
        SummaryComparison {
            checker,
            completed: LogIndex::ZERO,
            alarmed: LogIndex::ZERO,
            undecided: None,
        }
    }

    /// Waits until this member, which has published its name, may serve clients. If its state is
    /// wrong, it is stopped instead.
    ///
    /// A member that `is_new` to the data needs an answer of another one. Any other member serves if
    /// it reaches none for a while, and is compared as soon as it does. `on_behind` is called
    /// whenever other members than before may have data that this one lacks.
    pub async fn pass(&mut self, is_new: bool, on_behind: impl Fn(&BTreeSet<u64>)) {
        let checker = self.checker.clone();
        let mut reported = BTreeSet::new();
        let mut report = |ahead: &BTreeSet<u64>| {
            checker.ahead.lock().clone_from(ahead);
            if !ahead.is_empty() && *ahead != reported {
                on_behind(ahead);
                reported.clone_from(ahead);
            }
        };
        let mut ahead = checker.ahead.lock().clone();
        let clock = &checker.engine.clock;
        let mut wait = StartWait::new(is_new, clock.now());
        loop {
            if let Some(round) = checker.ask_for_summaries().await {
                let cluster = checker.engine.cluster.load();
                let members = &cluster.members.present;
                ahead.extend(&round.ahead_of_equals);
                ahead.retain(|id| members.contains_key(id) && *id != round.own.member.0);
                ahead.retain(|id| round.agreeing().all(|other| other.0 != *id));
                ahead.extend(self.act_on(&round).await.iter().map(|member| member.0));
                report(&ahead);
                // Only a member that has applied the log from its beginning can lack a backup.
                if is_new || checker.origin == Origin::Empty {
                    for older in &round.older {
                        if !ahead.contains(&older.0) && checker.differs_from_older(*older).await {
                            ahead.insert(older.0);
                            report(&ahead);
                        }
                    }
                }
                let mut voters = members.values().filter(|member| !member.is_learner);
                let is_alone = voters.all(|voter| voter.id == round.own.member.0);
                let evidence = round.evidence(is_alone, self.alarmed >= round.index);
                if wait.ends_with(evidence, clock.now()) && ahead.is_empty() {
                    return;
                }
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Compares this member after each further start, and with members that did not answer at
    /// first. Never returns.
    pub async fn run(mut self) {
        loop {
            tokio::time::sleep(PAUSE).await;
            let latest = self.checker.summaries.latest();
            if latest.is_some_and(|(index, _)| index > self.completed)
                && let Some(round) = self.checker.ask_for_summaries().await
            {
                self.act_on(&round).await;
            }
        }
    }

    /// Returns the members that may have data which this one lacks. Never returns if it does.
    async fn act_on(&mut self, round: &Round) -> Vec<MemberId> {
        match round.verdict() {
            SummaryVerdict::Right => {
                if round.answers_count + round.etcds_count + 1 == round.members_count {
                    self.completed = round.index;
                }
                if round.agrees_with_majority() {
                    self.checker
                        .agrees_with_majority
                        .store(true, Ordering::Relaxed);
                }
                Vec::new()
            }
            SummaryVerdict::Wrong { right } => {
                self.checker
                    .require_replacement(&round.describe(), &right)
                    .await;
                right
            }
            SummaryVerdict::Undecided { ahead } => {
                self.report_undecided(round).await;
                ahead
            }
        }
    }

    /// Logs a difference, and raises an alarm once no further summary can be expected.
    async fn report_undecided(&mut self, round: &Round) {
        let now = self.checker.engine.clock.now();
        let since = match self.undecided {
            Some((index, since)) if index == round.index => since,
            _ => {
                tracing::error!(
                    summaries = round.describe(),
                    "found data inconsistency: members differ, and it is not known which are right"
                );
                self.undecided = Some((round.index, now));
                now
            }
        };
        let is_final = round.has_all_summaries() || now >= since + UNDECIDED_MAX;
        if is_final && self.alarmed < round.index && self.checker.raise_alarm(MemberId::NONE).await
        {
            (self.completed, self.alarmed) = (round.index, round.index);
        }
    }
}

impl CorruptionChecker {
    /// Asks the connected members for their summaries at the latest entry for which this one has
    /// one.
    async fn ask_for_summaries(&self) -> Option<Round> {
        let (index, summary) = self.summaries.latest()?;
        let cluster = self.engine.cluster.load();
        let is_connected = |member: &&Member| {
            let id = MemberId(member.id);
            self.engine.peers.active_since(id).is_some() && !self.engine.is_etcd(id)
        };
        let connected = cluster.members.present.values().filter(is_connected);
        let answers = connected.map(|member| self.request_summary(member, index));
        let answers = futures_util::future::join_all(answers).await;
        let mut round = Round {
            index,
            own: MemberSummary {
                member: self.engine.member,
                summary,
                origin: self.origin,
            },
            others: Vec::new(),
            ahead_of_equals: Vec::new(),
            older: Vec::new(),
            answers_count: 0,
            etcds_count: self.engine.etcd_members().len(),
            members_count: cluster.members.present.len(),
        };
        for answer in answers.into_iter().flatten() {
            round.answers_count += 1;
            match answer {
                SummaryAnswer::Summary(mut other, ahead) => {
                    // This checksum includes the level, which members that began beside an etcd reach
                    // at different entries. They compare their members with the etcd.
                    if self.may_have_etcd() {
                        other.summary.members = summary.members;
                    }
                    if other.summary == summary {
                        round.ahead_of_equals.extend(ahead);
                    }
                    round.others.push(other);
                }
                SummaryAnswer::Older(member) => round.older.push(member),
                SummaryAnswer::Passed => {}
            }
        }
        Some(round)
    }

    /// Whether a member runs etcd or has never been seen, at any level.
    fn may_have_etcd(&self) -> bool {
        let (engine, cluster) = (&self.engine, self.engine.cluster.load());
        let mut members = cluster.members.present.keys().map(|id| MemberId(*id));
        members.any(|id| id != engine.member && engine.peers.kind(id) != Some(PeerKind::Ferrod))
    }

    /// Whether a member runs a version that makes summaries. An older one gives up its state for the
    /// hash of any majority, even of one that lacks the data of a restore.
    ///
    /// # Errors
    /// If it does not answer.
    pub(super) async fn makes_summaries(&self, member: &Member) -> Result<bool, RequestError> {
        let answer = self.request_summary(member, LogIndex::ZERO).await?;
        Ok(!matches!(answer, SummaryAnswer::Older(_)))
    }

    async fn request_summary(
        &self,
        member: &Member,
        index: LogIndex,
    ) -> Result<SummaryAnswer, RequestError> {
        let content = peer_request::Content::Summary(SummaryRequest { index: index.0 });
        let timeout = ANSWER_TIMEOUT.max(self.engine.election_timeout);
        let timeouts = RequestTimeouts {
            connect: timeout,
            response: timeout,
        };
        let (id, client) = (MemberId(member.id), &self.engine.peers);
        let response = client
            .call_member(id, &member.peer_urls, content, timeouts)
            .await;
        match response.map(|response| response.content) {
            Ok(Some(peer_response::Content::Summary(SummaryResponse {
                summary: Some(summary),
                origin,
                ahead,
            }))) => {
                let summary = MemberSummary {
                    member: id,
                    summary: from_wire(summary),
                    origin: Origin::from_wire(origin),
                };
                Ok(SummaryAnswer::Summary(
                    summary,
                    (ahead != 0).then_some(ahead),
                ))
            }
            Ok(_) => Ok(SummaryAnswer::Passed),
            // It takes the request for an empty one.
            Err(RequestError::Peer(refused)) if refused.code == Code::InvalidArgument as i32 => {
                Ok(SummaryAnswer::Older(id))
            }
            Err(error) => {
                tracing::debug!("remote-peer-id" = %id, %error, "failed to get the summary of a member");
                Err(error)
            }
        }
    }

    /// Answers the request of another member for a summary of this one.
    ///
    /// # Errors
    /// If this member has not applied the entry yet.
    pub async fn answer_summary_request(
        &self,
        request: SummaryRequest,
    ) -> Result<PeerResponse, RequestError> {
        let reaching = async {
            while self.engine.views.load().applied().index < request.index {
                tokio::time::sleep(CATCH_UP_POLL).await;
            }
        };
        let reached = tokio::time::timeout(CATCH_UP_TIMEOUT, reaching).await;
        reached
            .map_err(|_| RequestError::peer(Code::Unavailable, "the entry is not applied yet"))?;
        let response = SummaryResponse {
            summary: self.summaries.at(LogIndex(request.index)).map(to_wire),
            origin: Some(self.origin.to_wire()),
            ahead: self.ahead.lock().first().copied().unwrap_or(0),
        };
        Ok(PeerResponse {
            content: Some(peer_response::Content::Summary(response)),
        })
    }
}

fn to_wire(summary: Summary) -> StateSummary {
    StateSummary {
        revision: summary.revision,
        compact_revision: summary.compacted,
        keys: summary.keys,
        auth_revision: summary.auth_revision,
        users: summary.users,
        leases: summary.leases,
        members: summary.members,
    }
}

fn from_wire(summary: StateSummary) -> Summary {
    Summary {
        revision: summary.revision,
        compacted: summary.compact_revision,
        keys: summary.keys,
        auth_revision: summary.auth_revision,
        users: summary.users,
        leases: summary.leases,
        members: summary.members,
    }
}
