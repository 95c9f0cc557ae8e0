//! The member that founds a cluster alone.
//!
//! Its flags name only itself, also after the cluster has grown. If it loses its directory, it would
//! found the cluster again, and it knows nobody to ask. But the other members keep calling its URL. So
//! it listens for them before it creates any data (`listen.rs`). If they call only later, it stops
//! then. In both cases it remembers them (`other_cluster.rs`).

mod listen;

use std::time::Duration;

use ferrod_config::MemberUrl;
use ferrod_node::Status;
use ferrod_recovery::Origin;
use ferrod_store::Member;

use super::caller::Caller;
use super::context::{APPLIED_POLL, PeerContext};
use super::other_cluster::OtherCluster;
pub use listen::Founder;

/// Time after its first start in which a founder yields to a cluster with another id, such as a
/// restored one. Later, a forgotten machine must not stop a store that is in use.
const PROBATION: Duration = Duration::from_secs(10 * 60);
/// Limit of the URLs of a caller at which its claim is checked.
const URLS_MAX: usize = 4;

impl PeerContext {
    /// Stops this member for good if it has founded a cluster in place of that of the caller. Returns
    /// whether it has.
    pub(crate) async fn yields_to(&self, caller: Caller) -> bool {
        let is_young = self.incarnation.boot() == 1 && self.clock.now() < PROBATION;
        // Only this member can have added such a caller, so its log must know it.
        let is_own =
            caller.cluster == self.cluster_id.0 && caller.to.is_none_or(|to| to == self.local.0);
        if !(is_own || is_young) || caller.from == self.local.0 || !self.has_always_been_alone() {
            return false;
        }
        let confirming = async {
            // The entry that adds the caller may be in the log, whose end is known once this one leads.
            self.wait_while_alone(|status| status.soft.leader == self.local)
                .await;
            let last = self.node.status().last;
            self.wait_while_alone(|status| status.applied >= last).await;
            self.has_always_been_alone() && (is_own || self.has_served_with(&caller).await)
        };
        if tokio::time::timeout(self.timeouts.read_timeout, confirming).await != Ok(true) {
            return false;
        }
        let other = OtherCluster {
            cluster: caller.cluster,
            urls: caller.urls,
            has_data: true,
        };
        // This thread may wait for the disk, because it serves no peer.
        self.recovery
            .stop(other.remember(self.peer_incarnations.dir()));
        true
    }

    async fn wait_while_alone(&self, until: impl Fn(Status) -> bool) {
        while self.has_always_been_alone() && !until(self.node.status()) {
            tokio::time::sleep(APPLIED_POLL).await;
        }
    }

    /// A member that was restored or forced into a cluster of one is alone by an operator's will.
    fn has_always_been_alone(&self) -> bool {
        let members = &self.cluster.load().members;
        self.newcomer.origin() == Origin::Empty
            && !self.recovery.is_recovering()
            && members.removed.is_empty()
            && members.present.keys().eq([&self.local.0])
    }

    /// Whether the caller lists a member at the URL of this one that has served clients.
    async fn has_served_with(&self, caller: &Caller) -> bool {
        for url in caller.urls.iter().take(URLS_MAX) {
            if let Ok(url) = MemberUrl::parse(url)
                && let Ok(page) = self.dialer.page(&url, "/members", self.timeouts.dial).await
                && let Ok(members) = serde_json::from_slice::<Vec<Member>>(&page.body)
            {
                let is_here =
                    |member: &Member| member.peer_urls.iter().any(|url| self.urls.contains(url));
                let has_served =
                    |member: &Member| is_here(member) && !member.client_urls.is_empty();
                // The URL of the caller may lead back to this member.
                return members.len() > 1 && members.iter().any(has_served);
            }
        }
        false
    }
}
