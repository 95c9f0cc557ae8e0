//! Sends frames over a real socket that clients send and the HTTP/2 library alone would refuse.

use std::convert::Infallible;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use bytes::Bytes;
use http::Response;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::service::service_fn;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

use super::*;
use crate::{FlushingConnection, Socket};

const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const SETTINGS: u8 = 4;
const GOAWAY: u8 = 7;
const WINDOW_UPDATE: u8 = 8;
const END_STREAM: u8 = 0x1;
const END_HEADERS: u8 = 0x4;

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let mut frame = (payload.len() as u32).to_be_bytes()[1..].to_vec();
    frame.extend_from_slice(&[kind, flags]);
    frame.extend_from_slice(&stream.to_be_bytes());
    frame.extend_from_slice(payload);
    frame
}

/// Headers that are written out and not remembered.
fn block(headers: &[(&str, &str)]) -> Vec<u8> {
    let mut block = Vec::new();
    for (name, value) in headers {
        block.push(0);
        for text in [name, value] {
            block.push(u8::try_from(text.len()).unwrap());
            block.extend_from_slice(text.as_bytes());
        }
    }
    block
}

const POST: [(&str, &str); 4] = [
    (":method", "POST"),
    (":scheme", "http"),
    (":path", "/a.B/C"),
    (":authority", "127.0.0.1:2379"),
];

const CONNECTIONS: ClientConnections = ClientConnections {
    window_bytes: 4 << 20,
    streams_max: u32::MAX,
    keepalive_interval: Duration::from_secs(3600),
    keepalive_timeout: Duration::from_secs(3600),
    http1_idle_timeout: ClientConnections::HTTP1_IDLE_TIMEOUT,
};

/// Sends `frames` after the preface to a server that answers with the length of the request.
/// Returns the kind of the first frame for `stream`, or of the frame that ended the connection, and
/// the last data for that stream.
fn answer_to(frames: &[u8], stream: u32) -> (u8, String) {
    observed_answer_to(frames, stream, || {})
}

fn observed_answer_to(frames: &[u8], stream: u32, on_call: fn()) -> (u8, String) {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_all().build().unwrap().block_on(async {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (client, server) =
            tokio::join!(tokio::net::TcpStream::connect(address), listener.accept());
        let (socket, buffer) = Socket::split(server.unwrap().0);
        let length = async |request: Request<Incoming>| {
            // The rest is sent later, so that the server has read the first part before it arrives.
            tokio::task::yield_now().await;
            let len = request
                .into_body()
                .collect()
                .await
                .map_or(0, |body| body.to_bytes().len());
            Ok::<_, Infallible>(Response::new(Full::<Bytes>::from(len.to_string())))
        };
        let answer = service_fn(move |request| {
            on_call();
            length(request)
        });
        let served = tokio::spawn(async move {
            let builder = CONNECTIONS.http();
            let connection = std::pin::pin!(builder.serve_connection(socket, answer));
            FlushingConnection { connection, buffer }.await
        });
        let (reader, mut writer) = client.unwrap().into_split();
        let talk = async {
            let preface = [
                b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
                &frame(SETTINGS, 0, 0, b"")[..],
            ]
            .concat();
            writer.write_all(&preface).await.unwrap();
            let written = async {
                // The server may have hung up.
                let _ended = writer.write_all(frames).await;
                std::future::pending().await
            };
            tokio::select! {
                () = written => unreachable!(),
                answer = read_answer(BufReader::new(reader), stream) => answer,
            }
        };
        tokio::select! {
            biased;
            answer = talk => answer,
            _ = served => panic!("the connection ends without a word"),
        }
    })
}

async fn read_answer(mut reader: impl tokio::io::AsyncRead + Unpin, stream: u32) -> (u8, String) {
    let mut first = None;
    loop {
        let mut head = [0; 9];
        reader.read_exact(&mut head).await.unwrap();
        let len = u32::from_be_bytes([0, head[0], head[1], head[2]]);
        let mut payload = vec![0; len as usize];
        reader.read_exact(&mut payload).await.unwrap();
        let of_stream = u32::from_be_bytes(head[5..].try_into().unwrap()) == stream;
        let kind = head[3];
        if kind == GOAWAY || of_stream && (kind == RST_STREAM || head[4] & END_STREAM != 0) {
            let text = String::from_utf8_lossy(&payload).into_owned();
            return (first.unwrap_or(kind), text);
        }
        if of_stream && kind != WINDOW_UPDATE {
            first = first.or(Some(kind));
        }
    }
}

fn is_answered(headers: &[(&str, &str)]) {
    let mut call = frame(HEADERS, END_HEADERS, 1, &block(headers));
    call.extend(frame(DATA, END_STREAM, 1, b"hello"));
    assert_eq!(
        answer_to(&call, 1),
        (HEADERS, "5".to_owned()),
        "{headers:?}"
    );
}

#[test]
fn other_tasks_run_between_the_calls_that_arrive_together() {
    let call = |stream| frame(HEADERS, END_HEADERS | END_STREAM, stream, &block(&POST));
    let calls: Vec<u8> = (1..=9_999).step_by(2).flat_map(call).collect();
    static MOST_TASKS: AtomicUsize = AtomicUsize::new(0);
    let answer = observed_answer_to(&calls, 9_999, || {
        let runtime = tokio::runtime::Handle::current().metrics();
        MOST_TASKS.fetch_max(runtime.num_alive_tasks(), Relaxed);
    });
    assert_eq!(answer, (HEADERS, "0".to_owned()));
    assert!(MOST_TASKS.load(Relaxed) < 1_500, "{MOST_TASKS:?}");
}

/// The authority may contain several addresses, which gRPC for C++, Python, Ruby and PHP sends, and
/// which etcd's own client once sent.
#[test]
fn any_authority_is_served() {
    let authorities = [
        "127.0.0.1:2379,127.0.0.1:22379",
        "#initially=[http://127.0.0.1:2379;http://127.0.0.1:22379]",
        "",
        "/run/etcd.sock",
        "two words",
        "a:b:c",
        "café",
    ];
    for authority in authorities {
        is_answered(&[POST[0], POST[1], POST[2], (":authority", authority)]);
    }
    is_answered(&POST[..3]);
}

#[test]
fn headers_that_grpc_has_no_use_for_are_not_judged() {
    is_answered(&[POST[0], POST[2], POST[3]]);
    is_answered(&[POST[0], POST[2]]);
    for len in ["4", "6", "0", "many", ""] {
        is_answered(&[&POST[..], &[("content-length", len)]].concat());
    }
    is_answered(&[&POST[..], &[("keep-alive", "5"), ("upgrade", "h2c")]].concat());
}

/// If a client cancels many calls together, all other calls on the connection continue.
#[test]
fn calls_that_are_cancelled_together_harm_no_other() {
    let last = 2 * 5_000 + 1;
    let headers = block(&POST);
    let mut calls = Vec::new();
    for stream in (1..last).step_by(2) {
        calls.extend(frame(HEADERS, END_HEADERS, stream, &headers));
        calls.extend(frame(DATA, END_STREAM, stream, b"hello"));
        calls.extend(frame(RST_STREAM, 0, stream, &8u32.to_be_bytes()));
    }
    calls.extend(frame(HEADERS, END_HEADERS, last, &headers));
    calls.extend(frame(DATA, END_STREAM, last, b"hello"));
    assert_eq!(answer_to(&calls, last), (HEADERS, "5".to_owned()));
}

/// A client that renews thousands of leases does so in one go, and each renewal is a frame.
#[test]
fn many_small_messages_may_wait_in_a_stream() {
    let mut call = frame(HEADERS, END_HEADERS, 1, &block(&POST));
    for _ in 0..9_000 {
        call.extend(frame(DATA, 0, 1, b"message"));
        call.extend(frame(DATA, 0, 1, b""));
    }
    call.extend(frame(DATA, END_STREAM, 1, b""));
    assert_eq!(answer_to(&call, 1), (HEADERS, "63000".to_owned()));
}
