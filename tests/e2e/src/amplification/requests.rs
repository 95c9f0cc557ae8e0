//! Requests of any size, for each RPC and each route.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use ferrod_harness::http2::{GRPC, framed};
use ferrod_proto::schema::{FieldKind, METHODS, MessageField, MessageType, ServiceMethod};
use prost::encoding::{WireType, encode_key, encode_varint};

/// The beginning of all keys.
pub(super) const KEY: &str = "/k";
/// A character that errors and logs need several bytes to show.
const UGLY: &str = "\x7f";
/// Targets and headers have lower limits than bodies, so they are shorter by this factor.
const HEAD_PARTS: usize = 20;
/// So many bytes of the size are one level of nesting.
const LEVEL_BYTES: usize = 8_000;

/// The headers that the server looks at.
const HEADERS: [&str; 17] = [
    "accept-encoding",
    "authorization",
    "client-api-version",
    "content-type",
    "cookie",
    "grpc-encoding",
    "grpc-metadata-client-api-version",
    "grpc-metadata-token",
    "grpc-timeout",
    "hasleader",
    "if-match",
    "if-none-match",
    "origin",
    "token",
    "traceparent",
    "tracestate",
    "user-agent",
];

/// The routes besides those of the JSON gateway, with their parameters.
#[rustfmt::skip] // One row, one route.
pub(super) const ROUTES: &[(&str, &str, &[&str])] = &[
    ("GET", "/health", &["exclude", "serializable"]),
    ("GET", "/livez", &["exclude", "verbose"]),
    ("GET", "/readyz", &["exclude", "verbose"]),
    ("GET", "/version", &[]),
    ("GET", "/metrics", &[]),
    ("GET", "/usage", &["prefix"]),
    ("GET", "/dashboard", &[]),
    ("GET", "/debug/vars", &[]),
    ("GET", "/debug/pprof", &[]),
    ("GET", "/dashboard/members", &["after"]),
    ("POST", "/v3/kv/put", &[]),
    ("GET", "/kv/k", &["prefix", "revision", "watch"]),
    ("HEAD", "/kv/k", &["prefix"]),
    ("PUT", "/kv/k", &["prefix"]),
    ("DELETE", "/kv/k", &["prefix"]),
    ("GET", "/v2/keys/k", &["recursive", "sorted", "quorum", "wait", "waitIndex", "stream"]),
    ("HEAD", "/v2/keys/k", &["recursive"]),
    ("PUT", "/v2/keys/k", &["value", "dir", "ttl", "prevValue", "prevIndex", "prevExist", "refresh"]),
    ("POST", "/v2/keys/k", &["value", "ttl"]),
    ("DELETE", "/v2/keys/k", &["recursive", "dir", "prevValue", "prevIndex"]),
    ("GET", "/v2/members", &[]),
    ("POST", "/v2/members", &[]),
    ("PUT", "/v2/members/1", &[]),
    ("GET", "/v2/machines", &[]),
    ("GET", "/v2/stats/leader", &[]),
    ("GET", "/v2/stats/self", &[]),
    ("GET", "/v2/stats/store", &[]),
];

/// A request as it is sent.
pub(super) struct Request {
    pub(super) method: &'static str,
    pub(super) target: String,
    pub(super) headers: Vec<(String, String)>,
    pub(super) body: Vec<u8>,
}

/// Requests of one form.
pub(super) struct Case {
    pub(super) name: String,
    /// Makes one of about so many bytes.
    pub(super) make: Box<dyn Fn(usize) -> Request>,
}

/// The fields that lead from a request to one of its fields.
type FieldPath = Vec<&'static MessageField>;

/// How a field is made large.
#[derive(Debug, Clone, Copy)]
enum Shape {
    Long,
    Many,
    Deep,
}

/// All cases.
pub(super) fn all() -> Vec<Case> {
    let mut cases = Vec::new();
    let mut add = |name, make| cases.push(Case { name, make });
    for method in METHODS {
        of_method(method, &mut add);
    }
    for (method, path, parameters) in ROUTES {
        of_route(method, path, parameters, &mut add);
    }
    for path in ["/etcdserverpb.KV/", "/"] {
        let make = move |bytes| grpc(&format!("{path}{}", head(bytes, "%")), b"");
        add(format!("gRPC {path} long path"), Box::new(make));
    }
    let make = |bytes| Request::new("GET", format!("http://{}/version", head(bytes, "a")), "");
    add("GET /version long host".to_owned(), Box::new(make));
    for name in HEADERS {
        let make = move |bytes| grpc("/etcdserverpb.KV/Put", b"").with_long_header(name, bytes);
        add(format!("gRPC header {name}"), Box::new(make));
    }
    cases
}

type Add<'a> = dyn FnMut(String, Box<dyn Fn(usize) -> Request>) + 'a;

fn of_method(method: &'static ServiceMethod, add: &mut Add<'_>) {
    let mut add_json = |name: &str, make: Box<dyn Fn(usize) -> Vec<u8>>| {
        if let Some(path) = json_path(method) {
            let name = format!("JSON {path} {name}");
            add(
                name,
                Box::new(move |bytes| Request::new("POST", path.clone(), make(bytes)).of(method)),
            );
        }
    };
    let paths = field_paths(method.request, &[]);
    let shaped = paths
        .iter()
        .flat_map(|path| shapes(path).map(|shape| (path.clone(), shape)));
    let shaped: Vec<(FieldPath, Shape)> = shaped.collect();
    for (path, shape) in shaped.clone() {
        let name = format!("{shape:?} {}", name_of(&path));
        add_json(
            &name,
            Box::new(move |bytes| json(&path, &large_json(&path, shape, bytes))),
        );
    }
    for path in [Vec::new()].into_iter().chain(paths) {
        let name = format!("string as {}", name_of(&path));
        add_json(
            &name,
            Box::new(move |bytes| json(&path, &format!("\"{}\"", UGLY.repeat(bytes)))),
        );
    }
    add_json(
        "long name",
        Box::new(|bytes| format!("{{\"{}\":0}}", UGLY.repeat(bytes)).into()),
    );
    add_json(
        "deep list",
        Box::new(|bytes| format!("{{\"a\":{}", "[".repeat(bytes)).into()),
    );
    for (path, shape) in shaped {
        let name = format!("gRPC {} {shape:?} {}", method.path, name_of(&path));
        let make = move |bytes| {
            grpc(method.path, &encoded(method.request, &path, shape, bytes)).of(method)
        };
        add(name, Box::new(make));
    }
    let unknown = move |bytes| grpc(method.path, &field(999, &vec![0x7f; bytes])).of(method);
    add(
        format!("gRPC {} unknown field", method.path),
        Box::new(unknown),
    );
}

pub(super) fn json_path(method: &ServiceMethod) -> Option<String> {
    let found = ferrod_gateway::paths().find(|(_, known)| known.path == method.path);
    found.map(|(path, _)| path)
}

fn of_route(
    method: &'static str,
    path: &'static str,
    parameters: &[&'static str],
    add: &mut Add<'_>,
) {
    let mut add = |name: &str, make| add(format!("{method} {path} {name}"), make);
    let with_target = move |rest: String| Request::new(method, format!("{path}{rest}"), "");
    for (name, first, part) in [
        ("long path", "/", "%7F"),
        ("deep path", "", "/a"),
        ("odd path", "//", "'"),
        ("many parameters", "?", "a&"),
    ] {
        add(
            name,
            Box::new(move |bytes| with_target(format!("{first}{}", head(bytes, part)))),
        );
    }
    for &name in parameters {
        add(
            &format!("long {name}"),
            Box::new(move |bytes| with_target(format!("?{name}={}", head(bytes, "%7F")))),
        );
        add(
            &format!("many {name}"),
            Box::new(move |bytes| with_target(format!("?{}", head(bytes, &format!("{name}=x&"))))),
        );
    }
    if method == "PUT" || path == "/health" || path.starts_with("/v3") {
        for name in HEADERS {
            add(
                &format!("header {name}"),
                Box::new(move |bytes| with_target(String::new()).with_long_header(name, bytes)),
            );
        }
    }
    if matches!(method, "PUT" | "POST") {
        for (name, kind, first, part, last) in [
            ("long form", "x-www-form-urlencoded", "value=", UGLY, ""),
            ("many in form", "x-www-form-urlencoded", "", "a&", ""),
            ("long URL", "json", r#"{"peerURLs":[""#, UGLY, r#""]}"#),
            ("many URLs", "json", r#"{"peerURLs":["#, r#""","#, r#"""]}"#),
            ("string as URLs", "json", r#"{"peerURLs":""#, UGLY, r#""}"#),
        ] {
            let make = move |bytes: usize| {
                let body = format!("{first}{}{last}", part.repeat(bytes / part.len()));
                Request::new(method, path.to_owned(), body)
                    .with("content-type", &format!("application/{kind}"))
            };
            add(name, Box::new(make));
        }
    }
}

impl Request {
    pub(super) fn new(method: &'static str, target: String, body: impl Into<Vec<u8>>) -> Request {
        Request {
            method,
            target,
            headers: Vec::new(),
            body: body.into(),
        }
    }

    pub(super) fn with(mut self, name: &str, value: &str) -> Request {
        self.headers.push((name.to_owned(), value.to_owned()));
        self
    }

    fn with_long_header(self, name: &str, bytes: usize) -> Request {
        self.with(name, &head(bytes, "\"%"))
    }

    /// A stream ends by its timeout.
    fn of(self, method: &ServiceMethod) -> Request {
        match method.streams_responses {
            true => self.with("grpc-timeout", "200m"),
            false => self,
        }
    }

    /// Whether it is a gRPC call.
    pub(super) fn is_grpc(&self) -> bool {
        self.headers
            .first()
            .is_some_and(|header| header.1 == GRPC.1)
    }

    pub(super) fn header_pairs(&self) -> Vec<(&str, &str)> {
        let headers = self.headers.iter();
        headers.map(|(name, value)| (&**name, &**value)).collect()
    }

    /// Its size.
    pub(super) fn bytes(&self) -> usize {
        let headers = self
            .headers
            .iter()
            .map(|(name, value)| name.len() + value.len());
        self.target.len() + headers.sum::<usize>() + self.body.len()
    }
}

pub(super) fn grpc(path: &str, message: &[u8]) -> Request {
    Request::new("POST", path.to_owned(), framed(0, message)).with(GRPC.0, GRPC.1)
}

/// A text for a target or a header.
fn head(bytes: usize, part: &str) -> String {
    part.repeat(bytes / HEAD_PARTS / part.len())
}

/// The paths to all fields of a message, which is at `above`. None passes the same field twice, or goes
/// below a nested message of the first type.
pub(super) fn field_paths(
    message: &'static MessageType,
    above: &[&'static MessageField],
) -> Vec<FieldPath> {
    let mut paths = Vec::new();
    for field in message.fields {
        let path = [above, &[field]].concat();
        paths.push(path.clone());
        if let FieldKind::Message(inner) = field.kind
            && !is_cycle(&path)
        {
            paths.extend(field_paths(inner, &path));
        }
    }
    paths
}

/// Whether the path ends at a message that has its first field again.
fn is_cycle(path: &[&'static MessageField]) -> bool {
    matches!(path[path.len() - 1].kind, FieldKind::Message(inner) if inner.fields.iter().any(|field| std::ptr::eq(field, path[0])))
}

pub(super) fn name_of(path: &[&MessageField]) -> String {
    let names: Vec<&str> = path.iter().map(|field| field.name).collect();
    format!(".{}", names.join("."))
}

fn shapes(path: &[&'static MessageField]) -> impl Iterator<Item = Shape> {
    let last = path[path.len() - 1];
    let is_text = matches!(last.kind, FieldKind::Bytes | FieldKind::String);
    let all = [
        (Shape::Long, is_text),
        (Shape::Many, last.is_repeated),
        (Shape::Deep, is_cycle(path)),
    ];
    all.into_iter()
        .filter_map(|(shape, applies)| applies.then_some(shape))
}

fn long_text(bytes: usize) -> String {
    format!("{KEY}{}", UGLY.repeat(bytes))
}

pub(super) fn field(number: u32, content: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    encode_key(number, WireType::LengthDelimited, &mut out);
    encode_varint(content.len() as u64, &mut out);
    [&out, content].concat()
}

/// An encoded message that is large at the end of the path. Each message on the way has a key, if it
/// can have one.
fn encoded(
    message: &MessageType,
    path: &[&'static MessageField],
    shape: Shape,
    bytes: usize,
) -> Vec<u8> {
    let first = path[0];
    let large = match (shape, &first.kind) {
        (Shape::Deep, _) => {
            let levels = path
                .iter()
                .rev()
                .cycle()
                .take(path.len() * bytes.div_ceil(LEVEL_BYTES));
            levels.fold(Vec::new(), |inner, outer| field(outer.number, &inner))
        }
        (_, FieldKind::Message(inner)) if path.len() > 1 => {
            field(first.number, &encoded(inner, &path[1..], shape, bytes))
        }
        (Shape::Long, _) => field(first.number, long_text(bytes).as_bytes()),
        (Shape::Many, FieldKind::Enum(_)) => field(first.number, &vec![0; bytes]),
        (Shape::Many, _) => field(first.number, b"").repeat(bytes / 2),
    };
    let key = message.fields.iter().find(|field| field.name == "key");
    [
        key.map(|key| field(key.number, KEY.as_bytes()))
            .unwrap_or_default(),
        large,
    ]
    .concat()
}

/// The JSON text of a large value for the field at the end of the path.
fn large_json(path: &[&'static MessageField], shape: Shape, bytes: usize) -> String {
    let last = path[path.len() - 1];
    let value = match (shape, &last.kind) {
        (Shape::Long, FieldKind::Bytes) => {
            format!("\"{}\"", BASE64_STANDARD.encode(long_text(bytes)))
        }
        (Shape::Long, _) => format!("\"{}\"", long_text(bytes)),
        (Shape::Many, FieldKind::Message(_)) => vec!["{}"; bytes / 3].join(","),
        (Shape::Many, _) => vec!["\"\""; bytes / 3].join(","),
        (Shape::Deep, _) => {
            (1..bytes.div_ceil(LEVEL_BYTES)).fold("{}".to_owned(), |inner, _| within(path, &inner))
        }
    };
    if last.is_repeated {
        format!("[{value}]")
    } else {
        value
    }
}

fn json(path: &[&'static MessageField], value: &str) -> Vec<u8> {
    within(path, value).into()
}

/// The JSON text of a message with this value at the end of the path. Each message on the way has a key,
/// which is ignored where there is no such field.
fn within(path: &[&'static MessageField], value: &str) -> String {
    let [first, rest @ ..] = path else {
        return value.to_owned();
    };
    let (name, inner) = (first.name, within(rest, value));
    let key = if name == "key" {
        String::new()
    } else {
        format!("\"key\":\"{}\",", BASE64_STANDARD.encode(KEY))
    };
    match first.is_repeated && !rest.is_empty() {
        true => format!("{{{key}\"{name}\":[{inner}]}}"),
        false => format!("{{{key}\"{name}\":{inner}}}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The gateway's routes come from the table of RPCs.
    #[test]
    fn each_released_route_has_cases() {
        let released = include_str!("../../../released/interface.txt").lines();
        let routes =
            released.filter_map(|line| line.strip_prefix("route client ")?.split_once(' '));
        let routes: Vec<_> = routes
            .filter(|(_, path)| !path.starts_with("/v3"))
            .collect();
        assert!(!routes.is_empty());
        for (method, path) in routes {
            let has_cases = |(known_method, known, _): &(&str, &str, _)| {
                *known_method == method && path.starts_with(known.trim_end_matches(KEY))
            };
            assert!(ROUTES.iter().any(has_cases), "{method} {path}");
        }
    }
}
