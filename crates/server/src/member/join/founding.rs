//! Keeps a member from founding a cluster in place of one that runs.

use ferrod_config::{Config, InitialCluster, MemberUrl};
use ferrod_peer::internal::{Founder, OtherCluster};
use ferrod_replica::internal::autopilot::Objector;

use super::{NEW_TIMEOUT, RunningCluster};
use crate::error::Error;
use crate::member::listeners::Listeners;

/// No other machine can be a peer of a member at this URL.
const DEFAULT_PEER_URL: &str = "http://localhost:2380";

/// Who speaks against founding a cluster. `running` has the answers of the other initial members.
///
/// # Errors
/// If a URL leads to an unrelated cluster.
pub(super) async fn objector(
    config: &Config,
    initial: &InitialCluster,
    running: &[RunningCluster],
    listeners: &Listeners,
) -> Result<Objector, Error> {
    let known = remembered(config)?;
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
        if !is_listed(running, initial) {
            return Err(Error::Start(format!(
                "{} of --initial-cluster leads to a member of another cluster, {}: if ferrod or etcd has run there with other flags, \
                 empty its data directory; otherwise correct that URL or its record in DNS",
                running.url, running.cluster
            )));
        }
        return Ok(Objector::Initial(match known.as_ref() == Some(&other) {
            true => other.refusal(&dir),
            false => other.remember(&dir),
        }));
    }
    let Some(other) = known else {
        return Ok(Objector::None);
    };
    if initial.members.len() == 1 {
        return Ok(Objector::Caller(other.refusal(&dir)));
    }
    let has_come_over = |running: &RunningCluster| {
        running.cluster == initial.id && other.urls.contains(&running.url)
    };
    Ok(
        match running.iter().any(has_come_over)
            || listeners
                .dialer()
                .is_empty_at(&other.urls, NEW_TIMEOUT)
                .await
        {
            true => Objector::None,
            false => Objector::Initial(other.refusal(&dir)),
        },
    )
}

/// A member whose flags name nobody to ask listens for former peers instead, and remembers one that calls.
///
/// # Errors
/// If a socket cannot be duplicated.
pub(super) async fn listen(
    config: &Config,
    initial: &InitialCluster,
    listeners: &Listeners,
) -> Result<Option<Objector>, Error> {
    let urls = initial.local_urls();
    let may_be_called = |url: &MemberUrl| url.as_str() != DEFAULT_PEER_URL && url.port() != Some(0);
    if initial.members.len() > 1
        || config.cluster.force_new
        || !urls.iter().any(may_be_called)
        || remembered(config)?.is_some()
    {
        return Ok(None);
    }
    tracing::info!("listening for members of a running cluster before founding a new one");
    let founder = Founder {
        local: initial.local,
        urls: urls.to_vec(),
    };
    let other = founder.listen(listeners.peer_sockets()?).await;
    Ok(other.map(|other| Objector::Caller(other.remember(&config.member_dir()))))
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

/// The refusal, if an earlier run has found that the data of this member are those of a second cluster.
///
/// # Errors
/// If the file cannot be used.
pub(in crate::member) fn second_cluster(config: &Config) -> Result<Option<String>, Error> {
    match remembered(config)? {
        Some(other) if other.has_data => Ok(Some(other.refusal(&config.member_dir()))),
        // The data that were missing are back.
        _ => forget(config).map(|()| None),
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
