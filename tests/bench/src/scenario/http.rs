//! Values over HTTP/1.1: ferrod's `/kv` and `/v2/keys` against the JSON gateway of etcd, which has
//! neither.

use std::io::Write;

use anyhow::{Context, Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine};
use ferrod_harness::clock::now;
use ferrod_harness::pages;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::load::Running;
use crate::measure::{Measure, measure};
use crate::meter::Meter;
use crate::requests::key;
use crate::target::Target;

/// Each has a connection of its own, as in HTTP/1.1 a connection carries one request at a time.
const CALLERS: u64 = 1000;

/// How a value is asked for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Interface {
    /// A GET of the key below this path.
    Path(&'static str),
    /// `POST /v3/kv/range`.
    Gateway,
}

/// Gets values below `path`, or through the gateway of a server that does not have it.
pub(super) async fn get(target: &Target, keys: u64, path: &'static str) -> Result<Vec<Measure>> {
    let url = target.cluster.setup(0).endpoint();
    let known = std::str::from_utf8(&key(0))?.to_owned();
    let interface = match pages::get(&url, &format!("{path}{known}")).await?.status {
        200 => Interface::Path(path),
        _ => Interface::Gateway,
    };
    let meter = Meter::new();
    let mut load = Running::new();
    for caller in 0..CALLERS {
        let stream = TcpStream::connect(("127.0.0.1", target.port())).await?;
        stream.set_nodelay(true)?;
        let rng = fastrand::Rng::with_seed(caller);
        load.spawn_local(call(stream, rng, keys, interface, meter.clone()));
    }
    let size = target.size;
    let window = meter
        .window(&target.pids(), size.warm(), size.seconds)
        .await?;
    drop(load);
    ensure!(window.failed == 0, "{} gets were refused", window.failed);
    ensure!(window.count > 0, "no get was answered");
    Ok(vec![
        measure("rate", "1/s", window.rate()),
        measure("p50", "µs", window.latency(0.5)),
        measure("p99", "µs", window.latency(0.99)),
        measure("cpu per op", "µs", window.cpu_each()),
        measure("generator per op", "µs", window.own_cpu_each()),
    ])
}

async fn call(
    mut stream: TcpStream,
    mut rng: fastrand::Rng,
    keys: u64,
    interface: Interface,
    meter: Meter,
) -> Result<()> {
    let (mut request, mut answer) = (Vec::new(), vec![0; 16 << 10]);
    while !meter.is_stopped() {
        request.clear();
        write_request(&mut request, interface, &key(rng.u64(0..keys)))?;
        let start = now();
        stream.write_all(&request).await?;
        let mut received = 0;
        while !is_complete(&answer[..received])? {
            let read = stream.read(&mut answer[received..]).await?;
            ensure!(read > 0, "the server has closed the connection");
            received += read;
        }
        match answer.starts_with(b"HTTP/1.1 200") {
            true => meter.done(start, 0),
            false => meter.failed(start),
        }
    }
    Ok(())
}

fn write_request(request: &mut Vec<u8>, interface: Interface, key: &[u8]) -> Result<()> {
    match interface {
        Interface::Path(path) => {
            write!(request, "GET {path}")?;
            request.extend_from_slice(key);
            request.extend_from_slice(b" HTTP/1.1\r\nhost: 127.0.0.1\r\n\r\n");
        }
        Interface::Gateway => {
            let body = format!(r#"{{"key":"{}"}}"#, BASE64_STANDARD.encode(key));
            let len = body.len();
            write!(
                request,
                "POST /v3/kv/range HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-length: {len}\r\n\r\n{body}"
            )?;
        }
    }
    Ok(())
}

/// Whether a response has come to its end. These responses announce their length.
fn is_complete(answer: &[u8]) -> Result<bool> {
    let Some(end) = answer.windows(4).position(|bytes| bytes == b"\r\n\r\n") else {
        return Ok(false);
    };
    let head = std::str::from_utf8(&answer[..end])?;
    let mut lines = head.lines().filter_map(|line| line.split_once(": "));
    let len = lines.find(|(name, _)| name.eq_ignore_ascii_case("content-length"));
    let (_, len) = len.context("a response without its length")?;
    Ok(answer.len() >= end + 4 + len.parse::<usize>()?)
}
