//! Finds out whether a certain member runs at a peer URL, without disturbing it.

use std::time::Duration;

use ferrod_config::ids::ClusterId;
use ferrod_node::MemberId;

use crate::encryption::PeerDialer;

/// Who answers at a peer URL. Of several answers, the greatest counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Occupant {
    /// Nobody, or a process that does not tell.
    Unknown,
    /// Another member than the expected one.
    Other,
    /// The expected member.
    Expected,
}

impl PeerDialer {
    /// Who answers at a URL within the timeout, whether it runs ferrod or etcd.
    #[doc(hidden)]
    pub async fn occupant(
        &self,
        cluster: ClusterId,
        expected: MemberId,
        url: &str,
        timeout: Duration,
    ) -> Occupant {
        let (ferrod, etcd) = tokio::join!(
            self.is_ferrod_member_at(cluster, expected, url, timeout),
            tokio::time::timeout(
                timeout,
                self.is_etcd_member_at(cluster, expected, url, timeout)
            ),
        );
        match ferrod.or(etcd.ok().flatten()) {
            Some(true) => Occupant::Expected,
            Some(false) => Occupant::Other,
            None => Occupant::Unknown,
        }
    }
}
