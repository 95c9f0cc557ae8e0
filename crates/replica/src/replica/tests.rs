//! What the replica adds to the entries of an etcd.

use ferrod_auth::FoundToken;
use ferrod_env::RealClock;
use ferrod_metrics::{Metrics, MetricsOptions};
use ferrod_mvcc::KeySpaceOptions;
use ferrod_mvcc::backend::Memory;
use ferrod_node::EntryKind;
use ferrod_proto::etcdserverpb::{
    AuthEnableRequest, AuthUserAddRequest, AuthUserGrantRoleRequest, InternalAuthenticateRequest,
    InternalRaftRequest,
};
use ferrod_store::{ClusterLevel, Member};
use prost::Message;

use super::*;
use crate::to_conf_change;

fn replica(level: ClusterLevel) -> Replica {
    let backend = Arc::new(Memory::new());
    let (mut store, _flusher) = Store::open(backend.clone(), KeySpaceOptions::default()).unwrap();
    store.adopt_level(level);
    let metrics = Arc::new(Metrics::new(MetricsOptions { extensive: false }));
    let lessor = Lessor::new(store.leases(), Duration::ZERO, Default::default());
    let read_index = ReadIndexBatcher::new(store.keyspace().views(), metrics.clone());
    let (tokens, _) = TokenProvider::from_flag("simple", Duration::ZERO).unwrap();
    Replica::new(ReplicaParts {
        store,
        cluster_id: ClusterId(1),
        member: MemberId(1),
        pending_requests: Arc::new(PendingRequests::new()),
        conf_changes: Arc::default(),
        read_index: Arc::new(read_index),
        lessor: Arc::new(lessor),
        tokens: Arc::new(tokens),
        completion_queues: Vec::new(),
        members_changed: Arc::default(),
        learner: Arc::default(),
        quota: StorageQuota {
            bytes: None,
            backend,
            exceeded: Arc::default(),
        },
        slow_apply: Duration::MAX,
        clock: Arc::new(RealClock::new()),
        metrics,
    })
}

#[test]
fn a_learner_without_a_limit_in_its_entry_meets_that_of_the_member() {
    let learner = |id| Member {
        id,
        is_learner: true,
        ..Member::default()
    };
    let accepts = |level, own_max, change: MemberChange| {
        let mut replica = replica(level).with_learners_max(own_max);
        let (first, conf) = (MemberChange::Add(learner(2)), StoredConfState::default());
        let store = &mut replica.parts.store;
        store.apply_member_change(first, &conf).unwrap();
        replica.check_change(&CommittedChange {
            index: LogIndex(1),
            term: Term(1),
            change: to_conf_change(7, &change),
        })
    };
    let (old, new) = (ClusterLevel::LARGE_STORES, ClusterLevel::ETCD_PEERS);
    assert!(accepts(old, 1, MemberChange::Add(learner(3))));
    assert!(!accepts(new, 1, MemberChange::Add(learner(3))));
    assert!(accepts(new, 2, MemberChange::Add(learner(3))));
    assert!(accepts(new, 1, MemberChange::AddLearner(learner(3), 2)));
}

#[test]
fn a_token_in_etcds_form_names_the_entry_before_its_own() {
    let mut replica = replica(ClusterLevel::ETCD_PEERS);
    let root = || "root".to_owned();
    let requests = [
        Request::AuthUserAdd(AuthUserAddRequest {
            name: root(),
            ..AuthUserAddRequest::default()
        }),
        Request::AuthUserGrantRole(AuthUserGrantRoleRequest {
            user: root(),
            role: root(),
        }),
        Request::AuthEnable(AuthEnableRequest {}),
        Request::Authenticate(InternalAuthenticateRequest {
            name: root(),
            password: String::new(),
            simple_token: "abcdefghijklmnop".to_owned(),
        }),
    ];
    let entry = |(id, request)| Entry {
        index: LogIndex(id),
        term: Term(1),
        kind: EntryKind::Normal,
        payload: InternalRaftRequest {
            id,
            header: None,
            request: Some(request),
        }
        .encode_to_vec()
        .into(),
    };
    let pending = &replica.parts.pending_requests;
    let mut login = pending.insert(4, Arc::default(), Duration::MAX).unwrap();
    let entries = (1..).zip(requests).map(entry);
    replica.apply(entries.collect()).unwrap();
    let Ok(Answer::Authenticate(login)) = login.try_recv().unwrap() else {
        panic!("the login was refused");
    };
    assert_eq!(login.token, "abcdefghijklmnop.3");
    let found = replica.parts.tokens.find(&login.token, Duration::ZERO, 0);
    assert_eq!(found, FoundToken::User(root(), None));
}
