//! The headers by which members name themselves and their cluster.

use ferrod_config::MemberUrl;
use ferrod_config::ids::ClusterId;
use ferrod_config::version::{ETCD_MIN_CLUSTER_VERSION, ETCD_VERSION};
use http::header::{HOST, SERVER, USER_AGENT};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Response, request};

use crate::caller::Caller;
use crate::context::PeerContext;
use crate::fetch;

pub(super) const FROM: HeaderName = HeaderName::from_static("x-server-from");
pub(super) const TO: HeaderName = HeaderName::from_static("x-raft-to");
pub(super) const CLUSTER: HeaderName = HeaderName::from_static("x-etcd-cluster-id");
pub(super) const PEER_URLS: HeaderName = HeaderName::from_static("x-peerurls");
const VERSION: HeaderName = HeaderName::from_static("x-server-version");
const MIN_VERSION: HeaderName = HeaderName::from_static("x-min-cluster-version");

pub(super) const PROTOBUF: HeaderValue = HeaderValue::from_static("application/protobuf");
const OWN_NAME: HeaderValue = HeaderValue::from_static("ferrod");

/// Limit of the length of a version, which is stored and shown.
const VERSION_BYTES_MAX: usize = 64;

/// Limit of the length of the URLs of an unknown caller.
const URLS_BYTES_MAX: usize = 4 << 10;

/// Begins a request to a peer URL.
pub(super) fn request(method: Method, url: &MemberUrl, path: &str) -> request::Builder {
    let request = Request::builder().method(method).uri(path);
    request
        .header(HOST, fetch::host(url))
        .header(USER_AGENT, OWN_NAME)
}

/// Begins a request below `/raft`.
pub(crate) fn from_member(
    context: &PeerContext,
    method: Method,
    url: &MemberUrl,
    path: &str,
) -> request::Builder {
    in_cluster(context.cluster_id, method, url, path)
        .header(FROM, context.local.to_string())
        .header(PEER_URLS, context.urls.join(","))
}

/// Begins a request below `/raft` that names no sender.
pub(super) fn in_cluster(
    cluster: ClusterId,
    method: Method,
    url: &MemberUrl,
    path: &str,
) -> request::Builder {
    request(method, url, path)
        .header(CLUSTER, cluster.to_string())
        .header(VERSION, ETCD_VERSION)
        .header(MIN_VERSION, ETCD_MIN_CLUSTER_VERSION)
}

/// Adds the headers of a response below `/raft`.
pub(crate) fn named<B>(context: &PeerContext, mut response: Response<B>) -> Response<B> {
    let cluster = HeaderValue::from_str(&context.cluster_id.to_string());
    let headers = response.headers_mut();
    headers.insert(
        CLUSTER,
        cluster.expect("hexadecimal digits are a header value"),
    );
    headers.insert(VERSION, HeaderValue::from_static(ETCD_VERSION));
    headers.insert(SERVER, OWN_NAME);
    response
}

/// Whether ferrod has sent a request or a response with these headers.
pub(super) fn are_ferrods(headers: &HeaderMap) -> bool {
    [SERVER, USER_AGENT]
        .iter()
        .any(|name| headers.get(name) == Some(&OWN_NAME))
}

/// The version of the etcd that has sent a request or a response with these headers, if one has.
pub(super) fn version_of_etcd(headers: &HeaderMap) -> Option<&str> {
    let version = headers.get(VERSION)?.to_str().ok()?;
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b".-+".contains(&byte);
    let is_version = version.len() <= VERSION_BYTES_MAX && version.bytes().all(is_plain);
    (is_version && !are_ferrods(headers)).then_some(version)
}

/// The id of a member or a cluster in a header.
pub(super) fn id(headers: &HeaderMap, name: &HeaderName) -> Option<u64> {
    u64::from_str_radix(headers.get(name)?.to_str().ok()?, 16).ok()
}

/// The peer URLs that a caller names.
pub(super) fn urls(headers: &HeaderMap) -> Vec<String> {
    let urls = headers.get(PEER_URLS).and_then(|urls| urls.to_str().ok());
    let urls = urls.filter(|urls| urls.len() <= URLS_BYTES_MAX);
    let urls = urls.into_iter().flat_map(|urls| urls.split(','));
    urls.filter(|url| !url.is_empty())
        .map(str::to_owned)
        .collect()
}

/// The member that has sent a request with these headers, if one has.
pub(crate) fn caller(headers: &HeaderMap) -> Option<Caller> {
    Some(Caller {
        cluster: id(headers, &CLUSTER)?,
        from: id(headers, &FROM)?,
        to: id(headers, &TO),
        urls: urls(headers),
    })
}
