//! The client for the members, whose endpoints may change.

use std::sync::Arc;
use std::time::Duration;

use ferrod_client::{Client, Config};
use ferrod_proto::etcdserverpb::Member;
use parking_lot::Mutex;
use tokio::time::sleep;

use super::own_connections::{Connections, UNNEEDED_INTERVAL};
use super::security;
use crate::error::Error;
use crate::flags::ConnectionFlags;

/// How to reach the members.
pub(super) struct UpstreamConfig {
    client: Config,
    /// `None` keeps the endpoints as they are.
    sync_interval: Option<Duration>,
}

impl UpstreamConfig {
    pub(super) fn new(
        endpoints: Vec<String>,
        flags: &ConnectionFlags,
    ) -> Result<UpstreamConfig, Error> {
        let tls = security::for_members(flags, &endpoints)?;
        let defaults = Config::new(endpoints);
        let positive = |duration: Duration| (!duration.is_zero()).then_some(duration);
        let keepalive_interval = positive(flags.dial_keepalive_time);
        Ok(UpstreamConfig {
            sync_interval: positive(flags.endpoints_auto_sync_interval),
            client: Config {
                keepalive_interval: keepalive_interval.unwrap_or(defaults.keepalive_interval),
                keepalive_timeout: flags.dial_keepalive_timeout,
                tls,
                ..defaults
            },
        })
    }
}

/// The connections of a thread to the members. Clones share them.
#[derive(Clone)]
pub(super) struct Upstream {
    /// Replaced when the members have changed. Calls that are running keep the old ones.
    connections: Arc<Mutex<Arc<Connections>>>,
    config: Arc<Config>,
    sync_interval: Option<Duration>,
}

impl Upstream {
    pub(super) async fn connect(config: &UpstreamConfig) -> Result<Upstream, Error> {
        let client = Client::connect(config.client.clone()).await?;
        Ok(Upstream {
            connections: Arc::new(Mutex::new(Connections::new(client))),
            config: Arc::new(config.client.clone()),
            sync_interval: config.sync_interval,
        })
    }

    /// The client for calls of the proxy itself, and for those that it makes for several clients.
    pub(super) fn client(&self) -> Client {
        self.connections().shared.clone()
    }

    pub(super) fn connections(&self) -> Arc<Connections> {
        self.connections.lock().clone()
    }

    /// Closes connections when they are not needed any more. Never returns.
    pub(super) async fn close_unneeded(&self) -> Error {
        loop {
            sleep(UNNEEDED_INTERVAL).await;
            self.connections().close_unneeded();
        }
    }

    /// Endpoints and certificates as they were configured.
    pub(super) fn config(&self) -> &Config {
        &self.config
    }

    pub(super) fn sync_interval(&self) -> Option<Duration> {
        self.sync_interval
    }

    /// Reads the list of members after each pause, and uses their addresses as endpoints.
    pub(super) async fn follow_members(&self, pause: Duration) -> Error {
        let mut known = Vec::new();
        loop {
            sleep(pause).await;
            let list = match self.client().member_list(true).await {
                Ok(list) => list,
                Err(error) => {
                    let error = error.with_cause();
                    tracing::warn!(error, "failed to read the list of members");
                    continue;
                }
            };
            let endpoints = endpoints_of(list.members, self.config.tls.is_some());
            if endpoints.is_empty() || endpoints == known {
                continue;
            }
            let config = Config {
                endpoints: endpoints.clone(),
                ..(*self.config).clone()
            };
            match Client::connect(config).await {
                Ok(client) => {
                    let urls = ferrod_logging::json(&endpoints);
                    tracing::info!(endpoints = urls.as_field(), "the members have changed");
                    *self.connections.lock() = Connections::new(client);
                    known = endpoints;
                }
                Err(error) => tracing::warn!(%error, "failed to use the addresses of the members"),
            }
        }
    }
}

/// The client URLs of the voters, sorted. A URL without TLS would take it from all connections.
fn endpoints_of(members: Vec<Member>, needs_tls: bool) -> Vec<String> {
    let voters = members.into_iter().filter(|member| !member.is_learner);
    let mut endpoints: Vec<String> = voters.flat_map(|member| member.client_urls).collect();
    endpoints.retain(|url| !needs_tls || security::wants_tls(url) != Some(false));
    endpoints.sort();
    endpoints
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn following_the_members_does_not_end_tls() {
        let member = Member {
            client_urls: vec!["https://a:1".into(), "http://a:2".into()],
            ..Member::default()
        };
        assert_eq!(endpoints_of(vec![member.clone()], true), ["https://a:1"]);
        assert_eq!(
            endpoints_of(vec![member], false),
            ["http://a:2", "https://a:1"]
        );
    }
}
