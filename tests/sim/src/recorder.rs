//! Records what the replica of a member does. The notes are read after each step of the member.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ferrod_auth::AuthInfo;
use ferrod_lease::Ttl;
use ferrod_mvcc::{HashKv, KeyRange, RangeQuery, Reader, View};
use ferrod_node::{
    AppliedChange, BoxError, CommittedChange, DropReason, Entry, Error, MemberId, Observer,
    PeerMessage, ProposalId, SnapshotMeta, SoftState, StateMachine, Transport,
};
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_replica::{CompletionQueue, Outcome, PendingRequests, ProposalError, Replica};
use ferrod_store::{ClusterView, LogEntry, Members, SharedLeases, Store};
use ferrod_watch::EventBatch;
use tokio::sync::oneshot;

use super::users::Decision;

/// The actions of a member since the last look.
#[derive(Default)]
pub(super) struct Told {
    pub(super) sent: Vec<PeerMessage>,
    pub(super) applied: Vec<AppliedEntry>,
    /// The members after a change at an index.
    pub(super) members: Vec<(u64, Members)>,
    /// States that were published, each with its digest if one was taken.
    pub(super) states: Vec<State>,
    pub(super) answers: Vec<(u64, Outcome)>,
    /// What became of the requests of users, by index.
    pub(super) decisions: Vec<(u64, Decision)>,
    /// One batch for each revision.
    pub(super) events: Vec<Arc<EventBatch>>,
    pub(super) revoked: Vec<i64>,
    pub(super) dropped: Vec<(u64, DropReason)>,
    pub(super) roles: Vec<SoftState>,
    pub(super) offers: Vec<u64>,
    pub(super) withdrawn: Vec<u64>,
    pub(super) states_sent: Vec<PeerMessage>,
    pub(super) states_refused: Vec<SnapshotMeta>,
    pub(super) installed: Option<State>,
    pub(super) failed: Option<String>,
}

/// An entry as it was applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct AppliedEntry {
    pub(super) index: u64,
    pub(super) term: u64,
    /// Hash of the payload.
    pub(super) payload: u64,
    /// Length of the payload.
    pub(super) bytes: usize,
    /// Hash of what it did.
    pub(super) effect: u64,
    /// The request, or the name of a change of membership; 0 if it has none.
    pub(super) request: u64,
}

/// The state after an entry.
#[derive(Debug, Clone, Copy)]
pub(super) struct State {
    pub(super) index: u64,
    pub(super) revision: i64,
    pub(super) compacted: i64,
    pub(super) digest: Option<u64>,
    /// What a comparison of members would look at.
    pub(super) hash: Option<HashKv>,
}

/// The shared record. There is one thread, so the lock is never waited for.
#[derive(Clone, Default)]
pub(super) struct Notes(Arc<Mutex<Told>>);

impl Notes {
    pub(super) fn take(&self) -> Told {
        std::mem::take(&mut *self.lock())
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Told> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Observer for Notes {
    fn dropped(&self, ids: Vec<ProposalId>, reason: DropReason) {
        self.lock()
            .dropped
            .extend(ids.iter().map(|id| (id.0, reason)));
    }

    fn failed(&self, error: &Error) {
        let mut text = error.to_string();
        let mut source = std::error::Error::source(error);
        while let Some(error) = source {
            text = format!("{text}: {error}");
            source = error.source();
        }
        self.lock().failed = Some(text);
    }
}

/// The way to the peers: the world takes the messages from the notes.
pub(super) struct Wire(pub(super) Notes);

impl Transport for Wire {
    fn send(&mut self, messages: Vec<PeerMessage>) {
        self.0.lock().sent.extend(messages);
    }

    fn prepare_snapshot(&mut self, to: MemberId) {
        self.0.lock().offers.push(to.0);
    }

    fn cancel_snapshot(&mut self, to: MemberId) {
        self.0.lock().withdrawn.push(to.0);
    }

    fn send_snapshot(&mut self, message: PeerMessage) {
        self.0.lock().states_sent.push(message);
    }

    fn discard_snapshot(&mut self, state: &SnapshotMeta) {
        self.0.lock().states_refused.push(state.clone());
    }
}

/// The replica of a member, which is production code, and notes of everything that it applies.
pub(super) struct Recorder {
    pub(super) replica: Replica,
    pub(super) requests: Arc<PendingRequests>,
    /// Gets the response to every entry, and every event.
    pub(super) completions: Arc<CompletionQueue>,
    pub(super) notes: Notes,
    pub(super) reader: Reader,
    pub(super) leases: SharedLeases,
    pub(super) cluster: ClusterView,
    /// Whether requests have users.
    pub(super) has_users: bool,
}

/// One state in so many is hashed as a whole. That reads all rows, and is the largest cost of a seed.
const DIGEST_EVERY: u64 = 16;

/// An entry that is about to be applied.
struct Expected {
    entry: AppliedEntry,
    /// The lease that it revokes, if it succeeds.
    revokes: Option<i64>,
    /// Who asks for what, if requests have users.
    asked: Option<(AuthInfo, Request)>,
    outcome: Option<oneshot::Receiver<Outcome>>,
}

impl StateMachine for Recorder {
    fn apply(&mut self, entries: Vec<Entry>) -> Result<(), BoxError> {
        let expected: Vec<Expected> = entries.iter().map(|entry| self.expect(entry)).collect();
        self.replica.apply(entries)?;
        self.record(expected);
        Ok(())
    }

    fn check_change(&mut self, change: &CommittedChange) -> bool {
        self.replica.check_change(change)
    }

    fn apply_change(&mut self, change: AppliedChange) -> Result<(), BoxError> {
        let accepted = change.conf_state.is_some();
        let committed = &change.committed;
        let index = committed.index.0;
        let payload = committed.change.encode();
        let applied = AppliedEntry {
            index,
            term: committed.term.0,
            payload: hash(&payload),
            bytes: payload.len(),
            effect: u64::from(accepted),
            request: committed.change.id,
        };
        self.replica.apply_change(change)?;
        self.notes.lock().applied.push(applied);
        self.record_state();
        if accepted {
            let members = self.cluster.load().members.clone();
            self.notes.lock().members.push((index, members));
        }
        Ok(())
    }

    fn install(&mut self, snapshot: &SnapshotMeta) -> Result<(), BoxError> {
        self.replica.install(snapshot)?;
        // What was published before the snapshot says nothing about the state after it.
        drop(self.completions.take_ready());
        let view = self.reader.view();
        let installed = self.state(&view, true);
        let notes = &mut *self.notes.lock();
        notes.installed = Some(installed);
        notes.states.push(installed);
        Ok(())
    }

    fn idle(&mut self) -> bool {
        self.replica.idle()
    }

    fn role_changed(&mut self, state: SoftState) {
        self.replica.role_changed(state);
        self.notes.lock().roles.push(state);
    }
}

impl Recorder {
    /// Waits for the response to an entry, whichever member proposed it.
    fn expect(&self, entry: &Entry) -> Expected {
        let mut expected = Expected {
            entry: AppliedEntry {
                index: entry.index.0,
                term: entry.term.0,
                payload: hash(&entry.payload),
                bytes: entry.payload.len(),
                effect: 0,
                request: 0,
            },
            revokes: None,
            asked: None,
            outcome: None,
        };
        if let Ok(LogEntry { id, by, request }) = Store::decode(entry.payload.clone())
            && !entry.payload.is_empty()
        {
            expected.entry.request = id;
            expected.revokes = match &request {
                Some(Request::LeaseRevoke(revoke)) => Some(revoke.id),
                _ => None,
            };
            let request = request.filter(|_| self.has_users);
            expected.asked = request.map(|request| (by, request));
            let outcome = self
                .requests
                .insert(id, self.completions.clone(), Duration::MAX);
            // A member that was removed answers no more.
            expected.outcome = outcome.ok();
        }
        expected
    }

    /// Notes the results of a batch that was applied.
    fn record(&mut self, expected: Vec<Expected>) {
        let completions = self.completions.take_ready();
        self.notes
            .lock()
            .events
            .extend(completions.events.iter().cloned());
        completions.deliver();
        for Expected {
            mut entry,
            revokes,
            asked,
            outcome,
        } in expected
        {
            let outcome = outcome.and_then(|mut outcome| outcome.try_recv().ok());
            let notes = &mut *self.notes.lock();
            if let Some(outcome) = outcome {
                entry.effect = hash(format!("{outcome:?}").as_bytes());
                notes.revoked.extend(revokes.filter(|_| outcome.is_ok()));
                let decision = asked.and_then(|(by, request)| {
                    Some(Decision {
                        by,
                        request,
                        outcome: match &outcome {
                            Ok(_) => Ok(()),
                            Err(ProposalError::Refused(error)) => Err(*error),
                            Err(ProposalError::Dropped(_)) => return None,
                        },
                    })
                });
                notes
                    .decisions
                    .extend(decision.map(|decision| (entry.index, decision)));
                notes.answers.push((entry.request, outcome));
            }
            notes.applied.push(entry);
        }
        self.record_state();
    }

    fn record_state(&mut self) {
        let view = self.reader.view();
        let state = self.state(&view, view.applied().index.is_multiple_of(DIGEST_EVERY));
        self.notes.lock().states.push(state);
    }

    pub(super) fn state(&mut self, view: &View, whole: bool) -> State {
        State {
            index: view.applied().index,
            revision: view.revision(),
            compacted: view.compacted(),
            digest: whole.then(|| self.digest(view)),
            hash: whole.then(|| self.hash(view)),
        }
    }

    fn hash(&mut self, view: &View) -> HashKv {
        let hash = self.reader.hash_anew(view, 0);
        hash.expect("the newest view can be read")
    }

    /// A hash of all that members must agree on.
    fn digest(&mut self, view: &View) -> u64 {
        let mut digest = Digest::default();
        digest.add(&view.revision().to_le_bytes());
        digest.add(&view.compacted().to_le_bytes());
        let query = RangeQuery::new(KeyRange::ALL);
        let rows = self
            .reader
            .range(view, &query, &mut |row| digest.add(row.encoded));
        rows.expect("the newest view can be read");
        for (id, lease) in self.leases.read().iter() {
            digest.add(&id.0.to_le_bytes());
            digest.add(&lease.ttl().seconds().to_le_bytes());
            let left = lease.checkpoint().map_or(0, Ttl::seconds);
            digest.add(&left.to_le_bytes());
            lease.keys_from(b"").for_each(|key| digest.add(&key));
        }
        for (id, member) in &self.cluster.load().members.present {
            digest.add(&id.to_le_bytes());
            digest.add(&[u8::from(member.is_learner)]);
        }
        if self.has_users {
            let auth = &self.cluster.load().auth;
            let users: Vec<_> = auth
                .user_names()
                .map(|name| (name, auth.user(name)))
                .collect();
            let roles: Vec<_> = auth
                .role_names()
                .map(|name| (name, auth.role(name)))
                .collect();
            let content = (auth.is_enabled(), auth.revision(), users, roles);
            digest.add(format!("{content:?}").as_bytes());
        }
        digest.0
    }
}

/// FNV-1a, which is enough to tell states apart that differ by mistake.
#[derive(Clone, Copy)]
struct Digest(u64);

impl Default for Digest {
    fn default() -> Digest {
        Digest(0xcbf2_9ce4_8422_2325)
    }
}

impl Digest {
    fn add(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.0 = (self.0 ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        }
        self.0 = (self.0 ^ bytes.len() as u64).wrapping_mul(0x0100_0000_01b3);
    }
}

pub(super) fn hash(bytes: &[u8]) -> u64 {
    let mut digest = Digest::default();
    digest.add(bytes);
    digest.0
}
