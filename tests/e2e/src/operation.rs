//! What administrators need besides metrics: traces, an audit log, word to the service manager, and
//! limits for careless clients.

mod collector;
mod pings;

use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::binaries;
use ferrod_harness::pages::get;
use ferrod_harness::{Client, PATIENCE, Program, Setup, block_on, free_port, run_test};
use ferrod_proto::etcdserverpb::{AuthenticateRequest, PutRequest, RangeRequest};
use ferrod_proto::otlp::{Span, any_value::Value};
use tonic::Request;

use crate::metrics;
use collector::Collector;

/// A trace context whose trace is recorded.
const SAMPLED: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
const TRACE_ID: [u8; 4] = [0x0a, 0xf7, 0x65, 0x19];

const HEALTHY: &str = r#"{"health":"true","reason":""}"#;

/// Tests a member of this binary.
///
/// # Errors
/// When it does not do what it should.
pub fn run(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let notices = folder.join("notices");
        let socket = UnixDatagram::bind(&notices)?;
        socket.set_read_timeout(Some(PATIENCE))?;
        let audit_log = folder.join("audit.log");
        let pages = format!("http://127.0.0.1:{}", free_port()?);
        let program = Program::from(binary)
            .flag(format!("--audit-log={}", audit_log.display()))
            .flag(format!("--listen-client-http-urls={pages}"))
            .variable("NOTIFY_SOCKET", notices.display().to_string());
        let setup = Setup::new(program, folder)?;
        let member = tokio::task::spawn_blocking(move || setup.start()).await??;
        let mut notice = [0; 100];
        let len = socket.recv(&mut notice).context("no notice of readiness")?;
        ensure!(notice[..len].starts_with(b"READY=1"), "another notice");

        audited_calls(&member.setup().endpoint()).await?;
        // With a URL for pages, the others serve only gRPC.
        get(&pages, "/health").await?.is(200, HEALTHY)?;
        let page = get(&member.setup().endpoint(), "/health").await?;
        ensure!(page.status == 404, "{page:?}");
        pings::end_a_connection(member.setup().client_port()).await?;
        // The log is complete at the latest when the member has stopped.
        tokio::task::spawn_blocking(move || member.stop()).await??;
        let text = std::fs::read_to_string(&audit_log)?;
        check_audit_log(&text).with_context(|| text.clone())
    })
}

/// The real etcd passes the tests of metrics, traces and pings. So they demand no more than etcd
/// does.
///
/// # Errors
/// When it does not.
pub fn run_on_etcd() -> Result<()> {
    let etcd = &binaries::etcd("etcd")?;
    metrics::run(etcd).context("metrics")?;
    metrics::run_with_cluster(etcd).context("metrics of a cluster")?;
    spans_arrive(etcd).context("spans")?;
    run_test(async |folder| {
        let setup = Setup::new(etcd, folder)?;
        let member = tokio::task::spawn_blocking(move || setup.start()).await??;
        pings::end_a_connection(member.setup().client_port()).await
    })
}

async fn audited_calls(url: &str) -> Result<()> {
    let client = Client::connect(url).await?;
    client.put("key", "secret value").await?;
    client.get("key").await?;
    let mut auth = ferrod_proto::etcdserverpb::auth_client::AuthClient::new(client.channel());
    let login = AuthenticateRequest {
        name: "someone".to_owned(),
        password: "secret word".to_owned(),
    };
    let refused = auth.authenticate(login).await;
    ensure!(refused.is_err(), "{refused:?}");
    Ok(())
}

fn check_audit_log(text: &str) -> Result<()> {
    ensure!(!text.contains("secret"), "it contains a secret");
    let put = text.lines().next().context("no line")?;
    let put: serde_json::Value = serde_json::from_str(put)?;
    ensure!(put["method"] == "/etcdserverpb.KV/Put" && put["code"] == "OK");
    ensure!(put["request"]["key"] == "key" && put["revision"] == 2);
    let client = put["client"].as_str().unwrap_or_default();
    ensure!(client.starts_with("127.0.0.1:"));
    let login: serde_json::Value = serde_json::from_str(text.lines().nth(1).unwrap_or_default())?;
    ensure!(login["method"] == "/etcdserverpb.Auth/Authenticate" && login["code"] != "OK");
    ensure!(text.lines().count() == 2, "the read is recorded too");
    Ok(())
}

/// A collector receives the spans of calls, from a member of this binary. The real etcd passes this
/// test too.
///
/// # Errors
/// When a span is missing, or another one than it should be.
pub fn spans_arrive(binary: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    block_on(async {
        let mut collector = Collector::start().await?;
        let program = Program::from(binary)
            .flag("--enable-distributed-tracing")
            .flag(format!(
                "--distributed-tracing-address={}",
                collector.address
            ))
            .flag("--distributed-tracing-service-name=traced")
            .flag("--distributed-tracing-instance-id=one");
        let setup = Setup::new(program, folder.path())?;
        let member = tokio::task::spawn_blocking(move || setup.start()).await??;
        let client = Client::connect(&member.setup().endpoint()).await?;
        // By default, only calls that belong to a trace of their client are traced.
        client.get("key").await?;
        let mut put = Request::new(PutRequest {
            key: "key".into(),
            ..PutRequest::default()
        });
        let mut range = Request::new(RangeRequest::default());
        for metadata in [put.metadata_mut(), range.metadata_mut()] {
            metadata.insert("traceparent", SAMPLED.parse()?);
        }
        client.kv().put(put).await?;
        let refused = client.kv().range(range).await;
        ensure!(refused.is_err(), "{refused:?}");
        drop(client);
        // What is left is sent before the end.
        let stopping = tokio::task::spawn_blocking(move || member.stop());
        let (put, resource) = collector.next("etcdserverpb.KV/Put").await?;
        ensure!(resource.contains("traced") && resource.contains("one"));
        check_span(&put, "OK").with_context(|| format!("{put:?}"))?;
        let (range, _) = collector.next("etcdserverpb.KV/Range").await?;
        check_span(&range, "INVALID_ARGUMENT").with_context(|| format!("{range:?}"))?;
        stopping.await??;
        Ok(())
    })
}

fn check_span(span: &Span, code: &str) -> Result<()> {
    ensure!(span.trace_id.starts_with(&TRACE_ID), "another trace");
    ensure!(span.span_id.len() == 8 && span.parent_span_id.ends_with(&[0x33, 0x31]));
    let took = span
        .end_time_unix_nano
        .checked_sub(span.start_time_unix_nano);
    let took = Duration::from_nanos(took.context("it ends before it begins")?);
    ensure!(took < PATIENCE, "it took {took:?}");
    let value = |name: &str| {
        let attribute = span.attributes.iter().find(|one| one.key == name);
        attribute.and_then(|one| one.value.clone()?.value)
    };
    ensure!(value("rpc.system.name") == Some(Value::Text("grpc".to_owned())));
    ensure!(value("rpc.method") == Some(Value::Text(span.name.clone())));
    ensure!(value("rpc.response.status_code") == Some(Value::Text(code.to_owned())));
    ensure!(span.flags == 0x301, "other flags");
    Ok(())
}
