//! How responses are split into messages, and in which order rows come.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::{Client, Setup, block_on};
use ferrod_proto::etcdserverpb::range_request::SortTarget;
use ferrod_proto::etcdserverpb::watch_request::RequestUnion;
use ferrod_proto::etcdserverpb::{RangeRequest, WatchCreateRequest, WatchRequest, WatchResponse};
use tokio::task::JoinSet;
use tokio_stream::StreamExt;
use tonic::Streaming;

/// The default message limit of gRPC clients in many languages.
const MESSAGE_BYTES: usize = 4 << 20;

/// Checks the responses of a new member.
///
/// # Errors
/// When an answer is cut or sorted in another way.
pub fn run(binary: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let member = Setup::new(binary, folder.path())?.start()?;
    block_on(async {
        let client = Client::connect(&member.setup().endpoint()).await?;
        each_revision_is_a_response(&client).await?;
        large_values_come_in_messages_that_clients_take(&client).await?;
        a_streamed_range_is_in_the_order_of_a_unary_one(&client).await
    })
}

async fn watch(client: &Client, create: WatchCreateRequest) -> Result<Streaming<WatchResponse>> {
    let first = WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(create)),
    };
    let requests = tokio_stream::once(first).chain(tokio_stream::pending());
    let mut stub = client.watch().max_decoding_message_size(MESSAGE_BYTES);
    let mut answers = stub.watch(requests).await?.into_inner();
    let created = answers.next().await.context("no answer")??;
    ensure!(created.created, "the first answer is {created:?}");
    Ok(answers)
}

/// If several puts are applied together, a live watcher still gets a response for each of them.
async fn each_revision_is_a_response(client: &Client) -> Result<()> {
    const ROUNDS: usize = 10;
    const TOGETHER: usize = 50;
    let create = WatchCreateRequest {
        key: "count/".into(),
        range_end: "count0".into(),
        ..Default::default()
    };
    let mut answers = watch(client, create).await?;
    for round in 0..ROUNDS {
        let mut puts = JoinSet::new();
        for number in 0..TOGETHER {
            let client = client.clone();
            puts.spawn(async move { client.put(format!("count/{number}"), "").await });
        }
        while let Some(done) = puts.join_next().await {
            done??;
        }
        for number in 0..TOGETHER {
            let answer = answers.next().await.context("the watch has ended")??;
            ensure!(
                answer.events.len() == 1,
                "answer {number} of round {round} has {} events",
                answer.events.len()
            );
            let revision = answer.header.context("no header")?.revision;
            let kv = answer.events[0].kv.as_ref().context("no key")?;
            ensure!(kv.mod_revision == revision, "header of another revision");
        }
    }
    Ok(())
}

/// A watch from far back, with previous values, ends each message before it becomes too long.
async fn large_values_come_in_messages_that_clients_take(client: &Client) -> Result<()> {
    const VALUES: usize = 12;
    for number in 0..VALUES {
        let value = vec![number as u8; 1_000_000];
        client.put("large", value).await?;
    }
    let create = WatchCreateRequest {
        key: "large".into(),
        start_revision: 1,
        prev_kv: true,
        ..Default::default()
    };
    let mut answers = watch(client, create).await?;
    let mut heard = 0;
    while heard < VALUES {
        let answer = answers.next().await.context("the watch has ended")??;
        for event in answer.events {
            let value = event.kv.context("no key")?.value;
            ensure!(value[0] == heard as u8, "value {} at {heard}", value[0]);
            let previous = event.prev_kv.map(|kv| kv.value[0]);
            ensure!(previous == (heard as u8).checked_sub(1), "{previous:?}");
            heard += 1;
        }
    }
    Ok(())
}

async fn a_streamed_range_is_in_the_order_of_a_unary_one(client: &Client) -> Result<()> {
    const KEYS: usize = 40;
    for number in 0..KEYS {
        let mut value = format!("{:02}", number * 7 % KEYS).into_bytes();
        value.resize(100_000, b'v');
        client.put(format!("order/{number:02}"), value).await?;
    }
    let request = RangeRequest {
        key: "order/".into(),
        range_end: "order0".into(),
        sort_target: SortTarget::Value as i32,
        ..Default::default()
    };
    let unary = client.kv().range(request.clone()).await?.into_inner();
    let mut stub = client.kv().max_decoding_message_size(MESSAGE_BYTES);
    let mut pieces = stub.range_stream(request).await?.into_inner();
    let (mut kvs, mut count) = (Vec::new(), 0);
    while let Some(piece) = pieces.next().await {
        let piece = piece?.range_response.context("no response")?;
        count = piece.count;
        kvs.extend(piece.kvs);
    }
    ensure!(unary.kvs.len() == KEYS && unary.kvs.is_sorted_by_key(|kv| &kv.value));
    ensure!(kvs == unary.kvs, "a streamed range has another order");
    ensure!(count == unary.count, "its count is {count}");
    Ok(())
}
