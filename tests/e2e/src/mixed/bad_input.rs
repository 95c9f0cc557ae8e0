//! What no correct etcd sends. The tests play that etcd themselves, and need no real one.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::pages::{self, Page};
use ferrod_harness::usage::anonymous_memory;
use ferrod_harness::{Cluster, PATIENCE, Program, Setup, binaries, programs, run_test};
use prost::encoding::{bytes, uint64};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

/// Far above what a member needs, and far below what the lengths in the input announce.
const MEMORY_MAX: u64 = 384 << 20;

/// Plays one of three members, and sends bad requests and bad streams to another one.
///
/// # Errors
/// If something is not refused as it should be, or the member suffers.
pub fn is_refused(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(Program::new(binary), folder, 3).await?;
        cluster.put(0, "key", "value").await?;
        let caller = Caller {
            url: cluster.setup(0).peer_url(),
            version: "3.7.4",
            cluster: cluster
                .status(0)
                .await?
                .header
                .context("a header")?
                .cluster_id,
            from: cluster.id(2).await?,
            to: cluster.id(0).await?,
        };
        let voters = [caller.to, cluster.id(1).await?, caller.from];
        cluster.kill(2)?;
        bad_headers(&caller).await?;
        for body in [
            b"\x80".to_vec(),
            b"\x3a\x00".repeat(300_000),
            vec![0; (64 << 20) + 1],
        ] {
            refused(caller.ask("POST", "/raft", &body).await?, 400, "")?;
        }
        // A heartbeat for another member, as after a swap of directories.
        let mut heartbeat = Vec::new();
        for (field, number) in [(1, 8), (2, voters[1]), (3, caller.from), (4, 2)] {
            uint64::encode(field, &number, &mut heartbeat);
        }
        refused(
            caller.ask("POST", "/raft", &heartbeat).await?,
            412,
            "to field mismatch",
        )?;
        bad_snapshots(&cluster, &caller, &voters, folder).await?;
        bad_streams(cluster.setup(2), caller.cluster).await?;

        let memory = anonymous_memory(cluster.process(0)?.pid())?;
        ensure!(memory < MEMORY_MAX, "the member has taken {memory} bytes");
        cluster.put(0, "afterwards", "value").await?;
        // The real member is taken for a ferrod again.
        cluster.restart(2).await?;
        cluster.check_same_data().await?;
        let _removed = cluster.remove(2, 0).await?;
        refused(
            caller.ask("GET", &caller.stream(), b"").await?,
            410,
            "removed member",
        )
    })
}

/// An etcd as it names itself in its requests.
#[derive(Clone)]
struct Caller {
    url: String,
    version: &'static str,
    cluster: u64,
    from: u64,
    to: u64,
}

impl Caller {
    async fn ask(&self, method: &str, path: &str, body: &[u8]) -> Result<Page> {
        let Caller {
            version,
            cluster,
            from,
            to,
            ..
        } = self;
        let headers = format!(
            "x-server-version: {version}\r\nx-etcd-cluster-id: {cluster:x}\r\nx-server-from: {from:x}\r\nx-raft-to: {to:x}\r\n"
        );
        pages::ask_with(&self.url, method, path, &headers, body).await
    }

    fn stream(&self) -> String {
        format!("/raft/stream/message/{:x}", self.from)
    }

    /// The body of a request with a snapshot.
    fn snapshot(&self, index: u64, voters: &[u64], file: &[u8]) -> Vec<u8> {
        let (mut conf, mut metadata, mut snapshot, mut message) = (vec![], vec![], vec![], vec![]);
        voters
            .iter()
            .for_each(|voter| uint64::encode(1, voter, &mut conf));
        bytes::encode(1, &conf, &mut metadata);
        uint64::encode(2, &index, &mut metadata);
        uint64::encode(3, &2, &mut metadata);
        bytes::encode(2, &metadata, &mut snapshot);
        for (field, number) in [(1, 7), (2, self.to), (3, self.from), (4, 2)] {
            uint64::encode(field, &number, &mut message);
        }
        bytes::encode(9, &snapshot, &mut message);
        [&(message.len() as u64).to_be_bytes()[..], &message, file].concat()
    }
}

fn refused(page: Page, status: u16, words: &str) -> Result<()> {
    ensure!(
        page.status == status && page.text().contains(words),
        "{} {:?} instead of {status} {words:?}",
        page.status,
        page.text()
    );
    Ok(())
}

async fn bad_headers(honest: &Caller) -> Result<()> {
    let with = |change: fn(&mut Caller)| {
        let mut caller = honest.clone();
        change(&mut caller);
        caller
    };
    for (caller, status, text) in [
        (
            with(|caller| caller.cluster = 1),
            412,
            "cluster ID mismatch\n",
        ),
        (
            with(|caller| caller.version = "3.5.33"),
            412,
            "incompatible version\n",
        ),
        (
            with(|caller| caller.version = "<b>"),
            412,
            "incompatible version\n",
        ),
        (
            with(|caller| caller.from = 0),
            404,
            "error sender not found\n",
        ),
        (
            with(|caller| caller.from = caller.to),
            404,
            "error sender not found\n",
        ),
        (
            with(|caller| caller.from = 7),
            404,
            "error sender not found\n",
        ),
        (with(|caller| caller.to = 7), 412, "to field mismatch\n"),
    ] {
        caller
            .ask("GET", &caller.stream(), b"")
            .await?
            .is(status, text)?;
    }
    refused(
        honest.ask("GET", "/raft/stream/other/1", b"").await?,
        404,
        "invalid path",
    )?;
    refused(honest.ask("GET", "/raft", b"").await?, 405, "")?;
    refused(
        honest.ask("GET", "/members/hashkv", b"{").await?,
        400,
        "unmarshalling",
    )?;
    refused(
        honest
            .ask("GET", "/members/hashkv", br#"{"revision":99999}"#)
            .await?,
        400,
        "future revision",
    )
}

async fn bad_snapshots(
    cluster: &Cluster,
    caller: &Caller,
    voters: &[u64],
    folder: &Path,
) -> Result<()> {
    cluster.put(0, "key", "after any election").await?;
    let (endpoint, path) = (cluster.setup(0).endpoint(), folder.join("backup.db"));
    let save = [
        "--endpoints",
        &endpoint,
        "snapshot",
        "save",
        path.to_str().context("a path in UTF-8")?,
    ];
    programs::tool(&binaries::ferroctl()?, &save)?;
    let (index, _) = ferrod_snapshot::EtcdDatabase::open(&path)?.applied();
    let file = std::fs::read(path)?;
    let other = Caller {
        to: 7,
        ..caller.clone()
    };
    for (body, reason) in [
        (vec![0; 3], "ended too early"),
        (vec![0xff; 8], "bytes"),
        (
            [&2_u64.to_be_bytes()[..], b"\x80\x80"].concat(),
            "malformed",
        ),
        (other.snapshot(index, voters, &file), "another member"),
        (caller.snapshot(index, voters, b""), ""),
        (caller.snapshot(index, voters, &file[..file.len() / 2]), ""),
        (caller.snapshot(index, voters, &vec![0xab; file.len()]), ""),
        (
            caller.snapshot(index + 1, voters, &file),
            "has applied entry",
        ),
        (caller.snapshot(index, &voters[..2], &file), "other members"),
    ] {
        refused(
            caller.ask("POST", "/raft/snapshot", &body).await?,
            500,
            reason,
        )?;
    }
    let left = cluster.setup(0).data_dir().join("member/etcd-snapshot.tmp");
    ensure!(!left.exists(), "a refused snapshot is kept");
    Ok(())
}

/// Answers at the URL of a member with streams that begin with an impossible frame and stay open.
async fn bad_streams(member: &Setup, cluster: u64) -> Result<()> {
    let closed = Arc::new(AtomicUsize::new(0));
    let serving = play_etcd(member, "3.7.4", cluster, closed.clone());
    let enough = poll(PATIENCE, async || {
        (closed.load(Ordering::Relaxed) >= 8).then_some(())
    });
    tokio::select! {
        failed = serving => failed,
        enough = enough => enough.context("the streams are not closed"),
    }
}

/// Answers each request as an etcd of this version. Counts the streams that their readers close.
async fn play_etcd(
    member: &Setup,
    version: &str,
    cluster: u64,
    closed: Arc<AtomicUsize>,
) -> Result<()> {
    let listener = TcpListener::bind((member.host(), member.peer_port())).await?;
    let head = format!(
        "HTTP/1.1 200 OK\r\nx-server-version: {version}\r\nx-etcd-cluster-id: {cluster:x}\r\n\r\n"
    );
    // It is too long as a length, and an append with too many entries.
    let response = [head.as_bytes(), &[1; 9]].concat();
    let mut connections = tokio::task::JoinSet::new();
    loop {
        let (mut connection, _) = listener.accept().await?;
        let (response, closed) = (response.clone(), closed.clone());
        connections.spawn(async move {
            let mut request = [0; 1024];
            let length = connection.read(&mut request).await?;
            if request[..length].starts_with(b"GET /raft/stream/") {
                connection.write_all(&response).await?;
                connection.read_to_end(&mut Vec::new()).await?;
                closed.fetch_add(1, Ordering::Relaxed);
            }
            std::io::Result::Ok(())
        });
    }
}

/// Starts a new member beside releases of etcd that cannot be in a cluster with it.
///
/// # Errors
/// If it does not refuse before it has made a file.
pub fn an_old_etcd_is_refused(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        for version in ["3.5.33", "3.6.3", "3.7.0"] {
            let mut cluster = Cluster::new(Program::new(binary), &folder.join(version), 2)?;
            let other = cluster.setup(1).clone();
            let starting = async {
                cluster.spawn(0)?;
                cluster.wait_end(0).await
            };
            let ended = tokio::select! {
                biased;
                failed = play_etcd(&other, version, 1, Arc::default()) => return failed,
                ended = starting => ended?,
            };
            let said = cluster.setup(0).log_tail(3);
            ensure!(
                !ended.success() && said.contains(version),
                "{ended}\n{said}"
            );
            ensure!(
                !cluster.setup(0).data_dir().exists(),
                "it has made its directory"
            );
        }
        Ok(())
    })
}
