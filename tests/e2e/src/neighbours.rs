//! One badly behaved client must not affect the others.
//!
//! Eight clients behave like programs that rely on the cluster: they renew leases, put keys and
//! watch them. Beside them, another client continuously sends requests that are expensive, wrong or
//! hostile. The eight must not notice: no lease expires, no put takes a second, no watch ends or
//! misses an event, and the member's memory stays bounded.
//!
//! The machine itself may be slow for a moment. So eight more clients work at the same time at a
//! member that has no bad client. If their puts are slow too, a slow put says nothing about the
//! server, and the neighbour is reported as not run. Nothing is repeated.

mod canceled_calls;
mod gzip_bombs;
mod hashes;
mod huge_answers;
mod idle_connections;
mod large_watches;
mod long_txn;
mod many_streams;
pub(crate) mod others;
mod raw;
mod sorted_ranges;
mod unending_bodies;
mod unread_watch;
mod unsaid;
mod verdict;

use std::convert::Infallible;
use std::pin::Pin;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::now;
use ferrod_harness::proxy::Proxy;
use ferrod_harness::usage::anonymous_memory;
use ferrod_harness::{Cases, Client, Member, Program, Setup, block_on};
use ferrod_proto::etcdserverpb::{PutRequest, RequestOp, TxnRequest, request_op::Request};

use others::live;

/// Keys with small values, called `small/000000` and so on.
const SMALL_KEYS: usize = 100_000;
/// Keys with values of [`LARGE_BYTES`], called `large/00` and so on; each is put [`LARGE_VERSIONS`]
/// times.
const LARGE_KEYS: usize = 20;
const LARGE_BYTES: usize = 1 << 20;
const LARGE_VERSIONS: usize = 4;

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Only neighbours whose name contains one of these
    #[arg(long, value_delimiter = ',')]
    pub only: Vec<String>,
    /// How long the others live beside each neighbour
    #[arg(long, default_value_t = 3)]
    pub seconds: u64,
    /// All clients are behind ferrod's gRPC proxy, and its memory counts
    #[arg(long)]
    pub through_proxy: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            only: Vec::new(),
            seconds: 3,
            through_proxy: false,
        }
    }
}

/// The endless activity of a bad client. It fails if a legitimate request is refused.
type Acting = Pin<Box<dyn Future<Output = Result<Infallible>>>>;

/// A client that others must not notice.
struct Neighbour {
    name: &'static str,
    act: fn(Target) -> Acting,
    /// Bytes by which the member may grow for it.
    memory_max: u64,
}

/// Far more than a limit of any kind, far less than without one.
const BOUNDED: u64 = 256 << 20;

const NEIGHBOURS: &[Neighbour] = &[
    Neighbour {
        name: "canceled calls",
        act: |target| Box::pin(canceled_calls::act(target)),
        memory_max: BOUNDED,
    },
    Neighbour {
        name: "a transaction of 128 sorted ranges",
        act: |target| Box::pin(long_txn::act(target)),
        memory_max: BOUNDED,
    },
    Neighbour {
        name: "sorted ranges without end",
        act: |target| Box::pin(sorted_ranges::act(target)),
        memory_max: BOUNDED,
    },
    Neighbour {
        name: "huge answers",
        act: |target| Box::pin(huge_answers::act(target)),
        // An answer may have 2 GiB.
        memory_max: 4 << 30,
    },
    Neighbour {
        name: "hashes of everything",
        act: |target| Box::pin(hashes::act(target)),
        memory_max: BOUNDED,
    },
    Neighbour {
        name: "watches over large values",
        act: |target| Box::pin(large_watches::act(target)),
        memory_max: BOUNDED,
    },
    Neighbour {
        name: "watches that are never read",
        act: |target| Box::pin(unread_watch::act(target)),
        memory_max: BOUNDED,
    },
    Neighbour {
        name: "ten thousand streams",
        act: |target| Box::pin(many_streams::act(target)),
        memory_max: BOUNDED,
    },
    Neighbour {
        name: "idle connections",
        act: |target| Box::pin(idle_connections::act(target)),
        memory_max: BOUNDED,
    },
    Neighbour {
        name: "bodies without end",
        act: |target| Box::pin(unending_bodies::act(target)),
        memory_max: BOUNDED,
    },
    Neighbour {
        name: "gzip bombs",
        act: |target| Box::pin(gzip_bombs::act(target)),
        memory_max: BOUNDED,
    },
    Neighbour {
        name: "half messages",
        act: |target| Box::pin(unsaid::half_messages(target)),
        memory_max: BOUNDED,
    },
    Neighbour {
        name: "headers byte by byte",
        act: |target| Box::pin(unsaid::slow_headers(target)),
        memory_max: BOUNDED,
    },
];

/// Where the member is.
#[derive(Debug, Clone)]
struct Target {
    endpoint: String,
    port: u16,
}

impl Target {
    fn of(member: &Setup) -> Target {
        Target {
            endpoint: member.endpoint(),
            port: member.client_port(),
        }
    }

    async fn connect(&self) -> Result<Client> {
        Client::connect(&self.endpoint).await
    }

    /// Returns several connections, because a member may serve each on a different thread, and all
    /// threads must be affected.
    async fn connect_to_all(&self) -> Result<Vec<Client>> {
        const CONNECTIONS: usize = 4;
        let mut clients = Vec::new();
        for _ in 0..CONNECTIONS {
            clients.push(self.connect().await?);
        }
        Ok(clients)
    }

    /// Waits until the member has finished everything that a bad client has requested.
    async fn come_to_rest(&self) -> Result<()> {
        const LIMIT: Duration = Duration::from_secs(30);
        const QUICK: Duration = Duration::from_millis(100);
        let deadline = now() + LIMIT;
        let clients = self.connect_to_all().await?;
        let mut quick = 0;
        while quick < 20 {
            let began = now();
            for client in &clients {
                client.put("rest", "").await?;
            }
            quick = if now() - began < QUICK { quick + 1 } else { 0 };
            ensure!(now() < deadline, "the member does not come to rest");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        Ok(())
    }
}

/// Lets each chosen neighbour move in beside the others.
///
/// covers: U-03, U-07, U-08, U-12, P-W-10
///
/// # Errors
/// When the others have noticed one; "not run" if the machine was too slow to tell.
pub fn run(options: &Options) -> Result<()> {
    let program = Program::ferrod()?;
    let folder = tempfile::tempdir()?;
    let undisturbed = Setup::new(program.clone(), &folder.path().join("undisturbed"))?;
    let _undisturbed = undisturbed.start()?;
    let setup = Setup::new(program, folder.path())?.flag("--quota-backend-bytes=8589934592");
    let mut member = setup.start()?;
    let mut suite = Suite {
        target: Target::of(&setup),
        undisturbed: Target::of(&undisturbed),
        pid: member.pid(),
        length: Duration::from_secs(options.seconds),
    };
    block_on(fill(&suite.target))?;
    let proxy = || {
        let ferrod = ferrod_harness::binaries::ferrod()?;
        Proxy::start(&ferrod, "grpc-proxy", &[setup.endpoint()], &[])
    };
    let proxy = options.through_proxy.then(proxy).transpose()?;
    if let Some(proxy) = &proxy {
        suite.target = Target {
            endpoint: proxy.endpoint(),
            port: proxy.port()?,
        };
        suite.pid = proxy.pid();
    }
    let cases = Cases::only(&options.only);
    for neighbour in NEIGHBOURS {
        let mut is_disturbed = false;
        cases.run(neighbour.name, || {
            let judged = suite.judge(neighbour);
            alive(&mut member)
                .and(judged)
                .inspect_err(|_| is_disturbed = true)
        });
        if is_disturbed {
            if !member.is_running() {
                member = setup.start()?;
                suite.pid = proxy.as_ref().map_or(member.pid(), Proxy::pid);
            }
            block_on(suite.target.come_to_rest())?;
        }
    }
    cases.finish()
}

fn alive(member: &mut Member) -> Result<()> {
    ensure!(
        member.is_running(),
        "the member has died\n{}",
        member.setup().log_tail(10)
    );
    Ok(())
}

/// The member, and how long each neighbour stays.
struct Suite {
    target: Target,
    /// A member of another cluster on this machine, which has no bad client.
    undisturbed: Target,
    pid: u32,
    length: Duration,
}

impl Suite {
    fn judge(&self, neighbour: &Neighbour) -> Result<()> {
        let before = anonymous_memory(self.pid)?;
        let seen = self.live_beside(neighbour.act)?;
        let grown = seen.memory_peak.saturating_sub(before);
        ensure!(
            grown <= neighbour.memory_max,
            "the member grew by {} MiB",
            grown >> 20
        );
        let (slowest, undisturbed) = (seen.slowest_put, seen.slowest_undisturbed_put);
        println!(
            "neighbours: {}: slowest put {slowest:.0?}, {undisturbed:.0?} at the other member, {} MiB more",
            neighbour.name,
            grown >> 20
        );
        verdict::of(slowest, undisturbed)
    }

    /// Lets ordinary clients work beside the bad one, and at the undisturbed member.
    fn live_beside(&self, act: fn(Target) -> Acting) -> Result<Seen> {
        let (moved_out, stay) = tokio::sync::oneshot::channel::<()>();
        std::thread::scope(|threads| {
            let neighbour = threads.spawn(|| {
                // The processor time of this client must not affect the others.
                let _as_it_is = rustix::process::nice(10);
                block_on(async {
                    tokio::select! {
                        ended = act(self.target.clone()) => ended.map(|never| match never {}),
                        _ = stay => Ok(()),
                    }
                })
            });
            let others = threads.spawn(|| block_on(live(&self.target.endpoint, self.length)));
            let undisturbed =
                threads.spawn(|| block_on(live(&self.undisturbed.endpoint, self.length)));
            let mut memory_peak = 0;
            while !others.is_finished() {
                memory_peak = memory_peak.max(anonymous_memory(self.pid)?);
                std::thread::park_timeout(Duration::from_millis(10));
            }
            drop(moved_out);
            let refused = neighbour.join().ok().context("the neighbour panicked")?;
            let others = others.join().ok().context("the others panicked")?;
            let undisturbed = undisturbed.join().ok().context("the others panicked")?;
            refused.context("the neighbour was refused what it has a right to")?;
            Ok(Seen {
                slowest_put: others?,
                slowest_undisturbed_put: undisturbed.context("at the undisturbed member")?,
                memory_peak,
            })
        })
    }
}

/// What was measured during the stay of a neighbour.
struct Seen {
    slowest_put: Duration,
    slowest_undisturbed_put: Duration,
    memory_peak: u64,
}

fn put(key: String, value: Vec<u8>) -> PutRequest {
    PutRequest {
        key: key.into(),
        value: value.into(),
        ..Default::default()
    }
}

/// Puts what neighbours read.
async fn fill(target: &Target) -> Result<()> {
    const OPS: usize = 100;
    let (client, began) = (target.connect().await?, now());
    for first in (0..SMALL_KEYS).step_by(OPS) {
        let ops = (first..first + OPS).map(|number| {
            // In another order than the keys.
            let value = format!("{:06}/{}", number * 7919 % SMALL_KEYS, "v".repeat(100));
            let put = put(format!("small/{number:06}"), value.into_bytes());
            RequestOp {
                request: Some(Request::RequestPut(put)),
            }
        });
        let request = TxnRequest {
            success: ops.collect(),
            ..Default::default()
        };
        client.kv().txn(request).await?;
    }
    for version in 0..LARGE_VERSIONS {
        for number in 0..LARGE_KEYS {
            let value = vec![version as u8; LARGE_BYTES];
            let request = put(format!("large/{number:02}"), value);
            client.kv().put(request).await?;
        }
    }
    println!("neighbours: filled in {:.1?}", now() - began);
    Ok(())
}
