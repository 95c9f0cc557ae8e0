//! Data that are extreme, but that etcd takes.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use bytes::Bytes;
use ferrod_harness::{Client, Messages};
use ferrod_proto::etcdserverpb::{
    AuthRoleAddRequest, AuthUserAddRequest, CompactionRequest, PutRequest, RangeRequest, RequestOp,
    TxnRequest, WatchCreateRequest, WatchResponse, request_op,
};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use prost::Message as _;
use tonic::{Code, Status, Streaming};

use super::clients::within_timeout;
use super::flags::FACTOR;
use super::world::endpoint;

/// The quota of a cluster with [`churn`].
pub(super) const CHURN_QUOTA_BYTES: usize = 24 << 20;
/// The default limits of a request.
const REQUEST_BYTES_MAX: usize = 3 << 19;
const TXN_OPS_MAX: usize = 128;
/// Room for what a member adds to a request.
const OVERHEAD_BYTES: usize = 200;
/// The longest key of etcd's database, and so the longest name of a user or role.
const NAME_BYTES_MAX: usize = 32 << 10;

/// The extreme requests that were made.
#[derive(Default)]
pub(super) struct Requests {
    /// Those with a definite answer, and the error of each that was refused.
    pub(super) answers: BTreeMap<String, Option<String>>,
    /// The keys and values that they have written.
    pub(super) written: Vec<(Bytes, Bytes)>,
}

impl Requests {
    /// Sends a member requests just below the limits that it may have.
    pub(super) async fn try_limits(&mut self, member: usize) {
        let around = |limit| [limit / FACTOR, limit, limit * FACTOR];
        for depth in around(TXN_OPS_MAX) {
            let put = put(format!("deep/{depth}"), 1);
            let what = format!("a transaction {depth} deep");
            if !self
                .write(member, &what, "KV/Txn", nested(&put, depth), put)
                .await
            {
                break;
            }
        }
        for bytes in around(REQUEST_BYTES_MAX).map(|limit| limit - OVERHEAD_BYTES) {
            let put = put(format!("large/{bytes}"), bytes);
            let what = format!("a value of {bytes} bytes");
            if !self
                .write(member, &what, "KV/Put", put.encode_to_vec(), put)
                .await
            {
                break;
            }
        }
    }

    pub(super) async fn try_long_names(&mut self, member: usize) {
        let put = put("n".repeat(REQUEST_BYTES_MAX - OVERHEAD_BYTES), 1);
        self.write(
            member,
            "the longest key",
            "KV/Put",
            put.encode_to_vec(),
            put,
        )
        .await;
        for bytes in [511, NAME_BYTES_MAX] {
            let role = AuthRoleAddRequest {
                name: "n".repeat(bytes),
            };
            let user = AuthUserAddRequest {
                name: role.name.clone(),
                password: "password".to_owned(),
                ..AuthUserAddRequest::default()
            };
            let what = |kind| format!("a {kind} name of {bytes} bytes");
            self.send(member, &what("role"), "Auth/RoleAdd", role.encode_to_vec())
                .await;
            self.send(member, &what("user"), "Auth/UserAdd", user.encode_to_vec())
                .await;
        }
    }

    /// The beginning of a written key that a member does not have, or has with another value.
    pub(super) async fn lost_at(&self, member: usize) -> Result<Option<Bytes>> {
        let client = Client::connect(&endpoint(member)).await?;
        for (key, value) in &self.written {
            // The whole key may be above this member's limit of requests.
            let prefix = key.slice(..key.len().min(20));
            let request = RangeRequest {
                key: prefix.clone(),
                range_end: vec![0].into(),
                limit: 1,
                ..RangeRequest::default()
            };
            let found = client.kv().range(request).await?.into_inner().kvs.pop();
            if !found.is_some_and(|row| row.key == key && row.value == value) {
                return Ok(Some(prefix));
            }
        }
        Ok(None)
    }

    async fn write(
        &mut self,
        member: usize,
        what: &str,
        method: &str,
        message: Vec<u8>,
        put: PutRequest,
    ) -> bool {
        let is_taken = self.send(member, what, method, message).await;
        self.written
            .extend(is_taken.then_some((put.key, put.value)));
        is_taken
    }

    /// Returns whether the request was acknowledged.
    async fn send(&mut self, member: usize, what: &str, method: &str, message: Vec<u8>) -> bool {
        let answer = within_timeout(async {
            let client = Client::connect(&endpoint(member)).await?;
            Ok(client
                .call_any(&format!("/etcdserverpb.{method}"), message, None)
                .await?)
        });
        let what = format!("{what} at member {}", member + 1);
        let answer = answer.await.map_err(anyhow::Error::downcast::<Status>);
        match &answer {
            Ok(_) => self.answers.insert(what, None),
            Err(Ok(status)) if is_about_the_request(status) => {
                self.answers.insert(what, Some(status.message().to_owned()))
            }
            Err(_) => None,
        };
        answer.is_ok()
    }
}

fn is_about_the_request(status: &Status) -> bool {
    let has = |words| status.message().contains(words);
    status.code() == Code::InvalidArgument || has("larger than max") || has("unmarshal")
}

/// Overwrites an eighth of the quota, and compacts, sixteen times.
pub(super) async fn churn(member: usize) -> Result<()> {
    const VALUE_BYTES: usize = 1500;
    let client = Client::connect(&endpoint(member)).await?;
    let rows = CHURN_QUOTA_BYTES / 8 / VALUE_BYTES;
    for _ in 0..16 {
        write_rows(&client, rows, rows, VALUE_BYTES).await?;
        compact(&client).await?;
    }
    Ok(())
}

/// Writes 480 MiB, of which the store never has more than ten.
pub(super) async fn long_churn(member: usize) -> Result<()> {
    let client = Client::connect(&endpoint(member)).await?;
    let value = random(1 << 20);
    for _ in 0..48 {
        for _ in 0..10 {
            within_timeout(async { Ok(client.put("rewritten", value.clone()).await?) }).await?;
        }
        compact(&client).await?;
    }
    Ok(())
}

/// Writes so many versions of a few keys, and compacts them at once.
pub(super) async fn many_rows(member: usize, rows: usize) -> Result<()> {
    let client = Client::connect(&endpoint(member)).await?;
    write_rows(&client, rows, 1024, 8).await?;
    compact(&client).await
}

async fn write_rows(client: &Client, rows: usize, keys: usize, value_bytes: usize) -> Result<()> {
    let value = random(value_bytes);
    let operation = |row| RequestOp {
        request: Some(request_op::Request::RequestPut(PutRequest {
            key: format!("row/{}", row % keys).into(),
            value: value.clone(),
            ..PutRequest::default()
        })),
    };
    let transactions = (0..rows).step_by(TXN_OPS_MAX).map(|first| {
        let request = TxnRequest {
            success: (first..rows.min(first + TXN_OPS_MAX))
                .map(operation)
                .collect(),
            ..TxnRequest::default()
        };
        within_timeout(async { Ok(client.kv().txn(request).await.map(drop)?) })
    });
    stream::iter(transactions)
        .buffer_unordered(4)
        .try_collect()
        .await
}

/// Compacts the whole history, and waits until the member has freed its space.
pub(super) async fn compact(client: &Client) -> Result<()> {
    within_timeout(async {
        let any = RangeRequest {
            key: "any".into(),
            ..RangeRequest::default()
        };
        let header = client.kv().range(any).await?.into_inner().header;
        let request = CompactionRequest {
            revision: header.context("an answer has a header")?.revision,
            physical: true,
        };
        Ok(client.kv().compact(request).await.map(drop)?)
    })
    .await
}

/// A watcher of all keys, and a backup.
pub(super) type Readers = (Streaming<WatchResponse>, Messages);

/// Opens both, with more data for each than a client buffers.
pub(super) async fn open_readers(member: usize) -> Result<Readers> {
    let client = Client::connect(&endpoint(member)).await?;
    let watcher = client.start_watch(WatchCreateRequest {
        key: vec![0].into(),
        range_end: vec![0].into(),
        prev_kv: true,
        ..WatchCreateRequest::default()
    });
    let watcher = watcher.await?;
    let value = random(1 << 20);
    for _ in 0..10 {
        client.put("unread", value.clone()).await?;
    }
    let backup = client.stream_any("/etcdserverpb.Maintenance/Snapshot", Vec::new(), None);
    Ok((watcher, backup.await?))
}

fn put(key: String, value_bytes: usize) -> PutRequest {
    PutRequest {
        key: key.into(),
        value: random(value_bytes),
        ..PutRequest::default()
    }
}

/// Bytes that cannot be compressed.
fn random(len: usize) -> Bytes {
    let mut bytes = vec![0; len];
    fastrand::Rng::with_seed(1).fill(&mut bytes);
    bytes.into()
}

/// Encodes a put within `depth` transactions, without recursion.
fn nested(put: &PutRequest, depth: usize) -> Vec<u8> {
    const SUCCESS: u32 = 2;
    const REQUEST_PUT: u32 = 2;
    const REQUEST_TXN: u32 = 4;
    let field = |number, content: Vec<u8>| {
        let mut field = Vec::new();
        prost::encoding::bytes::encode(number, &content, &mut field);
        field
    };
    let innermost = field(SUCCESS, field(REQUEST_PUT, put.encode_to_vec()));
    (1..depth).fold(innermost, |txn, _| field(SUCCESS, field(REQUEST_TXN, txn)))
}
