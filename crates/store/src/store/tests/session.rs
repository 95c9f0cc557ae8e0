//! One simulated member: a store, its backend, and the part of the log that is not flushed.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ferrod_auth::AuthInfo;
use ferrod_lease::Leases;
use ferrod_mvcc::backend::{Backend, Bucket, Memory};
use ferrod_mvcc::{EntryId, Export, Flusher, HashKv, Import, KeySpaceOptions, Wake};
use ferrod_proto::etcdserverpb::{
    InternalRaftRequest, RequestHeader, internal_raft_request::Request,
};
use prost::Message;

use crate::{ApplyResult, Cluster, Member, MemberChange, Recipient, Store, StoredConfState};

/// Compactions take such small steps that other events happen in between.
const OPTIONS: KeySpaceOptions = KeySpaceOptions {
    overlay_bytes_max: 64 << 20,
    flush_bytes: 12 << 20,
    delete_rows_max: 3,
    trim_records_max: 5,
};

/// The content of a committed entry.
#[derive(Debug, Clone)]
pub(super) enum Entry {
    Request(Bytes),
    Change(MemberChange, StoredConfState),
}

impl Entry {
    pub(super) fn request(request: Request) -> Entry {
        Entry::by(AuthInfo::default(), request)
    }

    pub(super) fn by(by: AuthInfo, request: Request) -> Entry {
        let header = RequestHeader {
            id: 0,
            username: by.username,
            auth_revision: by.revision,
        };
        let entry = InternalRaftRequest {
            header: Some(header),
            id: 0,
            request: Some(request),
        };
        Entry::Request(entry.encode_to_vec().into())
    }
}

pub(super) struct Session {
    pub(super) backend: Arc<Memory>,
    pub(super) store: Store,
    flusher: Flusher,
    index: u64,
    /// Each entry with its result.
    unflushed: Vec<(Entry, String)>,
    /// The result of the last entry.
    pub(super) last: Option<ApplyResult>,
    /// The client of each entry.
    pub(super) recipient: Recipient,
}

/// The state that the log determines. Equal members have equal states.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct State {
    pub(super) applied: EntryId,
    pub(super) revision: i64,
    compacted: i64,
    keys: HashKv,
    pub(super) leases: Leases,
    pub(super) cluster: Cluster,
    conf_state: StoredConfState,
    rows: Vec<(Bucket, Bytes, Bytes)>,
}

impl Session {
    pub(super) fn new() -> Session {
        let backend = Arc::new(Memory::new());
        let (store, flusher) = Store::open(backend.clone(), OPTIONS).unwrap();
        Session {
            backend,
            store,
            flusher,
            index: 0,
            unflushed: Vec::new(),
            last: None,
            recipient: Recipient::Waiting,
        }
    }

    /// Applies an entry as a separate batch, and formats the result.
    pub(super) fn apply(&mut self, entry: Entry) -> String {
        let shown = self.apply_again(&entry);
        self.unflushed.push((entry, shown.clone()));
        shown
    }

    fn apply_again(&mut self, entry: &Entry) -> String {
        self.index += 1;
        self.last = None;
        let shown = match entry.clone() {
            Entry::Request(payload) => {
                let applied = Store::decode(payload)
                    .and_then(|entry| self.store.apply_for(entry, self.recipient));
                match applied {
                    Ok(applied) => format!("{:?}", self.last.insert(applied)),
                    Err(error) => format!("{error:?}"),
                }
            }
            Entry::Change(change, conf_state) => {
                self.store.apply_member_change(change, &conf_state).unwrap();
                String::new()
            }
        };
        self.store.publish(EntryId {
            index: self.index,
            term: 1,
        });
        shown
    }

    pub(super) fn flush(&mut self) {
        self.flusher.flush().unwrap();
        self.unflushed.clear();
    }

    /// Waits until flushes and compactions have ended.
    pub(super) fn settle(&mut self) {
        loop {
            self.flush();
            let more = self.store.keyspace().maintain();
            if !more && self.flusher.wait(Duration::ZERO) == Wake::Timeout {
                return;
            }
        }
    }

    /// Restarts from the durable state and applies the rest of the log again. Returns the number of
    /// these entries.
    ///
    /// Each entry must have the same result as before, and so must all of them together.
    pub(super) fn crash(&mut self) -> usize {
        let before = self.state();
        self.reopen();
        let log = std::mem::take(&mut self.unflushed);
        self.index -= log.len() as u64;
        let applied = self.store.applied().index;
        assert_eq!(applied, self.index, "the flushed entries are applied");
        for (entry, shown) in &log {
            assert_eq!(self.apply_again(entry), *shown, "{entry:?}");
        }
        assert_eq!(self.state(), before);
        let replayed = log.len();
        self.unflushed = log;
        replayed
    }

    /// Restarts from the durable state.
    pub(super) fn reopen(&mut self) {
        self.backend = Arc::new(self.backend.restarted());
        (self.store, self.flusher) = Store::open(self.backend.clone(), OPTIONS).unwrap();
    }

    /// Installs a snapshot of the leader, like a member that lags too far behind.
    ///
    /// `self` may hold any earlier part of the same log.
    pub(super) fn install_from(&mut self, leader: &mut Session) {
        self.receive_from(leader);
        assert_eq!(self.state(), leader.state());
    }

    /// The same without a comparison of the states.
    pub(super) fn receive_from(&mut self, leader: &mut Session) {
        leader.flush();
        let export = leader.store.keyspace().views().export(1_000_000).unwrap();
        let conf_state = StoredConfState::in_export(export.head()).unwrap();
        assert_eq!(conf_state, leader.store.conf_state().unwrap());
        let index = export.head().applied.index;
        receive(export, &*self.backend);
        self.store.install(index).unwrap();
        self.index = index;
        self.unflushed.clear();
    }

    pub(super) fn state(&mut self) -> State {
        let mut reader = self.store.keyspace().views().reader();
        let keys = reader.hash_kv(&reader.view(), 0).unwrap();
        State {
            applied: self.store.applied(),
            revision: self.store.revision(),
            compacted: self.store.keyspace().compacted(),
            keys,
            leases: self.store.leases().read().clone(),
            cluster: Cluster::clone(&self.store.cluster().load()),
            conf_state: self.store.conf_state().unwrap(),
            rows: self.rows(),
        }
    }

    /// The rows of all buckets but that of keys, without those that record the progress of flushes
    /// and compactions.
    fn rows(&mut self) -> Vec<(Bucket, Bytes, Bytes)> {
        let buckets = Bucket::ALL.into_iter().filter(|b| *b != Bucket::Key);
        let mut rows = Vec::new();
        for bucket in buckets {
            let found = self.store.keyspace().scan_rows(bucket).unwrap();
            rows.extend(found.into_iter().map(|(key, value)| (bucket, key, value)));
        }
        let progress: [&[u8]; 3] = [b"consistent_index", b"term", b"finishedCompactRev"];
        rows.retain(|(bucket, key, _)| *bucket != Bucket::Meta || !progress.contains(&&key[..]));
        rows
    }

    /// Checks a membership change and applies it if it is allowed, as the node does.
    pub(super) fn change_members(&mut self, change: MemberChange) -> String {
        if let Err(error) = self.store.check_member_change(&change) {
            return format!("error: {}", error.text());
        }
        let conf_state = self.conf_after(&change);
        self.apply(Entry::Change(change, conf_state));
        "ok".into()
    }

    /// The configuration of raft after a change.
    pub(super) fn conf_after(&self, change: &MemberChange) -> StoredConfState {
        let mut members = self.store.cluster().load().members.present.clone();
        match change {
            MemberChange::Add(member) | MemberChange::AddLearner(member, _) => {
                drop(members.insert(member.id, member.clone()));
            }
            MemberChange::Promote(id) => {
                members.entry(*id).and_modify(|m| m.is_learner = false);
            }
            MemberChange::Remove(id) => drop(members.remove(id)),
            MemberChange::Update(_) => {}
        }
        let ids = |learner: bool| -> Vec<u64> {
            let of_kind = |m: &&Member| m.is_learner == learner;
            members.values().filter(of_kind).map(|m| m.id).collect()
        };
        StoredConfState::new(ids(false), ids(true))
    }
}

fn receive(mut export: Export, backend: &dyn Backend) {
    let head = export.head().clone();
    let mut import = Import::begin(backend, head.applied).unwrap();
    for (bucket, key, value) in head.small_rows {
        import.add(bucket, key, value).unwrap();
    }
    let mut visit = |key: &[u8], value: &[u8]| {
        let [key, value] = [key, value].map(Bytes::copy_from_slice);
        import.add(Bucket::Key, key, value).unwrap();
    };
    while export.step(1 << 20, &mut visit).unwrap() {}
    import.finish().unwrap();
}
