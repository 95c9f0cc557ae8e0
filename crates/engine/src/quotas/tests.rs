//! Requests against the quotas of a key space in memory.

use std::sync::Arc;

use ferrod_mvcc::backend::Memory;
use ferrod_mvcc::{EntryId, KeySpace, KeySpaceOptions};
use ferrod_proto::etcdserverpb::request_op::Request as Op;
use ferrod_proto::etcdserverpb::{DeleteRangeRequest, LeaseGrantRequest, RequestOp};

use super::*;

struct Store {
    space: KeySpace,
    quotas: Quotas,
}

impl Store {
    fn new(rules: &str, memory: i64) -> Store {
        let loaded = KeySpace::load(Arc::new(Memory::new()), KeySpaceOptions::default());
        Store {
            space: loaded.unwrap().0,
            quotas: Quotas::new(rules.parse().unwrap(), MemoryLimits::new(memory, None)),
        }
    }

    fn view(&self) -> Arc<View> {
        self.space.views().load()
    }

    fn fits(&self, request: &Request) -> bool {
        self.quotas.exceeded_by(&self.view(), request).is_none()
    }

    fn write(&mut self, put: &PutRequest) -> bool {
        let fits = self.fits(&Request::Put(put.clone()));
        if fits {
            let mut txn = self.space.write();
            txn.put(&put.key, &put.value, put.lease);
            txn.commit();
            self.space.publish(EntryId::default());
        }
        fits
    }

    /// Returns the number of puts before the first refusal.
    fn fill(&mut self, put: impl Fn(usize) -> PutRequest) -> usize {
        (0..5000).find(|number| !self.write(&put(*number))).unwrap()
    }
}

fn put(key: &str, bytes: usize) -> PutRequest {
    PutRequest {
        key: key.to_owned().into(),
        value: vec![0; bytes].into(),
        ..PutRequest::default()
    }
}

fn txn(success: Vec<Op>, failure: Vec<Op>) -> TxnRequest {
    let ops = |ops: Vec<Op>| {
        ops.into_iter()
            .map(|op| RequestOp { request: Some(op) })
            .collect()
    };
    TxnRequest {
        compare: Vec::new(),
        success: ops(success),
        failure: ops(failure),
    }
}

#[test]
fn the_last_tenth_is_for_updates() {
    let mut store = Store::new("/a/=10000", -1);
    // The key and the overhead of a put take 260 bytes.
    assert!(!store.write(&put("/a/k", 9001 - 260)));
    assert!(store.write(&put("/a/j", 0)) && store.write(&put("/a/k", 8700)));
    let rest = 10_000 - store.view().usage_below(b"/a/").bytes() as usize - 260;
    assert!(!store.write(&put("/a/j", rest + 1)));
    assert!(store.write(&put("/a/j", rest)));
}

#[test]
fn a_prefix_far_above_a_new_rule_only_takes_marks() {
    let mut store = Store::new("/a/=100000", -1);
    store.fill(|number| put(&format!("/a/{number}"), 2000));
    store.quotas.rules = "/a/=10000".parse().unwrap();
    assert!(!store.write(&put("/a/0", 2250)) && store.write(&put("/a/0", 2080)));
}

#[test]
fn at_a_full_prefix_only_the_history_bounds_rewrites() {
    let mut store = Store::new("/a/=100000", -1);
    let pod = |bytes| move |number| put(&format!("/a/{number}"), bytes);
    let pods = store.fill(pod(1000));
    assert!(store.fill(pod(2000)) < pods / 10);
    assert!(store.fill(pod(1020)) > pods * 9 / 10);
    store.fill(|_| PutRequest {
        ignore_value: true,
        ..pod(0)(0)
    });
    assert!(store.view().usage_below(b"/a/").history_bytes < 100_000);
}

#[test]
fn a_transaction_counts_its_dearer_branch_for_each_limit() {
    let mut store = Store::new("/*/=100000", -1);
    store.write(&put("/a/old", 0));
    let op = |key, kilobytes: usize| Op::RequestPut(put(key, kilobytes * 1000));
    let either = |one, other| Op::RequestTxn(txn(vec![one], vec![other]));
    let fits = |success, failure| store.fits(&Request::Txn(txn(success, failure)));
    assert!(fits(
        vec![op("/a/1", 60), op("/b/1", 60)],
        vec![op("/a/2", 60)]
    ));
    assert!(!fits(
        vec![op("/a/1", 60), op("/b/1", 60)],
        vec![op("/c/1", 91)]
    ));
    assert!(fits(
        vec![op("/a/1", 20), either(op("/a/2", 60), op("/a/3", 60))],
        vec![]
    ));
    assert!(!fits(
        vec![op("/a/1", 40), either(op("/a/2", 1), op("/a/3", 60))],
        vec![]
    ));
    assert!(fits(vec![op("/a/old", 95)], vec![op("/a/1", 1)]));
    assert!(!fits(vec![op("/a/old", 95), op("/a/1", 1)], vec![]));
    assert!(!fits(vec![op("/a/old", 101)], vec![op("/a/1", 1)]));
}

#[test]
fn the_fullest_prefix_is_found_also_among_very_many() {
    let mut store = Store::new("/*/=10000,/free/=0,/named/=20000", -1);
    let survey = |store: &Store| {
        store.quotas.survey(&store.view());
        let fills = store.quotas.fullest().into_iter();
        let text =
            |fill: PrefixFill| format!("{} {}", fill.prefix.escape_ascii(), fill.used_bytes / 1000);
        fills.map(text).collect::<Vec<_>>()
    };
    assert_eq!(survey(&store), ["/*/ 0", "/named/ 0"]);
    for (key, bytes) in [
        ("/a/k", 1000),
        ("/b/k", 2000),
        ("/free/k", 50_000),
        ("/named/k", 5000),
        ("/key", 7000),
    ] {
        assert!(store.write(&put(key, bytes)));
    }
    assert_eq!(survey(&store), ["/b/ 2", "/named/ 5"]);
    for number in 0..CHILDREN_MAX {
        store.write(&put(&format!("/c{number}/k"), 0));
    }
    store.fill(|number| put(&format!("/z/{number}"), 1000));
    assert_eq!(survey(&store), ["/z/ 8", "/named/ 5"]);
}

#[test]
fn keys_history_and_leases_take_memory_and_values_do_not() {
    let count = |put: fn(usize) -> PutRequest| Store::new("", 20_000).fill(put);
    assert_eq!(count(|number| put(&format!("{number:04}"), 0)), 299);
    assert_eq!(count(|number| put(&format!("{number:04}"), 5000)), 299);
    assert_eq!(count(|number| put(&format!("{number:01000}"), 0)), 17);
    assert_eq!(
        count(|number| PutRequest {
            lease: 1,
            ..put(&format!("{number:01000}"), 0)
        }),
        9
    );
    assert_eq!(count(|_| put("same", 0)), 619);

    let (store, grant) = (
        Store::new("", 20_000),
        Request::LeaseGrant(LeaseGrantRequest::default()),
    );
    store.quotas.memory.count_leases(38);
    assert!(store.fits(&grant) && !store.fits(&Request::Put(put("new", 0))));
    store.quotas.memory.count_leases(39);
    assert!(!store.fits(&grant));
}

#[test]
fn the_key_of_kubernetes_compactions_passes_but_not_without_end() {
    let mut store = Store::new("", 2000);
    store.fill(|_| put("same", 0));
    assert!(store.fill(|_| put("compact_rev_key", 0)) > 1000);
}

#[test]
fn the_quota_is_that_of_a_majority_and_no_failure_changes_it() {
    for (running, voters, used, expected) in [
        (&[9, 1, 1][..], 3, 8, 1),
        (&[1, 9, 8], 3, 0, 8),
        (&[90, 10], 3, 20, 90),
        (&[90, 10], 3, 11, 10),
        (&[9, 1], 2, 8, 1),
        (&[-1, 3, 4], 3, 0, 4),
        (&[], 1, 0, 7),
    ] {
        let quota = MemoryQuota::new(MemoryLimits::new(7, None));
        let limits: Vec<_> = running
            .iter()
            .map(|flag| MemoryLimits::new(*flag, None))
            .collect();
        quota.follow_quorum(limits, voters, used);
        assert_eq!(quota.enforced().quota(), Some(expected), "{running:?}");
    }
}

#[test]
fn deletes_get_the_memory_that_is_left_and_always_some() {
    let (view, limits) = (
        Store::new("", -1).view(),
        MemoryLimits::new(0, Some(1 << 30)),
    );
    assert_eq!(limits.quota(), Some(480 << 20));
    let quota = MemoryQuota::new(limits);
    assert_eq!(quota.deletable(&view, 1_000_000, 50_000_000), 1_000_000);
    assert!(quota.deletable(&view, 400, 400 << 20) < 400);
    quota.count_leases(4_000_000);
    assert!((10_000..100_000).contains(&quota.deletable(&view, 1_000_000, 50_000_000)));
    assert_eq!(quota.deletable(&view, 1, 100 << 20), 1);
}

#[test]
fn a_delete_and_a_compaction_make_room_without_another_write() {
    for (rules, memory) in [("/a/=20000", -1), ("", 20_000)] {
        let mut store = Store::new(rules, memory);
        let long_key = |number| put(&format!("/a/{number:03000}"), 0);
        store.fill(long_key);
        let mut txn = store.space.write();
        txn.delete_range(KeyRange::ALL, false).unwrap();
        txn.commit();
        store.space.compact(store.space.revision()).unwrap();
        while store.space.maintain() {}
        store.space.publish(EntryId::default());
        assert!(store.write(&long_key(1000)), "{rules}");
    }
}

#[test]
fn the_marker_of_an_emptied_directory_passes() {
    let mut store = Store::new("/a/=2000", -1);
    store.fill(|number| put(&format!("/a/d/{number}"), 0));
    let fits = |deleted: &'static str, marker, bytes| {
        let delete = DeleteRangeRequest {
            key: deleted.into(),
            ..DeleteRangeRequest::default()
        };
        let ops = vec![
            Op::RequestDeleteRange(delete),
            Op::RequestPut(put(marker, bytes)),
        ];
        store.fits(&Request::Txn(txn(ops, Vec::new())))
    };
    assert!(fits("/a/d/1", "/a/d/", 20));
    assert!(!fits("/a/d/1", "/a/d/", 100));
    assert!(!fits("/a/d/1", "/a/e/", 20));
    assert!(!fits("/a/d/missing", "/a/d/", 20));
}
