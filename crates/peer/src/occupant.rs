//! Finds out whether a certain member runs at a peer URL, without disturbing it.

use std::time::Duration;

use ferrod_config::ids::ClusterId;
use ferrod_node::MemberId;
use ferrod_proto::peer::{CompareRequest, peer_request::Content};

use crate::encryption::PeerDialer;
use crate::waiting::Waiter;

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
    /// Whether a process without data waits at these URLs.
    #[doc(hidden)]
    pub async fn is_empty_at(&self, urls: &[String], timeout: Duration) -> bool {
        let question = Content::Compare(CompareRequest {});
        let answer = self
            .request(ClusterId(0), MemberId::NONE, urls, question, timeout)
            .await;
        answer.is_err_and(|error| error.to_string() == Waiter::Empty.why())
    }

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
