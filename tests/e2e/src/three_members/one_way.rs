//! A member that can connect to the others, but not the other way round, for example behind a
//! firewall or with an outdated name.

use std::net::TcpListener;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::{Client, Cluster, PATIENCE, run_test};
use ferrod_proto::etcdserverpb::{LeaseGrantRequest, LeaseKeepAliveRequest};

use super::all_serve;

/// The member that cannot be called.
const HIDDEN: usize = 2;
const TTL: i64 = 600;

/// Such a member serves clients like any other, can lead, and counts for the quorum when another
/// one is down.
///
/// # Errors
/// When something does not reach it.
pub fn a_member_that_cannot_be_called_counts(binary: &Path) -> Result<()> {
    // Connections to this port are refused: it is bound, but not listening.
    let closed = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None)?;
    closed.bind(&std::net::SocketAddr::from(([127, 0, 0, 1], 0)).into())?;
    let closed = TcpListener::from(closed);
    let outdated = closed.local_addr()?;
    run_test(async |folder| {
        let mut cluster = Cluster::new(binary, folder, 3)?;
        cluster.configure(|member, setup| match member {
            HIDDEN => setup.advertise(outdated),
            _ => setup,
        });
        cluster.start_all().await?;
        all_serve(&cluster, "with a hidden member").await?;
        let led = poll(PATIENCE, async || cluster.move_leader(HIDDEN).await.ok());
        led.await.context("it does not lead")?;
        all_serve(&cluster, "led by the hidden member").await?;
        // A follower asks the leader to renew a lease.
        renew(&cluster.client(0).await?).await?;
        cluster.kill(1)?;
        all_serve(&cluster, "without a third one").await
    })
}

async fn renew(follower: &Client) -> Result<()> {
    let grant = LeaseGrantRequest { ttl: TTL, id: 0 };
    let id = follower.lease().lease_grant(grant).await?.into_inner().id;
    let renewal = tokio_stream::once(LeaseKeepAliveRequest { id });
    let renewals = follower.lease().lease_keep_alive(renewal).await?;
    let renewed = renewals
        .into_inner()
        .message()
        .await?
        .context("no answer")?;
    ensure!(renewed.ttl == TTL, "{renewed:?}");
    Ok(())
}
