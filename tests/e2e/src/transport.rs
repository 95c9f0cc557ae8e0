//! What clients expect of HTTP and gRPC themselves, whatever they ask for.

use std::io::Read;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use ferrod_harness::http2::compressed;
use ferrod_harness::http2::{Answer, Connection, GRPC, framed};
use ferrod_harness::pages;
use ferrod_harness::{Client, PATIENCE, Setup, run_test};
use ferrod_proto::etcdserverpb::watch_request::RequestUnion;
use ferrod_proto::etcdserverpb::{
    PutRequest, RangeRequest, RangeResponse, WatchCreateRequest, WatchRequest, WatchResponse,
};
use flate2::read::GzDecoder;
use prost::Message;
use tokio::time::timeout;

const WATCH: &str = "/etcdserverpb.Watch/Watch";

/// Runs a test with the URL of a new member.
fn on_a_member(program: &Path, test: impl AsyncFnOnce(&str) -> Result<()>) -> Result<()> {
    run_test(async |folder| {
        let member = Setup::new(program, folder)?.start()?;
        let ended = timeout(PATIENCE, test(&member.setup().endpoint())).await;
        ended.context("a response does not end")?
    })
}

fn watch_from_the_beginning() -> Vec<u8> {
    let create = WatchCreateRequest {
        key: "a".into(),
        start_revision: 1,
        ..WatchCreateRequest::default()
    };
    let request_union = Some(RequestUnion::CreateRequest(create));
    WatchRequest { request_union }.encode_to_vec()
}

/// A timeout ends streams, and a call whose timeout is over or invalid has no effect.
///
/// # Errors
/// If not.
pub fn timeouts(program: &Path) -> Result<()> {
    on_a_member(program, async |url| {
        let connection = Connection::open(url).await?;
        let put = PutRequest {
            key: "a".into(),
            ..PutRequest::default()
        }
        .encode_to_vec();
        for (timeout, code) in [("0S", "4"), ("1n", "4"), ("5x", "13"), ("", "13")] {
            let headers = [("grpc-timeout", timeout)];
            let answer = connection
                .call("/etcdserverpb.KV/Put", &headers, &put)
                .await?;
            ensure!(
                answer.header("grpc-status") == code,
                "{timeout}: {answer:?}"
            );
        }
        let short = [GRPC, ("grpc-timeout", "100m")];
        let (late, mut late_body) = connection
            .begin("POST", "/etcdserverpb.KV/Put", &short)
            .await?;
        for (path, message) in [
            (WATCH, watch_from_the_beginning()),
            ("/etcdserverpb.Lease/LeaseKeepAlive", Vec::new()),
            ("/grpc.health.v1.Health/Watch", Vec::new()),
        ] {
            let (response, mut body) = connection.begin("POST", path, &short).await?;
            body.send_data(framed(0, &message).into(), path.contains("Health"))?;
            let answer = Answer::read(response).await?;
            ensure!(answer.header("grpc-status") == "4", "{path}: {answer:?}");
        }
        // Its time was over before that of the streams.
        late_body.send_data(framed(0, &put).into(), true)?;
        let answer = Answer::read(late).await?;
        ensure!(answer.header("grpc-status") == "4", "{answer:?}");
        let found = Client::connect(url).await?.get("a").await?;
        ensure!(found.is_none(), "a put was carried out after its timeout");
        Ok(())
    })
}

/// Calls with compressed requests get compressed responses, also long ones and streams.
///
/// # Errors
/// If not, or a response has other content.
pub fn compression(program: &Path) -> Result<()> {
    on_a_member(program, async |url| {
        let value = Bytes::from(vec![7; 600_000]);
        Client::connect(url).await?.put("a", value.clone()).await?;
        let connection = Connection::open_wide(url).await?;
        let gzip = [GRPC, ("grpc-encoding", "gzip")];
        let range = RangeRequest {
            key: "a".into(),
            ..RangeRequest::default()
        };
        let body = compressed(&range.encode_to_vec())?;
        let response = connection
            .send("POST", "/etcdserverpb.KV/Range", &gzip, body)
            .await?;
        let answer = Answer::read(response).await?;
        ensure!(
            answer.header("grpc-encoding") == "gzip" && answer.header("grpc-status") == "0",
            "{:?}",
            answer.headers
        );
        let found: Vec<RangeResponse> = decompressed(&answer.body)?;
        ensure!(
            found.len() == 1 && found[0].kvs[0].value == value,
            "another value"
        );

        let body = compressed(&watch_from_the_beginning())?;
        let mut stream = connection
            .send("POST", WATCH, &gzip, body)
            .await?
            .await?
            .into_body();
        let mut received = Vec::new();
        let responses = loop {
            received.extend(stream.data().await.context("the watch ends")??);
            let responses: Vec<WatchResponse> = decompressed(&received)?;
            if responses.len() == 2 {
                break responses;
            }
        };
        let event = responses[1]
            .events
            .first()
            .and_then(|event| event.kv.as_ref());
        ensure!(
            responses[0].created && event.is_some_and(|kv| kv.value == value),
            "other events"
        );

        // The header means nothing to other interfaces.
        let page = pages::ask_with(url, "GET", "/kv/b", "grpc-encoding: gzip\r\n", b"").await?;
        page.is(404, "/b does not exist\n")
    })
}

/// The complete messages of a body.
fn decompressed<M: Message + Default>(mut body: &[u8]) -> Result<Vec<M>> {
    let mut messages = Vec::new();
    while let Some((&[format, a, b, c, d], rest)) = body.split_first_chunk()
        && let Some((packed, rest)) =
            rest.split_at_checked(u32::from_be_bytes([a, b, c, d]) as usize)
    {
        ensure!(format == 1, "a message is not compressed");
        let mut message = Vec::new();
        GzDecoder::new(packed).read_to_end(&mut message)?;
        messages.push(M::decode(&message[..])?);
        body = rest;
    }
    Ok(messages)
}

/// A client that has got a refusal can still send the rest of its request. curl reports a reset
/// instead of the status.
///
/// # Errors
/// If its stream is reset.
pub fn early_answers(program: &Path) -> Result<()> {
    on_a_member(program, async |url| {
        let connection = Connection::open(url).await?;
        for (method, path, header, status) in [
            ("POST", "/v3alpha/kv/range", ("accept", "*/*"), 404),
            ("POST", "/v3/kv/nothing", ("accept", "*/*"), 404),
            ("POST", "/health", ("accept", "*/*"), 405),
            ("PUT", "/v3/kv/put", ("accept", "*/*"), 501),
            ("POST", "/v3/kv/put", ("grpc-timeout", "soon"), 400),
            ("PUT", "/kv/a", ("origin", "http://shop.example"), 403),
        ] {
            let (response, mut body) = connection.begin(method, path, &[header]).await?;
            let response = response.await?;
            ensure!(response.status() == status, "{path}: {response:?}");
            // A reset would have come before this response.
            Answer::read(connection.send("GET", "/version", &[], "").await?).await?;
            let sent = body.send_data("{}".into(), true);
            sent.with_context(|| format!("{path} was reset"))?;
        }
        Ok(())
    })
}

/// Targets with characters that are not percent-encoded, and many headers.
///
/// # Errors
/// If they are refused, or change their meaning.
pub fn lax_requests(program: &Path) -> Result<()> {
    on_a_member(program, async |url| {
        let headers: Vec<String> = (0..500)
            .map(|number| format!("x-{number}: a\r\n"))
            .collect();
        let target = r#"/v2/keys/<"`é>?value={"a":"<#>"}"#;
        let page = pages::ask_with(url, "PUT", target, &headers.concat(), b"").await?;
        ensure!(page.status == 201, "{page:?}");
        let found = Client::connect(url).await?.get(r#"/<"`é>"#).await?;
        ensure!(
            found
                .as_ref()
                .is_some_and(|kv| kv.value == r#"{"a":"<#>"}"#),
            "{found:?}"
        );
        Ok(())
    })
}
