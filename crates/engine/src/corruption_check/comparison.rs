//! Compares the members regularly, and acts on the result.

use std::sync::Arc;
use std::time::Duration;

use ferrod_config::CorruptionCheckConfig;
use ferrod_node::{MemberId, Role};
use ferrod_proto::ApiError;
use ferrod_proto::peer::{CompareRequest, peer_request};
use ferrod_requests::RequestError;
use tokio::time::{Interval, MissedTickBehavior, interval};

use super::hashes::HashKind;
use super::verdict::{HashVerdict, PeerHash, compare_hashes};
use super::{CorruptionChecker, HashPoint, newest};

/// Limit of attempts to compare the newest state. A compaction in between makes an attempt fail.
const ATTEMPTS_MAX: usize = 4;
/// Pause before the next attempt. A member without a hash may have one by then.
const ATTEMPT_PAUSE: Duration = Duration::from_secs(5);

/// The newest state is compared if no hash of a compaction could be compared for this time. Members
/// that take long for a hash skip compactions, and each may hash others than the rest.
const UNMATCHED_MAX: Duration = Duration::from_secs(3600);

/// Limit of requests for a comparison by a member that has started, and the pause between them.
const REQUESTS_MAX: usize = 120;
const REQUEST_PAUSE: Duration = Duration::from_secs(1);

/// Compares the members while this one leads. Never returns.
pub async fn compare(checker: Arc<CorruptionChecker>, checks: CorruptionCheckConfig) {
    let mut compactions = every(checks.compactions).await;
    let mut whole = every(checks.newest).await;
    let mut comparison = Comparison {
        checker: checker.clone(),
        checked: -1,
        matched_at: checker.engine.clock.now(),
    };
    loop {
        tokio::select! {
            () = tick(&mut compactions) => comparison.compare_compactions().await,
            () = tick(&mut whole) => comparison.compare_newest(Depth::AllRows).await,
            () = checker.comparison_requested.notified() => {
                if !checker.engine.has_etcd() {
                    comparison.compare_newest(Depth::Cheap).await;
                }
            }
        }
    }
}

/// Ticks with this period, beginning after the first one.
async fn every(period: Option<Duration>) -> Option<Interval> {
    let mut ticks = interval(period?.max(Duration::from_millis(1)));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks.tick().await;
    Some(ticks)
}

async fn tick(ticks: &mut Option<Interval>) {
    match ticks {
        Some(ticks) => {
            ticks.tick().await;
        }
        None => std::future::pending().await,
    }
}

/// Requests a comparison of all members from the leader, once this member has caught up.
///
/// If the leader cannot be reached in time, this member is compared after the next compaction.
pub async fn request_comparison(checker: Arc<CorruptionChecker>) {
    // Otherwise the alarm might name the only member that is right.
    while checker.may_know_better() {
        tokio::time::sleep(REQUEST_PAUSE).await;
    }
    for _ in 0..REQUESTS_MAX {
        match try_request(&checker).await {
            Ok(()) => return,
            Err(error) => tracing::debug!(%error, "no member compares the hashes yet"),
        }
        tokio::time::sleep(REQUEST_PAUSE).await;
    }
}

async fn try_request(checker: &CorruptionChecker) -> Result<(), RequestError> {
    let engine = &checker.engine;
    // It has compared by itself then.
    if engine.has_etcd() {
        return Ok(());
    }
    engine.barrier(None).await?;
    let leader = engine.node.status().soft.leader.known();
    let leader = leader.ok_or(ApiError::NoLeader)?;
    if leader == engine.member {
        return checker.answer_compare_request().map(drop);
    }
    let cluster = engine.cluster.load();
    let known = cluster
        .members
        .present
        .get(&leader.0)
        .ok_or(ApiError::NoLeader)?;
    // An older leader might make the only member with restored data give them up. The start that
    // upgrades it brings a comparison.
    if !checker.makes_summaries(known).await? {
        return Ok(());
    }
    let request = peer_request::Content::Compare(CompareRequest {});
    engine.peers.call(leader, request).await.map(drop)
}

/// Compares this member with all others that can be reached. If any of them differs, this member
/// must not serve clients.
///
/// Source: etcd's initial corruption check.
///
/// # Errors
/// The message with which the start fails.
pub async fn check_before_serving(checker: &CorruptionChecker) -> Result<(), String> {
    let local = checker.engine.member;
    tracing::info!("local-member-id" = %local, "starting initial corruption check");
    let point = newest(&checker.engine);
    let hashes = checker.hashes_of(point, HashKind::Now).await;
    let own = hashes.iter().find(|(member, _)| *member == local);
    let own = own.and_then(|(_, hash)| *hash);
    let differs = |hash: Option<u32>| own.is_some() && hash.is_some() && hash != own;
    if hashes.iter().any(|(_, hash)| differs(*hash)) {
        log_diverged(point, &hashes, &compare_hashes(&hashes));
        return Err(format!("{local} found data inconsistency with peers"));
    }
    tracing::info!(
        "local-member-id" = %local,
        "initial corruption checking passed; no corruption"
    );
    Ok(())
}

/// How much a comparison of the newest state may read.
#[derive(Debug, Clone, Copy)]
enum Depth {
    /// The rows of a small store, and none of a large one.
    Cheap,
    AllRows,
}

/// The task that compares the members.
struct Comparison {
    checker: Arc<CorruptionChecker>,
    /// The latest compaction for which all members have the same hash.
    checked: i64,
    /// The last time when this was no reason for doubt: a compaction could be compared, there was no
    /// new one, or a member was down.
    matched_at: Duration,
}

impl Comparison {
    /// Whether this member leads, and there are others to compare.
    fn is_responsible(&self) -> bool {
        let leads = self.checker.engine.node.status().soft.role == Role::Leader;
        leads && self.checker.engine.cluster.load().members.present.len() > 1
    }

    fn are_all_connected(&self) -> bool {
        let engine = &self.checker.engine;
        let cluster = engine.cluster.load();
        let mut others = cluster.members.present.keys().map(|id| MemberId(*id));
        others.all(|id| id == engine.member || engine.peers.active_since(id).is_some())
    }

    /// Compares the hashes of compactions, latest first, until one is found for which all members
    /// have a hash.
    async fn compare_compactions(&mut self) {
        if !self.is_responsible() || self.checker.engine.has_etcd() {
            self.matched_at = self.checker.engine.clock.now();
            return;
        }
        let hashes = self.checker.engine.views.compaction_hashes().into_iter();
        let mut unchecked = self.checker.digest_points();
        unchecked.extend(hashes.map(|hash| HashPoint {
            revision: hash.hash_revision,
            compacted: hash.compact_revision,
        }));
        unchecked.retain(|point| point.revision > self.checked);
        let (mut checked, mut has_matched) = (0, unchecked.is_empty());
        for point in unchecked {
            checked += 1;
            if self.compare_compaction(point).await {
                has_matched = true;
                break;
            }
        }
        tracing::info!(
            "number-of-hashes-checked" = checked,
            "finished compaction hash check"
        );
        let now = self.checker.engine.clock.now();
        // A member that is down has no hashes, and would cause more work for the others.
        if has_matched || !self.are_all_connected() {
            self.matched_at = now;
        } else if now >= self.matched_at + UNMATCHED_MAX {
            self.matched_at = now;
            self.compare_newest(Depth::Cheap).await;
        }
    }

    /// Compares the hashes of one compaction. Returns whether earlier ones need not be compared.
    async fn compare_compaction(&mut self, point: HashPoint) -> bool {
        let hashes = self.checker.hashes_of(point, HashKind::OfCompaction).await;
        match compare_hashes(&hashes) {
            HashVerdict::Equal => {
                self.checked = point.revision;
                log_equal(point, &hashes);
                true
            }
            HashVerdict::Incomplete { missing } => {
                log_incomplete(point, &missing);
                false
            }
            // A mismatch is compared again in the next round. If an administrator has disarmed the
            // alarm, it is raised again.
            verdict => {
                self.act_on(point, HashKind::OfCompaction, &hashes, verdict)
                    .await;
                true
            }
        }
    }

    /// Compares the newest state of all members. Only a second mismatch counts. If there is no
    /// majority, members without a hash get more time, because they might decide.
    async fn compare_newest(&mut self, depth: Depth) {
        let mut differed = false;
        for attempt in 1..=ATTEMPTS_MAX {
            if !self.is_responsible() {
                return;
            }
            let (point, kind) = match depth {
                Depth::Cheap => self.checker.cheap_point(),
                Depth::AllRows => (newest(&self.checker.engine), HashKind::Now),
            };
            let hashes = self.checker.hashes_of(point, kind).await;
            let verdict = compare_hashes(&hashes);
            let is_certain = match &verdict {
                HashVerdict::Equal => return log_equal(point, &hashes),
                HashVerdict::Incomplete { missing } => {
                    log_incomplete(point, missing);
                    if attempt > 1 && !differed {
                        return;
                    }
                    false
                }
                HashVerdict::Minority { .. } => differed,
                HashVerdict::NoMajority { missing } => {
                    differed && (missing.is_empty() || attempt == ATTEMPTS_MAX)
                }
            };
            if is_certain {
                return self.act_on(point, kind, &hashes, verdict).await;
            }
            differed |= matches!(
                verdict,
                HashVerdict::Minority { .. } | HashVerdict::NoMajority { .. }
            );
            tokio::time::sleep(ATTEMPT_PAUSE).await;
        }
    }

    /// Raises alarms for the members that have diverged, and tells them.
    async fn act_on(
        &self,
        point: HashPoint,
        kind: HashKind,
        hashes: &[PeerHash],
        verdict: HashVerdict,
    ) {
        if self.checker.engine.has_etcd() {
            self.checker
                .act_beside_etcd((point, kind), hashes, false, true)
                .await;
            return;
        }
        log_diverged(point, hashes, &verdict);
        match verdict {
            HashVerdict::Minority { hash, diverged } => {
                self.checker.raise_alarms(&diverged).await;
                self.checker
                    .report_diverged(&diverged, point, kind, hash)
                    .await;
            }
            // The alarm concerns the whole cluster.
            _ => self.checker.raise_alarms(&[MemberId::NONE]).await,
        }
    }
}

fn log_equal(point: HashPoint, hashes: &[PeerHash]) {
    tracing::info!(
        "number-of-peers-checked" = hashes.len() - 1,
        revision = point.revision,
        "compact-revision" = point.compacted,
        "successfully checked hash on whole cluster"
    );
}

fn log_incomplete(point: HashPoint, missing: &[MemberId]) {
    tracing::debug!(
        revision = point.revision,
        "compact-revision" = point.compacted,
        "not-compared" = %list(missing),
        "some members could not be compared"
    );
}

pub(super) fn describe(hashes: &[PeerHash]) -> String {
    let hashes: Vec<String> = hashes
        .iter()
        .map(|(member, hash)| match hash {
            Some(hash) => format!("{member}: {hash}"),
            None => format!("{member}: unknown"),
        })
        .collect();
    hashes.join(", ")
}

pub(super) fn log_diverged(point: HashPoint, hashes: &[PeerHash], verdict: &HashVerdict) {
    let (revision, compact_revision) = (point.revision, point.compacted);
    let hashes = describe(hashes);
    match verdict {
        HashVerdict::Minority { diverged, .. } => tracing::error!(
            revision,
            "compact-revision" = compact_revision,
            hashes,
            "corrupted-members" = %list(diverged),
            "found data inconsistency: members differ from the majority"
        ),
        _ => tracing::error!(
            revision,
            "compact-revision" = compact_revision,
            hashes,
            "found data inconsistency, and no majority that would tell which members are wrong"
        ),
    }
}

fn list(members: &[MemberId]) -> String {
    let members: Vec<String> = members.iter().map(ToString::to_string).collect();
    members.join(", ")
}
