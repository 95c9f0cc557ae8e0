//! `/usage?prefix=PREFIX`, which a member and `ferroctl` both serve: the method `Usage.Report` with JSON.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use ferrod_proto::usage::{CallerReport, PrefixUsage, QuotaUsage, UsageReport, UsageRequest};
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};

const CHILDREN: u32 = 100;

/// The request for the query of a URL.
pub fn usage_request(query: Option<&str>) -> UsageRequest {
    let mut fields = query.unwrap_or_default().split('&');
    let prefix = fields.find_map(|field| field.strip_prefix("prefix="));
    UsageRequest {
        prefix: percent_decode_str(prefix.unwrap_or_default()).collect(),
        children: CHILDREN,
    }
}

/// The text of the response.
pub fn usage_json(report: &UsageReport) -> String {
    let json = json!({
        "total": report.total.as_ref().map(of_prefix),
        "children": report.children.iter().map(of_prefix).collect::<Value>(),
        "incomplete": report.incomplete,
        "quotas": report.quotas.iter().map(of_quota).collect::<Value>(),
        "fullest": report.fullest.iter().map(of_quota).collect::<Value>(),
        "memory": report.memory.as_ref().map(of_quota),
        "callers": report.callers.iter().map(of_caller).collect::<Value>(),
    });
    json.to_string()
}

fn of_prefix(usage: &PrefixUsage) -> Value {
    json!({
        "prefix": BASE64_STANDARD.encode(&usage.prefix),
        "keys": usage.keys,
        "live_bytes": usage.live_bytes,
        "history_bytes": usage.history_bytes,
    })
}

fn of_quota(quota: &QuotaUsage) -> Value {
    json!({
        "prefix": BASE64_STANDARD.encode(&quota.prefix),
        "used_bytes": quota.used_bytes,
        "limit_bytes": quota.limit_bytes,
    })
}

fn of_caller(usage: &CallerReport) -> Value {
    json!({
        "caller": usage.caller,
        "prefix": BASE64_STANDARD.encode(&usage.prefix),
        "requests": usage.requests,
        "writes": usage.writes,
        "received_bytes": usage.received_bytes,
        "sent_bytes": usage.sent_bytes,
        "microseconds": usage.microseconds,
        "queued_microseconds": usage.queued_microseconds,
        "refused": usage.refused,
    })
}
