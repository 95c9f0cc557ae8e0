//! Asks an etcd what this member would ask a ferrod with a call of its own protocol.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use ferrod_config::MemberUrl;
use ferrod_config::ids::ClusterId;
use ferrod_proto::etcdserverpb::{
    LeaseKeepAliveRequest, LeaseKeepAliveResponse, LeaseTimeToLiveRequest,
};
use ferrod_proto::leasepb::{LeaseInternalRequest, LeaseInternalResponse};
use ferrod_proto::peer::{
    PeerResponse, PromoteResponse, RenewResponse, StateHashRequest, StateHashResponse,
    TimeToLiveRequest, TimeToLiveResponse, peer_request, peer_response,
};
use ferrod_proto::{ApiError, Code};
use ferrod_requests::RequestError;
use ferrod_store::Member;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{Method, Response, StatusCode, request};
use prost::Message;
use tokio::sync::Semaphore;

use super::client::{self, CONNECTIONS_MAX, EtcdClient, RESPONSE_BYTES_MAX};
use super::hash_page::{HashRequest, HashResponse};
use super::headers::{self, CLUSTER, PROTOBUF};
use crate::encryption::PeerDialer;

/// Limit of the size of a response with the names of all keys of a lease.
const KEYS_BYTES_MAX: usize = 1 << 30;

/// Time for which an etcd may not have reached the revision of a hash, and the pause between two
/// requests meanwhile.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);
const CATCH_UP_PAUSE: Duration = Duration::from_millis(50);

/// A renewal that takes longer lets the next one begin. etcd holds that of an expired
/// lease until the lease is revoked.
const RENEWAL_TURN: Duration = Duration::from_millis(20);

/// Sends requests to the etcds of a cluster. The caller limits their time.
pub(crate) struct EtcdRequests {
    cluster: ClusterId,
    client: EtcdClient,
    /// Lets a burst of renewals share the connections that are kept.
    renewal_turns: Semaphore,
}

impl EtcdRequests {
    pub(crate) fn new(cluster: ClusterId, dialer: PeerDialer) -> EtcdRequests {
        EtcdRequests {
            cluster,
            client: EtcdClient::new(dialer),
            renewal_turns: Semaphore::new(CONNECTIONS_MAX),
        }
    }

    /// Sends a request to the etcd at `url`.
    ///
    /// # Errors
    /// The error of the member or of the connection, or that etcd has no such request.
    pub(crate) async fn call(
        &self,
        url: &MemberUrl,
        content: peer_request::Content,
    ) -> Result<PeerResponse, RequestError> {
        use {peer_request::Content as Asked, peer_response::Content as Answer};
        let answer = match content {
            // This keeps a connection open.
            Asked::Renew(request) if request.leases.is_empty() => {
                self.send(
                    url,
                    headers::request(Method::GET, url, "/version"),
                    Bytes::new(),
                )
                .await?;
                Answer::Renew(RenewResponse::default())
            }
            Asked::Renew(request) => {
                let ttls = stream::iter(request.leases).map(|id| self.renew(url, id));
                let ttls = ttls.buffered(CONNECTIONS_MAX).try_collect().await?;
                Answer::Renew(RenewResponse { ttls })
            }
            Asked::TimeToLive(request) => {
                Answer::TimeToLive(self.time_to_live(url, request).await?)
            }
            Asked::Promote(request) => return self.promote(url, request.member, None).await,
            Asked::Hash(request) => Answer::Hash(self.hash(url, request).await?),
            _ => {
                return Err(RequestError::peer(
                    Code::Unimplemented,
                    "etcd has no such request",
                ));
            }
        };
        Ok(PeerResponse {
            content: Some(answer),
        })
    }

    /// Whether each member is a learner, for the etcd at `url` when it has applied all that is
    /// committed now.
    ///
    /// # Errors
    /// The error of the member or of the connection.
    pub(crate) async fn roles(&self, url: &MemberUrl) -> Result<BTreeMap<u64, bool>, RequestError> {
        let page = async |path| {
            let response = self
                .send(url, headers::request(Method::GET, url, path), Bytes::new())
                .await?;
            match response.status() {
                StatusCode::OK => Ok(response.into_body()),
                _ => Err(unexpected(&response)),
            }
        };
        // Unlike the list of members, this page is a linearizable read.
        page("/downgrade/enabled").await?;
        let members: Vec<Member> =
            serde_json::from_slice(&page("/members").await?).map_err(failed)?;
        Ok(members
            .iter()
            .map(|member| (member.id, member.is_learner))
            .collect())
    }

    async fn renew(&self, url: &MemberUrl, id: i64) -> Result<i64, RequestError> {
        let request = LeaseKeepAliveRequest { id };
        let mut renewing =
            std::pin::pin!(self.about_lease(url, "/leases", &request, RESPONSE_BYTES_MAX));
        let turn = self.renewal_turns.acquire().await;
        let prompt = tokio::time::timeout(RENEWAL_TURN, &mut renewing).await;
        drop(turn);
        let response: Option<LeaseKeepAliveResponse> = match prompt {
            Ok(response) => response?,
            Err(_) => renewing.await?,
        };
        Ok(response.map_or(0, |response| response.ttl))
    }

    async fn time_to_live(
        &self,
        url: &MemberUrl,
        TimeToLiveRequest { id, keys }: TimeToLiveRequest,
    ) -> Result<TimeToLiveResponse, RequestError> {
        let request = LeaseInternalRequest {
            lease_time_to_live_request: Some(LeaseTimeToLiveRequest { id, keys }),
        };
        let response: Option<LeaseInternalResponse> = self
            .about_lease(url, "/leases/internal", &request, KEYS_BYTES_MAX)
            .await?;
        let found = response.and_then(|response| response.lease_time_to_live_response);
        Ok(
            found.map_or_else(TimeToLiveResponse::default, |found| TimeToLiveResponse {
                known: true,
                seconds: found.ttl,
                granted: found.granted_ttl,
                keys: found.keys,
            }),
        )
    }

    /// Sends a request about a lease. Returns `None` if the lease does not exist.
    async fn about_lease<R: Message + Default>(
        &self,
        url: &MemberUrl,
        path: &str,
        body: &impl Message,
        response_bytes_max: usize,
    ) -> Result<Option<R>, RequestError> {
        let request = headers::request(Method::POST, url, path).header(CONTENT_TYPE, PROTOBUF);
        let response = self
            .client
            .send(url, request, body.encode_to_vec(), response_bytes_max)
            .await;
        let response = response.map_err(failed)?;
        match response.status() {
            StatusCode::OK => R::decode(response.into_body()).map(Some).map_err(failed),
            // The same status from a proxy must not end a lease.
            StatusCode::NOT_FOUND if says(&response, "lease not found") => Ok(None),
            _ if says(&response, &RequestError::NotPrimary.to_string()) => {
                Err(RequestError::NotPrimary)
            }
            _ => Err(unexpected(&response)),
        }
    }

    /// Asks the etcd at `url`, which leads, to promote a learner for the client with this token.
    ///
    /// # Errors
    /// The error of the member or of the connection.
    pub(crate) async fn promote(
        &self,
        url: &MemberUrl,
        learner: u64,
        token: Option<&str>,
    ) -> Result<PeerResponse, RequestError> {
        let mut request =
            headers::request(Method::POST, url, &format!("/members/promote/{learner}"));
        if let Some(token) = token {
            request = request.header(AUTHORIZATION, token);
        }
        let response = self.send(url, request, Bytes::new()).await?;
        match response.status() {
            StatusCode::OK => Ok(PeerResponse {
                content: Some(peer_response::Content::Promote(PromoteResponse {})),
            }),
            StatusCode::NOT_FOUND => Err(ApiError::MemberNotFound.into()),
            StatusCode::PRECONDITION_FAILED if says(&response, "in sync with leader") => {
                Err(ApiError::LearnerNotReady.into())
            }
            StatusCode::PRECONDITION_FAILED => Err(ApiError::NotLearner.into()),
            _ => Err(unexpected(&response)),
        }
    }

    async fn hash(
        &self,
        url: &MemberUrl,
        wanted: StateHashRequest,
    ) -> Result<StateHashResponse, RequestError> {
        // For the revision of a compaction, etcd answers with the hash that it has kept. If that is
        // the newest revision, it computes one for 0.
        let is_hidden = !wanted.of_compaction && wanted.revision == wanted.compact_revision;
        let revision = if is_hidden { 0 } else { wanted.revision };
        let body = Bytes::from(serde_json::json!(HashRequest { revision }).to_string());
        for _ in 0..CATCH_UP_TIMEOUT.as_millis() / CATCH_UP_PAUSE.as_millis() {
            let request = headers::request(Method::GET, url, "/members/hashkv");
            let request = request.header(CLUSTER, self.cluster.to_string());
            let response = self.send(url, request, body.clone()).await?;
            match response.status() {
                StatusCode::OK => {
                    let found: HashResponse =
                        serde_json::from_slice(response.body()).map_err(failed)?;
                    let point = (found.hash_revision, found.compact_revision);
                    return Ok(StateHashResponse {
                        known: point == (wanted.revision, wanted.compact_revision),
                        hash: found.hash,
                    });
                }
                StatusCode::BAD_REQUEST if says(&response, "has been compacted") => break,
                StatusCode::BAD_REQUEST if says(&response, "future revision") => {}
                _ => return Err(unexpected(&response)),
            }
            tokio::time::sleep(CATCH_UP_PAUSE).await;
        }
        Ok(StateHashResponse::default())
    }

    async fn send(
        &self,
        url: &MemberUrl,
        request: request::Builder,
        body: Bytes,
    ) -> Result<Response<Bytes>, RequestError> {
        let response = self
            .client
            .send(url, request, body, RESPONSE_BYTES_MAX)
            .await;
        response.map_err(failed)
    }
}

fn says(response: &Response<Bytes>, text: &str) -> bool {
    str::from_utf8(response.body()).is_ok_and(|body| body.contains(text))
}

fn unexpected(response: &Response<Bytes>) -> RequestError {
    failed(client::describe(response))
}

fn failed(reason: impl ToString) -> RequestError {
    RequestError::peer(Code::Unavailable, reason.to_string())
}
