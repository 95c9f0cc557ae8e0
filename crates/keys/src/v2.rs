//! etcd's v2 API: directories, members and statistics, on the keys of the v3 API.
//!
//! An index is a revision. `docs/directories.md` lists what differs from etcd 3.4, and why.

mod change;
mod changed_node;
mod deletion;
mod error;
mod get;
mod in_order;
mod lifetime;
mod listing;
mod members;
mod node;
mod options;
mod path_state;
mod side_effects;
mod statistics;
mod transactions;
mod wait;
mod watched;
mod write;

use bytes::Bytes;
use http::{HeaderValue, Method, Request, Response, StatusCode};
use serde::Serialize;

use crate::calls::{MemberState, V3Calls};
use crate::key_path::KeyPath;
use crate::responses::{HttpBody, JSON, not_found, only, response, without_body};
use change::V2Change;
use error::{V2Error, V2Fault};
use node::{V2Action, V2Event, V2Node};
use options::V2Options;
pub use statistics::V2Statistics;
use write::Written;

/// Limit of the parts of a name. A transaction compares each directory above a file, and may have
/// 128 comparisons.
const LEVELS_MAX: usize = 40;

const CLUSTER_ID: &str = "x-etcd-cluster-id";
const INDEX: &str = "x-etcd-index";
const RAFT_INDEX: &str = "x-raft-index";
const RAFT_TERM: &str = "x-raft-term";

/// Answers a request whose path begins with `/v2`.
pub async fn answer<C: V3Calls>(
    calls: &C,
    statistics: &V2Statistics,
    request: Request<Bytes>,
) -> Response<HttpBody> {
    let path = request.uri().path().to_owned();
    let path = path.strip_prefix("/v2/").unwrap_or("");
    let (interface, rest) = match path.find('/') {
        Some(slash) => path.split_at(slash),
        None => (path, ""),
    };
    let response = match interface {
        "keys" => keys(calls, statistics, KeyPath::from_url(rest), &request).await,
        "members" => {
            let name = rest.trim_matches('/');
            let mut response = members::members(calls, name, &request).await;
            let cluster_id = id(calls.member().cluster_id);
            response.headers_mut().insert(CLUSTER_ID, cluster_id);
            response
        }
        "machines" => members::machines(calls, request.method()).await,
        "stats" => statistics::page(calls, statistics, rest, request.method()).await,
        "auth" if rest == "/enable" && request.method() == Method::GET => auth_status(calls),
        _ => not_found(),
    };
    match *request.method() {
        Method::HEAD => without_body(response),
        _ => response,
    }
}

/// Tells whether clients need a user, which some ask before anything else.
fn auth_status<C: V3Calls>(calls: &C) -> Response<HttpBody> {
    let body = json_line(&serde_json::json!({ "enabled": calls.is_auth_enabled() }));
    let mut response = response(StatusCode::OK, JSON, body);
    let cluster_id = id(calls.member().cluster_id);
    response.headers_mut().insert(CLUSTER_ID, cluster_id);
    response
}

async fn keys<C: V3Calls>(
    calls: &C,
    statistics: &V2Statistics,
    path: KeyPath,
    request: &Request<Bytes>,
) -> Response<HttpBody> {
    if !["HEAD", "GET", "PUT", "POST", "DELETE"].contains(&request.method().as_str()) {
        return only("HEAD,GET,PUT,POST,DELETE");
    }
    let options = match V2Options::of(request) {
        Ok(_) if path.levels() > LEVELS_MAX => {
            let cause = format!("a name has at most {LEVELS_MAX} parts");
            return refused(calls, &V2Error::new(V2Fault::InvalidField, cause, 0));
        }
        Ok(options) => options,
        Err(error) => return refused(calls, &error),
    };
    if options.wait {
        return match wait::wait(calls, &path, &options).await {
            Ok(waiting) => {
                let events = HttpBody::Parts(statistics.count_watcher(waiting.events));
                let mut response = response(StatusCode::OK, JSON, events);
                add_headers(&mut response, &calls.member(), waiting.revision);
                response
            }
            Err(error) => refused(calls, &error),
        };
    }
    let no_value = options.no_value_on_success;
    let (action, result) = match *request.method() {
        Method::PUT => change(calls, V2Change::put(path, options)).await,
        Method::DELETE => change(calls, V2Change::delete(path, options)).await,
        Method::POST => {
            let created = in_order::create(calls, &statistics.numbers, &path, options).await;
            (V2Action::Create, created)
        }
        _ => (V2Action::Get, get::get(calls, &path, &options).await),
    };
    statistics.count(action, result.is_ok());
    match result {
        Ok(written) => succeeded(calls, written, no_value).await,
        Err(error) => refused(calls, &error),
    }
}

async fn change<C: V3Calls>(calls: &C, change: V2Change) -> (V2Action, Result<Written, V2Error>) {
    (change.action, write::write(calls, &change).await)
}

async fn succeeded<C: V3Calls>(calls: &C, written: Written, no_value: bool) -> Response<HttpBody> {
    use V2Action::{CompareAndSwap, Create, Set, Update};
    let Written {
        mut event,
        revision,
    } = written;
    let is_new = match event.action {
        Create => true,
        Set => event.prev_node.is_none(),
        _ => false,
    };
    let status = match is_new {
        true => StatusCode::CREATED,
        false => StatusCode::OK,
    };
    if no_value && matches!(event.action, Set | Create | Update | CompareAndSwap) {
        event = V2Event {
            action: event.action,
            node: None,
            prev_node: None,
        };
    }
    let bytes = event.node.as_ref().map_or(0, V2Node::bytes);
    let body = match calls.convert(bytes, move || json_line(&event)).await {
        Ok(body) => body,
        Err(error) => return refused(calls, &error.into()),
    };
    let mut response = response(status, JSON, body);
    add_headers(&mut response, &calls.member(), revision);
    response
}

fn refused<C: V3Calls>(calls: &C, error: &V2Error) -> Response<HttpBody> {
    let mut response = response(error.status(), JSON, error.body());
    let headers = response.headers_mut();
    headers.insert(INDEX, HeaderValue::from(error.index));
    headers.insert(CLUSTER_ID, id(calls.member().cluster_id));
    response
}

fn add_headers(response: &mut Response<HttpBody>, member: &MemberState, revision: i64) {
    let headers = response.headers_mut();
    headers.insert(INDEX, HeaderValue::from(revision));
    headers.insert(CLUSTER_ID, id(member.cluster_id));
    headers.insert(RAFT_INDEX, HeaderValue::from(member.raft_index));
    headers.insert(RAFT_TERM, HeaderValue::from(member.raft_term));
}

fn id(id: u64) -> HeaderValue {
    HeaderValue::try_from(format!("{id:x}")).expect("digits are valid in a header")
}

/// Encodes a response as a line of JSON.
fn json_line(value: &impl Serialize) -> String {
    let mut line =
        serde_json::to_string(value).expect("the types have no maps, so they can be encoded");
    line.push('\n');
    // A response may wait long for its client, and counts only with its length.
    line.shrink_to_fit();
    line
}
