//! Hides the values in a response that differ between any two clusters.

use std::sync::LazyLock;

use ferrod_harness::pages::Page;
use regex_lite::Regex;
use serde_json::Value;

/// Fields that depend on the member, its files, or the time.
const VOLATILE: [&str; 14] = [
    "cluster_id",
    "member_id",
    "raft_term",
    "dbSize",
    "dbSizeInUse",
    "dbSizeQuota",
    "hash",
    "raftIndex",
    "raftTerm",
    "raftAppliedIndex",
    "token",
    "TTL",
    "clientURLs",
    "peerURLs",
];

/// The beginnings of messages for invalid requests that are part of the API. Others are words of a
/// parser.
const TEXTS: [&str; 2] = ["etcdserver: ", "invalid grpc-timeout"];

/// Long numbers are ids of members and leases.
static IDS: LazyLock<Regex> =
    LazyLock::new(|| Regex::new("^[0-9]{12,}$").expect("the pattern is valid"));

/// The status and the lines of a response, without volatile values.
pub(super) fn response(page: &Page) -> Vec<String> {
    let mut lines: Vec<String> = page.text().lines().map(line).collect();
    lines.resize(lines.len().max(1), String::new());
    lines[0] = format!("{} {}", page.status, lines[0])
        .trim_end()
        .to_owned();
    lines
}

/// A line of JSON with sorted fields; any other line as it is.
pub(super) fn line(line: &str) -> String {
    match serde_json::from_str(line) {
        Ok(value) => normal(value).to_string(),
        Err(_) => line.to_owned(),
    }
}

fn normal(value: Value) -> Value {
    match value {
        Value::Object(fields) => {
            let code = fields.get("code").and_then(Value::as_i64);
            let normal_field = |(name, value): (String, Value)| {
                let value = match &value {
                    Value::String(text) if name == "message" && !is_fixed(code, text) => {
                        "..".into()
                    }
                    _ if VOLATILE.contains(&name.as_str()) => "..".into(),
                    // They are sorted by their ids.
                    Value::Array(_) if name == "members" => sorted(normal(value)),
                    _ => normal(value),
                };
                (name, value)
            };
            Value::Object(fields.into_iter().map(normal_field).collect())
        }
        Value::Array(all) => Value::Array(all.into_iter().map(normal).collect()),
        Value::String(text) if IDS.is_match(&text) || is_random_key(&text) => "..".into(),
        other => other,
    }
}

fn sorted(list: Value) -> Value {
    let Value::Array(mut elements) = list else {
        return list;
    };
    elements.sort_by_cached_key(Value::to_string);
    Value::Array(elements)
}

/// Whether an error always has this message. etcd has two for an exceeded deadline.
fn is_fixed(code: Option<i64>, message: &str) -> bool {
    match code {
        Some(3) => TEXTS.iter().any(|start| message.starts_with(start)),
        Some(4) => false,
        _ => true,
    }
}

/// Whether a text is the base64 of a key of a lock or an election, which contains the id of its
/// lease.
fn is_random_key(text: &str) -> bool {
    ["bG9jay", "ZWxlY3Rpb24v"]
        .iter()
        .any(|name| text.starts_with(name))
}
