//! Determines the identity of a member without data: it is an initial member of a new cluster, or
//! was added to an existing one.
//!
//! A member that joins requests the list of members from the others. The list must agree with the
//! flags, and the member gets the id that the cluster has assigned to its URLs.

mod etcd_releases;
pub(super) mod first_contact;
mod founding;

use std::collections::BTreeSet;
use std::time::Duration;

use ferrod_config::ids::ClusterId;
use ferrod_config::{ClusterState, Config, InitialCluster, InitialMember, MemberUrl};
use ferrod_datadir::internal::is_vacant;
use ferrod_logging::error_chain;
use ferrod_node::MemberId;
use ferrod_peer::internal::Waiter;
use ferrod_peer::{PeerDialer, has_lived};
use ferrod_replica::internal::autopilot::{Directory, Objector};
use ferrod_store::Member;
use futures_util::stream::{FuturesUnordered, StreamExt as _};

use super::listeners::Listeners;
use super::same_addresses::{
    AddressComparison, PATIENCE, RETRY_PAUSE, compare_addresses, have_same_addresses,
};
use super::start;
use crate::error::Error;
pub(super) use founding::{forget as forget_other_cluster, second_cluster};

/// Timeout for the list of members when joining a cluster.
const JOIN_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for the same request when starting a new cluster, whose members may not run yet.
const NEW_TIMEOUT: Duration = Duration::from_secs(1);
/// The supported cluster versions: lowest and highest, each with major and minor number.
const VERSIONS: ((u64, u64), (u64, u64)) = ((3, 0), (3, 7));
/// The only cluster version from which members can be downgraded to this one.
const DOWNGRADE_VERSION: (u64, u64) = (3, 8);

/// The identity of a member without data.
pub(super) struct NewMember {
    pub(super) cluster: ClusterId,
    pub(super) local: MemberId,
    /// The initial members, with which the log begins. Empty if this member joins, because the
    /// leader sends the log.
    pub(super) first: Vec<InitialMember>,
}

/// Determines the identity of a member without data. Returns `None` if data have appeared meanwhile.
///
/// # Errors
/// If the flags do not agree with the cluster, or no member of the cluster answers.
pub(super) async fn identify(
    config: &Config,
    listeners: &Listeners,
) -> Result<Option<NewMember>, Error> {
    let dialer = listeners.dialer();
    let initial = config
        .initial_cluster()
        .map_err(|error| Error::Start(error.to_string()))?;
    dialer.look_up(&others(&initial)).await;
    let new = match config.cluster.state {
        ClusterState::New => begin(config, initial, listeners).await?,
        ClusterState::Existing => Some(join(config, initial, dialer).await?),
    };
    founding::forget(config)?;
    Ok(new)
}

/// Cluster and members, as a running member reports them.
pub(super) struct RunningCluster {
    /// Where it was asked.
    url: String,
    pub(super) cluster: ClusterId,
    pub(super) members: Vec<Member>,
}

/// For a new cluster. If the other members know this one already, it has lost its data, and with
/// them its votes. If none of them answers now, this is detected later, see `newcomer.rs` of
/// `ferrod-peer`.
async fn begin(
    config: &Config,
    initial: InitialCluster,
    listeners: &Listeners,
) -> Result<Option<NewMember>, Error> {
    if let Err(mismatch) = initial.check_advertised(&config.advertise_peer_urls)
        && !have_same_addresses(&config.advertise_peer_urls, initial.local_urls()).await
    {
        return Err(Error::Start(mismatch.to_string()));
    }
    let mut caller = founding::listen(config, &initial, listeners).await?;
    let mut has_asked = false;
    let was_vacant = is_vacant(&config.directories())?;
    let look = async || {
        let objector = match caller.take() {
            Some(caller) => caller,
            None => {
                ask_initial(
                    config,
                    &initial,
                    listeners,
                    std::mem::replace(&mut has_asked, true),
                )
                .await?
            }
        };
        Ok((is_vacant(&config.directories())? == was_vacant).then_some(Directory::Empty(objector)))
    };
    let restart = start::until_decided(listeners, None, Waiter::Empty, look).await?;
    Ok(restart.is_none().then_some(NewMember {
        cluster: initial.id,
        local: initial.local,
        first: initial.members,
    }))
}

async fn ask_initial(
    config: &Config,
    initial: &InitialCluster,
    listeners: &Listeners,
    is_repeated: bool,
) -> Result<Objector, Error> {
    let (local, dialer) = (initial.local, listeners.dialer());
    let others = others(initial);
    let asking = (
        answers(dialer, &others, NEW_TIMEOUT, is_repeated),
        etcd_releases::check(config, dialer, &others),
    );
    let (running, refused) = futures_util::future::join(asking.0, asking.1).await;
    refused?;
    if running.iter().any(|running| has_started(running, local)) {
        return Err(Error::Start(has_lived(local)));
    }
    if let Some(running) = running.iter().find(|running| awaits(running, initial)) {
        return Err(Error::Start(format!(
            "this member was added to the running cluster {}: start it with --initial-cluster-state=existing",
            running.cluster
        )));
    }
    founding::objector(config, initial, &running, listeners).await
}

/// Whether this member has published its client URLs in the cluster, which it does at its first
/// start.
fn has_started(running: &RunningCluster, local: MemberId) -> bool {
    let known = running.members.iter().find(|member| member.id == local.0);
    known.is_some_and(|member| !member.client_urls.is_empty())
}

/// Whether `member add` was called for the URLs of this member, in another cluster than it would begin.
fn awaits(running: &RunningCluster, initial: &InitialCluster) -> bool {
    let is_own =
        |url: &String| MemberUrl::parse(url).is_ok_and(|url| initial.local_urls().contains(&url));
    let is_added = |member: &Member| member.name.is_empty() && member.peer_urls.iter().any(is_own);
    running.cluster != initial.id && running.members.iter().any(is_added)
}

async fn join(
    config: &Config,
    initial: InitialCluster,
    dialer: &PeerDialer,
) -> Result<NewMember, Error> {
    let others = others(&initial);
    let running = answer_in_time(dialer, &others, initial.members.len()).await.ok_or_else(|| {
        Error::Start(
            "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs; check that \
             the members of --initial-cluster run, and that their peer URLs can be reached"
                .to_owned(),
        )
    })?;
    etcd_releases::check(config, dialer, &others).await?;
    let local = match_in_time(&initial, &running).await.map_err(|why| {
        let urls = running.members.iter().flat_map(|member| &member.peer_urls);
        let urls: Vec<&str> = urls.map(String::as_str).collect();
        Error::Start(format!(
            "error validating peerURLs {}: {why}; start with the --initial-cluster that `ferroctl member add` prints",
            urls.join(",")
        ))
    })?;
    // etcd accepts such a member. But a voter that has forgotten what it acknowledged may cause the
    // loss of acknowledged writes.
    if has_started(&running, local) {
        return Err(Error::Start(has_lived(local)));
    }
    let learners = running.members.iter().filter(|m| m.is_learner).count();
    if learners > config.cluster.learners_max {
        return Err(Error::Start(
            "membership: too many learner members in cluster; give this member the --max-learners of the others".to_owned(),
        ));
    }
    check_versions(dialer, &others, config.request_timeout()).await?;
    Ok(NewMember {
        cluster: running.cluster,
        local,
        first: Vec::new(),
    })
}

/// Peer URLs of the other members, sorted.
fn others(initial: &InitialCluster) -> Vec<MemberUrl> {
    let others = initial.members.iter().filter(|m| m.id != initial.local);
    let urls: BTreeSet<_> = others.flat_map(|m| m.peer_urls.iter().cloned()).collect();
    urls.into_iter().collect()
}

/// Repeats the request for a while until a member answers, because members and name servers are
/// often started together. Prefers an answer with `members_count` members, because some may not have
/// applied the addition of this one yet.
async fn answer_in_time(
    dialer: &PeerDialer,
    urls: &[MemberUrl],
    members_count: usize,
) -> Option<RunningCluster> {
    if urls.is_empty() {
        return None;
    }
    let asking = async {
        loop {
            let running = answers(dialer, urls, JOIN_TIMEOUT, false).await;
            if let Some(best) = running
                .into_iter()
                .min_by_key(|running| running.members.len() != members_count)
            {
                return best;
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    };
    tokio::time::timeout(PATIENCE, asking).await.ok()
}

/// Sends the request to all URLs concurrently, and returns the answers in their order.
async fn answers(
    dialer: &PeerDialer,
    urls: &[MemberUrl],
    timeout: Duration,
    is_quiet: bool,
) -> Vec<RunningCluster> {
    let asked = urls.iter().map(|url| ask(dialer, url, timeout));
    let answers = futures_util::future::join_all(asked).await;
    let say = |error: &String| {
        if !is_quiet {
            tracing::info!(error, "failed to get cluster response");
        }
    };
    let answers = answers.into_iter().map(|answer| answer.inspect_err(say));
    answers.flatten().collect()
}

/// Requests the list of members from one of them.
///
/// # Errors
/// The reason, for the log.
pub(super) async fn ask(
    dialer: &PeerDialer,
    url: &MemberUrl,
    timeout: Duration,
) -> Result<RunningCluster, String> {
    let page = dialer.page_if_running(url, "/members", timeout).await;
    let page = page.map_err(|error| error_chain(&error))?;
    let id = page.headers.get("x-etcd-cluster-id");
    let id = id.and_then(|id| u64::from_str_radix(id.to_str().ok()?, 16).ok());
    let members: Vec<Member> =
        serde_json::from_slice(&page.body).map_err(|error| error.to_string())?;
    match id {
        // A member that has just started may not know its own cluster yet.
        Some(id) if !members.is_empty() => Ok(RunningCluster {
            url: url.as_str().to_owned(),
            cluster: ClusterId(id),
            members,
        }),
        _ => Err(format!("{url} does not say which cluster it belongs to")),
    }
}

/// Why the flags do not agree with the cluster.
#[derive(Debug, PartialEq, Eq)]
struct Mismatch {
    why: String,
    /// A name could not be resolved, so they may agree later.
    lacks_name: bool,
}

impl From<String> for Mismatch {
    fn from(why: String) -> Mismatch {
        Mismatch {
            why,
            lacks_name: false,
        }
    }
}

/// As [`match_members`], but waits a while for names that cannot be resolved yet.
async fn match_in_time(
    initial: &InitialCluster,
    running: &RunningCluster,
) -> Result<MemberId, String> {
    let mut last = "names of the cluster's members could not be looked up".to_owned();
    let matching = async {
        loop {
            match match_members(initial, running).await {
                Err(mismatch) if mismatch.lacks_name => last = mismatch.why,
                matched => return matched.map_err(|mismatch| mismatch.why),
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    };
    let matched = tokio::time::timeout(PATIENCE, matching).await;
    matched.unwrap_or(Err(last))
}

/// Finds this member in the list of the cluster. The flags must contain the same members as the
/// list.
async fn match_members(
    initial: &InitialCluster,
    running: &RunningCluster,
) -> Result<MemberId, Mismatch> {
    if initial.members.len() != running.members.len() {
        return Err("member count is unequal".to_owned().into());
    }
    // All at once, because each look-up of a name may take seconds.
    let found = running
        .members
        .iter()
        .map(|member| find_in_flags(initial, member));
    let found = futures_util::future::join_all(found).await;
    let mut local = None;
    for (member, found) in running.members.iter().zip(found) {
        if found? == initial.local {
            local = Some(MemberId(member.id));
        }
    }
    local.ok_or_else(|| {
        "this member is not among those of the cluster"
            .to_owned()
            .into()
    })
}

/// The id that a member of the cluster has by the flags. Equal texts match without a wait for DNS.
async fn find_in_flags(initial: &InitialCluster, member: &Member) -> Result<MemberId, Mismatch> {
    let candidates = initial.members.iter();
    let mut comparisons: FuturesUnordered<_> = candidates
        .map(|candidate| async move {
            (
                candidate.id,
                compare_urls(&candidate.peer_urls, &member.peer_urls).await,
            )
        })
        .collect();
    let mut lacks_name = false;
    while let Some((id, comparison)) = comparisons.next().await {
        match comparison {
            AddressComparison::Same => return Ok(id),
            AddressComparison::Different => {}
            AddressComparison::Unknown => lacks_name = true,
        }
    }
    let why = format!(
        "PeerURLs: no match found for existing member ({:x}, [{}]), last resolver error (<nil>)",
        member.id,
        member.peer_urls.join(" ")
    );
    Err(Mismatch { why, lacks_name })
}

/// Compares the URLs of a member in the flags with those in the cluster.
async fn compare_urls(flags: &[MemberUrl], cluster: &[String]) -> AddressComparison {
    let cluster: Result<Vec<_>, _> = cluster.iter().map(|url| MemberUrl::parse(url)).collect();
    match cluster {
        Ok(cluster) => compare_addresses(flags, &cluster).await,
        Err(_) => AddressComparison::Different,
    }
}

#[derive(serde::Deserialize)]
struct Versions {
    etcdcluster: String,
}

/// Checks the cluster version: at least one member must report a supported one, and none another
/// one.
async fn check_versions(
    dialer: &PeerDialer,
    urls: &[MemberUrl],
    timeout: Duration,
) -> Result<(), Error> {
    let asked = urls.iter().map(|url| async move {
        let page = dialer.page(url, "/version", timeout).await.ok()?;
        let versions: Versions = serde_json::from_slice(&page.body).ok()?;
        major_minor(&versions.etcdcluster)
    });
    let answers = futures_util::future::join_all(asked).await;
    let versions: Vec<_> = answers.into_iter().flatten().collect();
    let is_downgrading = is_downgrading(dialer, urls, timeout).await;
    let (low, high) = match is_downgrading {
        true => (DOWNGRADE_VERSION, DOWNGRADE_VERSION),
        false => VERSIONS,
    };
    let cause = match versions
        .iter()
        .find(|version| !(low..=high).contains(version))
    {
        None if versions.is_empty() => {
            "no member tells its version; start again when the others have a leader".to_owned()
        }
        None => return Ok(()),
        Some(_) if is_downgrading => {
            "it is being downgraded; finish that, or run `ferroctl downgrade cancel`".to_owned()
        }
        Some((major, minor)) => {
            format!("it has version {major}.{minor}; install the release that the others run")
        }
    };
    Err(Error::Start(format!(
        "incompatible with current running cluster: {cause}"
    )))
}

/// Whether the cluster is being downgraded, as the first member that answers says.
async fn is_downgrading(dialer: &PeerDialer, urls: &[MemberUrl], timeout: Duration) -> bool {
    for url in urls {
        match dialer.page(url, "/downgrade/enabled", timeout).await {
            Ok(page) => return page.body == "true",
            Err(error) => tracing::warn!(
                error = error_chain(&error),
                "failed to get downgrade enabled status"
            ),
        }
    }
    false
}

/// Returns major and minor number; `None` for other texts, such as `not_decided`.
fn major_minor(text: &str) -> Option<(u64, u64)> {
    let mut parts = text.split('.').map(|part| part.parse().ok());
    Some((parts.next()??, parts.next()??))
}

#[cfg(test)]
mod tests;
