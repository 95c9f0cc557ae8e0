//! Leads a browser from `/` to the dashboard. Other clients get etcd's 404, which probes may expect.

use ferrod_http::reply::{self, Reply};
use http::header::{ACCEPT, LOCATION};
use http::{HeaderValue, Method, Request, StatusCode};

/// Whether a browser asks for `/`.
pub(super) fn is_requested<B>(request: &Request<B>) -> bool {
    let is_browser = |types: &HeaderValue| {
        types
            .to_str()
            .is_ok_and(|types| types.contains("text/html"))
    };
    request.uri().path() == "/"
        && request.method() == Method::GET
        && request.headers().get(ACCEPT).is_some_and(is_browser)
}

/// The location is relative, for proxies that serve the member below a path.
pub(super) fn redirect() -> Reply {
    let mut reply = reply::empty(StatusCode::FOUND);
    reply
        .headers_mut()
        .insert(LOCATION, HeaderValue::from_static("dashboard"));
    reply
}
