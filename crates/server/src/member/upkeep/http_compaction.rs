//! Compacts for the clients of `/v2` and `/kv`, see [`http_history`](crate::http_history).

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use ferrod_datadir::layout;
use ferrod_lease::{LeaseId, dated};
use ferrod_mvcc::{Budget, ChangeRef, KeyValue};
use ferrod_node::MemberId;
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::alarm_request::AlarmAction;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{AlarmRequest, AlarmType, CompactionRequest};
use ferrod_proto::peer::{
    HttpNamesRequest, HttpNamesResponse, PeerResponse, peer_request, peer_response,
};
use ferrod_recovery::{Contents, StateFile};
use ferrod_replica::CompletionQueue;
use ferrod_requests::RequestError;

use crate::http_history::{Fill, HttpHistory, HttpNames, Need};
use ferrod_engine::Engine;
use ferrod_engine::internal::Quota;

const FILE: StateFile = StateFile::named(layout::HTTP_KEYS);
const SAVE_INTERVAL: Duration = Duration::from_secs(1);
/// Interval of looking for a compaction of another member, whose rows this one must delete soon.
const TICK: Duration = Duration::from_millis(100);
const PEER_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause after an attempt that has freed nothing, unless a client or member compacts.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// The part of the history that one read transaction looks at.
const SLICE: Budget = Budget {
    rows: 10_000,
    bytes: 8 << 20,
};

/// Reads the names of earlier starts, and then writes them when they have changed. Never returns.
pub(super) async fn keep_names(history: Arc<HttpHistory>, member_dir: PathBuf) {
    let names = &history.names;
    // Without the names, less is compacted.
    if let Ok(Contents::Valid(stored)) = FILE.read::<HttpNames>(&member_dir) {
        names.lock().add_all(&stored);
    }
    loop {
        let changed = {
            let mut names = names.lock();
            names.take_change().then(|| names.clone())
        };
        if let Some(changed) = changed {
            let dir = member_dir.clone();
            let written = tokio::task::spawn_blocking(move || FILE.write(&dir, &changed)).await;
            if let Ok(Err(error)) = written {
                tracing::warn!(%error, "failed to note which keys are written through HTTP");
            }
        }
        ferrod_env::beat::wait(SAVE_INTERVAL).await;
    }
}

/// Answers another member that is about to compact.
pub(super) fn answer_names_request(history: &HttpHistory) -> PeerResponse {
    let json = serde_json::to_vec(&*history.names.lock());
    let json = json.expect("all names are strings").into();
    PeerResponse {
        content: Some(peer_response::Content::HttpNames(HttpNamesResponse {
            json,
        })),
    }
}

/// Does a round whenever a writer asks for one. With a retention that the operator has chosen,
/// clients can count on that, and nothing is compacted here. Never returns.
pub(super) async fn run(engine: Arc<Engine>, history: Arc<HttpHistory>, has_retention: bool) {
    let mut compactor = (!has_retention).then(|| HttpCompactor {
        engine: engine.clone(),
        history: history.clone(),
        floors: BTreeMap::new(),
        has_compacted: false,
        fruitless: None,
        warn_from: Duration::ZERO,
    });
    loop {
        let _tick =
            tokio::time::timeout_at(ferrod_env::beat::next(TICK), history.wanted.notified()).await;
        let needs = std::mem::take(&mut *history.needs.lock());
        if let Some(compactor) = &mut compactor {
            compactor.finish_deletes().await;
            for need in needs.values() {
                compactor.round(need).await;
            }
        }
        history.round_ended.notify_waiters();
    }
}

struct HttpCompactor {
    engine: Arc<Engine>,
    history: Arc<HttpHistory>,
    /// The lowest usage of the database and of the memory since the last compaction for them.
    floors: BTreeMap<Option<Quota>, u64>,
    has_compacted: bool,
    /// The time of the last attempt that has freed nothing, and the compacted revision then.
    fruitless: Option<(Duration, i64)>,
    warn_from: Duration,
}

/// What the oldest part of the history allows.
#[derive(Default)]
struct Plan {
    /// The revision to compact.
    revision: Option<i64>,
    /// The key of the v3 API that would lose a version with a later one.
    obstacle: Option<String>,
}

impl HttpCompactor {
    fn compacted(&self) -> i64 {
        self.engine.views.load().compacted()
    }

    /// Deletes the rows of the last compaction without pauses, if there is little room.
    async fn finish_deletes(&self) {
        let compacted = self.compacted();
        if self.engine.views.compaction_finished() < compacted
            && Need::of_database(&self.engine, 0)
                .is_some_and(|need| need.fill(&self.engine) > Fill::Low)
        {
            self.engine.wait_compacted(compacted).await;
        }
    }

    async fn round(&mut self, need: &Need) {
        let used = need.used_bytes(&self.engine);
        let floor = self.floors.get_mut(&need.quota).map_or(0, |floor| {
            *floor = used.min(*floor);
            *floor
        });
        // If the live keys take most of the quota, the history may grow into half of the rest.
        let is_full = need.fill(&self.engine) > Fill::Low
            && used + need.bytes >= floor.midpoint(need.limit_bytes);
        // The alarm may be that of another member, or from before a restart.
        let is_due = is_full || need.has_alarm(&self.engine);
        let pauses = self.fruitless.is_some_and(|(then, compacted)| {
            self.engine.clock.now() < then + RETRY_PAUSE && self.compacted() == compacted
        });
        if is_due && !pauses {
            self.learn_names().await;
            loop {
                if !self.compact_oldest().await {
                    self.fruitless = Some((self.engine.clock.now(), self.compacted()));
                    break;
                }
                self.has_compacted = true;
                // The live bytes of a prefix are known, so it needs no floor.
                if !matches!(need.quota, Some(Quota::Prefix(_))) {
                    self.floors
                        .insert(need.quota.clone(), need.used_bytes(&self.engine));
                }
                if need.fill(&self.engine) < Fill::Urgent {
                    break;
                }
            }
        }
        if self.has_compacted && need.quota.is_none() && need.fill(&self.engine) < Fill::Urgent {
            self.disarm().await;
        }
    }

    /// Adds the names that the other members know. Clients may write through any of them.
    async fn learn_names(&self) {
        let engine = &self.engine;
        let cluster = engine.cluster.load();
        let ids = cluster.members.present.keys().map(|id| MemberId(*id));
        let others = ids.filter(|id| *id != engine.member);
        let asked: Vec<_> = others.map(|id| names_of(engine, id)).collect();
        let answers = futures_util::future::join_all(asked).await;
        for names in answers.into_iter().flatten() {
            self.history.names.lock().add_all(&names);
        }
    }

    /// Compacts up to a third of the history, and waits for the room. Returns whether it has.
    async fn compact_oldest(&mut self) -> bool {
        let (engine, history) = (self.engine.clone(), self.history.clone());
        let plan = tokio::task::spawn_blocking(move || plan(&engine, &history)).await;
        let Plan { revision, obstacle } = plan.unwrap_or_default();
        let Some(revision) = revision else {
            let now = self.engine.clock.now();
            if let Some(key) = obstacle.filter(|_| now >= self.warn_from) {
                self.warn_from = now + WARNING_INTERVAL;
                tracing::warn!(
                    key,
                    "the store is near its quota, and a compaction would drop a version of a key that is not written through /v2 or /kv; compact, or set --auto-compaction-retention"
                );
            }
            return false;
        };
        let request = Request::Compaction(CompactionRequest {
            revision,
            physical: false,
        });
        match self.propose(request).await {
            Ok(()) => tracing::info!(revision, "compacted the history of /v2 and /kv"),
            // Another member was faster.
            Err(RequestError::Api(ApiError::Compacted)) => {}
            Err(error) => {
                tracing::warn!(revision, %error, "failed to compact the history of /v2 and /kv");
                return false;
            }
        }
        self.engine.wait_compacted(revision).await;
        true
    }

    /// Clears the alarms of the quota, which these clients cannot do either. A member that still
    /// has no room raises its own again.
    async fn disarm(&self) {
        let cluster = self.engine.cluster.load();
        for alarm in cluster.alarms.list(AlarmType::Nospace as i32) {
            let request = Request::Alarm(AlarmRequest {
                action: AlarmAction::Deactivate as i32,
                member_id: alarm.member_id,
                alarm: alarm.alarm,
            });
            if let Err(error) = self.propose(request).await {
                tracing::warn!(%error, "failed to disarm alarm");
            }
        }
    }

    async fn propose(&self, request: Request) -> Result<(), RequestError> {
        let completions = Arc::new(CompletionQueue::default());
        let proposed = self.engine.propose_as_member(request, &completions, None);
        proposed.await.map(drop)
    }
}

async fn names_of(engine: &Engine, id: MemberId) -> Option<HttpNames> {
    // A member that is not connected would only cost the timeout.
    engine.peers.active_since(id)?;
    let client = engine.peers.with_own_connection(PEER_TIMEOUT);
    let request = peer_request::Content::HttpNames(HttpNamesRequest {});
    match client.call(id, request).await.ok()?.content? {
        peer_response::Content::HttpNames(found) => serde_json::from_slice(&found.json).ok(),
        _ => None,
    }
}

/// Reads the oldest third of the history, and more if no version is superseded in it.
fn plan(engine: &Engine, history: &HttpHistory) -> Plan {
    let mut reader = engine.views.reader();
    let view = reader.view();
    let mut next = view.compacted().max(0) + 1;
    let third = next + (view.revision() - next) / 3;
    let (mut plan, mut earlier) = (Plan::default(), None);
    let mut has_ended = false;
    while !has_ended && next <= view.revision() {
        let mut visit = |change: ChangeRef<'_>| {
            let main = change.revision.main;
            has_ended |= main > third && plan.revision.is_some_and(|revision| revision < main);
            match supersedes(history, &change).filter(|_| !has_ended) {
                None => {}
                Some(Superseded::OfHttp) if plan.revision == Some(main) => {}
                Some(Superseded::OfHttp) => earlier = plan.revision.replace(main),
                Some(Superseded::OfV3) => {
                    if plan.revision == Some(main) {
                        plan.revision = earlier;
                    }
                    let shown = &change.key[..change.key.len().min(200)];
                    plan.obstacle = Some(shown.escape_ascii().to_string());
                    has_ended = true;
                }
            }
        };
        match reader.changes(&view, next, view.revision(), SLICE, &mut visit) {
            Ok(continued) => next = continued,
            // Another member has compacted meanwhile, or this one is about to stop.
            Err(_) => return Plan::default(),
        }
        reader.idle();
    }
    plan
}

/// Whose version a change supersedes.
enum Superseded {
    OfHttp,
    OfV3,
}

/// Returns `None` for a change that creates a key.
fn supersedes(history: &HttpHistory, change: &ChangeRef<'_>) -> Option<Superseded> {
    let row = KeyValue::decode(change.encoded).filter(|_| !change.tombstone);
    let mut names = history.names.lock();
    if let Some(row) = row {
        // After a migration or a restore, such a key can expire without any request.
        if dated::is_dated(LeaseId(row.lease)) {
            names.add_key(change.key);
        }
        if row.version == 1 {
            return None;
        }
    }
    Some(match names.contains(change.key) {
        true => Superseded::OfHttp,
        false => Superseded::OfV3,
    })
}
