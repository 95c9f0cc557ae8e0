//! `gateway start`: forwards TCP connections to the members of a cluster.

mod targets;

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::io::copy_bidirectional;
use tokio::net::TcpStream;
use tokio::task::JoinSet;

use crate::error::Error;
use crate::flags::{GatewayFlags, or_default};
use crate::{discovery, listen};
use targets::{Target, Targets};

/// Pause before unreachable members are tried again, if the flag is 0.
///
/// Source: the TCP proxy in etcd's gateway.
const RETRY_DELAY: Duration = Duration::from_secs(5 * 60);

/// Runs the gateway until it fails.
pub(crate) fn run(flags: &GatewayFlags) -> Error {
    listen::run_until_error(start(flags))
}

async fn start(flags: &GatewayFlags) -> Result<JoinSet<Error>, Error> {
    check_ca_is_used(flags)?;
    let found = discovery::members(&flags.members, &flags.trusted_ca_file).await?;
    let mut targets: Vec<Target> = found.iter().map(Target::found).collect();
    if targets.is_empty() {
        let endpoints = flags.members.endpoints.iter();
        targets.extend(endpoints.map(|endpoint| Target::new(listen::without_scheme(endpoint))));
    }
    let listeners = listen::bind_address(&flags.listen_addr, false)?;
    for target in &targets {
        listen::refuse_loop(target.address(), &listeners).await?;
    }
    let endpoints: Vec<&str> = targets.iter().map(Target::address).collect();
    let endpoints = ferrod_logging::json(&endpoints);
    tracing::info!(
        endpoints = endpoints.as_field(),
        "ready to proxy client requests"
    );
    let targets = Arc::new(Targets::new(targets));
    let limit = listen::connection_limit(2);
    let mut tasks = JoinSet::new();
    for listener in listeners {
        let listener = listener.into_tokio();
        let listener = listener.map_err(|error| Error::system("listen", error))?;
        let (targets, limit) = (targets.clone(), limit.clone());
        let serve = move |stream| forward(targets.clone(), stream);
        tasks.spawn(listen::accept_all(listener, limit, serve).boxed());
    }
    let retry_delay = or_default(flags.retry_delay, RETRY_DELAY);
    tasks.spawn(async move { targets.watch_inactive(retry_delay).await }.boxed());
    listen::notify_ready();
    Ok(tasks)
}

/// The gateway does not look into connections, so the CA is only for members from DNS.
fn check_ca_is_used(flags: &GatewayFlags) -> Result<(), Error> {
    if flags.trusted_ca_file.is_empty() {
        return Ok(());
    }
    if flags.members.discovery_srv.is_empty() {
        let text = "--trusted-ca-file needs --discovery-srv: the gateway checks only members from DNS, and no clients";
        return Err(Error::Flags(text.to_owned()));
    }
    if flags.members.insecure_discovery {
        tracing::warn!(
            "ignoring --trusted-ca-file, because --insecure-discovery accepts any member"
        );
    }
    Ok(())
}

/// Connects a client to a member, until both have closed the connection. Without a member, it is
/// closed at once.
async fn forward(targets: Arc<Targets>, mut client: TcpStream) {
    if let Some(mut member) = targets.connect().await {
        // If one side breaks the connection, the other side notices that.
        let _ = copy_bidirectional(&mut client, &mut member).await;
    }
}
