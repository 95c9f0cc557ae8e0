//! Where etcd's rules differ from those of earlier levels. Each case is applied by both.

use bytes::Bytes;
use ferrod_auth::{AuthInfo, TokenChange, TokenSecret};
use ferrod_mvcc::Bucket;
use ferrod_proto::ApiError;
use ferrod_proto::authpb::UserAddOptions;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{
    AuthUserAddRequest, AuthUserChangePasswordRequest, InternalAuthenticateRequest, TxnRequest,
};
use prost::Message as _;
use prost::encoding::bytes::encode;
use prost::encoding::encode_varint;
use rand::{SeedableRng as _, rngs::SmallRng};

use super::session::{Entry, Session};
use crate::{Answer, ApplyResult, ClusterLevel, Effect, Error, LogEntry, Store, check_ranges};

/// `ann` may read and write `a`, `c` and `e`.
const USERS: &str = "user add root JDJhJA==, user grant root root, user add ann JDJhJA==, \
    role add r, role grant r readwrite a, role grant r readwrite c, role grant r readwrite e, \
    user grant ann r, auth enable";

/// A store of the last level with the old rules and one of the first with etcd's, after these
/// commands.
fn both(commands: &str) -> [Session; 2] {
    [ClusterLevel::LARGE_STORES, ClusterLevel::ETCD_PEERS].map(|level| {
        let mut session = Session::new();
        session.apply(Entry::request(level.to_request()));
        for line in commands.split(", ") {
            let shown = session.command(line);
            assert!(!shown.starts_with("error"), "{line}: {shown}");
        }
        session
    })
}

fn refusal(session: &Session) -> Option<ApiError> {
    session.last.as_ref().unwrap().answer.clone().err()
}

fn refusals(sessions: &mut [Session; 2], line: &str) -> [Option<ApiError>; 2] {
    sessions.each_mut().map(|session| {
        session.command(line);
        refusal(session)
    })
}

fn apply(session: &mut Session, by: AuthInfo, request: Request) -> Result<ApplyResult, Error> {
    session.store.apply(LogEntry {
        by,
        ..request.into()
    })
}

#[test]
fn the_requests_of_members_need_no_user() {
    let mut sessions = both(&format!("add 1 http://h:1, put a 1, {USERS}"));
    for line in [
        "compact 2",
        "alarm 0 0 0",
        "alarm 1 1 7",
        "grant 5 60",
        "checkpoint 5 30",
        "revoke 5",
        "attributes 1 name",
        "version 3.7.0",
        "downgrade 3.6.0",
        "txn",
        "txn then ( )",
    ] {
        let expected = [Some(ApiError::UserNameIsEmpty), None];
        assert_eq!(refusals(&mut sessions, line), expected, "{line}");
    }
}

/// covers: P-A-02
#[test]
fn keys_and_users_still_need_rights() {
    let mut sessions = both(&format!("grant 5 60, put b 1 lease=5, {USERS}"));
    for (line, error) in [
        ("put a 1", ApiError::UserNameIsEmpty),
        ("txn else ( then delete a )", ApiError::UserNameIsEmpty),
        ("revoke 5", ApiError::UserNameIsEmpty),
        ("auth disable", ApiError::UserNameIsEmpty),
        ("as ann revoke 5", ApiError::PermissionDenied),
        ("as ann put a 1 lease=5", ApiError::PermissionDenied),
        ("as ann role add s", ApiError::PermissionDenied),
        ("as ann@2 put a 1", ApiError::AuthOldRevision),
    ] {
        assert_eq!(refusals(&mut sessions, line), [Some(error); 2], "{line}");
    }
}

#[test]
fn an_inverted_range_is_judged_by_the_shape_of_the_permissions() {
    let mut sessions = both(USERS);
    let hidden = refusals(&mut sessions, "as ann txn then put a 1 ; range e..b");
    assert_eq!(hidden, [None, Some(ApiError::PermissionDenied)]);
    let found = refusals(&mut sessions, "as ann txn then put a 1 ; range e..d");
    assert_eq!(found, [None, None]);
}

/// The second permission goes to the left of the first in 3.7, and to its right in 3.6. So after
/// the third, another one is at the top.
#[test]
fn the_shape_of_the_permissions_depends_on_the_version() {
    let rights = "user add root JDJhJA==, user grant root root, user add ann JDJhJA==, \
        role add r, role grant r write b..z, role add s, role grant s write b..c, \
        role grant s write x, user grant ann r, user grant ann s, auth enable";
    for (version, refusal) in [("3.6.0", Some(ApiError::PermissionDenied)), ("3.7.0", None)] {
        let mut sessions = both(&format!("version {version}, {rights}"));
        let found = refusals(&mut sessions, "as ann txn then put b 1 ; delete d..a");
        assert_eq!(found, [None, refusal], "{version}");
    }
}

#[test]
fn logins_are_told_apart_by_their_length() {
    let [mut old, mut new] = both(USERS);
    let login = |session: &mut Session, name: &str, entry: &str, revision| {
        let request = Request::Authenticate(InternalAuthenticateRequest {
            name: name.into(),
            simple_token: entry.into(),
            ..InternalAuthenticateRequest::default()
        });
        let by = AuthInfo {
            revision,
            ..AuthInfo::default()
        };
        let applied = apply(session, by, request).unwrap();
        applied.answer.map(|_| applied.effect)
    };
    let (secret, now) = ("abcdefghijklmnop", new.store.auth_revision());
    let digest = TokenSecret::in_entry(secret).unwrap().to_entry();
    let issued = Ok(Some(Effect::Auth(Some(TokenChange::Issued {
        username: "ann".into(),
        entry: digest.clone(),
    }))));
    let stale = Err(ApiError::AuthOldRevision);
    assert_eq!(login(&mut old, "ann", secret, 0), stale);
    assert_eq!(login(&mut new, "ann", secret, 0), issued);
    assert_eq!(login(&mut new, "bob", secret, 0), Err(ApiError::AuthFailed));
    // An etcd that signs its tokens logs no secret.
    assert_eq!(login(&mut new, "ann", "", 0), Ok(Some(Effect::Auth(None))));
    for session in [&mut old, &mut new] {
        assert_eq!(login(session, "ann", &digest, now - 1), stale);
        assert_eq!(login(session, "ann", &digest, now), issued);
    }
}

#[test]
fn in_version_3_6_a_refused_range_does_not_keep_a_transaction_from_writing() {
    for (line, error) in [
        ("txn then put a 9 ; range a rev=2", ApiError::Compacted),
        (
            "txn then range a rev=99 ; put a 9",
            ApiError::FutureRevision,
        ),
        ("txn then put a 9 else range b", ApiError::PermissionDenied),
    ] {
        for (version, writes) in [("3.5.0", true), ("3.6.0", true), ("3.7.0", false)] {
            let before = format!("version {version}, put a 1, put a 2, compact 3, {USERS}");
            let mut sessions = both(&before);
            let open = if writes { ApiError::Timeout } else { error };
            let found = refusals(&mut sessions, &format!("as ann {line}"));
            assert_eq!(found, [Some(error), Some(open)], "{version}: {line}");
            let revisions = sessions.map(|session| session.store.revision());
            assert_eq!(revisions, [3, 3 + i64::from(writes)], "{version}: {line}");
        }
    }
}

#[test]
fn in_version_3_6_a_transaction_that_changes_nothing_is_refused_as_usual() {
    let mut sessions = both("version 3.6.0, put a 1");
    for line in [
        "txn then put a 9 ; ( then range a rev=99 )",
        "txn then delete x ; range a rev=99",
        "txn then range a rev=99 ; put a 9 lease=404",
    ] {
        let expected = [Some(ApiError::FutureRevision); 2];
        assert_eq!(refusals(&mut sessions, line), expected, "{line}");
        assert_eq!(sessions[1].store.revision(), 2);
    }
}

#[test]
fn the_proposer_checks_the_ranges_of_the_branch_that_would_run() {
    let [_, mut session] = both("put a 1");
    let mut check = |line| {
        let Request::Txn(txn) = super::parse::request(line) else {
            panic!("{line}");
        };
        check_ranges(&mut session.store.keyspace().views().reader(), &txn)
    };
    check("txn if version a = 1 then put a 2 else range a rev=99").unwrap();
    let refused = check("txn if version a = 2 then put a 2 else range a rev=99");
    assert!(matches!(
        refused,
        Err(Error::Refused(ApiError::FutureRevision))
    ));
}

#[test]
fn hashes_of_passwords_are_read_like_go_reads_them() {
    let mut sessions = both("user add ann JDJhJA==");
    let anonymous = AuthInfo::default;
    let add = Request::AuthUserAdd(AuthUserAddRequest {
        name: "bob".into(),
        options: Some(UserAddOptions { no_password: true }),
        ..AuthUserAddRequest::default()
    });
    for session in &mut sessions {
        apply(session, anonymous(), add.clone()).unwrap();
    }
    for (name, hash, accepted) in [
        ("ann", "JDJhJA==", [true, true]),
        ("ann", "JDJhJB==", [false, true]),
        ("ann", "JDJh\r\nJA=\n=\n", [false, true]),
        ("ann", "JDJhJA", [false, false]),
        ("ann", "JDJh JA==", [false, false]),
        ("bob", "?", [false, true]),
    ] {
        let change = Request::AuthUserChangePassword(AuthUserChangePasswordRequest {
            name: name.into(),
            hashed_password: hash.into(),
            ..AuthUserChangePasswordRequest::default()
        });
        let applied = |session| apply(session, anonymous(), change.clone()).unwrap();
        let found = sessions.each_mut().map(applied).map(|a| a.answer.is_ok());
        assert_eq!(found, accepted, "{hash:?}");
        let ann = sessions[1].store.cluster.auth.user("ann").unwrap();
        assert_eq!(ann.password.as_ref().unwrap().as_stored(), b"$2a$");
    }
}

#[test]
fn names_may_be_as_long_as_in_etcd() {
    let mut sessions = both("put a 1");
    let too_large = Some(ApiError::RequestTooLarge);
    for kind in ["user", "role"] {
        for (bytes, refusal) in [
            (512, None),
            (513, None),
            (32_768, None),
            (32_769, too_large),
        ] {
            let line = format!("{kind} add {}", "n".repeat(bytes));
            assert_eq!(refusals(&mut sessions, &line), [too_large, refusal]);
        }
        sessions[1].command(&format!("{kind} delete {}", "n".repeat(513)));
    }
    let [_, mut session] = sessions;
    session.flush();
    session.reopen();
    let auth = &session.store.cluster.auth;
    let names = auth.user_names().chain(auth.role_names());
    assert_eq!(
        Vec::from_iter(names.map(str::len)),
        [512, 32_768, 512, 32_768]
    );
    // Later releases must find the row under this key.
    let digest = b"\xa9\x06\x4c\x9a\xfb\x8d\x95\x36\x9e\xc9\xe7\xe4\x4b\x29\xd3\xb2\
        \xb8\x4a\x3a\x18\x57\xf6\xcb\xc6\xfe\x8b\xc9\xd2\x2a\xeb\xa7\x69";
    let key = [&[b'n'; 478][..], b"\xff", digest].concat();
    let row = session.store.keyspace().get_row(Bucket::AuthRoles, &key);
    assert_eq!(row.unwrap(), Some(payload(1, &[b'n'; 512])));
}

/// An entry with this transaction at the bottom of so many others.
fn buried(txn: &Request, depth: usize) -> Entry {
    let Request::Txn(txn) = txn else {
        panic!("{txn:?}");
    };
    let mut backwards: Vec<u8> = txn.encode_to_vec().into_iter().rev().collect();
    // The keys of `request_txn`, of `success`, and of the entry's `txn`.
    for key in [0x22, 0x12].repeat(depth).into_iter().chain([0x32]) {
        let mut head = vec![key];
        encode_varint(backwards.len() as u64, &mut head);
        backwards.extend(head.iter().rev());
    }
    Entry::Request(backwards.into_iter().rev().collect())
}

#[test]
fn a_transaction_of_any_depth_is_applied() {
    let txn = super::parse::request("txn then put a 2");
    for (before, depth, expected) in [
        ("put b 1", 199, None),
        ("put b 1", 200, None),
        ("put b 1", 100_000, None),
        (USERS, 5000, Some(ApiError::UserNameIsEmpty)),
        ("alarm 1 1 1", 5000, Some(ApiError::NoSpace)),
    ] {
        let [_, mut session] = both(before);
        let revision = session.store.revision() + i64::from(expected.is_none());
        session.apply(buried(&txn, depth));
        assert_eq!(
            (refusal(&session), session.store.revision()),
            (expected, revision)
        );
    }
}

#[test]
fn the_flat_form_has_the_effect_of_the_tree() {
    let (mut tree, mut flat) = (Session::new(), Session::new());
    let mut rng = SmallRng::seed_from_u64(1);
    for _ in 0..500 {
        let txn = Request::Txn(super::generate::txn(&mut rng, tree.store.revision(), 4));
        tree.apply(buried(&txn, 0));
        flat.apply(buried(&txn, 200));
        assert_eq!(refusal(&flat), refusal(&tree), "{txn:?}");
    }
    assert!(tree.store.revision() > 50);
    assert_eq!(flat.state(), tree.state());
}

/// An entry with these bytes in the field of a request.
fn payload(field: u32, request: &[u8]) -> Bytes {
    let mut payload = Vec::new();
    encode(field, &request.to_vec(), &mut payload);
    payload.into()
}

#[test]
fn fields_that_etcd_ignores_are_ignored() {
    const PUT: u32 = 4;
    const TXN: u32 = 6;
    let put = b"\x0a\x01a\x12\x011";
    let deep_groups = [[0x7b; 200], [0x7c; 200]].concat();
    // The key as a number, the lease as bytes, and unknown groups.
    for junk in [&b"\x08\x01"[..], b"\x1a\x00", &deep_groups] {
        let with_junk = [put, junk].concat();
        let decoded = Store::decode(payload(PUT, &with_junk)).unwrap();
        assert_eq!(decoded.request, Some(super::parse::request("put a 1")));
        let txn = payload(2, &payload(2, &with_junk));
        let decoded = Store::decode(payload(TXN, &txn)).unwrap();
        let expected = super::parse::request("txn then put a 1");
        assert_eq!(decoded.request, Some(expected));
    }
    Store::decode(payload(PUT, &deep_groups[..399])).unwrap_err();
}

#[test]
fn names_that_are_not_utf_8_keep_their_bytes() {
    const HEADER: u32 = 100;
    const USER_ADD: u32 = 1100;
    const GRANT_ROLE: u32 = 1104;
    const ROLE_ADD: u32 = 1200;
    const ROLE_DELETE: u32 = 1201;
    let [_, mut session] = both("put a 1");
    for (field, request) in [
        (ROLE_ADD, &b"\x0a\x01\xfe"[..]),
        (ROLE_ADD, b"\x0a\x01\xff"),
        (USER_ADD, b"\x0a\x01\xe4"),
        (GRANT_ROLE, b"\x0a\x01\xe4\x12\x01\xff"),
        (ROLE_DELETE, b"\x0a\x01\xfe"),
    ] {
        let entry = [payload(field, request), payload(HEADER, b"\x12\x01\xe4")];
        session.apply(Entry::Request(entry.concat().into()));
        assert_eq!(refusal(&session), None);
        session.flush();
        session.reopen();
    }
    let row = session.store.keyspace().get_row(Bucket::AuthUsers, b"\xe4");
    assert_eq!(
        row.unwrap().unwrap(),
        b"\x0a\x01\xe4\x1a\x01\xff\x22\x00"[..]
    );
    // To etcd, the name that a list shows is another one.
    let shown = session.store.cluster.auth.role_names().next().unwrap();
    let delete = payload(ROLE_DELETE, &payload(1, shown.as_bytes()));
    session.apply(Entry::Request(delete));
    assert_eq!(refusal(&session), Some(ApiError::RoleNameNotFound));
}

#[test]
fn announcements_of_the_v2_api_are_applied() {
    // What etcd 3.4 writes when a member has started, and when the cluster has a new version.
    const NAME: &[u8] = b"\x08\x82\xe4\xcb\x9a\xfe\xd4\xa8\xd8\x93\x01\x12\x03PUT\
        \x1a&/0/members/ac7c97ef0ec193b0/attributes\
        \"5{\"name\":\"m1\",\"clientURLs\":[\"http://127.0.0.1:23790\"]}\
        (\x002\x008\x00H\x00P\x00X\x00`\x00h\x00p\x00x\x00\x80\x01\x00";
    const VERSION: &[u8] = b"\x08\x84\xe4\xcb\x9a\xfe\xd4\xa8\xd8\x93\x01\x12\x03PUT\
        \x1a\n/0/version\"\x053.4.0(\x002\x008\x00H\x00P\x00X\x00`\x00h\x00p\x00x\x00\x80\x01\x00";
    const MEMBER: u64 = 0xac7c_97ef_0ec1_93b0;
    let [_, mut session] = both(&format!("add {MEMBER} http://h:1, {USERS}"));
    for payload in [NAME, VERSION].map(Bytes::from_static) {
        Store::check_known(&payload).unwrap();
        session.apply(Entry::Request(payload));
        assert_eq!(session.last.take().unwrap().answer, Ok(Answer::Stored));
    }
    let cluster = session.state().cluster;
    assert_eq!(cluster.version.as_deref(), Some("3.4.0"));
    let member = &cluster.members.present[&MEMBER];
    assert_eq!(member.name, "m1");
    assert_eq!(member.client_urls, ["http://127.0.0.1:23790"]);
    for other in [
        &b"\x12\x03PUT\x1a\x06/1/key\"\x01v"[..],
        b"\x12\x06DELETE\x1a\n/0/version",
        b"\x12\x03PUT\x1a\x17/0/members/1/attributes\"\x01v",
    ] {
        Store::decode(Bytes::from_static(other)).unwrap_err();
    }
}

#[test]
fn an_adopted_level_holds_at_once_is_stored_and_never_falls() {
    let [mut session, _] = both(USERS);
    session.store.adopt_level(ClusterLevel::ETCD_PEERS);
    session.store.adopt_level(ClusterLevel::FIRST);
    assert_eq!(session.store.cluster().level(), ClusterLevel::ETCD_PEERS);
    session.apply(Entry::request(Request::Txn(TxnRequest::default())));
    assert_eq!(refusal(&session), None);
    session.flush();
    session.reopen();
    assert_eq!(session.store.level(), ClusterLevel::ETCD_PEERS);
}

#[test]
fn a_snapshot_without_a_level_keeps_etcds_rules() {
    let (mut leader, mut member) = (Session::new(), Session::new());
    member.store.adopt_level(ClusterLevel::ETCD_PEERS);
    member.command("put a 1");
    leader.command("put a 1");
    leader.command("put a 2");
    member.receive_from(&mut leader);
    member.command("put a 3");
    member.flush();
    member.reopen();
    assert_eq!(member.store.level(), ClusterLevel::ETCD_PEERS);
}

#[test]
fn a_snapshot_from_an_etcd_does_not_lower_the_level() {
    let (mut leader, mut member) = (Session::new(), Session::new());
    leader.store.adopt_level(ClusterLevel::ETCD_PEERS);
    member.store.adopt_level(ClusterLevel::PACKED_ROWS);
    member.command("put a 1");
    leader.command("put a 1");
    leader.command("put a 2");
    member.receive_from(&mut leader);
    assert_eq!(member.store.level(), ClusterLevel::PACKED_ROWS);
}
