//! Requests that ferrod would apply in another way than etcd by its earlier rules, or that must
//! never reach the log.

use anyhow::{Context, Result, ensure};
use fastrand::Rng;
use ferrod_proto::authpb::{Permission, UserAddOptions};
use ferrod_proto::etcdserverpb::request_op::Request;
use ferrod_proto::etcdserverpb::{
    AlarmRequest, AuthRoleAddRequest, AuthRoleDeleteRequest, AuthRoleGrantPermissionRequest,
    AuthUserAddRequest, AuthUserChangePasswordRequest, AuthUserGrantRoleRequest, CompactionRequest,
    DeleteRangeRequest, LeaseGrantRequest, LeaseTimeToLiveRequest, MemberAddRequest,
    MemberRemoveRequest, MemberUpdateRequest, PutRequest, RangeRequest, RequestOp, TxnRequest,
};

use super::compare;
use super::mixed::{ETCD, FERROD, Mixed};
use crate::differential::generate::ALARMED;
use crate::differential::users::{Call, call};

/// Runs all cases, and compares the members after each.
pub(super) async fn run(mixed: &Mixed, seed: u64) -> Result<()> {
    let check = async |name: &str, case: Result<()>| {
        let compared = async {
            case?;
            mixed.disable_users().await?;
            compare::members(mixed, ETCD, FERROD).await
        };
        compared.await.with_context(|| format!("in case {name:?}"))
    };
    check("learners", one_learner_too_many(mixed).await).await?;
    check("short lease", short_lease(mixed).await).await?;
    check("refused transactions", refused_txns(mixed).await).await?;
    check("put and deleted", put_and_deleted(mixed).await).await?;
    check("invalid URLs", invalid_urls(mixed).await).await?;
    check("names and hashes", names_and_hashes(mixed).await).await?;
    check("ignored fields", ignored_fields(mixed).await).await?;
    if mixed.version.checks_all_rights() {
        check("tokens and rights", tokens_and_rights(mixed).await).await?;
        check("inverted ranges", inverted_ranges(mixed, seed).await).await?;
    }
    Ok(())
}

pub(super) fn txn_of(ops: impl IntoIterator<Item = Request>) -> TxnRequest {
    let op = |request| RequestOp {
        request: Some(request),
    };
    TxnRequest {
        success: ops.into_iter().map(op).collect(),
        ..TxnRequest::default()
    }
}

pub(super) fn put(key: &str) -> PutRequest {
    PutRequest {
        key: key.to_owned().into(),
        ..PutRequest::default()
    }
}

/// A put, and a range at a revision in the future.
pub(super) fn put_with_refused_range() -> Call {
    let range = RangeRequest {
        key: "a".into(),
        revision: i64::MAX,
        ..RangeRequest::default()
    };
    let txn = txn_of([Request::RequestPut(put("a")), Request::RequestRange(range)]);
    call("/etcdserverpb.KV/Txn", txn)
}

/// The compacted revision puts a key and then deletes it. The programs keep different rows of it, and
/// must have the same hash all the same.
async fn put_and_deleted(mixed: &Mixed) -> Result<()> {
    let delete = DeleteRangeRequest {
        key: "z".into(),
        range_end: "\0".into(),
        ..DeleteRangeRequest::default()
    };
    let mut kv = mixed.clients[ETCD].kv();
    let txn = txn_of([
        Request::RequestPut(put("stays")),
        Request::RequestPut(put("z")),
        Request::RequestDeleteRange(delete),
    ]);
    let header = kv.txn(txn).await?.into_inner().header;
    let compaction = CompactionRequest {
        revision: header.context("a header")?.revision,
        physical: true,
    };
    kv.compact(compaction).await?;
    kv.put(put("later")).await?;
    Ok(())
}

/// etcd logs the second learner, and refuses it when it applies the entry.
async fn one_learner_too_many(mixed: &Mixed) -> Result<()> {
    let add = |which| {
        anyhow::Ok(MemberAddRequest {
            peer_urls: vec![mixed.silent_url(which)?],
            is_learner: true,
        })
    };
    let mut cluster = mixed.clients[FERROD].cluster();
    let added = cluster.member_add(add(0)?).await?.into_inner();
    let id = added.member.context("the new member")?.id;
    for member in [ETCD, FERROD] {
        let second = call("/etcdserverpb.Cluster/MemberAdd", add(1)?);
        mixed
            .refuses(member, None, &second, "too many learner")
            .await?;
    }
    // Before version 3.6.12, etcd would store the learner as a voter.
    let peer_urls = add(1)?.peer_urls;
    cluster
        .member_update(MemberUpdateRequest { id, peer_urls })
        .await?;
    compare::members(mixed, ETCD, FERROD).await?;
    cluster.member_remove(MemberRemoveRequest { id }).await?;
    Ok(())
}

/// etcd logs the time that its client has asked for.
async fn short_lease(mixed: &Mixed) -> Result<()> {
    mixed.cluster.move_leader(FERROD).await?;
    let mut leases = mixed.clients[ETCD].lease();
    let granted = leases.lease_grant(LeaseGrantRequest { id: 0, ttl: 1 });
    let granted = granted.await?.into_inner();
    let request = LeaseTimeToLiveRequest {
        id: granted.id,
        keys: false,
    };
    let found = leases.lease_time_to_live(request).await?.into_inner();
    // On a very slow machine it has expired.
    ensure!(
        found.granted_ttl == granted.ttl || found.ttl == -1,
        "etcd has answered {granted:?}, and ferrod {found:?}"
    );
    Ok(())
}

async fn refused_txns(mixed: &Mixed) -> Result<()> {
    mixed.clients[FERROD].put("b", "kept").await?;
    let after_delete = |put| {
        let delete = DeleteRangeRequest {
            key: "a".into(),
            range_end: "\0".into(),
            prev_kv: false,
        };
        let ops = [
            Request::RequestDeleteRange(delete),
            Request::RequestPut(put),
        ];
        call("/etcdserverpb.KV/Txn", txn_of(ops))
    };
    let keeping = |ignore_value, ignore_lease| PutRequest {
        ignore_value,
        ignore_lease,
        ..put("b")
    };
    for (txn, words) in [
        (after_delete(put("b")), "deletes a key and then puts it"),
        (after_delete(keeping(true, false)), "duplicate key"),
        (after_delete(keeping(false, true)), "duplicate key"),
        (put_with_refused_range(), "future revision"),
    ] {
        mixed.refuses(FERROD, None, &txn, words).await?;
    }
    Ok(())
}

async fn invalid_urls(mixed: &Mixed) -> Result<()> {
    let id = mixed.cluster.id(FERROD).await?;
    let with_path = format!("{}/path", mixed.silent_url(0)?);
    // Only Go's parser refuses this one.
    let socket = mixed.cluster.setup(FERROD).data_dir().join("100%");
    let socket = format!("unix://{}", socket.display());
    for peer_urls in [vec![], vec!["text".into()], vec![with_path], vec![socket]] {
        let add = MemberAddRequest {
            peer_urls: peer_urls.clone(),
            is_learner: true,
        };
        let update = MemberUpdateRequest { id, peer_urls };
        for change in [
            call("/etcdserverpb.Cluster/MemberAdd", add),
            call("/etcdserverpb.Cluster/MemberUpdate", update),
        ] {
            mixed
                .refuses(FERROD, None, &change, "URLs are invalid")
                .await?;
        }
    }
    Ok(())
}

async fn names_and_hashes(mixed: &Mixed) -> Result<()> {
    let name = "n".repeat(512);
    let long = call("/etcdserverpb.Auth/RoleAdd", AuthRoleAddRequest { name });
    mixed.refuses(FERROD, None, &long, "too large").await?;
    // The first has line breaks and unused bits that are not zero. The second is never read.
    for (name, no_password, hash) in [("lax", false, "JDJh\r\nJB=="), ("without", true, "?")] {
        let add = AuthUserAddRequest {
            name: name.to_owned(),
            options: Some(UserAddOptions { no_password }),
            ..AuthUserAddRequest::default()
        };
        let change = AuthUserChangePasswordRequest {
            name: name.to_owned(),
            hashed_password: hash.to_owned(),
            ..AuthUserChangePasswordRequest::default()
        };
        for request in [
            call("/etcdserverpb.Auth/UserAdd", add),
            call("/etcdserverpb.Auth/UserChangePassword", change),
        ] {
            mixed.ask(ETCD, None, &request).await?;
        }
    }
    Ok(())
}

/// etcd copies into the log what it does not understand.
async fn ignored_fields(mixed: &Mixed) -> Result<()> {
    let with = |junk: &[u8]| {
        let mut put = call("/etcdserverpb.KV/Put", put("junk"));
        put.message.extend_from_slice(junk);
        put
    };
    let deep_groups = [[0x7b; 200], [0x7c; 200]].concat();
    mixed.ask(ETCD, None, &with(&deep_groups)).await?;
    if !mixed.version.is_3_6() {
        let key_as_number = with(b"\x08\x01");
        mixed.ask(ETCD, None, &key_as_number).await?;
        return Ok(());
    }
    let mut not_utf_8 = call("/etcdserverpb.Auth/UserDelete", ());
    not_utf_8.message = b"\x0a\x01\xff".to_vec();
    mixed
        .refuses(ETCD, None, &not_utf_8, "user name not found")
        .await
}

/// Each member knows the tokens of the other. ferrod checks what the log does not.
async fn tokens_and_rights(mixed: &Mixed) -> Result<()> {
    mixed.enable_users(ETCD).await?;
    for (issuer, other) in [(ETCD, FERROD), (FERROD, ETCD)] {
        let token = mixed.log_in(issuer, "root").await?;
        let put = call("/etcdserverpb.KV/Put", put("a"));
        mixed.ask(other, Some(&token), &put).await?;
    }
    let compaction = CompactionRequest {
        revision: 2,
        physical: false,
    };
    let alarm = AlarmRequest {
        action: 1,
        member_id: ALARMED,
        alarm: 1,
    };
    let ann = mixed.log_in(FERROD, "ann").await?;
    for request in [
        call("/etcdserverpb.KV/Compact", compaction),
        call("/etcdserverpb.Maintenance/Alarm", alarm),
    ] {
        mixed
            .refuses(FERROD, Some(&ann), &request, "permission denied")
            .await?;
    }
    Ok(())
}

/// Whether etcd allows a range whose end is before its start depends on the order in which the
/// permissions of the user were granted to which roles.
async fn inverted_ranges(mixed: &Mixed, seed: u64) -> Result<()> {
    const KEYS: u8 = 40;
    let mut rng = Rng::with_seed(seed);
    let key = |number: u8| format!("i{number:02}");
    let root = mixed.enable_users(ETCD).await?;
    // The versions differ in the order of permissions with the same start.
    let mut numbers: Vec<u8> = (0..KEYS).map(|number| number / 3 * 3).collect();
    rng.shuffle(&mut numbers);
    let roles = numbers.chunks(5).enumerate();
    let roles: Vec<_> = roles
        .map(|(at, of)| (format!("inverted{at}"), of))
        .collect();
    for (role, numbers) in &roles {
        let add = AuthRoleAddRequest { name: role.clone() };
        let grant = AuthUserGrantRoleRequest {
            user: "ann".to_owned(),
            role: role.clone(),
        };
        let permissions = numbers.iter().map(|number| {
            let grant = AuthRoleGrantPermissionRequest {
                name: role.clone(),
                perm: Some(Permission {
                    perm_type: 2,
                    key: key(*number).into(),
                    range_end: key(number + rng.u8(1..7)).into(),
                }),
            };
            call("/etcdserverpb.Auth/RoleGrantPermission", grant)
        });
        let first = [
            call("/etcdserverpb.Auth/RoleAdd", add),
            call("/etcdserverpb.Auth/UserGrantRole", grant),
        ];
        for request in first.into_iter().chain(permissions) {
            mixed.ask(ETCD, Some(&root), &request).await?;
        }
    }
    let ann = mixed.log_in(ETCD, "ann").await?;
    let mut denied = 0;
    for start in (1..KEYS).flat_map(|start| [start; 3]) {
        let delete = DeleteRangeRequest {
            key: key(start).into(),
            range_end: key(rng.u8(..start)).into(),
            prev_kv: false,
        };
        let ops = [
            Request::RequestDeleteRange(delete),
            Request::RequestPut(put("i00")),
        ];
        let txn = call("/etcdserverpb.KV/Txn", txn_of(ops));
        denied += usize::from(mixed.ask(ETCD, Some(&ann), &txn).await.is_err());
    }
    ensure!(denied > 0, "etcd allows all inverted ranges");
    for (role, _) in roles {
        let delete = call(
            "/etcdserverpb.Auth/RoleDelete",
            AuthRoleDeleteRequest { role },
        );
        mixed.ask(ETCD, Some(&root), &delete).await?;
    }
    Ok(())
}
