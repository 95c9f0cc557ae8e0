//! A leader whose peer port is closed, while it can still connect to the others.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::{Cluster, PATIENCE};
use ferrod_proto::etcdserverpb::LeaseGrantRequest;
use socket2::{SockFilter, SockRef, Socket};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use super::Programs;
use super::waits::renew;

const FERROD: usize = 0;
const ETCD: usize = 2;
const LEASE: LeaseGrantRequest = LeaseGrantRequest { id: 1, ttl: 600 };

/// Forwards connections to the peer port of a member.
struct Port {
    closing: oneshot::Sender<()>,
    forwarding: JoinHandle<Result<Vec<Socket>>>,
}

impl Port {
    /// Refuses new connections. Returns the sockets towards the member, which go on forwarding.
    async fn close(self) -> Result<Vec<Socket>> {
        drop(self.closing);
        self.forwarding.await?
    }
}

async fn forward(
    listener: TcpListener,
    to: SocketAddr,
    mut closed: oneshot::Receiver<()>,
) -> Result<Vec<Socket>> {
    let mut sockets = Vec::new();
    loop {
        let (mut caller, _) = tokio::select! {
            accepted = listener.accept() => accepted?,
            _ = &mut closed => return Ok(sockets),
        };
        if let Ok(mut called) = TcpStream::connect(to).await {
            sockets.push(SockRef::from(&called).try_clone()?);
            tokio::spawn(async move {
                // The end of a connection is not passed on to the member, since a closed port would drop that too.
                let ((mut asked, mut answer), (mut answered, mut ask)) =
                    (caller.split(), called.split());
                tokio::select! {
                    _ = tokio::io::copy(&mut asked, &mut ask) => {}
                    _ = tokio::io::copy(&mut answered, &mut answer) => {}
                }
            });
        }
    }
}

/// Two ferrods and an etcd with a lease, and the port of the leader.
async fn led_by(leader: usize, programs: &Programs, folder: &Path) -> Result<(Cluster, Port)> {
    let mut cluster = programs.cluster(folder, 2)?;
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let (address, setup) = (listener.local_addr()?, cluster.setup(leader));
    let to = SocketAddr::new(setup.host().parse()?, setup.peer_port());
    let (closing, closed) = oneshot::channel();
    let forwarding = tokio::spawn(forward(listener, to, closed));
    cluster.configure(|member, setup| match member == leader {
        true => setup.advertise(address),
        false => setup,
    });
    cluster.start_all().await?;
    cluster.move_leader(leader).await?;
    cluster.wait_writable().await?;
    cluster
        .client(leader)
        .await?
        .lease()
        .lease_grant(LEASE)
        .await?;
    Ok((
        cluster,
        Port {
            closing,
            forwarding,
        },
    ))
}

/// As behind a new rule of a firewall, open connections die without a word.
pub(super) async fn of_ferrod(programs: &Programs, folder: &Path) -> Result<()> {
    const BPF_RETURN: u16 = 6;
    let (cluster, port) = led_by(FERROD, programs, folder).await?;
    let sockets = port.close().await?;
    for socket in &sockets {
        socket.attach_filter(&[SockFilter::new(BPF_RETURN, 0, 0, 0)])?;
    }
    let id = cluster.id(FERROD).await?;
    let replaced = poll(PATIENCE, async || {
        let leader = cluster.status(ETCD).await.ok()?.leader;
        (![0, id].contains(&leader)).then_some(())
    });
    replaced.await.context("it keeps leading")?;
    for member in cluster.members() {
        cluster.put(member, "key", "value").await?;
        ensure!(renew(&cluster.client(member).await?, LEASE.id).await? == LEASE.ttl);
    }
    Ok(())
}

/// As after the expiry of a certificate, open connections go on.
pub(super) async fn of_etcd(programs: &Programs, folder: &Path) -> Result<()> {
    /// Longer than etcd keeps an idle connection.
    const IDLE: Duration = Duration::from_secs(6);
    let (cluster, port) = led_by(ETCD, programs, folder).await?;
    let client = cluster.client(FERROD).await?;
    renew(&client, LEASE.id).await?;
    port.close().await?;
    tokio::time::sleep(IDLE).await;
    let renewals = (0..3).map(|_| renew(&client, LEASE.id));
    ensure!(futures_util::future::try_join_all(renewals).await? == [LEASE.ttl; 3]);
    Ok(())
}
