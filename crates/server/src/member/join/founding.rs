//! Keeps a member from founding a cluster in place of one that runs.

use ferrod_config::{Config, InitialCluster, MemberUrl};
use ferrod_peer::internal::{Founder, OtherCluster};

use super::RunningCluster;
use crate::error::Error;
use crate::member::listeners::Listeners;

/// No other machine can be a peer of a member at this URL.
const DEFAULT_PEER_URL: &str = "http://localhost:2380";

/// Checks that a member without data may found its cluster. `running` has the answers of the other
/// initial members.
///
/// # Errors
/// If another cluster shows itself, or has at an earlier start.
pub(super) async fn check(
    config: &Config,
    initial: &InitialCluster,
    running: &[RunningCluster],
    listeners: &Listeners,
) -> Result<(), Error> {
    let dir = config.member_dir();
    // A member with a mistake in its flags has another id too, but finds no majority and never serves.
    let is_other = |running: &&RunningCluster| {
        running.cluster != initial.id
            && running
                .members
                .iter()
                .any(|member| !member.client_urls.is_empty())
    };
    if let Some(running) = running.iter().find(is_other) {
        let other = OtherCluster {
            cluster: running.cluster.0,
            urls: vec![running.url.clone()],
            has_data: false,
        };
        return Err(Error::Start(match is_listed(running, initial) {
            true => other.remember(&dir),
            false => format!(
                "{} of --initial-cluster leads to a member of another cluster, {}: correct that URL or its record in DNS",
                running.url, running.cluster
            ),
        }));
    }
    if let Some(other) = remembered(config)? {
        let has_come_over = |running: &RunningCluster| {
            running.cluster == initial.id && other.urls.contains(&running.url)
        };
        if !running.iter().any(has_come_over) {
            return Err(Error::Start(other.refusal(&dir)));
        }
    }
    let urls = initial.local_urls();
    let may_be_called = |url: &MemberUrl| url.as_str() != DEFAULT_PEER_URL && url.port() != Some(0);
    if initial.members.len() > 1 || config.cluster.force_new || !urls.iter().any(may_be_called) {
        return Ok(());
    }
    tracing::info!("listening for members of a running cluster before founding a new one");
    let founder = Founder {
        local: initial.local,
        urls: urls.to_vec(),
    };
    match founder.listen(listeners.peer_sockets()?).await {
        Some(other) => Err(Error::Start(other.remember(&dir))),
        None => Ok(()),
    }
}

/// Whether the cluster has a member at a URL of the flags. Otherwise an outdated address may have led
/// to it, which is not worth remembering.
fn is_listed(running: &RunningCluster, initial: &InitialCluster) -> bool {
    let mut urls = initial.members.iter().flat_map(|member| &member.peer_urls);
    urls.any(|url| {
        let mut theirs = running.members.iter().flat_map(|member| &member.peer_urls);
        theirs.any(|theirs| theirs == url.as_str())
    })
}

/// Checks that the data of a member are not those of a second cluster.
///
/// # Errors
/// If an earlier run has found that they are.
pub(in crate::member) fn check_data(config: &Config) -> Result<(), Error> {
    match remembered(config)? {
        Some(other) if other.has_data => Err(Error::Start(other.refusal(&config.member_dir()))),
        // The data that were missing are back.
        Some(_) => forget(config),
        None => Ok(()),
    }
}

/// Forgets the other cluster, if there was one, because the member has found its place.
///
/// # Errors
/// If the file cannot be removed.
pub(in crate::member) fn forget(config: &Config) -> Result<(), Error> {
    if remembered(config)?.is_none() {
        return Ok(());
    }
    OtherCluster::forget(&config.member_dir())
        .map_err(|source| Error::system("forget the other cluster", source))
}

fn remembered(config: &Config) -> Result<Option<OtherCluster>, Error> {
    OtherCluster::read(&config.member_dir())
        .map_err(|source| Error::system("open the data directory", source))
}
