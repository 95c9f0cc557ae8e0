//! Puts over the JSON gateway, with HTTP/1.1. Each connection has one caller.

use anyhow::{Context, Result, bail, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ferrod_harness::clock::now;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;

use super::load::Running;
use super::meter::Meter;
use super::requests::{key, value};

/// Starts `connections` callers, spread over `ports`. Each waits for its response before it sends
/// the next put.
pub(crate) async fn puts(
    ports: &[u16],
    connections: usize,
    keys: u64,
    value_len: usize,
    meter: &Meter,
) -> Result<Running> {
    let mut running = JoinSet::new();
    for connection in 0..connections {
        let stream = TcpStream::connect(("127.0.0.1", ports[connection % ports.len()])).await?;
        stream.set_nodelay(true)?;
        let rng = fastrand::Rng::with_seed(connection as u64);
        running.spawn_local(put_in_turn(stream, rng, keys, value_len, meter.clone()));
    }
    Ok(running)
}

async fn put_in_turn(
    mut stream: TcpStream,
    mut rng: fastrand::Rng,
    keys: u64,
    value_len: usize,
    meter: Meter,
) -> Result<()> {
    let value = STANDARD.encode(value(&mut rng, value_len));
    let mut answer = Vec::new();
    while !meter.is_stopped() {
        let key = STANDARD.encode(key(rng.u64(0..keys)));
        let body = format!(r#"{{"key":"{key}","value":"{value}"}}"#);
        let request = format!(
            "POST /v3/kv/put HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\n\
             Content-Length: {}\r\n\r\n{body}",
            body.len()
        );
        let start = now();
        stream.write_all(request.as_bytes()).await?;
        read_answer(&mut stream, &mut answer).await?;
        if answer.starts_with(b"HTTP/1.1 200 ") {
            meter.done(start, value_len as u64);
        } else {
            meter.failed(start);
        }
    }
    Ok(())
}

/// Reads one response into `answer`.
async fn read_answer(stream: &mut TcpStream, answer: &mut Vec<u8>) -> Result<()> {
    answer.clear();
    loop {
        let read = stream.read_buf(answer).await?;
        ensure!(read > 0, "the connection was closed");
        let Some(end) = answer.windows(4).position(|bytes| bytes == b"\r\n\r\n") else {
            continue;
        };
        let len = end + 4 + body_len(&answer[..end])?;
        if answer.len() == len {
            return Ok(());
        }
        ensure!(answer.len() < len, "a response is too long");
    }
}

fn body_len(head: &[u8]) -> Result<usize> {
    for line in std::str::from_utf8(head)?.lines() {
        if let Some((name, value)) = line.split_once(':')
            && name.eq_ignore_ascii_case("content-length")
        {
            return value.trim().parse().context("a length is a number");
        }
    }
    bail!("a response has no length")
}
