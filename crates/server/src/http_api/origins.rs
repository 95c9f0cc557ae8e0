//! Refuses requests that a web page of another origin lets a browser send.
//!
//! CORS headers only decide who may read a response. A form or a WebSocket needs none of them, so
//! such a request must be refused before it is carried out. Programs other than browsers send no
//! origin, and are not concerned.

use ferrod_http::is_origin;
use ferrod_http::reply::{Reply, text};
use http::header::{HOST, ORIGIN};
use http::{HeaderValue, Request, StatusCode};

const REFUSAL: &str =
    "this request comes from a page of another origin, which --cors does not name\n";

/// The origins that the operator has named.
pub(crate) struct Origins {
    named: Vec<String>,
}

/// Which pages of other origins may send a request while the operator has named none.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ByDefault {
    /// As in etcd.
    All,
    None,
}

impl Origins {
    /// `*` names all.
    pub(crate) fn new(named: &[String]) -> Origins {
        Origins {
            named: named.to_vec(),
        }
    }

    /// Whether the response may tell browsers that any page of another origin may read it.
    pub(crate) fn admits_any(&self, by_default: ByDefault) -> bool {
        by_default == ByDefault::All || !self.named.is_empty()
    }

    /// The response to a request from a page that is not allowed.
    pub(crate) fn refuse<B>(&self, by_default: ByDefault, request: &Request<B>) -> Option<Reply> {
        let origin = request.headers().get(ORIGIN);
        let names_it =
            |named: &String| named == "*" || origin.is_some_and(|it| is_origin(named, it));
        let is_allowed = match self.named[..] {
            [] => by_default == ByDefault::All,
            _ => self.named.iter().any(names_it),
        };
        (!is_allowed && is_foreign(request)).then(|| text(StatusCode::FORBIDDEN, REFUSAL))
    }
}

/// Whether a page of another origin has caused the request.
fn is_foreign<B>(request: &Request<B>) -> bool {
    let header = |name: &str| request.headers().get(name).map(HeaderValue::as_bytes);
    match (header("sec-fetch-site"), header("origin")) {
        // A page cannot set this header, and it is also right behind a proxy that changes the host.
        (Some(b"same-origin"), _) | (None | Some(b"none"), None) => false,
        // A user follows a link, and its page learns nothing. Scripts and images have no origin
        // either.
        (Some(_), None) => header("sec-fetch-mode") != Some(b"navigate"),
        (Some(_), Some(_)) => true,
        (None, Some(origin)) => !is_own(origin, request),
    }
}

/// Whether the origin has the host and the port of the request. The scheme may differ, because a
/// proxy may have ended TLS.
fn is_own<B>(origin: &[u8], request: &Request<B>) -> bool {
    let host = match request.uri().authority() {
        Some(authority) => Some(authority.as_str().as_bytes()),
        None => request.headers().get(HOST).map(HeaderValue::as_bytes),
    };
    let place = origin.strip_prefix(b"http://");
    let place = place.or_else(|| origin.strip_prefix(b"https://"));
    place
        .zip(host)
        .is_some_and(|(place, host)| place.eq_ignore_ascii_case(host))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(headers: &[(&str, &str)]) -> Request<()> {
        let request = Request::get("/kv/a").header(HOST, "db:2379");
        let with = |request: http::request::Builder, &(name, value): &(&str, &str)| {
            request.header(name, value)
        };
        headers.iter().fold(request, with).body(()).unwrap()
    }

    #[test]
    fn only_what_a_foreign_page_causes_is_foreign() {
        let site = |value| ("sec-fetch-site", value);
        for own in [
            &[][..],
            &[("origin", "http://db:2379")],
            &[("origin", "https://DB:2379")],
            &[("origin", "https://proxy"), site("same-origin")],
            &[site("none")],
            &[site("cross-site"), ("sec-fetch-mode", "navigate")],
        ] {
            assert!(!is_foreign(&request(own)), "{own:?}");
        }
        for foreign in [
            &[("origin", "http://db")][..],
            &[("origin", "http://db:23790")],
            &[("origin", "http://db:2379.example")],
            &[("origin", "null")],
            &[("origin", "")],
            &[site("same-site"), ("sec-fetch-mode", "no-cors")],
            &[
                site("cross-site"),
                ("sec-fetch-mode", "navigate"),
                ("origin", "http://shop"),
            ],
        ] {
            assert!(is_foreign(&request(foreign)), "{foreign:?}");
        }
    }
}
