//! Invariants of the whole cluster, checked after every step.

mod promises;

use std::collections::{BTreeMap, BTreeSet};

use ferrod_harness::check::{Change, Timeline, Violation};
use ferrod_mvcc::HashKv;
use ferrod_node::{EntryKind, Forward, PeerBody, PeerMessage, Role, SoftState, Term};
use ferrod_proto::mvccpb::KeyValue;
use ferrod_store::Store;
use ferrod_watch::{EventBatch, EventKind};
use prost::Message;

use self::promises::Promises;
use super::recorder::{AppliedEntry, State, hash};

/// The kind of a hash. The two differ when no key exists: etcd's hash of the current state includes
/// rows that the last compaction has kept, and its hash of a compaction does not. So hashes of
/// different kinds are never compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Hashed {
    State,
    Compaction,
}

/// The state that the members must agree on, as far as any of them has shown it.
///
/// covers: C-02, C-03, C-08
#[derive(Default)]
pub(super) struct Invariants {
    /// The leader of each term.
    leaders: BTreeMap<u64, u64>,
    promises: Promises,
    /// The committed entries with their results.
    committed: Vec<AppliedEntry>,
    /// Payloads of all entries that were ever sent, by index and term.
    entries: BTreeMap<(u64, u64), u64>,
    /// The state after an index.
    states: BTreeMap<u64, State>,
    /// The hash that all members must have, by kind, revision and compacted revision.
    hashes: BTreeMap<(Hashed, i64, i64), u32>,
    /// Which index carried which request.
    requests: BTreeMap<u64, u64>,
    /// Requests whose callers have given up.
    withdrawn: BTreeSet<u64>,
    pub(super) timeline: Timeline,
}

impl Invariants {
    /// The highest index that some member has applied.
    pub(super) fn committed(&self) -> u64 {
        self.committed.len() as u64
    }

    /// Bytes of the committed entries after an index.
    pub(super) fn bytes_after(&self, index: u64) -> usize {
        let entries = self.committed.iter().skip(index as usize);
        entries.map(|entry| entry.bytes).sum()
    }

    /// Terms that had a leader.
    pub(super) fn elections(&self) -> usize {
        self.leaders.len()
    }

    /// One leader per term.
    pub(super) fn role(&mut self, host: u64, state: &SoftState) -> Result<(), Violation> {
        if state.role != Role::Leader {
            return Ok(());
        }
        let leader = *self.leaders.entry(state.term.0).or_insert(host);
        if leader == host {
            return Ok(());
        }
        let text = format!("{leader} and {host} lead term {}", state.term);
        Err(Violation::new("election safety", text))
    }

    /// Checks that a restarted member still knows its promises.
    pub(super) fn started(&self, host: u64, term: Term, vote: u64) -> Result<(), Violation> {
        self.promises.started(host, term.0, vote)
    }

    /// Equal index and term, equal entry; and promises are kept, also by a member that may have
    /// forgotten some.
    pub(super) fn sent(
        &mut self,
        message: &PeerMessage,
        recovering: bool,
    ) -> Result<(), Violation> {
        self.promises.sent(message, recovering)?;
        if let PeerBody::Propose(forward) = &message.body {
            return self.forwarded(forward);
        }
        let PeerBody::Append { entries, .. } = &message.body else {
            return Ok(());
        };
        for entry in entries {
            let at = (entry.index.0, entry.term.0);
            let payload = hash(&entry.payload);
            if *self.entries.entry(at).or_insert(payload) != payload {
                let text = format!("two entries at {at:?}, one in {message:?}");
                return Err(Violation::new("log matching", text));
            }
        }
        Ok(())
    }

    /// Notes that the caller of a request has given up.
    pub(super) fn withdrawn(&mut self, request: u64) {
        self.withdrawn.insert(request);
    }

    /// No request is sent after its caller has given up.
    ///
    /// covers: N-16
    fn forwarded(&self, forward: &Forward) -> Result<(), Violation> {
        let requests = forward
            .proposals
            .iter()
            .filter(|(kind, _)| *kind == EntryKind::Normal);
        let mut requests = requests.filter_map(|(_, payload)| Store::decode(payload.clone()).ok());
        match requests.find(|request| self.withdrawn.contains(&request.id)) {
            None => Ok(()),
            Some(request) => Err(Violation::new(
                "N-16",
                format!("{request:?} is sent after it was withdrawn"),
            )),
        }
    }

    /// Checks an applied entry: it must be the same on all members and have the same result, and
    /// each request may be applied only once.
    pub(super) fn applied(&mut self, host: u64, entry: AppliedEntry) -> Result<(), Violation> {
        let at = entry.index as usize;
        if let Some(known) = self.committed.get_mut(at - 1) {
            if (known.term, known.payload) != (entry.term, entry.payload) {
                let text = format!("{host} applies {entry:?}, but {known:?} was committed");
                return Err(Violation::new("P-M-04", text));
            }
            // A member that was removed answers nothing, so its effect is unknown.
            if known.effect == 0 {
                known.effect = entry.effect;
            }
            if entry.effect != 0 && *known != entry {
                let text = format!("on {host} {entry:?} did something else than {known:?}");
                return Err(Violation::new("P-KV-09", text));
            }
            return Ok(());
        }
        if at != self.committed.len() + 1 {
            let text = format!("{host} applies {entry:?} after {}", self.committed.len());
            return Err(Violation::new("P-KV-09", text));
        }
        self.committed.push(entry);
        if entry.request != 0
            && let Some(before) = self.requests.insert(entry.request, entry.index)
        {
            let text = format!("request {:x} is at {before} and {at}", entry.request);
            return Err(Violation::new("P-KV-08 (C-08)", text));
        }
        Ok(())
    }

    /// Which index carried a request.
    pub(super) fn index_of(&self, request: u64) -> Option<u64> {
        self.requests.get(&request).copied()
    }

    /// Equal state at equal index.
    pub(super) fn state(&mut self, host: u64, state: State) -> Result<(), Violation> {
        let known = self.states.entry(state.index).or_insert(state);
        known.digest = known.digest.or(state.digest);
        let same = (known.revision, known.compacted) == (state.revision, state.compacted)
            && (state.digest.is_none() || known.digest == state.digest);
        if same {
            let hash = state.hash;
            return hash.map_or(Ok(()), |hash| self.hash(host, Hashed::State, hash));
        }
        let text = format!("{host} is at {state:?}, another was at {known:?}");
        Err(Violation::new("P-KV-09", text))
    }

    /// Equal hash of equal history, or a comparison of members would raise an alarm.
    pub(super) fn hash(
        &mut self,
        host: u64,
        hashed: Hashed,
        hash: HashKv,
    ) -> Result<(), Violation> {
        let at = (hashed, hash.hash_revision, hash.compact_revision);
        let known = *self.hashes.entry(at).or_insert(hash.hash);
        if known == hash.hash {
            return Ok(());
        }
        let text = format!("{host} has {hash:?}, another had {known}");
        Err(Violation::new("D-23", text))
    }

    /// A revision, as the first member that applied it tells.
    pub(super) fn events(&mut self, batch: &EventBatch) -> Result<(), Violation> {
        let revision = batch.revision().0;
        if revision <= self.timeline.last() {
            return Ok(());
        }
        let list = batch.events().iter().map(|event| Change {
            key: event.key().clone(),
            row: match event.kind() {
                EventKind::Delete => None,
                EventKind::Create | EventKind::Update => {
                    Some(KeyValue::decode(event.row().clone()).expect("a row is a key-value"))
                }
            },
        });
        self.timeline.push(revision, list.collect())
    }
}
