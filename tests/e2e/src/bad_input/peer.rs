//! Invalid bytes from the network.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Result, ensure};
use ferrod_harness::usage::anonymous_memory;
use ferrod_harness::{Client, Member, block_on};
use tonic::Code;

use super::{Ground, check_kept, put};

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
/// Limit for the memory that a hostile connection may cost: far above all configured limits, and
/// far below the cost without them.
const MEMORY_MAX: u64 = 256 << 20;

/// Starts a member that holds a key.
fn start(ground: &Ground) -> Result<Member> {
    let member = ground.setup()?.start()?;
    block_on(async {
        let client = Client::connect(&member.setup().endpoint()).await?;
        Ok(put(&client, 0).await?)
    })?;
    Ok(member)
}

fn connect(member: &Member) -> Result<TcpStream> {
    let socket = TcpStream::connect(("127.0.0.1", member.setup().client_port()))?;
    socket.set_read_timeout(Some(Duration::from_secs(2)))?;
    socket.set_write_timeout(Some(Duration::from_secs(2)))?;
    Ok(socket)
}

/// Sends as many of the `bytes` as the server reads, and returns its response.
fn send_raw(member: &Member, bytes: &[u8]) -> Result<Vec<u8>> {
    let mut socket = connect(member)?;
    // The server may close the connection before it has read everything, which is a valid response.
    let _ = socket.write_all(bytes);
    let mut answer = Vec::new();
    let _ = socket.take(64 * 1024).read_to_end(&mut answer);
    Ok(answer)
}

/// Checks that the member still serves requests, and does not need much more memory.
fn check_unharmed(mut member: Member, memory_before: u64) -> Result<()> {
    block_on(check_kept(&mut member, 1))?;
    let grown = anonymous_memory(member.pid())?.saturating_sub(memory_before);
    ensure!(grown < MEMORY_MAX, "it took {} MiB of memory", grown >> 20);
    Ok(())
}

pub(super) fn oversize_requests(ground: &Ground) -> Result<()> {
    let member = start(ground)?;
    let memory = anonymous_memory(member.pid())?;
    block_on(async {
        let client = Client::connect(&member.setup().endpoint()).await?;
        let refusal = async |len: usize| {
            let value = vec![b'v'; len];
            let refused = client.put("big", value).await.err();
            refused.map(|s| (s.code(), s.message().to_owned()))
        };
        ensure!(
            refusal(1_500_000).await.is_none(),
            "a request below the limit is refused"
        );
        let wanted = (
            Code::InvalidArgument,
            "etcdserver: request is too large".to_owned(),
        );
        let got = refusal(1_572_864).await;
        ensure!(got.as_ref() == Some(&wanted), "1.5 MiB: {got:?}");
        let text = "grpc: received message larger than max (2097162 vs. 2097152)";
        let got = refusal(2_097_152).await;
        ensure!(
            got == Some((Code::ResourceExhausted, text.to_owned())),
            "2 MiB: {got:?}"
        );
        let got = refusal(64 << 20).await;
        ensure!(
            matches!(&got, Some((Code::ResourceExhausted, _))),
            "64 MiB: {got:?}"
        );
        Ok(())
    })?;
    check_unharmed(member, memory)
}

/// Keys may be any bytes, and names any text but an empty one.
pub(super) fn odd_names_and_keys(ground: &Ground) -> Result<()> {
    let member = start(ground)?;
    let memory = anonymous_memory(member.pid())?;
    block_on(async {
        let client = Client::connect(&member.setup().endpoint()).await?;
        // The store below the member takes keys of up to 511 bytes.
        let lengths = [1, 511, 512, 513, 1 << 20];
        let long = lengths.map(|len| vec![b'k'; len]);
        for key in long.into_iter().chain([vec![0], vec![0xff; 3]]) {
            client.put(key.clone(), "value").await?;
            let found = client.get(key.clone()).await?;
            ensure!(
                found.is_some_and(|found| found.key == key),
                "a key of {} bytes is lost",
                key.len()
            );
        }
        // The name is the first field of all these requests.
        let methods = ["UserAdd", "UserGet", "RoleAdd", "RoleGet", "Authenticate"];
        for (method, name) in methods.iter().flat_map(|m| [(m, &b"\xff\0"[..]), (m, b"")]) {
            let request = [&[10, name.len() as u8], name].concat();
            let path = format!("/etcdserverpb.Auth/{method}");
            let added = client.call_any(&path, request, None).await;
            ensure!(added.is_err(), "{method} accepts the name {name:?}");
        }
        Ok(())
    })?;
    check_unharmed(member, memory)
}

pub(super) fn garbage_bytes(ground: &Ground) -> Result<()> {
    let member = start(ground)?;
    let memory = anonymous_memory(member.pid())?;
    let mut rng = fastrand::Rng::with_seed(7);
    for len in [1, 9, 24, 1_000, 100_000] {
        let mut bytes = vec![0; len];
        rng.fill(&mut bytes);
        send_raw(&member, &bytes)?;
        send_raw(&member, &vec![0; len])?;
    }
    send_raw(&member, &PREFACE[..12])?;
    check_unharmed(member, memory)
}

pub(super) fn garbage_frames(ground: &Ground) -> Result<()> {
    let member = start(ground)?;
    let memory = anonymous_memory(member.pid())?;
    let mut rng = fastrand::Rng::with_seed(8);
    for _ in 0..40 {
        // Frames of every kind with random flags, streams and contents, the length mostly true.
        let mut bytes = PREFACE.to_vec();
        for _ in 0..rng.usize(1..8) {
            let len = rng.usize(0..200);
            let said = if rng.u32(0..5) == 0 {
                rng.u32(..)
            } else {
                len as u32
            };
            bytes.extend_from_slice(&said.to_be_bytes()[1..]);
            bytes.extend_from_slice(&[rng.u8(0..12), rng.u8(..), 0, 0, 0, rng.u8(0..8)]);
            bytes.extend((0..len).map(|_| rng.u8(..)));
        }
        let mut socket = connect(&member)?;
        let _ = socket.write_all(&bytes);
    }
    check_unharmed(member, memory)
}

pub(super) fn garbage_http(ground: &Ground) -> Result<()> {
    let member = start(ground)?;
    let memory = anonymous_memory(member.pid())?;
    let long = "x".repeat(4 << 20);
    let requests = [
        "GET\r\n\r\n".to_owned(),
        "GET / HTTP/9.9\r\n\r\n".to_owned(),
        "\r\n\r\n\r\n\r\n".to_owned(),
        "POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nContent-Length: 99999999999\r\n\r\n{".to_owned(),
        "GET /health HTTP/1.1\r\nHost: x\r\nContent-Length: -1\r\n\r\n".to_owned(),
        format!("GET /{long} HTTP/1.1\r\nHost: x\r\n\r\n"),
        format!("GET /health HTTP/1.1\r\nHost: x\r\nX-Long: {long}\r\n\r\n"),
        format!(
            "GET /health HTTP/1.1\r\nHost: x\r\n{}\r\n",
            "A: b\r\n".repeat(100_000)
        ),
    ];
    for request in &requests {
        let answer = send_raw(&member, request.as_bytes())?;
        let text = String::from_utf8_lossy(&answer);
        ensure!(
            !text.starts_with("HTTP/1.1 200") && !text.starts_with("HTTP/1.0 200"),
            "{:?} is answered by {text:?}",
            &request[..request.len().min(60)]
        );
    }
    let healthy = send_raw(
        &member,
        b"GET /health HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n",
    )?;
    let healthy = String::from_utf8_lossy(&healthy);
    ensure!(
        healthy.contains("\"health\":\"true\""),
        "its health is {healthy:?}"
    );
    check_unharmed(member, memory)
}

/// Headers without end: one block of many megabytes in CONTINUATION frames.
pub(super) fn header_flood(ground: &Ground) -> Result<()> {
    let member = start(ground)?;
    let memory = anonymous_memory(member.pid())?;
    for end_of_headers in [0, 4] {
        let mut socket = connect(&member)?;
        let mut bytes = PREFACE.to_vec();
        // A literal header without indexing: name `a`, and 16,000 bytes of value by its three-byte
        // length.
        let mut field = vec![0x00, 0x01, b'a', 0x7f, 0x81, 0x7c];
        field.resize(6 + 16_000, b'v');
        let mut frame = |kind: u8, flags: u8| {
            bytes.extend_from_slice(&(field.len() as u32).to_be_bytes()[1..]);
            bytes.extend_from_slice(&[kind, flags, 0, 0, 0, 1]);
            bytes.extend_from_slice(&field);
        };
        frame(1, 0);
        (0..2_000).for_each(|_| frame(9, 0));
        frame(9, end_of_headers);
        let _ = socket.write_all(&bytes);
    }
    check_unharmed(member, memory)
}

/// Sends requests that are cancelled immediately.
pub(super) fn reset_flood(ground: &Ground) -> Result<()> {
    let member = start(ground)?;
    let memory = anonymous_memory(member.pid())?;
    let mut socket = connect(&member)?;
    let mut bytes = PREFACE.to_vec();
    // :method POST, :scheme http, :path /, and an authority.
    let headers = [0x83, 0x86, 0x84, 0x41, 0x01, b'x'];
    for stream in (1..40_000u32).step_by(2) {
        bytes.extend_from_slice(&[0, 0, headers.len() as u8, 1, 4]);
        bytes.extend_from_slice(&stream.to_be_bytes());
        bytes.extend_from_slice(&headers);
        bytes.extend_from_slice(&[0, 0, 4, 3, 0]);
        bytes.extend_from_slice(&stream.to_be_bytes());
        bytes.extend_from_slice(&8u32.to_be_bytes());
    }
    let _ = socket.write_all(&bytes);
    check_unharmed(member, memory)
}

pub(super) fn silent_connections(ground: &Ground) -> Result<()> {
    let member = start(ground)?;
    let memory = anonymous_memory(member.pid())?;
    let mut open = Vec::new();
    for number in 0..500 {
        let mut socket = connect(&member)?;
        if number % 2 == 0 {
            let _ = socket.write_all(PREFACE);
        }
        open.push(socket);
    }
    let ended = check_unharmed(member, memory);
    drop(open);
    ended
}
