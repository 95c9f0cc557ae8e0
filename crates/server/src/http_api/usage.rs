//! `GET /usage?prefix=PREFIX`: the method `Usage.Report` with JSON, for the dashboard and for curl.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use ferrod_grpc::internal::InProcessClient;
use ferrod_grpc::internal::reply::{self, ReplyBody};
use ferrod_http::DrainedBody;
use ferrod_http::reply::{JSON, only_get};
use ferrod_proto::usage::{CallerReport, PrefixUsage, QuotaUsage, UsageRequest};
use http::header::CACHE_CONTROL;
use http::{HeaderValue, Method, Request, Response, StatusCode};
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};

use super::basic_auth::with_token;
use super::gateway::refuse;
use super::state::HttpState;

const CHILDREN: u32 = 100;

pub(super) async fn answer(
    client: InProcessClient,
    state: &HttpState,
    request: Request<DrainedBody>,
) -> Response<ReplyBody> {
    let (request, _body) = request.into_parts();
    if request.method != Method::GET {
        return reply::page(only_get());
    }
    let mut fields = request.uri.query().unwrap_or_default().split('&');
    let prefix = fields.find_map(|field| field.strip_prefix("prefix="));
    let asked = UsageRequest {
        prefix: percent_decode_str(prefix.unwrap_or_default()).collect(),
        children: CHILDREN,
    };
    let report = async {
        let headers = with_token(&client, &state.basic_tokens, &request.headers).await?;
        client.usage(&headers, &asked).await
    };
    let report = match report.await {
        Ok(report) => report,
        Err(status) => return refuse(&status),
    };
    let json = json!({
        "total": report.total.as_ref().map(of_prefix),
        "children": report.children.iter().map(of_prefix).collect::<Value>(),
        "incomplete": report.incomplete,
        "quotas": report.quotas.iter().map(of_quota).collect::<Value>(),
        "fullest": report.fullest.iter().map(of_quota).collect::<Value>(),
        "memory": report.memory.as_ref().map(of_quota),
        "callers": report.callers.iter().map(of_caller).collect::<Value>(),
    });
    let mut page = ferrod_http::reply::reply(StatusCode::OK, JSON, json.to_string());
    page.headers_mut()
        .insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    reply::page(page)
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
