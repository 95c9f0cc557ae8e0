//! All that a member has, as lines of text.

use anyhow::{Context, Result};
use bytes::Bytes;
use ferrod_bolt::Database;
use ferrod_client::proto::{KeyValue, RangeRequest, WatchCreateRequest};
use ferrod_client::{Client, Config, Credentials, KeyRange};
use ferrod_harness::PATIENCE;
use ferrod_harness::clock::poll;
use ferrod_harness::pages;

/// Rows that change with each start: the index and the term of the last applied entry.
const CHANGING: [&str; 2] = ["row meta \"consistent_index\" ", "row meta \"term\" "];

/// Longer values are shown by length and checksum.
const SHOWN_BYTES_MAX: usize = 300;

/// Connects as `user`, whose password is made from the name, or as a stranger.
pub(super) async fn connect(endpoint: &str, user: Option<&str>) -> Result<Client> {
    let mut config = Config::new([endpoint]);
    config.dial_timeout = PATIENCE;
    config.credentials = user.map(|name| Credentials::Password {
        name: name.to_owned(),
        password: password(name),
    });
    Ok(Client::connect(config).await?)
}

pub(super) fn password(user: &str) -> String {
    format!("password of {user}")
}

/// The responses of a member, its cluster, and each row of its database.
pub(super) async fn all(endpoint: &str) -> Result<Vec<String>> {
    wait_for_version(endpoint).await?;
    let client = connect(endpoint, Some("root")).await?;
    let mut lines = responses(endpoint).await?;
    lines.extend(cluster(&client).await?);
    lines.extend(rows(&backup(&client).await?)?);
    Ok(lines)
}

/// A new cluster writes the rows of its version a moment after it has begun to serve.
pub(super) async fn wait_for_version(endpoint: &str) -> Result<()> {
    let decided = poll(PATIENCE, async || {
        let version = pages::get(endpoint, "/version").await.ok()?.text();
        (!version.contains("not_decided") && !version.contains("unknown")).then_some(())
    });
    decided.await.context("the cluster has no version")
}

/// What clients are told about keys, history, leases and users. etcd gives the same lines.
pub(super) async fn responses(endpoint: &str) -> Result<Vec<String>> {
    let client = connect(endpoint, Some("root")).await?;
    let mut lines = keys(&client).await?;
    lines.extend(leases(&client).await?);
    lines.extend(users(&client).await?);
    if client.auth_status().await?.enabled {
        lines.extend(rights(endpoint).await?);
    }
    Ok(lines)
}

/// The newest and the oldest state, and all events between them.
async fn keys(client: &Client) -> Result<Vec<String>> {
    let header = client.get(KeyRange::all()).await?.header;
    let newest = header.context("a response has a header")?.revision;
    let hash = client.hash_kv(newest).await?;
    let mut lines = vec![
        format!("revision {newest}"),
        format!("compacted {}", hash.compact_revision),
    ];
    let oldest = hash.compact_revision.max(1);
    let (key, range_end) = KeyRange::all().into_parts();
    for (state, revision) in [("oldest", oldest), ("newest", newest)] {
        let request = RangeRequest {
            key: key.clone(),
            range_end: range_end.clone(),
            revision,
            ..RangeRequest::default()
        };
        let kvs = client.range(request).await?.kvs;
        lines.extend(kvs.iter().map(|kv| format!("{state} {}", key_value(kv))));
    }
    let mut watcher = client.watch(WatchCreateRequest {
        key,
        range_end,
        start_revision: oldest + 1,
        ..WatchCreateRequest::default()
    });
    let mut seen = oldest;
    while seen < newest {
        let response = tokio::time::timeout(PATIENCE, watcher.next()).await;
        let response = response.with_context(|| format!("no event follows revision {seen}"))?;
        for event in response.context("the watch has ended")??.events {
            let kind = event.r#type().as_str_name();
            let kv = event.kv.context("an event has a key")?;
            lines.push(format!("event {kind} {}", key_value(&kv)));
            seen = kv.mod_revision;
        }
    }
    Ok(lines)
}

fn key_value(kv: &KeyValue) -> String {
    format!(
        "{} {} created {} modified {} version {} lease {}",
        shown(&kv.key),
        shown(&kv.value),
        kv.create_revision,
        kv.mod_revision,
        kv.version,
        kv.lease
    )
}

async fn leases(client: &Client) -> Result<Vec<String>> {
    let mut lines = Vec::new();
    for lease in client.lease_list().await?.leases {
        let found = client.lease_time_to_live(lease.id, true).await?;
        let mut keys: Vec<String> = found.keys.iter().map(|key| shown(key)).collect();
        keys.sort();
        let (id, ttl, keys) = (found.id, found.granted_ttl, keys.join(" "));
        lines.push(format!("lease {id} ttl {ttl} keys [{keys}]"));
    }
    lines.sort();
    Ok(lines)
}

async fn users(client: &Client) -> Result<Vec<String>> {
    let status = client.auth_status().await?;
    let (enabled, revision) = (status.enabled, status.auth_revision);
    let mut lines = vec![format!("auth enabled {enabled} revision {revision}")];
    for user in client.user_list().await?.users {
        let roles = client.user_get(&user).await?.roles;
        lines.push(format!("user {user} roles {roles:?}"));
    }
    for role in client.role_list().await?.roles {
        lines.push(format!("role {role}"));
        for right in client.role_get(&role).await?.perm {
            let kind = right.perm_type().as_str_name();
            let (low, high) = (shown(&right.key), shown(&right.range_end));
            lines.push(format!("role {role} {kind} {low} {high}"));
        }
    }
    Ok(lines)
}

/// Whether a user with few rights and a stranger may read.
async fn rights(endpoint: &str) -> Result<Vec<String>> {
    let mut lines = Vec::new();
    for user in [Some("app"), None] {
        let client = connect(endpoint, user).await?;
        for key in ["/app/config", "/other"] {
            let verdict = match client.get(KeyRange::single(key)).await {
                Ok(_) => "allowed",
                Err(error) => error.api().ok_or(error)?.text(),
            };
            let user = user.unwrap_or("stranger");
            lines.push(format!("read of {key} by {user}: {verdict}"));
        }
    }
    Ok(lines)
}

async fn cluster(client: &Client) -> Result<Vec<String>> {
    let list = client.member_list(true).await?;
    let header = list.header.context("a response has a header")?;
    let (cluster, own) = (header.cluster_id, header.member_id);
    let mut lines = vec![
        format!("identity cluster {cluster:x} member {own:x}"),
        format!("hash {}", client.hash_kv(0).await?.hash),
    ];
    lines.extend(list.members.iter().map(|member| {
        format!(
            "member {:x} {:?} peers {:?} clients {:?} learner {}",
            member.id, member.name, member.peer_urls, member.client_urls, member.is_learner
        )
    }));
    for alarm in client.alarm_list().await?.alarms {
        let kind = alarm.alarm().as_str_name();
        lines.push(format!("alarm {kind} of {:x}", alarm.member_id));
    }
    Ok(lines)
}

pub(super) async fn backup(client: &Client) -> Result<Bytes> {
    let (mut stream, mut file) = (client.snapshot().await?, Vec::new());
    while let Some(piece) = stream.next().await? {
        file.extend_from_slice(&piece.blob);
    }
    Ok(file.into())
}

fn rows(backup: &Bytes) -> Result<Vec<String>> {
    let mut lines = Vec::new();
    for bucket in Database::from_bytes(backup.clone())?.buckets() {
        let (name, bucket) = bucket?;
        for row in bucket.entries() {
            let (key, value) = row?;
            let (name, key, value) = (name.escape_ascii(), shown(&key), shown(&value));
            lines.push(format!("row {name} {key} {value}"));
        }
    }
    lines.retain(|line| !CHANGING.iter().any(|row| line.starts_with(row)));
    Ok(lines)
}

fn shown(bytes: &[u8]) -> String {
    if bytes.len() > SHOWN_BYTES_MAX {
        return format!("({} bytes, {:08x})", bytes.len(), crc32c::crc32c(bytes));
    }
    format!("\"{}\"", bytes.escape_ascii())
}
