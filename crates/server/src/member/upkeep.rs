//! Background tasks of a member: timeouts of requests, expiry of leases and tokens, answers to
//! other members, compactions, backups, and the upkeep of the database.

mod auto_compaction;
mod http_compaction;
mod leases;
mod peer_limits;
mod quotas;
mod tokens;

use std::sync::Arc;
use std::time::Duration;

use ferrod_config::{AutoCompaction, Config};
use ferrod_http::descriptors;
use ferrod_peer::ReceivedRequest;
use ferrod_proto::peer::{RenewRequest, peer_request};
use ferrod_replica::CompletionQueue;
use futures_util::FutureExt as _;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::http_api::HttpState;
use ferrod_engine::corruption_check::CorruptionChecker;
use ferrod_engine::{Engine, ForwardedRenewal, database, forward_renewals};
use ferrod_grpc::internal::{CallCredentials, CallServices};
use ferrod_grpc::internal::{SpanQueue, export_spans};

/// Precision of the timeouts of requests.
const WAIT_TICK: Duration = Duration::from_millis(100);
/// Interval of looking for alarms of removed members.
const ALARMS_INTERVAL: Duration = Duration::from_secs(1);
/// Interval of using a connection to each etcd, which closes it after five silent seconds.
const ETCD_CONNECTION_INTERVAL: Duration = Duration::from_secs(2);
/// Interval of looking at the number of open files, as in etcd.
const DESCRIPTORS_INTERVAL: Duration = Duration::from_secs(10 * 60);

/// The queues of these tasks.
pub(super) struct Inboxes {
    /// Renewals for the leader.
    pub(super) renewals: mpsc::Receiver<ForwardedRenewal>,
    /// Requests of other members.
    pub(super) requests: mpsc::Receiver<ReceivedRequest>,
    /// Spans for the collector, with distributed tracing.
    pub(super) spans: Option<SpanQueue>,
}

/// Starts all tasks, which run until the set is dropped.
pub(super) fn start(
    engine: &Arc<Engine>,
    services: &Arc<CallServices>,
    checker: &Arc<CorruptionChecker>,
    http: &Arc<HttpState>,
    config: &Config,
    inboxes: Inboxes,
) -> JoinSet<()> {
    let (history, reporter) = (&http.history, &http.reports.own);
    let mut tasks = JoinSet::new();
    tasks.spawn(reporter.clone().keep_time(engine.clone()).boxed());
    tasks.spawn(reporter.clone().follow_set_aside().boxed());
    tasks.spawn(end_waits(engine.clone()).boxed());
    tasks.spawn(services.clone().run_upkeep(engine.clone()).boxed());
    tasks.spawn(leases::expire(engine.clone()).boxed());
    tasks.spawn(disarm_removed_members(engine.clone()).boxed());
    tasks.spawn(watch_descriptors().boxed());
    tasks.spawn(keep_etcd_connections(engine.clone()).boxed());
    tasks.spawn(forward_renewals(engine.clone(), inboxes.renewals).boxed());
    tasks.spawn(
        answer_requests(
            engine.clone(),
            checker.clone(),
            http.clone(),
            inboxes.requests,
        )
        .boxed(),
    );
    tasks.spawn(auto_compaction::run(engine.clone(), config.compaction.auto).boxed());
    let has_retention = !matches!(config.compaction.auto, AutoCompaction::Off);
    tasks.spawn(http_compaction::run(engine.clone(), history.clone(), has_retention).boxed());
    tasks.spawn(http_compaction::keep_names(history.clone(), config.member_dir()).boxed());
    tasks.spawn(note_revisions(engine.clone(), services.clone()).boxed());
    tasks.spawn(peer_limits::follow(engine.clone()).boxed());
    tasks.spawn(quotas::show_usage(engine.clone()).boxed());
    tasks.spawn(tokens::run(engine.clone()).boxed());
    tasks.spawn(ferrod_backup::run(engine.clone(), config.backups.clone()).boxed());
    if let Some(bytes) = config.index_checkpoint_bytes {
        tasks.spawn(database::keep_checkpoints(engine.clone(), bytes).boxed());
    }
    tasks.spawn(database::scrub(engine.clone()).boxed());
    tasks.spawn(database::warn_of_growth(engine.clone()).boxed());
    if let Some(wait) = config.auto_defrag_delay {
        tasks.spawn(database::shrink(engine.clone(), wait).boxed());
    }
    if let Some((tracing, spans)) = config.tracing.clone().zip(inboxes.spans) {
        tasks.spawn(export_spans(tracing, spans).boxed());
    }
    tasks
}

/// Warns before the process has no file descriptors for further connections.
async fn watch_descriptors() {
    let mut tick = tokio::time::interval(DESCRIPTORS_INTERVAL);
    loop {
        tick.tick().await;
        let (used, limit) = (descriptors::open(), descriptors::limit());
        if used >= limit / 10 * 8 {
            tracing::warn!(used, limit, "80% of file descriptors are used");
        }
    }
}

/// Keeps a connection for renewals open to each etcd, by renewing no lease. Its raft streams carry no
/// requests, and a new connection may become impossible, for example when a certificate expires.
async fn keep_etcd_connections(engine: Arc<Engine>) {
    let mut calls = JoinSet::new();
    loop {
        tokio::time::sleep(ETCD_CONNECTION_INTERVAL).await;
        while calls.try_join_next().is_some() {}
        for member in engine.etcd_members() {
            let (peers, nothing) = (engine.peers.clone(), RenewRequest::default());
            // The streams report a member that does not answer.
            calls.spawn(
                async move {
                    drop(
                        peers
                            .call(member, peer_request::Content::Renew(nothing))
                            .await,
                    )
                }
                .boxed(),
            );
        }
    }
}

async fn disarm_removed_members(engine: Arc<Engine>) {
    let completions = Arc::new(CompletionQueue::default());
    loop {
        ferrod_env::beat::wait(ALARMS_INTERVAL).await;
        engine.disarm_removed_members(&completions).await;
    }
}

async fn note_revisions(engine: Arc<Engine>, services: Arc<CallServices>) {
    services.revision_times.keep(&engine).await;
}

async fn end_waits(engine: Arc<Engine>) {
    let completions = Arc::new(CompletionQueue::default());
    let mut tick = ferrod_env::beat::interval(WAIT_TICK);
    loop {
        tick.tick().await;
        let expired = engine.pending_requests.expire(engine.clock.now());
        // This is a separate task, because the timeout of the alarm depends on this loop.
        let (raising, completions) = (engine.clone(), completions.clone());
        tokio::spawn(async move { raising.raise_if_exceeded(&completions).await });
        engine.metrics.server.proposals_pending.sub(expired as i64);
        engine
            .metrics
            .server
            .proposals_failed_total
            .inc_by(expired as u64);
    }
}

/// Answers the requests of other members concurrently, because one may wait for a quorum.
async fn answer_requests(
    engine: Arc<Engine>,
    checker: Arc<CorruptionChecker>,
    http: Arc<HttpState>,
    mut requests: mpsc::Receiver<ReceivedRequest>,
) {
    let mut answering = JoinSet::new();
    while let Some(request) = requests.recv().await {
        while answering.try_join_next().is_some() {}
        answering.spawn(answer(engine.clone(), checker.clone(), http.clone(), request).boxed());
    }
}

async fn answer(
    engine: Arc<Engine>,
    checker: Arc<CorruptionChecker>,
    http: Arc<HttpState>,
    request: ReceivedRequest,
) {
    let timeout = Some(engine.limits.request_timeout);
    // The caller may not wait any more.
    match request {
        ReceivedRequest::Peer { content, reply } => {
            let response = match content {
                peer_request::Content::Renew(request) => engine.answer_renewals(request).await,
                peer_request::Content::TimeToLive(request) => {
                    engine.answer_time_to_live(request).await
                }
                peer_request::Content::TimesToLive(request) => {
                    engine.answer_times_to_live(request).await
                }
                peer_request::Content::HttpNames(_) => {
                    Ok(http_compaction::answer_names_request(&http.history))
                }
                peer_request::Content::Promote(request) => engine.answer_promotion(request).await,
                peer_request::Content::Recover(request) => {
                    engine.answer_recover_request(request).await
                }
                peer_request::Content::Hash(request) => checker.answer_hash_request(request).await,
                peer_request::Content::Diverged(request) => {
                    checker.answer_diverged_request(request).await
                }
                peer_request::Content::Summary(request) => {
                    checker.answer_summary_request(request).await
                }
                peer_request::Content::Compare(_) => checker.answer_compare_request(),
                peer_request::Content::Report(request) => {
                    Ok(http.reports.own.answer(&engine, request))
                }
            };
            let _gone = reply.send(response);
        }
        ReceivedRequest::Promote {
            member,
            token,
            reply,
        } => {
            let credentials = CallCredentials::of_token(token);
            let promoted = match credentials.check_root(&engine) {
                Ok(()) => {
                    engine
                        .promote_as(credentials.token(), member, timeout)
                        .await
                }
                Err(refused) => Err(refused.into()),
            };
            let _gone = reply.send(promoted);
        }
        ReceivedRequest::Barrier { reply } => {
            let _gone = reply.send(engine.barrier(timeout).await);
        }
    }
}
