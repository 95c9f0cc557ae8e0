//! The initial members of a new cluster.

use std::collections::{BTreeMap, BTreeSet};

use ferrod_raftlog::{ConfChange, ConfChangeKind, MemberId};

use crate::ids::{ClusterId, cluster_id, initial_member_id};
use crate::url::UrlError;
use crate::{Config, MemberUrl};

/// An initial member of a new cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InitialMember {
    /// The id of the member.
    pub id: MemberId,
    /// The name of the member.
    pub name: String,
    /// The peer URLs of the member, sorted.
    pub peer_urls: Vec<MemberUrl>,
}

/// The initial members of a new cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InitialCluster {
    /// The id of the cluster.
    pub id: ClusterId,
    /// The id of this member.
    pub local: MemberId,
    /// All members including this one, in order of id.
    pub members: Vec<InitialMember>,
}

/// An error in the list of initial members. The messages are those of etcd.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BootstrapError {
    /// A URL is invalid.
    #[error(
        "error setting up initial cluster: {0}; expected NAME=http://HOST:PORT for each member"
    )]
    Url(#[from] UrlError),
    /// The list does not contain this member.
    #[error("couldn't find local name {0:?} in the initial cluster configuration")]
    NoLocalName(String),
    /// Two members share a URL.
    #[error("initial cluster {0} has duplicate url")]
    DuplicateUrl(String),
    /// Two members have the same id.
    #[error("member exists with identical ID {0}")]
    SameId(MemberId),
    /// The id of a member, which is a hash, is zero.
    #[error("cannot use 0 as member id")]
    ZeroId,
    /// The list contains URLs of this member that the member does not advertise.
    #[error(
        "--initial-cluster has {missing} but missing from --initial-advertise-peer-urls={advertised}"
    )]
    NotAdvertised {
        /// These URLs, each as `name=url`.
        missing: String,
        /// The advertised URLs.
        advertised: String,
    },
    /// This member advertises URLs that are not in the list.
    #[error(
        "--initial-advertise-peer-urls has {missing} but missing from --initial-cluster={initial}"
    )]
    NotInCluster {
        /// These URLs.
        missing: String,
        /// All advertised URLs, each as `name=url`.
        initial: String,
    },
}

impl InitialMember {
    /// The log entry that adds the member. The log of each initial member begins with those of all
    /// of them, so they must be equal everywhere.
    #[must_use]
    pub fn conf_change(&self) -> ConfChange {
        let peer_urls: Vec<&str> = self.peer_urls.iter().map(MemberUrl::as_str).collect();
        // In the order of etcd, which may be one of them.
        let (urls, name) = (serde_json::json!(peer_urls), serde_json::json!(self.name));
        let context = format!(r#"{{"id":{},"peerURLs":{urls},"name":{name}}}"#, self.id.0);
        ConfChange {
            id: 0,
            kind: ConfChangeKind::AddVoter,
            member: self.id,
            context: context.into(),
        }
    }
}

impl InitialCluster {
    /// Parses `name=url,name=url`, the value of `--initial-cluster`. `local` is the name of this
    /// member.
    ///
    /// # Errors
    /// [`BootstrapError`].
    pub fn parse(text: &str, token: &str, local: &str) -> Result<InitialCluster, BootstrapError> {
        let by_name = read_members(text)?;
        if !by_name.contains_key(local) {
            return Err(BootstrapError::NoLocalName(local.to_owned()));
        }
        check_duplicates(&by_name)?;
        let mut members = BTreeMap::new();
        let mut local_id = MemberId::NONE;
        for (name, peer_urls) in by_name {
            let texts: Vec<&str> = peer_urls.iter().map(MemberUrl::as_str).collect();
            let id = initial_member_id(&texts, token);
            if id == MemberId::NONE {
                return Err(BootstrapError::ZeroId);
            }
            if name == local {
                local_id = id;
            }
            let member = InitialMember {
                id,
                name,
                peer_urls,
            };
            if members.insert(id, member).is_some() {
                return Err(BootstrapError::SameId(id));
            }
        }
        let ids: Vec<MemberId> = members.keys().copied().collect();
        Ok(InitialCluster {
            id: cluster_id(&ids),
            local: local_id,
            members: members.into_values().collect(),
        })
    }

    /// The URLs of this member in the list, sorted.
    #[must_use]
    pub fn local_urls(&self) -> &[MemberUrl] {
        self.local_member().map_or(&[], |member| &member.peer_urls)
    }

    fn local_member(&self) -> Option<&InitialMember> {
        self.members.iter().find(|member| member.id == self.local)
    }

    /// Checks that this member advertises the URLs that the list contains for it: the other members
    /// connect to these.
    ///
    /// URLs are compared as texts, without resolving names.
    ///
    /// # Errors
    /// [`BootstrapError::NotAdvertised`] and [`BootstrapError::NotInCluster`].
    pub fn check_advertised(&self, advertised: &[MemberUrl]) -> Result<(), BootstrapError> {
        let listed: BTreeSet<&str> = self.local_urls().iter().map(MemberUrl::as_str).collect();
        let advertised: BTreeSet<&str> = advertised.iter().map(MemberUrl::as_str).collect();
        let name = self.local_member().map_or("", |member| &member.name);
        let with_name = |url: &&str| format!("{name}={url}");
        let missing: Vec<String> = listed.difference(&advertised).map(with_name).collect();
        if !missing.is_empty() {
            return Err(BootstrapError::NotAdvertised {
                missing: missing.join(","),
                advertised: join(&advertised),
            });
        }
        let missing: BTreeSet<&str> = advertised.difference(&listed).copied().collect();
        if !missing.is_empty() {
            let initial: Vec<String> = advertised.iter().map(with_name).collect();
            return Err(BootstrapError::NotInCluster {
                missing: join(&missing),
                initial: initial.join(","),
            });
        }
        Ok(())
    }
}

impl Config {
    /// The members of `--initial-cluster`.
    ///
    /// Only a member without data needs them: afterwards they are in the data. In a cluster that
    /// this member joins, the members have other ids than these.
    ///
    /// # Errors
    /// [`BootstrapError`].
    pub fn initial_cluster(&self) -> Result<InitialCluster, BootstrapError> {
        InitialCluster::parse(&self.cluster.initial, &self.cluster.token, &self.name)
    }
}

fn join(texts: &BTreeSet<&str>) -> String {
    let texts: Vec<&str> = texts.iter().copied().collect();
    texts.join(",")
}

/// Parses `name=url,name=url`. A name may occur several times, with different URLs.
fn read_members(text: &str) -> Result<BTreeMap<String, Vec<MemberUrl>>, UrlError> {
    let mut members: BTreeMap<String, Vec<MemberUrl>> = BTreeMap::new();
    for part in text.split(',').filter(|part| !part.is_empty()) {
        let (name, url) = part.split_once('=').unwrap_or((part, ""));
        members
            .entry(name.to_owned())
            .or_default()
            .push(MemberUrl::parse(url)?);
    }
    for urls in members.values_mut() {
        urls.sort();
    }
    Ok(members)
}

fn check_duplicates(by_name: &BTreeMap<String, Vec<MemberUrl>>) -> Result<(), BootstrapError> {
    let mut seen = BTreeSet::new();
    if by_name.values().flatten().all(|url| seen.insert(url)) {
        return Ok(());
    }
    let all: Vec<String> = by_name
        .iter()
        .flat_map(|(name, urls)| urls.iter().map(move |url| format!("{name}={url}")))
        .collect();
    Err(BootstrapError::DuplicateUrl(all.join(",")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ProcessInput, Startup};

    fn cluster_of(words: &[&str]) -> Result<InitialCluster, String> {
        let startup = Startup::read(&ProcessInput::from_flags(words));
        let config = startup.config().expect("the flags are valid");
        let checked = config.initial_cluster().and_then(|initial| {
            initial.check_advertised(&config.advertise_peer_urls)?;
            Ok(initial)
        });
        checked.map_err(|error| error.to_string())
    }

    #[test]
    fn without_flags_it_is_the_default_member() {
        let cluster = cluster_of(&[]).unwrap();
        assert_eq!(cluster.id.to_string(), "cdf818194e3a8c32");
        assert_eq!(cluster.local.to_string(), "8e9e05c52164694d");
        assert_eq!(cluster.members[0].name, "default");
        assert_eq!(
            cluster.members[0].conf_change().context,
            r#"{"id":10276657743932975437,"peerURLs":["http://localhost:2380"],"name":"default"}"#
        );
    }

    #[test]
    fn dns_takes_the_place_of_the_list() {
        let words = [
            "--name=m",
            "--discovery-srv=example.com",
            "--discovery-srv-name=x",
        ];
        let startup = Startup::read(&ProcessInput::from_flags(&words));
        let cluster = startup.config().expect("the flags are valid").cluster;
        let srv = cluster.srv.expect("there is a domain");
        assert_eq!(
            (srv.domain.as_str(), srv.name.as_str()),
            ("example.com", "x")
        );
        assert_eq!(cluster.initial, "");
    }

    /// The messages are those that etcd 3.5.1 logged for the same flags, without the parts in
    /// brackets.
    #[test]
    fn errors_are_worded_as_in_etcd() {
        for (words, message) in [
            (
                &["--initial-cluster=default"][..],
                "error setting up initial cluster: URL scheme must be http, https, unix, or unixs: ; expected NAME=http://HOST:PORT for each member",
            ),
            (
                &["--name=foo", "--initial-cluster=a=http://b:1"],
                "couldn't find local name \"foo\" in the initial cluster configuration",
            ),
            (
                &["--initial-cluster=default=http://localhost:1"],
                "--initial-cluster has default=http://localhost:1 but missing from --initial-advertise-peer-urls=http://localhost:2380",
            ),
            (
                &["--initial-advertise-peer-urls=http://localhost:2380,http://localhost:2381"],
                "--initial-advertise-peer-urls has http://localhost:2381 but missing from --initial-cluster=default=http://localhost:2380,default=http://localhost:2381",
            ),
            (
                &["--initial-cluster=default=http://localhost:2380,b=http://localhost:2380"],
                "initial cluster b=http://localhost:2380,default=http://localhost:2380 has duplicate url",
            ),
            (
                &["--initial-cluster="],
                "couldn't find local name \"default\" in the initial cluster configuration",
            ),
        ] {
            assert_eq!(cluster_of(words), Err(message.to_owned()), "{words:?}");
        }
    }
}
