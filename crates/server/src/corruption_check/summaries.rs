//! Compares revisions, users, roles, leases and members whenever a member starts.
//!
//! All members summarise their state at the entry by which a starting member publishes its name.
//! Each asks the others for theirs, and judges only itself (`summary_verdict.rs`). This reads no
//! row of a key, so the starting member can wait for it before it serves clients.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ferrod_node::{LogIndex, MemberId, Role};
use ferrod_peer::{Origin, RequestError, RequestTimeouts};
use ferrod_proto::Code;
use ferrod_proto::peer::{
    PeerResponse, StateSummary, SummaryRequest, SummaryResponse, peer_request, peer_response,
};
use ferrod_store::{Member, Summary};

use super::CorruptionChecker;
use super::summary_verdict::{MemberSummary, SummaryVerdict, compare_summaries};

/// Limit of waiting until this member has applied the requested entry.
const CATCH_UP_TIMEOUT: Duration = Duration::from_millis(500);
const CATCH_UP_POLL: Duration = Duration::from_millis(2);
/// Timeout for a summary. A member that hangs delays the start of another one by this much.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause between two comparisons, while one is incomplete or undecided.
const PAUSE: Duration = Duration::from_millis(500);

/// What the members have answered about one entry.
struct Round {
    index: LogIndex,
    own: MemberSummary,
    others: Vec<MemberSummary>,
    /// Number of members that will never have a summary at this entry: they got a snapshot, have
    /// restarted since, or run a version that makes none.
    without_count: usize,
    members_count: usize,
}

impl Round {
    fn verdict(&self) -> SummaryVerdict {
        compare_summaries(self.own, &self.others, self.members_count)
    }

    fn answers_count(&self) -> usize {
        self.others.len() + self.without_count
    }

    fn agreeing(&self) -> impl Iterator<Item = MemberId> {
        let agreeing = self
            .others
            .iter()
            .filter(|other| other.summary == self.own.summary);
        agreeing.map(|other| other.member)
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
pub(crate) struct SummaryComparison {
    checker: Arc<CorruptionChecker>,
    /// The entry up to which there is nothing more to ask.
    completed: LogIndex,
    /// The latest entry for which a difference was reported.
    reported: LogIndex,
}

impl SummaryComparison {
    pub(crate) fn new(checker: Arc<CorruptionChecker>) -> SummaryComparison {
        SummaryComparison {
            checker,
            completed: LogIndex::ZERO,
            reported: LogIndex::ZERO,
        }
    }

    /// Waits until this member, which has published its name, may serve clients. If its state is
    /// wrong, it is stopped instead.
    ///
    /// A member that `is_new` to the data needs an answer of another one. Any other member serves if
    /// it reaches none, and is compared as soon as it does.
    pub(crate) async fn pass(&mut self, is_new: bool) {
        // The members that may have data which this one lacks, even if they do not answer any more.
        let mut ahead = BTreeSet::new();
        loop {
            if let Some(round) = self.checker.ask_for_summaries().await {
                let engine = self.checker.engine.clone();
                let members = &engine.cluster.load().members.present;
                ahead.retain(|id: &MemberId| {
                    members.contains_key(&id.0) && round.agreeing().all(|other| other != *id)
                });
                ahead.extend(self.act_on(&round).await);
                let leads = engine.node.status().soft.role == Role::Leader;
                if ahead.is_empty() && (!is_new || leads || round.answers_count() > 0) {
                    return;
                }
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Compares this member after each further start, and with members that did not answer at
    /// first. Never returns.
    pub(crate) async fn run(mut self) {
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
        if round.answers_count() + 1 == round.members_count {
            self.completed = round.index;
        }
        match round.verdict() {
            SummaryVerdict::Right => {
                if round.agreeing().count() + 1 > round.members_count / 2 {
                    self.checker
                        .agrees_with_majority
                        .store(true, Ordering::Relaxed);
                }
                Vec::new()
            }
            SummaryVerdict::Wrong { right } => {
                self.require_replacement(round, &right).await;
                std::future::pending().await
            }
            SummaryVerdict::Undecided { ahead } => {
                if std::mem::replace(&mut self.reported, round.index) < round.index {
                    tracing::error!(
                        summaries = round.describe(),
                        "found data inconsistency: members differ, and it is not known which are right; remove the wrong ones"
                    );
                    self.checker.raise_alarms(&[MemberId::NONE]).await;
                }
                ahead
            }
        }
    }

    async fn require_replacement(&self, round: &Round, right: &[MemberId]) {
        let engine = &self.checker.engine;
        let cluster = engine.cluster.load();
        let right = right
            .iter()
            .filter_map(|id| cluster.members.present.get(&id.0));
        let sources =
            right.flat_map(|member| member.peer_urls.iter().map(|url| (member.id, url.clone())));
        let sources = sources.collect();
        let reason = format!("found data inconsistency with peers: {}", round.describe());
        let recovery = engine.recovery.clone();
        // This waits for the disk. It fails only if the member is stopping anyway.
        let _stopping =
            tokio::task::spawn_blocking(move || recovery.require_replacement(&reason, sources))
                .await;
    }
}

impl CorruptionChecker {
    /// Asks the connected members for their summaries at the latest entry for which this one has
    /// one.
    async fn ask_for_summaries(&self) -> Option<Round> {
        let (index, summary) = self.summaries.latest()?;
        let cluster = self.engine.cluster.load();
        let is_connected = |member: &&Member| {
            let peer = self.engine.peers.get(MemberId(member.id));
            peer.is_some_and(|peer| peer.active_since().is_some())
        };
        let connected = cluster.members.present.values().filter(is_connected);
        let answers = connected.map(|member| self.request_summary(member, index));
        let answers = futures_util::future::join_all(answers).await;
        let answers: Vec<_> = answers.into_iter().flatten().collect();
        Some(Round {
            index,
            own: MemberSummary {
                member: self.engine.member,
                summary,
                origin: self.origin,
            },
            others: answers.iter().flatten().copied().collect(),
            without_count: answers.iter().filter(|answer| answer.is_none()).count(),
            members_count: cluster.members.present.len(),
        })
    }

    /// Returns `None` if the member will never have a summary at this entry.
    async fn request_summary(
        &self,
        member: &Member,
        index: LogIndex,
    ) -> Result<Option<MemberSummary>, RequestError> {
        let response = self.call_for_summary(member, index).await?;
        Ok(response.and_then(|response| {
            Some(MemberSummary {
                member: MemberId(member.id),
                summary: from_wire(response.summary?),
                origin: Origin::from_wire(response.origin),
            })
        }))
    }

    /// Whether a member runs a version that makes summaries. An older one gives up its state for the
    /// hash of any majority, even of one that lacks the data of a restore.
    ///
    /// # Errors
    /// If it does not answer.
    pub(super) async fn makes_summaries(&self, member: &Member) -> Result<bool, RequestError> {
        Ok(self
            .call_for_summary(member, LogIndex::ZERO)
            .await?
            .is_some())
    }

    /// Returns `None` if the member does not know the request.
    async fn call_for_summary(
        &self,
        member: &Member,
        index: LogIndex,
    ) -> Result<Option<SummaryResponse>, RequestError> {
        let content = peer_request::Content::Summary(SummaryRequest { index: index.0 });
        let timeout = ANSWER_TIMEOUT.max(self.engine.election_timeout);
        let timeouts = RequestTimeouts {
            connect: timeout,
            response: timeout,
        };
        let (id, client) = (MemberId(member.id), &self.engine.leader_client);
        match client
            .call_member(id, &member.peer_urls, content, timeouts)
            .await
        {
            Ok(PeerResponse {
                content: Some(peer_response::Content::Summary(response)),
            }) => Ok(Some(response)),
            Ok(_) => Ok(None),
            // It takes the request for an empty one.
            Err(RequestError::Peer(refused)) if refused.code == Code::InvalidArgument as i32 => {
                Ok(None)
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
    pub(crate) async fn answer_summary_request(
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
