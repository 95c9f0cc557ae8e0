//! Requests as text with their responses, in `testdata`. `UPDATE_EXPECT=1` writes the responses.

use std::fmt::Write as _;

use bytes::Bytes;
use expect_test::expect_file;
use ferrod_proto::etcdserverpb::internal_raft_request::Request as V3Request;
use ferrod_proto::etcdserverpb::{DeleteRangeRequest, PutRequest};
use futures_util::{FutureExt, StreamExt};
use http::{Request, Response};

use super::member::TestMember;
use crate::v2::V2Statistics;
use crate::{HttpBody, HttpBodyParts, V3Calls, kv, v2};

/// A member with clients that wait.
struct Session {
    member: TestMember,
    statistics: V2Statistics,
    waiting: Vec<HttpBodyParts>,
}

/// Sends a request and returns the response, which is there at once.
pub(super) fn send(
    member: &TestMember,
    statistics: &V2Statistics,
    request: Request<Bytes>,
) -> Response<HttpBody> {
    let answered = match request.uri().path().starts_with("/v2") {
        true => v2::answer(member, statistics, request).now_or_never(),
        false => kv::answer(member, request).now_or_never(),
    };
    answered.unwrap()
}

impl Session {
    fn new() -> Session {
        let member = TestMember::new();
        let statistics = V2Statistics::new(member.member().now);
        Session {
            member,
            statistics,
            waiting: Vec::new(),
        }
    }

    fn command(&mut self, line: &str) -> Vec<String> {
        let words: Vec<&str> = line.split(' ').collect();
        match words[..] {
            ["v3", "put", key, value] => {
                let put = PutRequest {
                    key: key.to_owned().into(),
                    value: value.to_owned().into(),
                    ..PutRequest::default()
                };
                self.member.apply(V3Request::Put(put)).unwrap();
            }
            ["v3", "delete", key, ref end @ ..] => {
                let delete = DeleteRangeRequest {
                    key: key.to_owned().into(),
                    range_end: end.concat().into(),
                    ..DeleteRangeRequest::default()
                };
                self.member.apply(V3Request::DeleteRange(delete)).unwrap();
            }
            ["v3", "rows"] => {
                let rows = self.member.rows().into_iter();
                return rows
                    .map(|row| {
                        let lease = if row.lease == 0 { "" } else { " with a lease" };
                        format!("{:?} {:?}{lease}", row.key, row.value)
                    })
                    .collect();
            }
            ["leases"] => return vec![self.member.lease_count().to_string()],
            ["refusals"] => return vec![self.member.take_refusals().to_string()],
            ["expire"] => self.member.expire(),
            ["lose-leader"] => self.member.has_leader = false,
            ["compact", revision] => self.member.compact(revision.parse().unwrap()),
            ["allow", prefix] => self.member.allowed = Some(prefix.to_owned().leak()),
            ["overload", method] => self.member.overloaded = Some(method.to_owned().leak()),
            ["events"] => return self.events(),
            _ => return self.request(line),
        }
        Vec::new()
    }

    /// A line such as `PUT /kv/a value | If-Match: 2`.
    fn request(&mut self, line: &str) -> Vec<String> {
        let (line, headers) = line.split_once(" | ").unwrap_or((line, ""));
        let (method, rest) = line.split_once(' ').unwrap();
        let (url, body) = rest.split_once(' ').unwrap_or((rest, ""));
        let mut request = Request::builder().method(method).uri(url);
        if url.starts_with("/v2/keys") {
            request = request.header("content-type", "application/x-www-form-urlencoded");
        }
        for header in headers.split(" | ").filter(|header| !header.is_empty()) {
            let (name, value) = header.split_once(": ").unwrap();
            request = request.header(name, value);
        }
        let request = request.body(body.to_owned().into()).unwrap();
        let response = send(&self.member, &self.statistics, request);
        let mut shown = response.status().as_u16().to_string();
        for name in ["x-etcd-index", "etag", "allow", "content-length"] {
            if let Some(value) = response.headers().get(name) {
                write!(shown, " {name}: {}", value.to_str().unwrap()).unwrap();
            }
        }
        match response.into_body() {
            HttpBody::Full(body) => {
                let text = String::from_utf8_lossy(&body);
                let lines = text.lines().map(str::to_owned);
                std::iter::once(shown).chain(lines).collect()
            }
            HttpBody::Parts(parts) => {
                self.waiting.push(parts);
                vec![format!("{shown}, client {} waits", self.waiting.len())]
            }
        }
    }

    /// What the waiting clients have received since the last time.
    fn events(&mut self) -> Vec<String> {
        let mut lines = Vec::new();
        for (client, parts) in (1..).zip(&mut self.waiting) {
            while let Some(part) = parts.next().now_or_never() {
                let Some(part) = part else {
                    lines.push(format!("{client}: end"));
                    *parts = futures_util::stream::pending().boxed();
                    break;
                };
                let text = String::from_utf8_lossy(&part);
                lines.extend(text.lines().map(|line| format!("{client}: {line}")));
            }
        }
        lines
    }
}

/// Runs a file and returns it with the responses that were given.
fn run(script: &str) -> String {
    let mut session = Session::new();
    let mut out = String::new();
    for line in script.lines().filter(|line| !line.starts_with("  ")) {
        writeln!(out, "{line}").unwrap();
        if line == "new" {
            session = Session::new();
        } else if !line.is_empty() && !line.starts_with('#') {
            for shown in session.command(line) {
                writeln!(out, "  {shown}").unwrap();
            }
        }
    }
    out
}

fn check(name: &str) {
    let script = expect_file![format!("{}/testdata/{name}", env!("CARGO_MANIFEST_DIR"))];
    script.assert_eq(&run(&script.data()));
}

#[test]
fn files() {
    check("files.txt");
}

#[test]
fn directories() {
    check("directories.txt");
}

#[test]
fn lifetimes() {
    check("lifetimes.txt");
}

#[test]
fn waits() {
    check("waits.txt");
}

#[test]
fn values() {
    check("values.txt");
}

#[test]
fn rights() {
    check("rights.txt");
}

#[test]
fn members() {
    check("members.txt");
}
