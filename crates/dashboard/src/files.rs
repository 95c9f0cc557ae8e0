//! The files of the page, and the headers with which they are served.

use bytes::Bytes;
use http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, LOCATION, REFERRER_POLICY,
    X_CONTENT_TYPE_OPTIONS,
};
use http::{HeaderName, HeaderValue, Response, StatusCode};
use http_body_util::Full;

/// The page may load only its own files, call only this server, and never turn text into HTML. No
/// other page may embed it.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
    connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
    require-trusted-types-for 'script'; trusted-types 'none'";

const HEADERS: [(HeaderName, &str); 4] = [
    (CONTENT_SECURITY_POLICY, POLICY),
    (X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (REFERRER_POLICY, "no-referrer"),
    // The files are small, and a new version of the server brings new ones.
    (CACHE_CONTROL, "no-cache"),
];

macro_rules! files {
    ($($name:literal)*) => {
        &[$(($name, include_bytes!(concat!("../page/", $name)))),*]
    };
}

/// All files, by their names below `/dashboard/`.
const FILES: &[(&str, &[u8])] = files![
    "index.html" "style.css" "icon.svg"
    "app.js" "api.js" "backup.js" "bytes.js" "chart.js" "cluster.js" "difference.js" "dom.js" "findings.js" "keys.js" "kubernetes.js" "latency.js"
    "leases.js" "levels.js" "member-actions.js" "members.js" "units.js" "usage.js" "users.js" "value.js" "values.js"
];

/// The response for a path below `/dashboard`. `None` if there is no such file.
#[must_use]
pub fn file(path: &str) -> Option<Response<Full<Bytes>>> {
    let name = match path.strip_prefix("/dashboard")? {
        "" => "index.html",
        // The page has relative addresses, which would be wrong here.
        "/" => return Some(redirect()),
        rest => rest.strip_prefix('/')?,
    };
    let (name, content) = FILES.iter().find(|(found, _)| *found == name)?;
    let mut response = Response::new(Full::new(Bytes::from_static(content)));
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type(name)));
    headers.extend(HEADERS.map(|(name, value)| (name, HeaderValue::from_static(value))));
    Some(response)
}

fn redirect() -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::default());
    *response.status_mut() = StatusCode::MOVED_PERMANENTLY;
    let page = HeaderValue::from_static("../dashboard");
    response.headers_mut().insert(LOCATION, page);
    response
}

fn content_type(name: &str) -> &'static str {
    match name.rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        _ => "text/javascript; charset=utf-8",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BYTES_MAX: usize = 300 << 10;

    #[test]
    fn all_files_are_served() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/page");
        let mut bytes = 0;
        for entry in std::fs::read_dir(folder).unwrap() {
            let name = entry.unwrap().file_name().into_string().unwrap();
            let served = file(&format!("/dashboard/{name}"));
            assert!(served.is_some(), "{name} is missing in FILES");
            bytes += FILES
                .iter()
                .find(|(found, _)| *found == name)
                .unwrap()
                .1
                .len();
        }
        assert!(bytes < BYTES_MAX, "{bytes}");
    }

    #[test]
    fn nothing_comes_from_another_host() {
        for (name, content) in FILES {
            let text = std::str::from_utf8(content).unwrap();
            for address in text.split("http").skip(1) {
                let known = ["www.w3.org/2000/svg", "10.0.0.4:2380"];
                let is_url = address.starts_with("://") || address.starts_with("s://");
                assert!(
                    !is_url || known.iter().any(|known| address.contains(known)),
                    "{name}: http{address}"
                );
            }
        }
    }

    #[test]
    fn other_paths_have_no_file() {
        assert_eq!(
            file("/dashboard/").unwrap().headers()[LOCATION],
            "../dashboard"
        );
        for path in [
            "/",
            "/dashboards",
            "/dashboard/../app.js",
            "/dashboard//app.js",
        ] {
            assert!(file(path).is_none(), "{path}");
        }
    }
}
