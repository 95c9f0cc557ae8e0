//! What clients write into the fixtures: every kind of row, and most kinds of entries.

use anyhow::{Context, Result};
use ferrod_client::proto::authpb::{Permission, UserAddOptions, permission::Type};
use ferrod_client::proto::{
    AlarmRequest, AlarmType, AuthUserAddRequest, CompactionRequest, PutRequest,
    alarm_request::AlarmAction,
};
use ferrod_client::txn::{self, Txn};
use ferrod_client::{Client, KeyRange};
use ferrod_harness::PATIENCE;
use ferrod_harness::clock::poll;

use super::content::password;
use super::members::peer_url;

/// Long enough that no lease expires in a test.
const TTL: i64 = 1_000_000;

/// Keys with a history, of which the beginning is compacted.
pub(super) async fn keys(client: &Client) -> Result<()> {
    for value in ["first", "second"] {
        client.put("/app/config", value).await?;
        client.put("/gone", value).await?;
    }
    client.delete(KeyRange::single("/gone")).await?;
    let kept = client.put("/other", "kept by the compaction").await?;
    client.put("/app/config", "third").await?;
    let compaction = CompactionRequest {
        revision: kept.header.context("a response has a header")?.revision,
        physical: true,
    };
    client.compact(compaction).await?;
    client.put(&b"\x00binary\xff"[..], &b"\xff\x00"[..]).await?;
    client.put("/empty", "").await?;
    // Longer than a page of the database.
    client.put("/large", "0123456789".repeat(2000)).await?;
    // Not compressible, and so in pieces that share a page.
    for seed in 0..2 {
        let mut noise = vec![0; 2500];
        fastrand::Rng::with_seed(seed).fill(&mut noise);
        client.put(format!("/noise/{seed}"), noise).await?;
    }
    let puts = ["/dir/a", "/dir/b", "/dir/c"].map(|key| txn::put(key, "together"));
    client.txn(Txn::when([]).then(puts)).await?;
    client.delete(KeyRange::prefix("/dir/")).await?;
    client.put("/dir/a", "again").await?;
    Ok(())
}

/// Leases with keys and without, and one that is revoked.
pub(super) async fn leases(client: &Client) -> Result<()> {
    let all: [(i64, &[&str]); 4] = [
        (1, &["/leased/a", "/leased/b"]),
        (i64::MAX, &["/leased/c"]),
        (3, &[]),
        (4, &["/leased/revoked"]),
    ];
    for (lease, keys) in all {
        client.lease_grant(TTL + lease % 10, lease).await?;
        for key in keys {
            let put = PutRequest {
                key: (*key).into(),
                value: "leased".into(),
                lease,
                ..PutRequest::default()
            };
            client.put_request(put).await?;
        }
    }
    client.lease_revoke(4).await?;
    Ok(())
}

/// Users and roles. Authentication is enabled afterwards.
pub(super) async fn users(client: &Client) -> Result<()> {
    for name in ["root", "app", "certified", "deleted"] {
        let no_password = name == "certified";
        let request = AuthUserAddRequest {
            name: name.to_owned(),
            password: if no_password {
                String::new()
            } else {
                password(name)
            },
            options: Some(UserAddOptions { no_password }),
            ..AuthUserAddRequest::default()
        };
        client.user_add(request).await?;
        client.role_add(name).await?;
        client.user_grant_role(name, name).await?;
    }
    for (role, kind, key, range_end) in [
        ("app", Type::Readwrite, "/app/", "/app0"),
        ("app", Type::Write, "/other", ""),
        ("certified", Type::Read, "/leased/", "\0"),
    ] {
        let permission = Permission {
            perm_type: kind.into(),
            key: key.into(),
            range_end: range_end.into(),
        };
        client.role_grant_permission(role, permission).await?;
    }
    client.user_delete("deleted").await?;
    client.role_delete("deleted").await?;
    client.auth_enable().await?;
    Ok(())
}

/// Changes keys that exist, and adds one.
pub(super) async fn more_keys(client: &Client) -> Result<()> {
    client.put("/app/config", "later").await?;
    client.delete(KeyRange::single("/empty")).await?;
    client.put("/later", "new").await?;
    Ok(())
}

/// A member that was removed, a learner that has never started, and an alarm.
pub(super) async fn members_and_alarm(client: &Client) -> Result<()> {
    // Members refuse changes until they have been connected for a while.
    let add = async |number| {
        let add = async || client.member_add(vec![peer_url(number)], true).await.ok();
        let added = poll(PATIENCE, add).await.and_then(|added| added.member);
        added.context("the cluster takes no learner")
    };
    client.member_remove(add(4).await?.id).await?;
    add(5).await?;
    let header = client.status().await?.header;
    let alarm = AlarmRequest {
        action: AlarmAction::Activate.into(),
        member_id: header.context("a response has a header")?.member_id,
        alarm: AlarmType::Nospace.into(),
    };
    client.alarm(alarm).await?;
    Ok(())
}
