//! The replicated state machine: decodes entries, applies them, publishes the new state, and then
//! completes the requests.
//!
//! A whole batch becomes visible at once, before any response is sent. So a client that has
//! received its response also finds its effect.

mod install;
mod keeping;
mod monitor;
mod quota;
mod slow_entry;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, UNIX_EPOCH};

use bytes::Bytes;
use ferrod_auth::{TokenChange, TokenProvider};
use ferrod_env::Clock;
use ferrod_gotext::GoDuration;
use ferrod_metrics::LeaderChange;
use ferrod_mvcc::{Changes, EntryId};
use ferrod_node::internal::Monitor;
use ferrod_node::{
    AppliedChange, BoxError, ClusterId, CommittedChange, Entry, EntryKind, LogIndex, MemberId,
    Role, SnapshotMeta, SoftState, StateMachine, Term,
};
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::AlarmMember;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_store::{
    Alarms, Answer, ApplyResult, ClusterLevel, Effect, MemberChange, Recipient, Store,
    StoredConfState, returns_rows,
};
use ferrod_watch::EventBatch;

use monitor::ReplicaMonitor;
pub use quota::StorageQuota;

use crate::conf_changes::{log, to_member_change, with_own_limit};
use crate::watch::event_batch;
use crate::{
    AppliedEntry, AppliedLog, CompletedRequest, CompletionQueue, ConfChangeOutcome, ConfChanges,
    Lessor, PendingRequests, ProposalError, ReadIndexBatcher, StartSummaries, count_operations,
    operation_of,
};

/// The state of a replica, and the parts of the member that it updates.
pub struct ReplicaParts {
    /// The replicated state.
    pub store: Store,
    /// The cluster, for log messages.
    pub cluster_id: ClusterId,
    /// The member that has this replica.
    pub member: MemberId,
    /// Requests of clients of this member.
    pub pending_requests: Arc<PendingRequests>,
    /// Membership changes for which callers of this member wait.
    pub conf_changes: Arc<ConfChanges>,
    /// Linearizable reads that wait until an index is applied.
    pub read_index: Arc<ReadIndexBatcher>,
    /// Lease expiry, while this member leads.
    pub lessor: Arc<Lessor>,
    /// The tokens of users who have logged in.
    pub tokens: Arc<TokenProvider>,
    /// The completion queue of each runtime that serves clients.
    pub completion_queues: Vec<Arc<CompletionQueue>>,
    /// Signals a change of the membership.
    pub members_changed: Arc<tokio::sync::Notify>,
    /// Updated with whether this member is a learner.
    pub learner: Arc<AtomicBool>,
    /// The quota of the store.
    pub quota: StorageQuota,
    /// Batches that take longer are logged.
    pub slow_apply: Duration,
    /// The clock for lease expiry and measurements.
    pub clock: Arc<dyn Clock>,
    /// The metrics of this member.
    pub metrics: Arc<ferrod_metrics::Metrics>,
}

/// The replicated state machine of one member.
pub struct Replica {
    parts: ReplicaParts,
    /// The last leader that the node has reported.
    leader: MemberId,
    /// The time that the running compaction has spent on the key index.
    indexing: Option<Duration>,
    summaries: Arc<StartSummaries>,
    began_beside_etcd: Arc<AtomicBool>,
    /// Limit of the number of learners, for entries that contain none.
    learners_max: usize,
    applied_log: Option<Arc<AppliedLog>>,
    monitor: Arc<ReplicaMonitor>,
}

impl StateMachine for Replica {
    fn apply(&mut self, entries: Vec<Entry>) -> Result<(), BoxError> {
        let (began, count) = (self.parts.clock.now(), entries.len());
        self.adopt_level();
        let mut entries = entries.into_iter();
        while let Some(last) = entries.as_slice().last() {
            self.parts.read_index.begins(last.index.0);
            self.apply_step(&mut entries)?;
        }
        self.report_duration(self.parts.clock.now().saturating_sub(began), count);
        Ok(())
    }

    fn check_change(&mut self, change: &CommittedChange) -> bool {
        self.adopt_level();
        self.member_change(change).is_ok()
    }

    fn apply_change(&mut self, change: AppliedChange) -> Result<(), BoxError> {
        let AppliedChange {
            committed,
            conf_state,
        } = change;
        let applied = successor(self.parts.store.applied(), committed.index, committed.term);
        let verdict = match (self.member_change(&committed), conf_state) {
            (Ok(wanted), Some(conf_state)) => {
                let ids = |members: &[MemberId]| members.iter().map(|m| m.0).collect();
                let conf_state =
                    StoredConfState::new(ids(&conf_state.voters), ids(&conf_state.learners));
                self.parts.store.apply_member_change(wanted, &conf_state)?;
                Ok(())
            }
            // Raft refuses this change, because it would remove the last voter.
            (Ok(_), None) => Err(ApiError::NotEnoughStarted),
            (Err(ApiError::TooManyLearners), _) if self.is_added_by_etcd(&committed) => {
                let limit = self.learners_max;
                return Err(format!(
                    "with --max-learners={limit}, this member refuses its own addition: start it with the limit of the others"
                )
                .into());
            }
            (Err(refusal), _) => Err(refusal),
        };
        let mut batch = BatchResults::default();
        let entry = Entry {
            index: committed.index,
            term: committed.term,
            kind: EntryKind::ConfChange,
            payload: Bytes::new(),
        };
        self.keep(&entry, self.parts.store.level(), &mut batch);
        self.publish(applied, batch);
        self.parts.members_changed.notify_one();
        self.note_change(&committed, verdict);
        // This comes last, so that callers find all other effects.
        self.parts
            .conf_changes
            .end(committed.change.id, ConfChangeOutcome::Applied(verdict));
        Ok(())
    }

    fn install(&mut self, state: &SnapshotMeta) -> Result<(), BoxError> {
        self.install_state(state)?;
        self.summaries.forget_digests();
        if let Some(log) = &self.applied_log {
            log.continue_after(state.index.0);
        }
        self.update_own_membership();
        Ok(())
    }

    fn monitor(&self) -> Option<Arc<dyn Monitor>> {
        Some(self.monitor.clone())
    }

    fn idle(&mut self) -> bool {
        self.maintain()
    }

    fn role_changed(&mut self, state: SoftState) {
        self.parts
            .metrics
            .server
            .is_leader
            .set(i64::from(state.role == Role::Leader));
        self.parts
            .metrics
            .server
            .has_leader
            .set(i64::from(state.leader.known().is_some()));
        self.note_leader(&state);
        self.parts.lessor.role_changed(&state);
    }
}

/// One step of a compaction removes about twice as many records from the key index.
const CHANGES_PER_TRIM: usize = 64;

/// A step ends when it has written this many bytes of rows, so that the next one waits for the
/// flusher. The size of the entries says little: a put with `ignore_value` writes a whole value.
const STEP_BYTES_MAX: usize = 16 << 20;
/// It also ends after this time, so that no response waits for many slow entries behind it.
const STEP_TIME: Duration = Duration::from_millis(10);
/// What a row counts besides its bytes. Its change and its event are much larger than a tombstone.
const ROW_OVERHEAD_BYTES: usize = 256;

/// Why an entry could not be applied.
#[derive(Debug, thiserror::Error)]
#[error("entry {index}")]
struct ApplyError {
    index: LogIndex,
    #[source]
    error: ferrod_store::Error,
}

/// Results of a batch that are not published yet.
#[derive(Default)]
struct BatchResults {
    answers: Vec<(u64, Result<Answer, ApiError>)>,
    changes: Vec<Changes>,
    /// Size of the store before the batch, which is compared with the quota.
    stored_bytes: u64,
    /// Bytes of the rows in `changes`.
    written_bytes: usize,
    /// The entries, if there is an [`AppliedLog`].
    kept: Vec<AppliedEntry>,
}

impl Replica {
    /// Creates a replica that knows no leader yet.
    #[must_use]
    pub fn new(parts: ReplicaParts) -> Replica {
        Replica {
            monitor: Arc::new(ReplicaMonitor::new(parts.lessor.clone())),
            parts,
            leader: MemberId::NONE,
            indexing: None,
            summaries: Arc::default(),
            began_beside_etcd: Arc::default(),
            learners_max: 1,
            applied_log: None,
        }
    }

    /// Sets the limit of learners for the entries of etcd, instead of its default of one.
    #[must_use]
    pub fn with_learners_max(self, learners_max: usize) -> Replica {
        Replica {
            learners_max,
            ..self
        }
    }

    /// Lets a cluster without a level follow etcd's rules, from the first entry after the flag is set.
    #[must_use]
    pub fn with_began_beside_etcd(self, began_beside_etcd: Arc<AtomicBool>) -> Replica {
        Replica {
            began_beside_etcd,
            ..self
        }
    }

    fn adopt_level(&mut self) {
        let store = &mut self.parts.store;
        if self.began_beside_etcd.load(Ordering::Acquire)
            && store.cluster().level() == ClusterLevel::FIRST
        {
            store.adopt_level(ClusterLevel::ETCD_PEERS);
        }
    }

    /// A handle to the summaries of the state at the starts of members, for any thread.
    #[must_use]
    pub fn summaries(&self) -> Arc<StartSummaries> {
        self.summaries.clone()
    }

    /// Returns the effect of a membership change, if it is allowed. All members ignore an entry
    /// that cannot be decoded.
    fn member_change(&self, change: &CommittedChange) -> Result<MemberChange, ApiError> {
        let wanted = to_member_change(&change.change).ok_or(ApiError::MemberNotFound)?;
        let wanted = with_own_limit(wanted, self.parts.store.level(), self.learners_max);
        self.parts.store.check_member_change(&wanted)?;
        Ok(wanted)
    }

    /// Whether an entry adds this member, and leaves the limit of learners to each one that applies it.
    fn is_added_by_etcd(&self, change: &CommittedChange) -> bool {
        let wanted = to_member_change(&change.change);
        matches!(wanted, Some(MemberChange::Add(member)) if member.id == self.parts.member.0)
    }

    /// Logs a new leader, with the messages of etcd, which tools search for.
    fn note_leader(&mut self, state: &SoftState) {
        let (member, term) = (self.parts.member, state.term.0);
        let before = std::mem::replace(&mut self.leader, state.leader);
        match (before.known(), state.leader.known()) {
            (Some(before), Some(leader)) if before == leader => return,
            (None, None) => return,
            (None, Some(leader)) => tracing::info!(
                target: "raft",
                "raft.node: {member} elected leader {leader} at term {term}"
            ),
            (Some(before), Some(leader)) => tracing::info!(
                target: "raft",
                "raft.node: {member} changed leader from {before} to {leader} at term {term}"
            ),
            (Some(before), None) => {
                tracing::info!(
                    target: "raft",
                    "raft.node: {member} lost leader {before} at term {term}"
                );
                return;
            }
        }
        self.parts.metrics.server.leader_changes_seen_total.inc();
        let since_epoch = self.parts.clock.wall().duration_since(UNIX_EPOCH);
        self.parts.metrics.latency.leader_changed(LeaderChange {
            time: since_epoch.unwrap_or_default().as_secs(),
            leader: state.leader.0,
            term,
        });
    }

    /// Logs the result of a membership change, and updates the role of this member.
    fn note_change(&self, committed: &CommittedChange, verdict: Result<(), ApiError>) {
        let cluster = self.parts.store.cluster().load();
        let change = &committed.change;
        log::applied(
            self.parts.cluster_id,
            self.parts.member,
            change,
            &cluster.members,
            verdict,
        );
        self.parts.conf_changes.count_decided();
        self.update_own_membership();
    }

    /// Updates whether this member is a learner. If it was removed, it fails all waiting requests,
    /// so that clients use other members.
    fn update_own_membership(&self) {
        let cluster = self.parts.store.cluster().load();
        let local = cluster.members.present.get(&self.parts.member.0);
        let learner = local.is_some_and(|member| member.is_learner);
        self.parts.learner.store(learner, Ordering::Relaxed);
        if cluster.members.removed.contains(&self.parts.member.0) {
            let ended = self.parts.pending_requests.close();
            self.parts
                .metrics
                .server
                .proposals_pending
                .sub(ended as i64);
        }
    }

    /// Applies the next entries, at least one, and publishes the new state.
    fn apply_step(&mut self, entries: &mut std::vec::IntoIter<Entry>) -> Result<(), BoxError> {
        // Rows that could fill the memory were published with earlier steps.
        self.parts.store.keyspace().wait_for_room()?;
        let views = self.parts.store.keyspace().views();
        let stored_bytes = views.lasting_bytes(self.parts.quota.bytes)?;
        let mut batch = BatchResults {
            stored_bytes,
            answers: Vec::with_capacity(entries.len()),
            ..BatchResults::default()
        };
        let mut since = self.parts.clock.now();
        let mut last = self.parts.store.applied();
        let deadline = since + STEP_TIME;
        while batch.written_bytes < STEP_BYTES_MAX
            && since < deadline
            && let Some(entry) = entries.next()
        {
            self.monitor.begins_entry();
            last = successor(last, entry.index, entry.term);
            let level = self.parts.store.level();
            if entry.payload.is_empty() {
                self.parts
                    .lessor
                    .term_began(entry.term, self.parts.clock.now());
            } else {
                since = self.apply_entry(&entry, since, &mut batch)?;
            }
            self.keep(&entry, level, &mut batch);
        }
        self.publish(last, batch);
        self.monitor.rests();
        Ok(())
    }

    /// Applies an entry, which began at the time `since`, and returns the time of its end.
    fn apply_entry(
        &mut self,
        entry: &Entry,
        since: Duration,
        batch: &mut BatchResults,
    ) -> Result<Duration, BoxError> {
        fail::fail_point!("beforeApplyOneEntryNormal");
        let index = entry.index;
        let failed = |error| ApplyError { index, error };
        let payload = &entry.payload;
        let entry = Store::decode(payload.clone()).map_err(failed)?;
        let (id, operation) = (entry.id, operation_of(entry.request.as_ref()));
        let (recipient, meter) = match entry.request.as_ref().is_some_and(returns_rows) {
            true => self.parts.pending_requests.recipient(id),
            false => (Recipient::Waiting, None),
        };
        let is_start = matches!(entry.request, Some(Request::ClusterMemberAttrSet(_)));
        let mut applied = self
            .parts
            .store
            .apply_for(entry, recipient)
            .map_err(failed)?;
        if let Ok(Answer::Authenticate(login)) = &mut applied.answer
            && !login.token.is_empty()
        {
            // etcd knows the token of this secret only with the index of the entry before.
            login.token = format!("{}.{}", login.token, index.0 - 1);
        }
        if is_start {
            self.summaries.push(index, &self.parts.store);
        }
        if is_start || matches!(applied.answer, Ok(Answer::Compaction(_))) {
            self.summaries.note_digest(self.parts.store.keyspace());
        }
        if let (Some(meter), Ok(answer)) = (meter, &applied.answer) {
            meter.add(answer.row_bytes());
        }
        let now = self.parts.clock.now();
        self.count(&applied);
        // As in etcd, a compaction counts as successful if the revision was already compacted.
        let success = matches!(applied.answer, Ok(_) | Err(ApiError::Compacted));
        let (took, slow) = (now.saturating_sub(since), self.parts.slow_apply);
        if took >= slow {
            slow_entry::warn(payload, operation, &applied.answer, took, slow);
        }
        let durations = &self.parts.metrics.server.apply_duration_seconds;
        durations.observe(operation, success, took.as_secs_f64());
        self.parts.lessor.note_end(&applied);
        match &applied.effect {
            Some(Effect::Auth(tokens)) => self.note_users(tokens.as_ref()),
            Some(effect) => self.parts.lessor.on_applied(effect, self.parts.clock.now()),
            None => {}
        }
        let answer = self
            .parts
            .quota
            .check(applied.cost, batch.stored_bytes, applied.answer);
        fail::fail_point!("afterApplyOneEntryNormal");
        batch.answers.push((id, answer));
        let rows = applied.changes.iter().flat_map(|changes| &changes.list);
        batch.written_bytes += rows
            .map(|change| change.row.len() + ROW_OVERHEAD_BYTES)
            .sum::<usize>();
        batch.changes.extend(applied.changes);
        Ok(now)
    }

    /// Updates the tokens before any client gets a response.
    fn note_users(&self, tokens: Option<&TokenChange>) {
        if let Some(change) = tokens {
            self.parts.tokens.on_applied(change, self.parts.clock.now());
        }
        let revision = self.parts.store.auth_revision().cast_signed();
        self.parts.metrics.server.auth_revision.set(revision);
    }

    fn publish(&mut self, applied: EntryId, batch: BatchResults) {
        let compacted = self.parts.store.keyspace().compacted();
        fail::fail_point!("applyBeforePublish");
        if let Some(log) = &self.applied_log {
            log.push(batch.kept);
        }
        self.parts.store.publish(applied);
        self.parts
            .metrics
            .server
            .proposals_applied_total
            .set(applied.index as i64);
        let batch_changes = batch.changes.iter().map(|changes| changes.list.len()).sum();
        fail::fail_point!("applyBeforeSendEvents");
        self.send_events(&batch.changes, compacted);
        fail::fail_point!("applyBeforeAnswer");
        for (slot, requests) in self.sort(batch.answers) {
            self.parts.completion_queues[slot]
                .push(|completions| completions.requests.extend(requests));
        }
        self.parts.lessor.published(LogIndex(applied.index));
        self.parts.read_index.reached(applied.index);
        self.trim(batch_changes);
    }

    fn count(&mut self, applied: &ApplyResult) {
        count_operations(&self.parts.metrics, &applied.operations);
        if matches!(applied.answer, Ok(Answer::Compaction(_))) {
            self.indexing.get_or_insert_default();
        }
        match &applied.effect {
            Some(Effect::Granted(_, ttl)) => {
                self.parts.metrics.lease.granted_total.inc();
                self.parts
                    .metrics
                    .lease
                    .ttl_total
                    .observe(ttl.seconds() as f64);
            }
            Some(Effect::Revoked(_)) => self.parts.metrics.lease.revoked_total.inc(),
            Some(Effect::AlarmRaised(alarm) | Effect::AlarmCleared(alarm)) => {
                self.add_series(alarm)
            }
            Some(Effect::Checkpointed(_) | Effect::Cluster | Effect::Auth(_)) | None => {}
        }
    }

    /// As in etcd, even a short alarm leaves a series. Each scrape sets its value from the state.
    fn add_series(&self, alarm: &AlarmMember) {
        let member = MemberId(alarm.member_id).to_string();
        let server = &self.parts.metrics.server;
        server.add_alarm(&member, &Alarms::name(alarm), 0);
    }

    fn report_duration(&self, took: Duration, entries: usize) {
        self.parts.metrics.latency.apply.observe(took);
        if took >= self.parts.slow_apply {
            self.parts.metrics.server.slow_apply_total.inc();
            tracing::warn!(
                took = %GoDuration::from(took),
                "expected-duration" = %GoDuration::from(self.parts.slow_apply),
                entries,
                "applying a batch of entries took too long"
            );
        }
    }

    /// Continues a compaction, by more than the work that the batch has added for the next one.
    fn trim(&mut self, changes: usize) {
        for _ in 0..=changes / CHANGES_PER_TRIM {
            if !self.maintain() {
                return;
            }
        }
    }

    /// Does one step of a compaction of the key index. Returns false if there is nothing left to
    /// do.
    fn maintain(&mut self) -> bool {
        let Some(spent) = self.indexing else {
            return self.parts.store.keyspace().maintain();
        };
        let began = self.parts.clock.now();
        let more = self.parts.store.keyspace().maintain();
        let spent = spent + self.parts.clock.now().saturating_sub(began);
        self.indexing = more.then_some(spent);
        if !more {
            let durations = &self
                .parts
                .metrics
                .mvcc
                .index_compaction_pause_duration_milliseconds;
            durations.observe(spent.as_millis() as f64);
        }
        more
    }

    /// Sends events to the runtimes with watchers, before any request is completed. So if a client
    /// then begins to watch, the hub already knows of its write.
    fn send_events(&self, changes: &[Changes], compacted: i64) {
        if !self
            .parts
            .completion_queues
            .iter()
            .any(|completions| completions.wants_events())
        {
            return;
        }
        let events: Vec<Arc<EventBatch>> = changes.iter().map(event_batch).collect();
        for completions in self
            .parts
            .completion_queues
            .iter()
            .filter(|completions| completions.wants_events())
        {
            completions.push_events(&events, compacted);
        }
    }

    /// Groups finished requests by their runtimes.
    fn sort(
        &self,
        answers: Vec<(u64, Result<Answer, ApiError>)>,
    ) -> BTreeMap<usize, Vec<CompletedRequest>> {
        let mut sorted: BTreeMap<usize, Vec<CompletedRequest>> = BTreeMap::new();
        for (id, answer) in answers {
            let Some(waiter) = self.parts.pending_requests.remove(id) else {
                continue;
            };
            self.parts.metrics.server.proposals_pending.dec();
            let completed: CompletedRequest =
                (waiter.sender, answer.map_err(ProposalError::Refused));
            match self
                .parts
                .completion_queues
                .iter()
                .position(|m| Arc::ptr_eq(m, &waiter.completions))
            {
                Some(slot) => sorted.entry(slot).or_default().push(completed),
                // The member's own proposals have a queue that no runtime serves.
                None => drop(completed.0.send(completed.1)),
            }
        }
        sorted
    }
}

/// The id of an entry that is about to be applied after `last`. On any other state, it would give
/// another result than on the other members.
fn successor(last: EntryId, index: LogIndex, term: Term) -> EntryId {
    assert!(
        index.0 == last.index + 1 && term.0 >= last.term,
        "entry {index} of term {term} does not follow {last:?}"
    );
    EntryId {
        index: index.0,
        term: term.0,
    }
}
