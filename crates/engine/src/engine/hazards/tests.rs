//! What is refused always, and what only beside an etcd.

use ferrod_proto::etcdserverpb::{DeleteRangeRequest, PutRequest};

use super::*;

fn op(request: request_op::Request) -> RequestOp {
    RequestOp {
        request: Some(request),
    }
}

fn delete_from(key: &'static str) -> RequestOp {
    op(request_op::Request::RequestDeleteRange(
        DeleteRangeRequest {
            key: key.into(),
            range_end: "\0".into(),
            prev_kv: false,
        },
    ))
}

fn put_with(key: &'static str, ignore_value: bool, ignore_lease: bool) -> RequestOp {
    op(request_op::Request::RequestPut(PutRequest {
        key: key.into(),
        ignore_value,
        ignore_lease,
        ..PutRequest::default()
    }))
}

fn put(key: &'static str) -> RequestOp {
    put_with(key, false, false)
}

fn txn(success: Vec<RequestOp>, failure: Vec<RequestOp>) -> TxnRequest {
    TxnRequest {
        compare: Vec::new(),
        success,
        failure,
    }
}

fn nested(success: Vec<RequestOp>, failure: Vec<RequestOp>) -> RequestOp {
    op(request_op::Request::RequestTxn(txn(success, failure)))
}

/// Whether the operations are accepted among ferrods, and beside an etcd.
fn verdicts(ops: Vec<RequestOp>) -> [bool; 2] {
    let request = Request::Txn(txn(Vec::new(), ops));
    [true, false].map(|only_ferrods| check_request(&request, || only_ferrods).is_ok())
}

#[test]
fn a_deleted_key_is_put_again_only_among_ferrods() {
    for ops in [
        vec![delete_from("b"), put("b")],
        vec![delete_from("b"), delete_from("x"), put("c")],
        vec![delete_from("b"), nested(vec![], vec![put("c")])],
        vec![nested(vec![], vec![delete_from("b")]), put("c")],
        vec![nested(vec![delete_from("b")], vec![]), put("c")],
    ] {
        assert_eq!(verdicts(ops.clone()), [true, false], "{ops:?}");
    }
    for ops in [
        vec![delete_from("b"), put("a")],
        vec![put("c"), delete_from("b")],
        vec![nested(vec![delete_from("b")], vec![put("c")])],
    ] {
        assert_eq!(verdicts(ops.clone()), [true, true], "{ops:?}");
    }
}

#[test]
fn the_value_or_lease_of_a_deleted_key_is_never_kept() {
    for keep in [put_with("c", true, false), put_with("c", false, true)] {
        let after = vec![delete_from("b"), keep.clone(), put("d")];
        assert_eq!(verdicts(after), [false, false]);
        assert_eq!(verdicts(vec![keep, delete_from("b")]), [true, true]);
    }
}

#[test]
fn a_name_must_fit_into_a_row() {
    for (len, fits) in [(511, true), (512, false)] {
        let name = "n".repeat(len);
        let user = Request::AuthUserAdd(AuthUserAddRequest {
            name: name.clone(),
            ..AuthUserAddRequest::default()
        });
        for request in [user, Request::AuthRoleAdd(AuthRoleAddRequest { name })] {
            assert_eq!(check_request(&request, || true).is_ok(), fits);
        }
    }
}

fn member(id: u64, is_learner: bool, urls: &[&str]) -> Member {
    Member {
        id,
        is_learner,
        peer_urls: urls.iter().map(|url| (*url).to_owned()).collect(),
        ..Member::default()
    }
}

/// The voter 1 and the learner 2.
fn members() -> Members {
    let present = [(1, member(1, false, &[])), (2, member(2, true, &[]))];
    Members {
        present: present.into(),
        ..Members::default()
    }
}

fn refusals(change: &MemberChange) -> [Option<ApiError>; 2] {
    [true, false].map(|only_ferrods| check_change(change, &members(), only_ferrods).err())
}

#[test]
fn a_member_gets_only_urls_that_all_can_read() {
    let bad = Some(ApiError::BadMemberUrls);
    let check = |urls: &[&str], expected| {
        for change in [
            MemberChange::Update(member(1, false, urls)),
            MemberChange::Add(member(3, false, urls)),
            MemberChange::AddLearner(member(3, true, urls), 2),
        ] {
            assert_eq!(refusals(&change), expected, "{change:?}");
        }
    };
    for urls in [&[][..], &["text"], &["http://h:1", "http://h"]] {
        check(urls, [bad, bad]);
    }
    for url in [
        "http://a{b:1",
        "http://a%zz:1",
        "http://[name]:1",
        "http://[fe80::1%eth0]:1",
        "unix://a:b",
        "unix:///run/100%",
    ] {
        check(&[url], [None, bad]);
    }
    for url in [
        "https://etcd-0.etcd_a.example:2380",
        "http://[::1]:1",
        "http://[fe80::1%25eth0]:1",
        "unix://localhost:1",
        "unixs:///run/a.sock",
    ] {
        check(&[url], [None, None]);
    }
}

#[test]
fn the_last_voter_stays() {
    let last = Some(ApiError::NotEnoughStarted);
    assert_eq!(refusals(&MemberChange::Remove(1)), [last, last]);
    assert_eq!(refusals(&MemberChange::Remove(2)), [None, None]);
}

#[test]
fn an_etcd_never_judges_one_learner_too_many() {
    let add = MemberChange::AddLearner(member(3, true, &["http://h:1"]), 1);
    assert_eq!(refusals(&add), [None, Some(ApiError::TooManyLearners)]);
}

#[test]
fn an_update_repeats_the_role() {
    for (id, is_learner) in [(1, false), (2, true)] {
        let update = |is_learner| MemberChange::Update(member(id, is_learner, &["http://h:1"]));
        let checked = check_change(&update(false), &members(), false);
        assert_eq!(checked, Ok(update(is_learner)));
    }
}
