//! Redirects from paths such as `//health` to `/health`.

use http::header::{CONTENT_TYPE, LOCATION};
use http::{HeaderValue, Method, Request, StatusCode};

use crate::reply::{self, Reply};

const HTML: HeaderValue = HeaderValue::from_static("text/html; charset=utf-8");
/// A longer target is only in the header, because escaping can make it five times as long.
const LINK_BYTES_MAX: usize = 1 << 10;

/// Redirects a request whose path has empty segments, `.` or `..` to the path without them, as Go's
/// HTTP library does. Returns `None` if the path has none.
///
/// Clients send such paths if they append `/health` to an address that ends with a slash.
pub fn redirect<B>(request: &Request<B>) -> Option<Reply> {
    let path = request.uri().path();
    let mut target = clean(path)?;
    if let Some(query) = request.uri().query() {
        target = format!("{target}?{query}");
    }
    let location = HeaderValue::from_bytes(target.as_bytes()).ok()?;
    let status = StatusCode::TEMPORARY_REDIRECT;
    let mut reply = match *request.method() {
        Method::GET if target.len() <= LINK_BYTES_MAX => {
            let link = escape(&target);
            let body = format!("<a href=\"{link}\">Temporary Redirect</a>.\n\n");
            reply::reply(status, HTML, body)
        }
        _ => reply::empty(status),
    };
    if request.method() == Method::HEAD {
        reply.headers_mut().insert(CONTENT_TYPE, HTML);
    }
    reply.headers_mut().insert(LOCATION, location);
    Some(reply)
}

/// Removes empty segments, `.` and `..`, but keeps a slash at the end. Returns `None` if nothing
/// changes.
fn clean(path: &str) -> Option<String> {
    let inner = path.strip_prefix('/')?;
    let inner = inner.strip_suffix('/').unwrap_or(inner);
    let is_odd = |part: &str| matches!(part, "" | "." | "..");
    if path == "/" || !inner.split('/').any(is_odd) {
        return None;
    }
    let mut parts = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    let ends_in_slash = path.ends_with('/') && !parts.is_empty();
    let end = if ends_in_slash { "/" } else { "" };
    Some(format!("/{}{end}", parts.join("/")))
}

fn escape(text: &str) -> String {
    let text = text.replace('&', "&amp;").replace('<', "&lt;");
    text.replace('>', "&gt;")
        .replace('"', "&#34;")
        .replace('\'', "&#39;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_paths_with_such_segments_change() {
        for path in [
            "/",
            "/health",
            "/health/",
            "/a/b",
            "/a.b/..c",
            "*",
            "/%2fhealth",
        ] {
            assert_eq!(clean(path), None, "{path}");
        }
        for (path, expected) in [
            ("//health", "/health"),
            ("///health", "/health"),
            ("/./health", "/health"),
            ("/x/../health", "/health"),
            ("/../../health", "/health"),
            ("/livez//serializable_read", "/livez/serializable_read"),
            ("/a//b/", "/a/b/"),
            ("/health//", "/health/"),
            ("/a/..", "/"),
            ("//", "/"),
        ] {
            assert_eq!(clean(path).as_deref(), Some(expected), "{path}");
        }
    }
}
