//! Host allow-list and CORS.

use ferrod_config::WebConfig;
use http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN, HOST,
    ORIGIN,
};
use http::{HeaderValue, Request, Response, StatusCode};

use crate::reply::{self, Reply};

/// Restrictions of the pages by host name and by origin.
#[derive(Debug, Clone)]
pub struct Access {
    /// Allowed host names of this server in requests without TLS; `None` allows all.
    hosts: Option<Vec<String>>,
    /// Allowed CORS origins; `None` allows all.
    origins: Option<Vec<String>>,
}

impl Access {
    /// The restrictions of a configuration, in which `*` or an empty list allows all.
    #[must_use]
    pub fn new(web: &WebConfig) -> Access {
        let restricted = |words: &[String]| {
            let open = words.is_empty() || words.iter().any(|word| word == "*");
            (!open).then(|| words.to_vec())
        };
        Access {
            hosts: restricted(&web.host_whitelist),
            origins: restricted(&web.cors),
        }
    }

    /// Refuses a request with an unknown host name. This prevents DNS rebinding: a web page could
    /// resolve its own host name to the address of this server, and then read the responses.
    pub(crate) fn refuse_host<B>(&self, request: &Request<B>) -> Option<Reply> {
        let hosts = self.hosts.as_ref()?;
        let host = host_name(request);
        if hosts.contains(&host) {
            return None;
        }
        let host = ferrod_logging::excerpt(host);
        let text = format!(
            "The Host header {host:?} of this request is not one that this server answers to \
             (CVE-2018-5702). Use TLS, or start the server with: etcd --host-whitelist {host:?}\n"
        );
        Some(reply::text(StatusCode::MISDIRECTED_REQUEST, text))
    }

    /// Returns the CORS headers for the origin of the request.
    pub(crate) fn cors<B>(&self, request: &Request<B>) -> CorsHeaders {
        CorsHeaders(match &self.origins {
            None => Some(HeaderValue::from_static("*")),
            Some(origins) => request
                .headers()
                .get(ORIGIN)
                .filter(|origin| origins.iter().any(|allowed| is_origin(allowed, origin)))
                .cloned(),
        })
    }
}

/// The CORS headers of a response, which tell browsers that pages of an allowed origin may read it.
#[derive(Debug)]
pub struct CorsHeaders(Option<HeaderValue>);

impl CorsHeaders {
    /// Adds the headers, if the origin is allowed.
    pub fn add_to<B>(self, response: &mut Response<B>) {
        let Some(origin) = self.0 else { return };
        let headers = response.headers_mut();
        headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        headers.insert(
            ACCESS_CONTROL_ALLOW_METHODS,
            HeaderValue::from_static("POST, GET, OPTIONS, PUT, DELETE"),
        );
        headers.insert(
            ACCESS_CONTROL_ALLOW_HEADERS,
            HeaderValue::from_static("accept, content-type, authorization"),
        );
    }
}

/// Whether a URL of `--cors` is this origin. The flag needs a port, and browsers leave out the usual one.
#[must_use]
pub fn is_origin(url: &str, origin: &HeaderValue) -> bool {
    let usual_port = if url.starts_with("https:") {
        ":443"
    } else {
        ":80"
    };
    url == origin
        || url
            .strip_suffix(usual_port)
            .is_some_and(|url| url == origin)
}

/// The host name in a request, without the port.
fn host_name<B>(request: &Request<B>) -> String {
    let host = match request.uri().authority() {
        Some(authority) => authority.as_str(),
        None => request
            .headers()
            .get(HOST)
            .and_then(|host| host.to_str().ok())
            .unwrap_or_default(),
    };
    let name = match host.strip_prefix('[') {
        Some(rest) => rest.split(']').next(),
        // An IPv6 address without brackets has no port.
        None if host.matches(':').count() > 1 => Some(host),
        None => host.split(':').next(),
    };
    name.unwrap_or_default().to_owned()
}
