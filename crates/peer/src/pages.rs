//! HTTP pages of the peer port: members, version, and the requests that etcd's tools and members
//! send there.

use std::fmt::Display;
use std::time::Duration;

use bytes::Bytes;
use ferrod_config::version::ETCD_VERSION;
use ferrod_http::clean_path;
use ferrod_http::reply::{self, JSON, PLAIN, Reply};
use ferrod_node::MemberId;
use ferrod_proto::etcdserverpb::{
    LeaseKeepAliveRequest, LeaseKeepAliveResponse, LeaseTimeToLiveResponse, ResponseHeader,
};
use ferrod_proto::leasepb::{LeaseInternalRequest, LeaseInternalResponse};
use ferrod_proto::peer::{
    PeerResponse, RenewRequest, TimeToLiveRequest, peer_request, peer_response,
};
use ferrod_proto::{ApiError, Code};
use ferrod_store::{Cluster, Member};
use http::header::AUTHORIZATION;
use http::{HeaderValue, Method, Request, StatusCode};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use prost::Message;
use tokio::sync::oneshot;

use super::context::PeerContext;
use super::etcd;
use super::received_requests::ReceivedRequest;
use ferrod_requests::RequestError;

const PROTOBUF: HeaderValue = HeaderValue::from_static("application/protobuf");
const PROMOTE: &str = "/members/promote/";
/// Limit of the size of a request about a lease or a hash.
const BODY_BYTES_MAX: usize = 64 << 10;
/// Pause between two looks at a lease that has expired.
const REVOCATION_PAUSE: Duration = Duration::from_millis(50);

/// Answers a request.
pub(crate) async fn answer<B>(context: &PeerContext, request: Request<B>) -> Reply
where
    B: hyper::body::Body<Data = Bytes>,
    B::Error: Into<Box<dyn std::error::Error + Send + Sync>>,
{
    if let Some(redirect) = clean_path::redirect(&request) {
        return redirect;
    }
    let path = request.uri().path();
    let (is_get, is_post) = (
        request.method() == Method::GET,
        request.method() == Method::POST,
    );
    match path {
        "/version" | "/members" | "/downgrade/enabled" if !is_get => reply::only_get(),
        "/version" => version(&context.cluster.load()),
        "/members" => with_cluster(context, members(&context.cluster.load())),
        "/downgrade/enabled" => with_cluster(context, downgrade_enabled(context).await),
        "/raft/probing" => probing(context),
        "/members/hashkv" if !is_get => reply::only_get(),
        "/members/hashkv" => {
            let headers = request.headers().clone();
            let hash = async |body| etcd::hash_page(context, &headers, body).await;
            with_cluster(context, with_body(request, hash).await)
        }
        "/leases" | "/leases/internal" if !is_post => {
            text(StatusCode::METHOD_NOT_ALLOWED, "Method not allowed")
        }
        "/leases" => with_body(request, async |body| renew(context, body).await).await,
        "/leases/internal" => {
            with_body(request, async |body| time_to_live(context, body).await).await
        }
        _ => match path.strip_prefix(PROMOTE) {
            Some(_) if !is_post => reply::only("POST"),
            Some(id) => {
                let token = request.headers().get(AUTHORIZATION).cloned();
                with_cluster(context, promote(context, id, token).await)
            }
            None => reply::not_found(),
        },
    }
}

fn with_cluster(context: &PeerContext, mut page: Reply) -> Reply {
    let id = HeaderValue::from_str(&context.cluster_id.to_string());
    let id = id.expect("hexadecimal digits are a header value");
    page.headers_mut().insert("x-etcd-cluster-id", id);
    page
}

fn text(status: StatusCode, text: impl Display) -> Reply {
    reply::text(status, format!("{text}\n"))
}

async fn with_body<B>(request: Request<B>, answer: impl AsyncFnOnce(Bytes) -> Reply) -> Reply
where
    B: hyper::body::Body<Data = Bytes>,
    B::Error: Into<Box<dyn std::error::Error + Send + Sync>>,
{
    let body = Limited::new(request.into_body(), BODY_BYTES_MAX);
    match body.collect().await {
        Ok(body) => answer(body.to_bytes()).await,
        Err(error) if error.is::<LengthLimitError>() => {
            text(StatusCode::PAYLOAD_TOO_LARGE, "request body too large")
        }
        Err(_) => text(StatusCode::BAD_REQUEST, "error reading body"),
    }
}

fn version(cluster: &Cluster) -> Reply {
    let version = cluster.version.as_deref();
    let (decided, storage) = (
        version.unwrap_or("not_decided"),
        version.unwrap_or("unknown"),
    );
    let body = format!(
        r#"{{"etcdserver":"{ETCD_VERSION}","etcdcluster":"{decided}","storage":"{storage}"}}"#
    );
    reply::reply(StatusCode::OK, JSON, body)
}

fn members(cluster: &Cluster) -> Reply {
    let members: Vec<&Member> = cluster.members.present.values().collect();
    match serde_json::to_string(&members) {
        Ok(json) => reply::reply(StatusCode::OK, JSON, json + "\n"),
        Err(error) => reply::text(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()),
    }
}

/// The page `/raft/probing`, by which members measure the round trip time and the difference of
/// their clocks.
fn probing(context: &PeerContext) -> Reply {
    match jiff::Timestamp::try_from(context.clock.wall()) {
        Ok(now) => {
            let body = format!("{{\"OK\":true,\"Now\":\"{now}\"}}\n");
            reply::reply(StatusCode::OK, PLAIN, body)
        }
        Err(error) => text(StatusCode::INTERNAL_SERVER_ERROR, error),
    }
}

/// The page `/downgrade/enabled`, which a member that joins asks for.
async fn downgrade_enabled(context: &PeerContext) -> Reply {
    match queue(context, |reply| ReceivedRequest::Barrier { reply }).await {
        Ok(()) => {
            let plain = HeaderValue::from_static("text/plain");
            let enabled = context.cluster.load().downgrade.is_some();
            reply::reply(StatusCode::OK, plain, enabled.to_string())
        }
        Err(error) => {
            let why = format!("failed linearized read: {error}");
            text(StatusCode::INTERNAL_SERVER_ERROR, why)
        }
    }
}

async fn promote(context: &PeerContext, id: &str, token: Option<HeaderValue>) -> Reply {
    let Ok(member) = id.parse().map(MemberId) else {
        let why = format!("member {id} not found in cluster");
        return text(StatusCode::NOT_FOUND, why);
    };
    let request = |reply| ReceivedRequest::Promote {
        member,
        token,
        reply,
    };
    let Err(refused) = queue(context, request).await else {
        return members(&context.cluster.load());
    };
    match refused {
        RequestError::Api(ApiError::MemberNotFound) => {
            text(StatusCode::NOT_FOUND, "membership: ID not found")
        }
        RequestError::Api(ApiError::NotLearner) => {
            let why = "membership: can only promote a learner member";
            text(StatusCode::PRECONDITION_FAILED, why)
        }
        RequestError::Api(error @ ApiError::LearnerNotReady) => {
            text(StatusCode::PRECONDITION_FAILED, error)
        }
        _ => {
            let body = r#"{"message":"Internal Server Error"}"#;
            reply::reply(StatusCode::INTERNAL_SERVER_ERROR, JSON, body)
        }
    }
}

/// Renews a lease, if this member is the leader.
async fn renew(context: &PeerContext, body: Bytes) -> Reply {
    let Ok(LeaseKeepAliveRequest { id }) = Message::decode(body) else {
        return text(StatusCode::BAD_REQUEST, "error unmarshalling request");
    };
    let deadline = context.clock.now() + context.timeouts.read_timeout;
    loop {
        let wanted = peer_request::Content::Renew(RenewRequest { leases: vec![id] });
        let ttls = match call(context, wanted).await {
            Ok(Some(peer_response::Content::Renew(renewed))) => renewed.ttls,
            Ok(_) => return text(StatusCode::BAD_REQUEST, RequestError::NotPrimary),
            Err(error) => return text(StatusCode::BAD_REQUEST, error),
        };
        match ttls[..] {
            [0] => return text(StatusCode::NOT_FOUND, LEASE_NOT_FOUND),
            [ttl] if ttl > 0 => {
                return protobuf(&LeaseKeepAliveResponse {
                    header: None,
                    id,
                    ttl,
                });
            }
            // It has expired, but until it is revoked it has its keys, and a new leader revives it.
            _ if context.clock.now() < deadline => tokio::time::sleep(REVOCATION_PAUSE).await,
            _ => return text(StatusCode::REQUEST_TIMEOUT, "the lease is not revoked yet"),
        }
    }
}

/// Answers with the remaining time of a lease, if this member is the leader.
async fn time_to_live(context: &PeerContext, body: Bytes) -> Reply {
    let request = LeaseInternalRequest::decode(body);
    let request = request.map(|request| request.lease_time_to_live_request);
    let Ok(Some(wanted)) = request else {
        return text(StatusCode::BAD_REQUEST, "error unmarshalling request");
    };
    let id = wanted.id;
    let keys = wanted.keys;
    let wanted = peer_request::Content::TimeToLive(TimeToLiveRequest { id, keys });
    match call(context, wanted).await {
        Ok(Some(peer_response::Content::TimeToLive(found))) if found.known => {
            let found = LeaseTimeToLiveResponse {
                header: Some(ResponseHeader::default()),
                id,
                ttl: found.seconds,
                granted_ttl: found.granted,
                keys: found.keys,
            };
            protobuf(&LeaseInternalResponse {
                lease_time_to_live_response: Some(found),
            })
        }
        Ok(Some(peer_response::Content::TimeToLive(_))) => {
            text(StatusCode::NOT_FOUND, LEASE_NOT_FOUND)
        }
        // Only the leader knows the remaining time.
        _ => text(
            StatusCode::INTERNAL_SERVER_ERROR,
            RequestError::NotPrimary.to_string(),
        ),
    }
}

const LEASE_NOT_FOUND: &str = "lease not found";

fn protobuf(message: &impl Message) -> Reply {
    reply::reply(StatusCode::OK, PROTOBUF, message.encode_to_vec())
}

async fn call(
    context: &PeerContext,
    content: peer_request::Content,
) -> Result<Option<peer_response::Content>, RequestError> {
    let response = queue(context, |reply| ReceivedRequest::Peer { content, reply }).await;
    response.map(|PeerResponse { content }| content)
}

/// Queues a request for the task that answers it, and waits for the result.
async fn queue<T>(
    context: &PeerContext,
    request: impl FnOnce(oneshot::Sender<Result<T, RequestError>>) -> ReceivedRequest,
) -> Result<T, RequestError> {
    let (reply, receiver) = oneshot::channel();
    let queued = context.requests.try_send(request(reply));
    let full = |_| RequestError::peer(Code::ResourceExhausted, "too many waiting requests");
    queued.map_err(full)?;
    let stopping = |_| RequestError::peer(Code::Unavailable, "the member is stopping");
    receiver.await.map_err(stopping)?
}
