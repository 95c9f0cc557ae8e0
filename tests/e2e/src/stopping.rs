//! A member stops when it is told to, regardless of what its clients do.

use std::net::TcpStream;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::now;
use ferrod_harness::{Client, Cluster, Setup, block_on};
use ferrod_proto::etcdserverpb::{LeaseKeepAliveRequest, WatchCreateRequest};
use rustix::process::Signal;
use tokio_stream::StreamExt;
use tonic::Code;

/// How long a start may take until it waits; far more than it needs.
const PATIENCE: Duration = Duration::from_secs(60);
const STOPS: usize = 6;
const CALLERS: usize = 3;

/// Connections come and go all the while the member is asked to stop, several times over.
///
/// # Errors
/// If it does not end in good order.
pub fn ends_while_connections_come(binary: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let setup = Setup::new(binary, folder.path())?;
    for _ in 0..STOPS {
        let member = setup.start()?;
        let place = ("127.0.0.1", setup.client_port());
        let calling = AtomicBool::new(true);
        let status = std::thread::scope(|threads| {
            for _ in 0..CALLERS {
                threads.spawn(|| {
                    while calling.load(Ordering::Relaxed) {
                        // The connection is refused once the member no longer listens.
                        drop(TcpStream::connect(place));
                    }
                });
            }
            let status = member.ask_to_stop().and_then(|()| member.end());
            calling.store(false, Ordering::Relaxed);
            status
        })?;
        // In good order it ends as its signal says, as etcd does.
        let is_orderly = status.signal() == Some(Signal::TERM.as_raw());
        ensure!(is_orderly, "it ended with {status}");
    }
    Ok(())
}

/// A member stops normally when asked to, even while it waits for other members that never start.
///
/// # Errors
/// If it just ends, or does not.
pub fn ends_while_it_waits_for_others(binary: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::new(binary, folder.path(), 3)?;
    let setup = cluster.setup(0);
    let member = setup.spawn()?;
    let says = |words: &str| setup.log().contains(words);
    let patience = now() + PATIENCE;
    while !says("serving peer traffic") {
        ensure!(now() < patience, "it never begins\n{}", setup.log_tail(8));
        std::thread::park_timeout(Duration::from_millis(5));
    }
    member.ask_to_stop()?;
    let status = member.end()?;
    let is_orderly = status.signal() == Some(Signal::TERM.as_raw());
    ensure!(is_orderly, "it ended with {status}");
    ensure!(says("closed etcd server"), "it just ended");
    Ok(())
}

/// Watches and keep-alives do not outlive what serves them: they end at once, in words that clients
/// take for a reason to go to another member.
///
/// # Errors
/// If a stream continues, or ends in another way.
pub fn ends_its_streams(binary: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let setup = Setup::new(binary, folder.path())?;
    let member = setup.start()?;
    block_on(async {
        let client = Client::connect(&setup.endpoint()).await?;
        let mut watch = client.start_watch(WatchCreateRequest::default()).await?;
        watch.message().await?.context("the watch is created")?;
        let renewal = LeaseKeepAliveRequest { id: 7 };
        let asked = tokio_stream::once(renewal).chain(tokio_stream::pending());
        let mut renewals = client.lease().lease_keep_alive(asked).await?.into_inner();
        renewals.message().await?.context("the lease is unknown")?;
        member.ask_to_stop()?;
        for ended in [
            watch.message().await.map(drop),
            renewals.message().await.map(drop),
        ] {
            let status = ended.err().context("a stream ends without a reason")?;
            let wanted = (Code::Unavailable, "etcdserver: server stopped");
            ensure!((status.code(), status.message()) == wanted, "{status}");
        }
        Ok(())
    })?;
    member.end()?;
    Ok(())
}
