//! Converts the directory of a stopped etcd, so that the member goes on as the same one.
//!
//! All that can speak against it is checked before a file is touched, so that etcd can start again.

use std::time::Duration;

use ferrod_config::{Config, MemberUrl, check_peer_release};
use ferrod_datadir::layout;
use ferrod_env::{Clock as _, RealClock};
use ferrod_logging::error_chain;
use ferrod_migrate::{ConversionStep, EtcdMember};
use ferrod_peer::PeerDialer;
use ferrod_store::{ClusterLevel, MinorVersion};

use super::open;
use crate::error::Error;

/// Timeout for the version of another member. One that does not answer is no obstacle.
const VERSION_TIMEOUT: Duration = Duration::from_secs(1);
/// Interval of progress in the log.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// Converts the data directory if it is etcd's.
///
/// # Errors
/// Why it cannot be converted, with the way that works.
pub(super) async fn take_over(config: &Config, dialer: &PeerDialer) -> Result<(), Error> {
    let dirs = config.directories();
    let resumed = ferrod_migrate::resume(&dirs, &mut |_| {});
    if resumed.map_err(|source| Error::system("resume a conversion", source))? {
        tracing::warn!(
            "found an interrupted conversion of the data directory, and put its files in order"
        );
    }
    if !ferrod_datadir::is_etcds(&dirs)? {
        return Ok(());
    }
    let refuse = |reason: String| {
        let dir = config.data_dir.display();
        Error::Start(format!(
            "{dir} is a data directory of etcd, and cannot be converted: {reason}"
        ))
    };
    let member = EtcdMember::read(&dirs).map_err(|error| refuse(error_chain(&error)))?;
    check_flags(config).map_err(|error| refuse(error_chain(&error)))?;
    if !config.cluster.force_new {
        check_peers(&member, dialer).await.map_err(refuse)?;
    }
    convert(member, config).map_err(|error| refuse(error_chain(&error)))
}

/// Finds the flags with which the start would fail after the conversion.
fn check_flags(config: &Config) -> Result<(), Error> {
    let needed = ClusterLevel::ETCD_PEERS;
    if config
        .cluster_level_max
        .is_some_and(|level| level < needed.0)
    {
        return Err(Error::Start(format!(
            "the data of etcd have cluster level {needed}: raise or remove --max-cluster-level"
        )));
    }
    open::check_file_system(config)?;
    open::tokens(config).map(drop)
}

#[derive(serde::Deserialize)]
struct PeerVersions {
    etcdserver: String,
    etcdcluster: String,
}

/// Checks the releases of the other members that answer.
async fn check_peers(member: &EtcdMember, dialer: &PeerDialer) -> Result<(), String> {
    let peers = member.peers();
    let urls = peers.iter().flat_map(|peer| &peer.peer_urls);
    let urls = urls.filter_map(|url| MemberUrl::parse(url).ok());
    let checks = urls.map(|url| check_peer(url, member.has_auth(), dialer));
    let checked = futures_util::future::join_all(checks).await;
    checked.into_iter().collect()
}

async fn check_peer(url: MemberUrl, has_auth: bool, dialer: &PeerDialer) -> Result<(), String> {
    dialer.look_up(std::slice::from_ref(&url)).await;
    let page = dialer.page(&url, "/version", VERSION_TIMEOUT).await;
    let versions = page.map_err(|error| error_chain(&error)).and_then(|page| {
        serde_json::from_slice::<PeerVersions>(&page.body).map_err(|error| error.to_string())
    });
    let versions = match versions {
        Ok(versions) => versions,
        Err(error) => {
            tracing::warn!(%url, error, "failed to get the version of a member; converting without it");
            return Ok(());
        }
    };
    let checked = check_peer_release(&versions.etcdserver, has_auth);
    if let Some(warning) = checked.map_err(|refusal| format!("{url}: {refusal}"))? {
        tracing::warn!(%url, warning, "a member runs an old release of etcd");
    }
    let [own, cluster] =
        [versions.etcdserver, versions.etcdcluster].map(|text| MinorVersion::parse(&text));
    match own.zip(cluster) {
        Some((own, cluster)) if own != cluster && dialer.is_etcd(&url, VERSION_TIMEOUT).await => {
            Err(format!(
                "{url} runs etcd {own} in a cluster of version {cluster}: first finish the upgrade or the downgrade of etcd"
            ))
        }
        _ => Ok(()),
    }
}

fn convert(member: EtcdMember, config: &Config) -> Result<(), ferrod_migrate::Error> {
    let identity = member.identity();
    tracing::info!(
        "data-dir" = %config.data_dir.display(),
        "cluster-id" = format!("{:x}", identity.cluster),
        "local-member-id" = format!("{:x}", identity.member),
        "cluster-version" = %member.cluster_version(),
        "converting the data directory of etcd"
    );
    if let Ok(target) = layout::etcd_snap_dir(&config.member_dir()).read_link() {
        tracing::warn!(
            "etcd-database" = %target.display(),
            "new-database" = %config.member_dir().display(),
            "member/snap is a link: it is removed, and etcd's database stays behind, never to be used again"
        );
    }
    let clock = RealClock::new();
    let began = clock.now();
    let (mut logged_at, mut checked_bytes) = (began, 0);
    member.convert(config.storage.quota.bytes(), &mut |step| {
        // Each row is reported, and reading the clock for each would take too long.
        if let ConversionStep::Copied { bytes, total } = step
            && bytes >= checked_bytes + (1 << 20)
        {
            checked_bytes = bytes;
            if clock.now() - logged_at >= PROGRESS_INTERVAL {
                logged_at = clock.now();
                tracing::info!(
                    "copied-bytes" = bytes,
                    "database-bytes" = total,
                    "still converting"
                );
            }
        }
    })?;
    let backup = config.member_dir().join(layout::ETCD_BACKUP);
    tracing::info!(
        took = %ferrod_gotext::GoDuration::from(clock.now() - began),
        backup = backup.exists().then(|| tracing::field::display(backup.display())),
        "converted the data directory; `ferroctl migrate --to-etcd` converts it back"
    );
    Ok(())
}
