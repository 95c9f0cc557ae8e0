//! What the replica adds to the entries of an etcd.

use ferrod_auth::FoundToken;
use ferrod_env::RealClock;
use ferrod_lease::LeaseId;
use ferrod_metrics::{Metrics, MetricsOptions};
use ferrod_mvcc::KeySpaceOptions;
use ferrod_mvcc::backend::Memory;
use ferrod_node::EntryKind;
use ferrod_proto::etcdserverpb::{
    AuthEnableRequest, AuthUserAddRequest, AuthUserGrantRoleRequest, InternalAuthenticateRequest,
    InternalRaftRequest, LeaseGrantRequest, LeaseRevokeRequest, PutRequest,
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

fn entry((id, request): (u64, Request)) -> Entry {
    let request = InternalRaftRequest {
        id,
        header: None,
        request: Some(request),
    };
    Entry {
        index: LogIndex(id),
        term: Term(1),
        kind: EntryKind::Normal,
        payload: request.encode_to_vec().into(),
    }
}

fn grant(id: i64) -> Request {
    Request::LeaseGrant(LeaseGrantRequest { id, ttl: 60 })
}

/// covers: P-L-04
#[test]
fn a_leader_knows_the_unapplied_entries_of_each_lease() {
    let mut replica = replica(ClusterLevel::ETCD_PEERS);
    let (monitor, lessor) = (replica.monitor().unwrap(), replica.parts.lessor.clone());
    let awaited = |id, committed| {
        lessor
            .unapplied_entry(LeaseId(id), LogIndex(committed))
            .map_or(0, |index| index.0)
    };
    let put = Request::Put(PutRequest {
        key: "key".into(),
        lease: 7,
        ..PutRequest::default()
    });
    let revoke = Request::LeaseRevoke(LeaseRevokeRequest { id: 7 });
    let mut entries: Vec<_> = (1..).zip([grant(7), put, revoke]).map(entry).collect();
    monitor.appending(&[entry((2, grant(8)))]);
    monitor.appending(&entries);
    assert_eq!(awaited(8, 3), 0, "it was overwritten");
    assert_eq!([awaited(7, 2), awaited(7, 3)], [1, 3]);
    replica.apply(vec![entries.remove(0)]).unwrap();
    assert_eq!([awaited(7, 2), awaited(7, 3)], [0, 3]);
    replica.apply(entries).unwrap();
    assert_eq!(awaited(7, 3), 0);
    assert_eq!(
        (monitor.entries_begun(), monitor.processor_time()),
        (3, None)
    );
}

#[test]
fn a_slow_entry_is_published_before_the_next_begins() {
    struct Racing(std::sync::atomic::AtomicU32);
    impl Clock for Racing {
        fn now(&self) -> Duration {
            STEP_TIME * self.0.fetch_add(1, Ordering::Relaxed)
        }
        fn wall(&self) -> std::time::SystemTime {
            UNIX_EPOCH
        }
    }
    let mut replica = replica(ClusterLevel::ETCD_PEERS);
    replica.parts.clock = Arc::new(Racing(0.into()));
    let entries = vec![entry((1, grant(1))), entry((2, grant(2)))];
    replica.apply_step(&mut entries.into_iter()).unwrap();
    assert_eq!(replica.parts.store.applied().index, 1);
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
