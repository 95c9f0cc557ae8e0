//! Finds the members of a new cluster, if the configuration does not name them: by DNS or by a
//! discovery service.
//!
//! With DNS, each SRV record of the domain contains the peer URL of a member. This member is the
//! one whose address is that of one of its advertised URLs. The others get numbers as names until
//! they publish their own.

use std::net::SocketAddr;
use std::pin::Pin;

use ferrod_config::{
    BootstrapError, ClusterState, Config, DiscoveryService, InitialCluster, MemberUrl, Scheme, Srv,
};
use ferrod_logging::error_chain;
use ferrod_node::MemberId;
use ferrod_srv::ClusterService;

use crate::error::{DiscoveryFailure, Error};

/// Registers a member, given by its id and its URLs as `name=url,name=url`, at a discovery service.
/// Returns all members in the same form, as soon as they are complete.
pub type JoinByDiscovery =
    for<'s> fn(
        &'s DiscoveryService,
        MemberId,
        String,
    ) -> Pin<Box<dyn Future<Output = Result<String, DiscoveryFailure>> + 's>>;

/// Returns the configuration with the members that were found; `None` if it names them itself.
///
/// # Errors
/// If the members cannot be found, or this member is not among them.
pub(super) async fn complete(
    config: &Config,
    join: JoinByDiscovery,
) -> Result<Option<Config>, Error> {
    if let Some(service) = &config.cluster.discovery {
        return join_by(service, config, join).await.map(Some);
    }
    let Some(srv) = &config.cluster.srv else {
        return Ok(None);
    };
    let failed = |why: String| Error::Start(format!("error setting up initial cluster: {why}"));
    let members = find(config, srv).await.map_err(failed)?;
    for member in &members {
        tracing::info!(node = member, "got bootstrap from DNS for etcd-server");
    }
    let is_local = |member: &String| {
        let name = member.split_once('=').map(|(name, _)| name);
        name == Some(&config.name)
    };
    if !members.iter().any(is_local) {
        return Err(failed(format!(
            "cannot find local etcd member {:?} in SRV records",
            config.name
        )));
    }
    let mut complete = config.clone();
    complete.cluster.initial = members.join(",");
    Ok(Some(complete))
}

/// Finds the members by a discovery service. Its token takes the place of the cluster's.
async fn join_by(
    service: &DiscoveryService,
    config: &Config,
    join: JoinByDiscovery,
) -> Result<Config, Error> {
    if config.cluster.state == ClusterState::Existing {
        let text = "discovery URL should not be set when joining existing initial cluster";
        return Err(Error::Start(text.to_owned()));
    }
    let urls = config.advertise_peer_urls.iter();
    let own: Vec<String> = urls.map(|url| format!("{}={url}", config.name)).collect();
    let own = own.join(",");
    let parse = |members: &str| InitialCluster::parse(members, &service.token, &config.name);
    let local = parse(&own).map_err(|error| Error::Start(error.to_string()))?;
    let found = join(service, local.local, own).await;
    let found = found.map_err(Error::Discovery)?;
    parse(&found).map_err(|error| match error {
        BootstrapError::DuplicateUrl(all) => {
            Error::Start(format!("discovery cluster {all} has duplicate url"))
        }
        error => Error::Start(error.to_string()),
    })?;
    let mut complete = config.clone();
    complete.cluster.initial = found;
    complete.cluster.token.clone_from(&service.token);
    Ok(complete)
}

/// A member with data knows its cluster, and ignores the discovery token that may still be
/// configured.
pub(super) fn say_ignored(config: &Config) {
    if config.cluster.discovery.is_some() {
        tracing::warn!(
            "wal-dir" = %config.wal_dir().display(),
            "discovery token is ignored since cluster already initialized; valid logs are found"
        );
    }
}

/// A service of peers in DNS.
#[derive(Debug, Clone, Copy)]
struct PeerSrvService {
    label: &'static str,
    scheme: Scheme,
}

/// In the order of the requests.
const SERVICES: [PeerSrvService; 2] = [
    PeerSrvService {
        label: "etcd-server-ssl",
        scheme: Scheme::Https,
    },
    PeerSrvService {
        label: "etcd-server",
        scheme: Scheme::Http,
    },
];

/// Returns `name=url` for each member in the records of both services.
async fn find(config: &Config, srv: &Srv) -> Result<Vec<String>, String> {
    let own = own_places(&config.advertise_peer_urls).await;
    let (mut found, mut failures) = (Vec::new(), Vec::new());
    for service in SERVICES {
        let records = ClusterService::new(service.label, &srv.name, &srv.domain);
        let label = records.label();
        let members = match &own {
            Ok(own) => ask(&records).await.and_then(|targets| {
                name_members(label, service.scheme, &config.name, own, &targets)
            }),
            Err(why) => Err(why.clone()),
        };
        let members =
            members.map_err(|why| format!("error querying DNS SRV records for _{label} {why}"));
        tracing::info!(
            "service-scheme" = service.scheme.as_str(),
            "service-name" = label,
            "server-name" = config.name,
            "discovery-srv" = srv.domain,
            "found-cluster" = ?members.as_deref().unwrap_or_default(),
            error = members.as_ref().err(),
            "get cluster for {} SRV", service.label
        );
        match members {
            Ok(members) => found.extend(members),
            Err(why) => failures.push(why),
        }
    }
    let failures = failures.join("; ");
    if found.is_empty() {
        return Err(failures);
    }
    if !failures.is_empty() {
        // This is normal, because a cluster usually has only one of the two services.
        tracing::warn!(error = failures, "failed to resolve during SRV discovery");
    }
    Ok(found)
}

/// The target of an SRV record.
#[derive(Debug, Clone)]
struct PeerTarget {
    /// Without the final dot.
    host: String,
    port: u16,
    address: Result<SocketAddr, String>,
}

/// All targets of a service, best first.
async fn ask(service: &ClusterService) -> Result<Vec<PeerTarget>, String> {
    let found = service.look_up().await;
    let mut targets = Vec::new();
    for target in found.map_err(|error| error_chain(&error))? {
        let address = format!("{}:{}", target.qualified_host, target.port);
        targets.push(PeerTarget {
            address: look_up(&address).await,
            host: target.host().to_owned(),
            port: target.port,
        });
    }
    Ok(targets)
}

/// The addresses of the advertised URLs.
async fn own_places(urls: &[MemberUrl]) -> Result<Vec<(SocketAddr, &MemberUrl)>, String> {
    let mut places = Vec::new();
    for url in urls {
        places.push((look_up(url.address()).await?, url));
    }
    Ok(places)
}

/// The first address of a name, if possible one of IPv4.
async fn look_up(host_port: &str) -> Result<SocketAddr, String> {
    let failed = |why: String| format!("lookup {host_port}: {why}");
    let found = tokio::net::lookup_host(host_port).await;
    let found: Vec<_> = found.map_err(|error| failed(error.to_string()))?.collect();
    let best = found
        .iter()
        .find(|address| address.is_ipv4())
        .or(found.first());
    best.copied()
        .ok_or_else(|| failed("no addresses".to_owned()))
}

/// Returns `name=url` for each target whose address is known. The one with an address of `own` gets
/// the name `local`, if the schemes agree.
///
/// # Errors
/// If there is no usable target: the reason for the last one.
fn name_members(
    label: &str,
    scheme: Scheme,
    local: &str,
    own: &[(SocketAddr, &MemberUrl)],
    targets: &[PeerTarget],
) -> Result<Vec<String>, String> {
    let scheme = scheme.as_str();
    let (mut members, mut numbers) = (Vec::new(), 0_u32..);
    let mut failure = "no records".to_owned();
    for PeerTarget {
        host,
        port,
        address,
    } in targets
    {
        let address = match address {
            Ok(address) => address,
            Err(why) => {
                failure.clone_from(why);
                continue;
            }
        };
        match own.iter().find(|(place, _)| place == address) {
            Some((_, url)) if url.scheme().as_str() != scheme => {
                failure = format!(
                    "bootstrap at {scheme}://{host}:{port} from DNS for {label} has scheme mismatch with expected peer {url}"
                );
            }
            Some(_) => members.push(format!("{local}={scheme}://{host}:{port}")),
            None => {
                let number = numbers.next().unwrap_or_default();
                members.push(format!("{number}={scheme}://{host}:{port}"));
            }
        }
    }
    match members.is_empty() {
        true => Err(failure),
        false => Ok(members),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn target(host: &str, port: u16, address: &str) -> PeerTarget {
        PeerTarget {
            host: host.to_owned(),
            port,
            address: address
                .parse()
                .map_err(|_| format!("lookup {host}: {address}")),
        }
    }

    fn named(scheme: Scheme, own: &str, targets: &[PeerTarget]) -> Result<Vec<String>, String> {
        let own = MemberUrl::parse(own).unwrap();
        let place = own.address().parse().unwrap();
        name_members("etcd-server", scheme, "m", &[(place, &own)], targets)
    }

    #[test]
    fn the_target_at_an_own_address_has_the_own_name_and_others_have_numbers() {
        let targets = [
            target("a.example", 1, "10.0.0.1:1"),
            target("b.example", 1, "10.0.0.2:1"),
            target("c.example", 1, "10.0.0.3:1"),
        ];
        assert_eq!(
            named(Scheme::Http, "http://10.0.0.2:1", &targets).unwrap(),
            [
                "0=http://a.example:1",
                "m=http://b.example:1",
                "1=http://c.example:1"
            ]
        );
        // The port counts, too: several members may be on one machine.
        assert_eq!(
            named(Scheme::Http, "http://10.0.0.2:2", &targets).unwrap(),
            [
                "0=http://a.example:1",
                "1=http://b.example:1",
                "2=http://c.example:1"
            ]
        );
    }

    #[test]
    fn targets_that_cannot_be_used_are_left_out() {
        let targets = [
            target("a.example", 1, "no such host"),
            target("b.example", 1, "10.0.0.2:1"),
            target("c.example", 1, "10.0.0.3:1"),
        ];
        assert_eq!(
            named(Scheme::Https, "http://10.0.0.2:1", &targets).unwrap(),
            ["0=https://c.example:1"]
        );
    }

    #[test]
    fn the_last_reason_is_told_when_nothing_is_left() {
        assert_eq!(
            named(Scheme::Http, "http://10.0.0.2:1", &[]),
            Err("no records".to_owned())
        );
        let unknown = target("a.example", 1, "no such host");
        assert_eq!(
            named(
                Scheme::Http,
                "http://10.0.0.2:1",
                std::slice::from_ref(&unknown)
            ),
            Err("lookup a.example: no such host".to_owned())
        );
        let own = target("b.example", 1, "10.0.0.2:1");
        assert_eq!(
            named(Scheme::Https, "http://10.0.0.2:1", &[unknown, own]),
            Err("bootstrap at https://b.example:1 from DNS for etcd-server has scheme mismatch with expected peer http://10.0.0.2:1".to_owned())
        );
    }
}
