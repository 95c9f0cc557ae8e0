//! Connects a member to its cluster before it has received the membership.
//!
//! Its log names nobody yet, and the others may be unable to call it: Kubernetes can publish the name
//! of a pod only once that is ready. So it calls the members that those in its flags report.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use ferrod_config::{Config, MemberUrl};
use ferrod_engine::Engine;
use ferrod_node::MemberId;
use ferrod_peer::{PeerDialer, PeerDirectory};
use futures_util::FutureExt as _;
use tokio::task::JoinSet;

use super::{JOIN_TIMEOUT, RETRY_PAUSE, ask, others};
use crate::member::open::Opened;

/// Interval of saying what the member waits for.
const WARNING_PERIOD: Duration = Duration::from_secs(5);
/// Interval of checking whether the wait is over.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Calls the other members, and warns until this one has a leader and knows the membership. Ends
/// earlier if the result is dropped.
pub(in crate::member) fn start(config: &Config, opened: &Opened) -> JoinSet<()> {
    let contact = FirstContact {
        engine: opened.engine.clone(),
        directory: opened.directory().clone(),
        dialer: opened.dialer().clone(),
    };
    // A member with a log needs no valid list.
    let urls = config.initial_cluster().map(|initial| others(&initial));
    let mut task = JoinSet::new();
    task.spawn(contact.run(urls.unwrap_or_default()).boxed());
    task
}

struct FirstContact {
    engine: Arc<Engine>,
    directory: Arc<PeerDirectory>,
    dialer: PeerDialer,
}

impl FirstContact {
    async fn run(self, urls: Vec<MemberUrl>) {
        let waiting = async {
            futures_util::future::join_all(urls.into_iter().map(|url| self.follow(url))).await;
            while !self.is_listed() || !self.has_leader() {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        tokio::select! {
            () = waiting => {}
            never = self.warn() => match never {},
        }
    }

    fn is_listed(&self) -> bool {
        let members = &self.engine.cluster.load().members;
        members.present.contains_key(&self.engine.member.0)
    }

    fn has_leader(&self) -> bool {
        self.engine.node.status().soft.leader.known().is_some()
    }

    /// Connects to the members that the one at this URL reports, for as long as that is needed.
    async fn follow(&self, url: MemberUrl) {
        while !self.is_listed() {
            if let Ok(running) = ask(&self.dialer, &url, JOIN_TIMEOUT).await
                && running.cluster == self.engine.cluster_id
                && !self.is_listed()
            {
                for member in running.members {
                    let is_removed = self
                        .engine
                        .cluster
                        .load()
                        .members
                        .removed
                        .contains(&member.id);
                    if member.id != self.engine.member.0 && !is_removed {
                        self.directory.add(MemberId(member.id), &member.peer_urls);
                    }
                }
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    async fn warn(&self) -> Infallible {
        loop {
            tokio::time::sleep(WARNING_PERIOD).await;
            let mut peers = self.directory.all();
            peers.retain(|peer| peer.active_since().is_none());
            let unreachable: Vec<_> = peers.iter().flat_map(|peer| peer.urls()).collect();
            let unreachable = unreachable.join(",");
            match (self.has_leader(), self.is_listed()) {
                (true, true) => {}
                (true, false) => tracing::info!("waiting for the data of the leader"),
                (false, true) => tracing::warn!(
                    unreachable,
                    "waiting for a majority of the members; start the others, and check that their peer URLs can be reached"
                ),
                (false, false) => tracing::warn!(
                    unreachable,
                    "waiting for a leader to join the cluster; check that a majority runs, and that the URLs of --initial-cluster can be reached"
                ),
            }
        }
    }
}
