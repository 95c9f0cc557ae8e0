//! Refuses to become a member beside an etcd whose rules of applying ferrod does not follow.

use ferrod_config::{Config, MemberUrl, check_peer_release};
use ferrod_peer::PeerDialer;
use ferrod_store::{ClusterLevel, MinorVersion};

use super::{NEW_TIMEOUT, Versions};
use crate::error::Error;

/// Checks the members at these URLs that run etcd. One that is silent now is checked when it connects.
///
/// # Errors
/// With the way that does work.
pub(super) async fn check(
    config: &Config,
    dialer: &PeerDialer,
    urls: &[MemberUrl],
) -> Result<(), Error> {
    let checks = urls.iter().map(async |url| {
        let checked = check_one(config, dialer, url).await;
        checked.map_err(|refusal| Error::Start(format!("{url}: {refusal}")))
    });
    futures_util::future::try_join_all(checks).await.map(drop)
}

async fn check_one(config: &Config, dialer: &PeerDialer, url: &MemberUrl) -> Result<(), String> {
    let Some(version) = dialer.etcd_version(url, NEW_TIMEOUT).await else {
        return Ok(());
    };
    // Whether the cluster has authentication shows only in its data.
    check_peer_release(&version, false)?;
    if config
        .cluster_level_max
        .is_some_and(|level| ClusterLevel(level) < ClusterLevel::ETCD_PEERS)
    {
        return Err(format!(
            "this is an etcd, and a cluster with one has level {}: start without --max-cluster-level",
            ClusterLevel::ETCD_PEERS
        ));
    }
    let page = dialer.page(url, "/version", NEW_TIMEOUT).await.ok();
    let versions = page.and_then(|page| serde_json::from_slice::<Versions>(&page.body).ok());
    let cluster = versions.and_then(|versions| MinorVersion::parse(&versions.etcdcluster));
    // A cluster has 3.0 until all of its first members have started.
    let cluster = cluster.filter(|cluster| Some(*cluster) > MinorVersion::parse("3.0"));
    match cluster.filter(|cluster| Some(*cluster) != MinorVersion::parse(&version)) {
        Some(cluster) => Err(format!(
            "this is etcd {version} in a cluster of version {cluster}: first finish the upgrade or the downgrade of etcd"
        )),
        None => Ok(()),
    }
}
