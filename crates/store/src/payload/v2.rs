//! The requests to the v2 API by which etcd up to version 3.5 publishes the names of members and the
//! version of the cluster. They may still be in the log of a later version.

use bytes::Bytes;
use ferrod_proto::etcdserverpb::InternalRaftRequest;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::membershippb::{
    Attributes, ClusterMemberAttrSetRequest, ClusterVersionSetRequest,
};
use prost::Message;
use serde::Deserialize;

/// Unlike all other requests, it is not in an envelope.
#[derive(Clone, PartialEq, Message)]
struct V2Request {
    #[prost(uint64, tag = "1")]
    id: u64,
    #[prost(string, tag = "2")]
    method: String,
    #[prost(string, tag = "3")]
    path: String,
    #[prost(string, tag = "4")]
    value: String,
}

/// The value of a member's attributes.
#[derive(Deserialize)]
struct Published {
    name: Option<String>,
    #[serde(rename = "clientURLs")]
    client_urls: Option<Vec<String>>,
}

/// Returns the request that has taken its place; `None` for any other payload.
pub(super) fn announcement(payload: &Bytes) -> Option<InternalRaftRequest> {
    let put = V2Request::decode(payload.clone()).ok();
    let put = put.filter(|request| request.method == "PUT")?;
    let request = if put.path == "/0/version" {
        Request::ClusterVersionSet(ClusterVersionSetRequest { ver: put.value })
    } else {
        let member = put.path.strip_prefix("/0/members/")?;
        let member_id = u64::from_str_radix(member.strip_suffix("/attributes")?, 16).ok()?;
        let published: Published = serde_json::from_str(&put.value).ok()?;
        Request::ClusterMemberAttrSet(ClusterMemberAttrSetRequest {
            member_id,
            member_attributes: Some(Attributes {
                name: published.name.unwrap_or_default(),
                client_urls: published.client_urls.unwrap_or_default(),
            }),
        })
    };
    Some(InternalRaftRequest {
        header: None,
        id: put.id,
        request: Some(request),
    })
}
