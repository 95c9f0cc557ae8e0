//! Bad peers, and requests that would take too much.

use ferrod_tests::{answers, large_responses, limits, mixed};

use crate::FERROD;

/// Each revision is a watch response of its own, no message is too long for its client, and
/// streamed ranges are sorted.
#[test]
fn answers_are_cut_and_sorted_as_clients_expect() {
    answers::run(FERROD.as_ref()).unwrap();
}

/// covers: D-13
#[test]
fn idle_connections_do_not_end_a_member() {
    limits::idle_connections(FERROD.as_ref()).unwrap();
}

/// covers: U-05
#[test]
fn silent_connections_do_not_stop_monitoring() {
    limits::silent_monitoring(FERROD.as_ref()).unwrap();
}

/// covers: D-12
#[test]
fn a_compaction_makes_room_under_the_quota() {
    limits::old_versions(FERROD.as_ref()).unwrap();
}

/// covers: D-12
#[test]
fn the_smallest_quota_leaves_room_for_some_keys() {
    limits::smallest_quota(FERROD.as_ref()).unwrap();
}

/// covers: D-12
#[test]
fn a_put_that_exceeds_the_quota_is_answered_after_the_alarm() {
    limits::refusals_follow_their_alarm(FERROD.as_ref()).unwrap();
}

/// `e2e amplification` has all requests, at a larger size.
/// covers: U-15
#[test]
fn large_requests_cost_little_more_than_their_size() {
    let only = [
        "gRPC header",
        "long path",
        "long host",
        "/v3/kv/range ",
        "KV/Txn Many",
        "/readyz",
    ];
    let options = ferrod_tests::amplification::Options {
        bytes: 100_000,
        only: only.map(String::from).into(),
        time: false,
    };
    assert!(ferrod_tests::amplification::large_requests(&options).unwrap() > 100);
}

/// `e2e amplification` floods with all requests, also at ten times the size.
#[test]
fn ordinary_clients_are_served_beside_a_greedy_one() {
    let only = ["KV/Range .", "Maintenance/Defragment"]
        .map(|name| format!("x1 gRPC /etcdserverpb.{name}"));
    let options = ferrod_tests::amplification::Options {
        bytes: 0,
        only: only.into(),
        time: false,
    };
    assert_eq!(
        ferrod_tests::amplification::greedy_clients(&options).unwrap(),
        2
    );
}

/// covers: U-14
#[test]
fn unread_lists_hold_up_no_other_client() {
    ferrod_tests::amplification::unread_lists(*FERROD).unwrap();
}

/// covers: U-14
#[test]
fn unread_responses_of_many_connections_are_bounded() {
    use ferrod_tests::amplification::{Unread, unread_responses};
    unread_responses(*FERROD, Unread::TxnThatReads).unwrap();
}

/// covers: U-13
#[test]
fn a_short_transaction_cannot_exhaust_the_members() {
    large_responses::are_refused_on_all_members_alike(FERROD.as_ref()).unwrap();
}

/// covers: U-13
#[test]
fn unread_responses_to_writes_are_bounded() {
    large_responses::that_are_not_read_are_bounded(FERROD.as_ref()).unwrap();
}

#[test]
fn bad_requests_streams_and_snapshots_of_an_etcd_are_refused() {
    mixed::bad_input_is_refused(FERROD.as_ref()).unwrap();
}

#[test]
fn no_cluster_begins_with_an_old_etcd() {
    mixed::an_old_etcd_is_refused(FERROD.as_ref()).unwrap();
}
