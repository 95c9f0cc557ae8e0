//! Many connections that ask for gigabytes and read nothing, begin requests and finish none, or
//! send little that unpacks to much.

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use ferrod_harness::clock::poll;
use ferrod_harness::http2::compressed;
use ferrod_harness::http2::{Answer, Connection, GRPC, framed};
use ferrod_harness::pages;
use ferrod_harness::{Client, Member, PATIENCE, Program, Setup, run_test};
use ferrod_proto::etcdserverpb::request_op::Request;
use ferrod_proto::etcdserverpb::watch_request::RequestUnion;
use ferrod_proto::etcdserverpb::{
    PutRequest, RangeRequest, RequestOp, TxnRequest, WatchCreateRequest, WatchRequest,
};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use prost::Message;
use tokio::time::timeout;

use super::cost::{MEMORY_BYTES_MAX, peak_memory};

const MIB: usize = 1 << 20;
const CONNECTIONS: usize = 12;
/// Pause between the requests of one more client.
const LATE_PAUSE: std::time::Duration = std::time::Duration::from_millis(500);
/// The keys `/k/0` and so on have a MiB each.
const KEYS: usize = 4;

/// What the clients ask for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are those of the requests")]
pub enum Unread {
    Range,
    SmallRange,
    RangeStream,
    TxnThatReads,
    TxnThatWrites,
    Watch,
    Json,
    JsonWatch,
    Kv,
    V2,
}

impl Unread {
    /// All kinds.
    pub const ALL: [Unread; 10] = [
        Unread::Range,
        Unread::SmallRange,
        Unread::RangeStream,
        Unread::TxnThatReads,
        Unread::TxnThatWrites,
        Unread::Watch,
        Unread::Json,
        Unread::JsonWatch,
        Unread::Kv,
        Unread::V2,
    ];

    /// So many calls on each connection ask for more than a small member has.
    fn calls(self) -> usize {
        match self {
            Unread::SmallRange => 3_000,
            _ => 60,
        }
    }

    /// The method, the path and the body.
    fn request(self) -> (&'static str, &'static str, Vec<u8>) {
        let (key, range_end) = (Bytes::from("/k/"), Bytes::from("/k0"));
        let create = WatchCreateRequest {
            key: key.clone(),
            range_end: range_end.clone(),
            start_revision: 1,
            ..WatchCreateRequest::default()
        };
        let watch = WatchRequest {
            request_union: Some(RequestUnion::CreateRequest(create)),
        };
        let range = RangeRequest {
            key,
            range_end,
            ..RangeRequest::default()
        };
        let small = RangeRequest {
            key: "small".into(),
            ..RangeRequest::default()
        };
        let read = Request::RequestRange(range.clone());
        let write = Request::RequestPut(PutRequest {
            key: "other".into(),
            ..PutRequest::default()
        });
        let txn = |ops: Vec<Request>| {
            let success = ops
                .into_iter()
                .map(|op| RequestOp { request: Some(op) })
                .collect();
            TxnRequest {
                success,
                ..TxnRequest::default()
            }
            .encode_to_vec()
        };
        let (path, message) = match self {
            Unread::Range => ("/etcdserverpb.KV/Range", range.encode_to_vec()),
            Unread::SmallRange => ("/etcdserverpb.KV/Range", small.encode_to_vec()),
            Unread::RangeStream => ("/etcdserverpb.KV/RangeStream", range.encode_to_vec()),
            Unread::TxnThatReads => ("/etcdserverpb.KV/Txn", txn(vec![read])),
            Unread::TxnThatWrites => ("/etcdserverpb.KV/Txn", txn(vec![read, write])),
            Unread::Watch => ("/etcdserverpb.Watch/Watch", watch.encode_to_vec()),
            Unread::Json => {
                return (
                    "POST",
                    "/v3/kv/range",
                    r#"{"key":"L2sv","range_end":"L2sw"}"#.into(),
                );
            }
            Unread::JsonWatch => {
                let json =
                    r#"{"create_request":{"key":"L2sv","range_end":"L2sw","start_revision":1}}"#;
                return ("POST", "/v3/watch", json.into());
            }
            Unread::Kv => return ("GET", "/kv/k/0", Vec::new()),
            Unread::V2 => return ("GET", "/v2/keys/k", Vec::new()),
        };
        ("POST", path, framed(0, &message))
    }
}

/// The member closes such connections, stays small, and serves a client that reads.
///
/// # Errors
/// If not.
pub fn unread_responses(program: impl Into<Program>, kind: Unread) -> Result<()> {
    run_test(async |folder| {
        let program = with_memory(program.into(), MEMORY_BYTES_MAX);
        let member = Setup::new(program, folder)?.start()?;
        let url = member.setup().endpoint();
        let client = Client::connect(&url).await?;
        for number in 0..KEYS {
            client.put(format!("/k/{number}"), vec![b'v'; MIB]).await?;
        }
        client.put("small", vec![b'v'; 15_000]).await?;
        let (method, path, body) = kind.request();
        let headers = if path.contains('.') { &[GRPC][..] } else { &[] };
        let mut unread = Vec::new();
        for _ in 0..CONNECTIONS {
            let connection = Connection::open(&url).await?;
            for _ in 0..kind.calls() {
                // The member may have closed the connection already.
                unread.push(connection.send(method, path, headers, body.clone()).await);
            }
        }
        let late = Connection::open(&url).await?;
        let has_closed = poll(PATIENCE, async || {
            // Connections are closed only while a request waits for room.
            tokio::time::sleep(LATE_PAUSE).await;
            unread.push(late.send(method, path, headers, body.clone()).await);
            let is_closed = member.setup().log().contains("does not read its responses");
            match check_memory(&member) {
                Ok(()) => is_closed.then_some(Ok(())),
                grown => Some(grown),
            }
        });
        has_closed.await.context("no connection is closed")??;
        let (method, path, body) = Unread::Range.request();
        let reader = Connection::open_wide(&url).await?;
        let answer = Answer::read(reader.send(method, path, &[GRPC], body).await?);
        let answer = timeout(PATIENCE, answer)
            .await
            .context("another client waits")??;
        ensure!(
            answer.body.len() > KEYS * MIB,
            "another client gets {} {:?}",
            answer.status,
            answer.headers
        );
        println!("unread {kind:?}: {} MiB", peak_memory(member.pid())? / MIB);
        check_memory(&member)
    })
    .with_context(|| format!("unread {kind:?}"))
}

/// Two connections stall in the middle of their lists, and hold all turns of a small member. It
/// closes them for a third client.
///
/// # Errors
/// If that client gets no list.
pub fn unread_lists(program: impl Into<Program>) -> Result<()> {
    run_test(async |folder| {
        let member = Setup::new(with_memory(program.into(), MEMORY_BYTES_MAX), folder)?.start()?;
        let url = member.setup().endpoint();
        let client = Client::connect(&url).await?;
        for number in 0..100 {
            let value = vec![b'v'; 40_000];
            client.put(format!("/d/{number}"), value).await?;
        }
        client.put("/small/a", "v").await?;
        let mut unread = Vec::new();
        for _ in 0..2 {
            let connection = Connection::open(&url).await?;
            for _ in 0..14 {
                let response = connection.send("GET", "/v2/keys/d", &[], Vec::new());
                unread.push(response.await?);
            }
        }
        // The lists of this client alternate with theirs, until those stall.
        for _ in 0..14 {
            let page = timeout(PATIENCE, pages::get(&url, "/v2/keys/small")).await;
            let page = page.context("another client gets no list")??;
            ensure!(page.status == 200, "{}", page.text());
            tokio::time::sleep(LATE_PAUSE).await;
        }
        Ok(())
    })
}

/// Clients send all but the last byte of requests of a MiB, to a member whose limit says that it is
/// small. It ends the oldest ones, and stays small.
///
/// # Errors
/// If not.
pub fn unfinished_requests(program: Program) -> Result<()> {
    run_test(async |folder| {
        let member = Setup::new(with_memory(program, MEMORY_BYTES_MAX), folder)?.start()?;
        let url = member.setup().endpoint();
        let begun = Bytes::from(framed(0, &vec![0; MIB - 5])).slice(..MIB - 1);
        let mut unfinished = Vec::new();
        for _ in 0..CONNECTIONS {
            let connection = Connection::open(&url).await?;
            for _ in 0..60 {
                let (response, mut body) = connection
                    .begin("POST", "/etcdserverpb.KV/Put", &[GRPC])
                    .await?;
                body.send_data(begun.clone(), false)?;
                unfinished.push((response, body));
            }
        }
        // Only so many fit into a quarter of the memory.
        let ended = unfinished.len() - MEMORY_BYTES_MAX / 4 / MIB;
        let mut responses: FuturesUnordered<_> =
            unfinished.iter_mut().map(|call| &mut call.0).collect();
        for _ in 0..ended {
            let response = timeout(PATIENCE, responses.next()).await;
            let response = response
                .ok()
                .flatten()
                .context("too few requests are ended")??;
            ensure!(
                response
                    .headers()
                    .get("grpc-status")
                    .is_some_and(|code| code == "8"),
                "{response:?}"
            );
        }
        ensure!(
            pages::get(&url, "/health").await?.status == 200,
            "the member is not healthy"
        );
        println!(
            "unfinished requests: {} MiB",
            peak_memory(member.pid())? / MIB
        );
        check_memory(&member)
    })
    .context("unfinished requests")
}

/// Clients open watches for keys of a MiB, which gzip has made a thousand times shorter. The member
/// refuses some, and stays small.
///
/// # Errors
/// If not.
pub fn compressed_requests(program: Program) -> Result<()> {
    run_test(async |folder| {
        let member = Setup::new(program, folder)?.start()?;
        let create = WatchCreateRequest {
            key: vec![b'k'; MIB].into(),
            ..WatchCreateRequest::default()
        };
        let request_union = Some(RequestUnion::CreateRequest(create));
        let body = Bytes::from(compressed(&WatchRequest { request_union }.encode_to_vec())?);
        let (mut open, mut refused) = (Vec::new(), 0);
        for _ in 0..CONNECTIONS {
            let connection = Connection::open(&member.setup().endpoint()).await?;
            for _ in 0..60 {
                let headers = [GRPC, ("grpc-encoding", "gzip")];
                let response =
                    connection.send("POST", "/etcdserverpb.Watch/Watch", &headers, body.clone());
                let mut responses = response.await?.await?.into_body();
                refused += usize::from(responses.data().await.is_none());
                open.push(responses);
                check_memory(&member)?;
            }
        }
        ensure!((1..open.len()).contains(&refused), "{refused} are refused");
        println!(
            "compressed requests: {} MiB",
            peak_memory(member.pid())? / MIB
        );
        Ok(())
    })
    .context("compressed requests")
}

/// Tells a member that it has little memory, which lowers its limits.
pub(super) fn with_memory(program: Program, bytes: usize) -> Program {
    let limit = ["prlimit".to_owned(), format!("--data={bytes}")];
    program.launcher(limit.map(Into::into).into())
}

pub(super) fn check_memory(member: &Member) -> Result<()> {
    let peak = peak_memory(member.pid())?;
    ensure!(
        peak < MEMORY_BYTES_MAX,
        "the member has taken {} MiB",
        peak / MIB
    );
    Ok(())
}
