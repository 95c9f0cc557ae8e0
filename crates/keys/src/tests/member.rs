//! A member in memory: the real state machine, without a log and a network.

use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use ferrod_lease::LeaseId;
use ferrod_mvcc::backend::Memory;
use ferrod_mvcc::{Budget, EntryId, Flusher, KeyRange, KeySpaceOptions};
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::request_op;
use ferrod_proto::etcdserverpb::response_op::Response;
use ferrod_proto::etcdserverpb::{
    CompactionRequest, LeaseGrantRequest, LeaseGrantResponse, LeaseRevokeRequest,
    LeaseTimeToLiveRequest, LeaseTimeToLiveResponse, Member, MemberAddRequest, MemberAddResponse,
    MemberListResponse, MemberRemoveRequest, MemberUpdateRequest, RangeRequest, RangeResponse,
    RequestOp, TxnRequest, TxnResponse, WatchCreateRequest, WatchResponse,
};
use ferrod_proto::mvccpb::event::EventType;
use ferrod_proto::mvccpb::{Event, KeyValue};
use ferrod_proto::{ApiError, Code};
use ferrod_store::quota::{TxnKind, txn_kind};
use ferrod_store::{Answer, Store, validate};
use futures_util::Stream;
use prost::Message;

use crate::calls::{CallError, MemberState, V3Calls, WatchResponseStream};

/// Shared by all clients. Each call is a step of its own, so other clients can do something between
/// two calls of a request.
#[derive(Clone)]
pub(super) struct TestMember {
    state: Arc<Mutex<State>>,
    /// If set, the client may only use keys with this prefix.
    pub(super) allowed: Option<&'static str>,
    /// Ready before each call of a request, except the first time.
    pub(super) yields: bool,
    /// Without a leader, calls that need it wait for one.
    pub(super) has_leader: bool,
    /// The method whose writes get `too many requests`.
    pub(super) overloaded: Option<&'static str>,
    is_tentative: bool,
}

struct State {
    store: Store,
    _flusher: Flusher,
    index: u64,
    lease_ids: i64,
    now: SystemTime,
    /// Denied calls that were not tentative.
    refusals: usize,
}

/// Pending once, so that a test can let another request run.
struct Yield(bool);

impl Future for Yield {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, _cx: &mut Context<'_>) -> Poll<()> {
        match std::mem::replace(&mut self.0, false) {
            true => Poll::Pending,
            false => Poll::Ready(()),
        }
    }
}

impl State {
    fn apply(&mut self, request: Request) -> Result<Answer, CallError> {
        let applied = self.store.apply(request.into()).unwrap();
        self.index += 1;
        self.store.publish(EntryId {
            index: self.index,
            term: 1,
        });
        Ok(applied.answer?)
    }

    fn read(&mut self, txn: &TxnRequest) -> Result<TxnResponse, CallError> {
        let mut reader = self.store.keyspace().views().reader();
        match ferrod_store::read_txn(&mut reader, txn) {
            Ok((response, _)) => Ok(response),
            Err(ferrod_store::Error::Refused(error)) => Err(error.into()),
            Err(error) => panic!("{error}"),
        }
    }

    fn range(&mut self, range: RangeRequest) -> Result<RangeResponse, CallError> {
        let op = RequestOp {
            request: Some(request_op::Request::RequestRange(range)),
        };
        let txn = TxnRequest {
            success: vec![op],
            ..TxnRequest::default()
        };
        let mut response = self.read(&txn)?;
        match response.responses.remove(0).response {
            Some(Response::ResponseRange(found)) => Ok(RangeResponse {
                header: response.header,
                ..found
            }),
            other => panic!("{other:?}"),
        }
    }
}

impl TestMember {
    pub(super) fn new() -> TestMember {
        let (store, flusher) =
            Store::open(Arc::new(Memory::new()), KeySpaceOptions::default()).unwrap();
        let state = State {
            store,
            _flusher: flusher,
            index: 0,
            lease_ids: 0,
            now: SystemTime::UNIX_EPOCH + Duration::from_secs(1_800_000_000),
            refusals: 0,
        };
        TestMember {
            state: Arc::new(Mutex::new(state)),
            allowed: None,
            yields: false,
            has_leader: true,
            overloaded: None,
            is_tentative: false,
        }
    }

    /// All keys with their values.
    pub(super) fn rows(&self) -> Vec<KeyValue> {
        let everything = RangeRequest {
            key: Bytes::from_static(b"\0"),
            range_end: Bytes::from_static(b"\0"),
            ..RangeRequest::default()
        };
        self.state.lock().unwrap().range(everything).unwrap().kvs
    }

    pub(super) fn apply(&self, request: Request) -> Result<Answer, CallError> {
        self.state.lock().unwrap().apply(request)
    }

    pub(super) fn compact(&self, revision: i64) {
        let request = CompactionRequest {
            revision,
            physical: false,
        };
        self.apply(Request::Compaction(request)).unwrap();
    }

    /// Ends all leases, as if their time was over.
    pub(super) fn expire(&self) {
        let leases = self.state.lock().unwrap().store.leases();
        let ids: Vec<LeaseId> = leases.read().iter().map(|(id, _)| id).collect();
        for id in ids {
            let revoke = LeaseRevokeRequest { id: id.0 };
            self.apply(Request::LeaseRevoke(revoke)).unwrap();
        }
    }

    pub(super) fn lease_count(&self) -> usize {
        let leases = self.state.lock().unwrap().store.leases();
        leases.read().len()
    }

    /// Number of refusals that the audit log would tell since the last time.
    pub(super) fn take_refusals(&self) -> usize {
        std::mem::take(&mut self.state.lock().unwrap().refusals)
    }

    fn take_turn(&self, method: &str) -> Result<(), CallError> {
        match self.overloaded == Some(method) {
            true => Err(ApiError::TooManyRequests.into()),
            false => Ok(()),
        }
    }

    fn check(&self, key: &[u8], range_end: &[u8]) -> Result<(), CallError> {
        let Some(prefix) = self.allowed else {
            return Ok(());
        };
        let is_inside = |key: &[u8]| key.starts_with(prefix.as_bytes());
        // The end of a range may be the first key behind the prefix.
        let mut end = prefix.as_bytes().to_vec();
        *end.last_mut().unwrap() += 1;
        if is_inside(key) && (range_end.is_empty() || is_inside(range_end) || range_end == end) {
            return Ok(());
        }
        if !self.is_tentative {
            self.state.lock().unwrap().refusals += 1;
        }
        Err(ApiError::PermissionDenied.into())
    }

    fn check_ops(&self, txn: &TxnRequest) -> Result<(), CallError> {
        for compare in &txn.compare {
            self.check(&compare.key, &compare.range_end)?;
        }
        for op in txn.success.iter().chain(&txn.failure) {
            match op.request.as_ref().unwrap() {
                request_op::Request::RequestRange(op) => self.check(&op.key, &op.range_end)?,
                request_op::Request::RequestPut(op) => self.check(&op.key, b"")?,
                request_op::Request::RequestDeleteRange(op) => {
                    self.check(&op.key, &op.range_end)?;
                }
                request_op::Request::RequestTxn(nested) => self.check_ops(nested)?,
            }
        }
        Ok(())
    }
}

impl V3Calls for TestMember {
    fn tentative(&self) -> TestMember {
        TestMember {
            is_tentative: true,
            ..self.clone()
        }
    }

    async fn range(&self, request: RangeRequest) -> Result<RangeResponse, CallError> {
        Yield(self.yields).await;
        self.check(&request.key, &request.range_end)?;
        validate::range(&request)?;
        self.state.lock().unwrap().range(request)
    }

    async fn txn(&self, request: TxnRequest) -> Result<TxnResponse, CallError> {
        Yield(self.yields).await;
        self.check_ops(&request)?;
        validate::txn(&request, 128)?;
        if txn_kind(&request) == TxnKind::Write {
            self.take_turn("txn")?;
        }
        match self.apply(Request::Txn(request))? {
            Answer::Txn(response) => Ok(response),
            other => panic!("{other:?}"),
        }
    }

    async fn watch(&self, request: WatchCreateRequest) -> Result<WatchResponseStream, CallError> {
        Ok(Box::pin(Changes {
            member: self.clone(),
            next: request.start_revision,
            request,
        }))
    }

    async fn grant(&self, request: LeaseGrantRequest) -> Result<LeaseGrantResponse, CallError> {
        Yield(self.yields).await;
        let request = LeaseGrantRequest {
            ttl: request.ttl.max(2),
            ..request
        };
        match self.apply(Request::LeaseGrant(request))? {
            Answer::LeaseGrant(granted) => Ok(granted),
            other => panic!("{other:?}"),
        }
    }

    fn new_lease_id(&self, _ttl: i64, is_refresh: bool) -> i64 {
        let mut state = self.state.lock().unwrap();
        state.lease_ids += 1;
        2 * state.lease_ids + i64::from(is_refresh)
    }

    fn is_of_refresh(&self, lease: i64) -> bool {
        lease % 2 == 1
    }

    async fn renew(&self, lease: i64) -> Result<i64, CallError> {
        let request = LeaseTimeToLiveRequest {
            id: lease,
            keys: false,
        };
        Ok(self.time_to_live(request).await?.ttl.max(0))
    }

    async fn revoke(&self, lease: i64) -> Result<(), CallError> {
        self.take_turn("revoke")?;
        let request = LeaseRevokeRequest { id: lease };
        self.apply(Request::LeaseRevoke(request)).map(drop)
    }

    async fn time_to_live(
        &self,
        request: LeaseTimeToLiveRequest,
    ) -> Result<LeaseTimeToLiveResponse, CallError> {
        if !self.has_leader {
            std::future::pending::<()>().await;
        }
        let leases = self.state.lock().unwrap().store.leases();
        let leases = leases.read();
        let found = leases.get(LeaseId(request.id));
        let ttl = found.map_or(-1, |lease| lease.ttl().seconds());
        let keys: Vec<Bytes> = found.map_or(Vec::new(), |lease| lease.keys().cloned().collect());
        if request.keys {
            keys.iter().try_for_each(|key| self.check(key, b""))?;
        }
        Ok(LeaseTimeToLiveResponse {
            ttl,
            granted_ttl: ttl.max(0),
            keys,
            ..LeaseTimeToLiveResponse::default()
        })
    }

    async fn members(&self) -> Result<MemberListResponse, CallError> {
        let member = Member {
            id: 0xa1,
            name: "m1".to_owned(),
            peer_urls: vec!["http://10.0.0.1:2380".to_owned()],
            client_urls: vec!["http://10.0.0.1:2379".to_owned()],
            is_learner: false,
        };
        Ok(MemberListResponse {
            members: vec![member],
            ..MemberListResponse::default()
        })
    }

    async fn add_member(&self, request: MemberAddRequest) -> Result<MemberAddResponse, CallError> {
        let member = Member {
            id: 0xb2,
            peer_urls: request.peer_urls,
            ..Member::default()
        };
        Ok(MemberAddResponse {
            member: Some(member),
            ..MemberAddResponse::default()
        })
    }

    async fn update_member(&self, request: MemberUpdateRequest) -> Result<(), CallError> {
        match request.id {
            0xa1 => Ok(()),
            _ => Err(ApiError::MemberNotFound.into()),
        }
    }

    async fn remove_member(&self, _request: MemberRemoveRequest) -> Result<(), CallError> {
        Err(CallError {
            code: Code::Unavailable,
            text: "etcdserver: unhealthy cluster".to_owned(),
        })
    }

    async fn convert<R: Send + 'static>(
        &self,
        _bytes: usize,
        conversion: impl FnOnce() -> R + Send + 'static,
    ) -> Result<R, CallError> {
        Ok(conversion())
    }

    fn member(&self) -> MemberState {
        let mut state = self.state.lock().unwrap();
        let view = state.store.keyspace().views().load();
        MemberState {
            cluster_id: 0xc1,
            member_id: 0xa1,
            leader: if self.has_leader { 0xa1 } else { 0 },
            raft_index: state.index,
            raft_term: 1,
            revision: view.revision(),
            compacted: view.compacted(),
            now: state.now,
        }
    }
}

/// The history from a revision on, read at each poll.
struct Changes {
    member: TestMember,
    request: WatchCreateRequest,
    next: i64,
}

impl Changes {
    fn is_watched(&self, key: &[u8]) -> bool {
        let (low, high) = (&self.request.key, &self.request.range_end);
        match high.is_empty() {
            true => key == low,
            false => key >= &low[..] && key < &high[..],
        }
    }

    /// The changes of one revision.
    fn events(&self, revision: i64) -> Vec<Event> {
        let mut state = self.member.state.lock().unwrap();
        let mut reader = state.store.keyspace().views().reader();
        let view = reader.view();
        let mut events = Vec::new();
        let mut visit = |change: ferrod_mvcc::ChangeRef<'_>| {
            if self.is_watched(change.key) {
                let mut kv = KeyValue::decode(change.encoded).unwrap();
                kv.mod_revision = revision;
                let kind = match change.tombstone {
                    true => EventType::Delete,
                    false => EventType::Put,
                };
                events.push(Event {
                    r#type: kind as i32,
                    kv: Some(kv),
                    prev_kv: None,
                });
            }
        };
        let changes = reader.changes(&view, revision, revision, Budget::ALL, &mut visit);
        changes.unwrap();
        for event in &mut events {
            let key = &event.kv.as_ref().unwrap().key;
            let query = ferrod_mvcc::RangeQuery {
                revision: revision - 1,
                ..ferrod_mvcc::RangeQuery::new(KeyRange::Single(key))
            };
            let mut previous = None;
            let mut keep = |row: ferrod_mvcc::RowRef<'_>| {
                previous = Some(KeyValue::decode(row.encoded).unwrap());
            };
            // Before a compacted revision, there is none.
            let _compacted = reader.range(&view, &query, &mut keep);
            event.prev_kv = previous;
        }
        events
    }
}

impl Stream for Changes {
    type Item = WatchResponse;

    fn poll_next(mut self: Pin<&mut Self>, _cx: &mut Context<'_>) -> Poll<Option<WatchResponse>> {
        // A watcher that is late gets several revisions at once.
        let current = self.member.member().revision;
        let events: Vec<Event> = (self.next..=current)
            .flat_map(|revision| self.events(revision))
            .collect();
        self.next = self.next.max(current + 1);
        if events.is_empty() {
            return Poll::Pending;
        }
        Poll::Ready(Some(WatchResponse {
            events,
            ..WatchResponse::default()
        }))
    }
}
