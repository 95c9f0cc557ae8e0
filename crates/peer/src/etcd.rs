//! The protocol of etcd's members, which is used with each peer that runs etcd.
//!
//! It is HTTP/1.1 on the peer URLs. Each member requests two endless responses from each other one,
//! and reads that one's raft messages from them (`link.rs`, `serve.rs`, `frames.rs`). A message for
//! a member without such a stream is posted. Snapshots, renewals of leases, promotions and hashes
//! are requests of their own (`requests.rs`, and `snapshot.rs` of this crate).
//!
//! A member may return with another program, so each connection decides anew (`meeting.rs`). ferrod
//! names itself in a header of its requests and responses.
//!
//! Start reading in `link.rs`.

mod client;
mod frames;
mod hand_over;
mod hash_page;
mod headers;
mod link;
mod meeting;
mod message;
mod requests;
mod serve;

use std::time::Duration;

use ferrod_config::MemberUrl;
use ferrod_config::ids::ClusterId;
use ferrod_node::MemberId;
use ferrod_store::Member;
use http::{Method, StatusCode};
use tonic::body::Body;

use super::encryption::PeerDialer;
use super::lane::Lane;
pub use frames::{EtcdStream, FrameDecoder};
pub(crate) use hash_page::hash_page;
pub(crate) use headers::{caller, from_member, named};
pub(crate) use link::{detect, run as run_link};
pub use message::EtcdMessageError;
pub(crate) use message::{decode_snapshot, encode_snapshot};
pub(crate) use requests::EtcdRequests;
pub(crate) use serve::{post, stream};

/// A request that is harmless for etcd, because no member has this id.
const STREAM_OF_NO_MEMBER: &str = "/raft/stream/message/0";

/// The error of the releases that could not be in a cluster with members of etcd.
pub const SPEAKS_ETCD: &str = "the peers speak etcd's protocol, and ferrod cannot be a member of a cluster of etcd; to \
    migrate, start a new cluster of ferrod alone and copy the keys into it, as `etcdctl make-mirror` does";

impl PeerDialer {
    /// Whether etcd answers at `url` within `timeout`.
    pub async fn is_etcd(&self, url: &MemberUrl, timeout: Duration) -> bool {
        self.etcd_version(url, timeout).await.is_some()
    }

    /// The version of the etcd that answers at `url` within `timeout`, if one does.
    pub async fn etcd_version(&self, url: &MemberUrl, timeout: Duration) -> Option<String> {
        let requesting = self.get(url, STREAM_OF_NO_MEMBER);
        let answer = tokio::time::timeout(timeout, requesting).await.ok()?.ok()?;
        headers::version_of_etcd(answer.headers()).map(str::to_owned)
    }

    /// Whether the etcd at a URL is this very member. `None` if no etcd tells.
    ///
    /// An etcd has a stream for each member that it lists, except itself. The request names no
    /// receiver, so it is refused before it could replace a stream that is in use.
    pub(crate) async fn is_etcd_member_at(
        &self,
        cluster: ClusterId,
        member: MemberId,
        url: &str,
        timeout: Duration,
    ) -> Option<bool> {
        let url = MemberUrl::parse(url).ok()?;
        let path = format!("{}{member}", EtcdStream::of(Lane::Urgent).path());
        let request = headers::in_cluster(cluster, Method::GET, &url, &path);
        let request = request.body(Body::empty()).ok()?;
        let mut connection = self.connect_http1(&url).await.ok()?;
        let response = connection.send_request(request).await.ok()?;
        headers::version_of_etcd(response.headers())?;
        if response.status() != StatusCode::NOT_FOUND {
            return Some(false);
        }
        let page = self.page(&url, "/members", timeout).await.ok()?;
        let listed: Vec<Member> = serde_json::from_slice(&page.body).ok()?;
        Some(listed.iter().any(|listed| listed.id == member.0))
    }
}
