//! `GET /usage?prefix=PREFIX`: the method `Usage.Report` with JSON, for the dashboard and for curl.

use ferrod_dashboard::internal::{usage_json, usage_request};
use ferrod_grpc::internal::InProcessClient;
use ferrod_grpc::internal::reply::{self, ReplyBody};
use ferrod_http::DrainedBody;
use ferrod_http::reply::{JSON, only_get};
use http::header::CACHE_CONTROL;
use http::{HeaderValue, Method, Request, Response, StatusCode};

use super::basic_auth::with_token;
use super::gateway::refuse;
use super::state::HttpState;

pub(super) async fn answer(
    client: InProcessClient,
    state: &HttpState,
    request: Request<DrainedBody>,
) -> Response<ReplyBody> {
    let (request, _body) = request.into_parts();
    if request.method != Method::GET {
        return reply::page(only_get());
    }
    let asked = usage_request(request.uri.query());
    let report = async {
        let headers = with_token(&client, &state.basic_tokens, &request.headers).await?;
        client.usage(&headers, &asked).await
    };
    let report = match report.await {
        Ok(report) => report,
        Err(status) => return refuse(&status),
    };
    let mut page = ferrod_http::reply::reply(StatusCode::OK, JSON, usage_json(&report));
    page.headers_mut()
        .insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    reply::page(page)
}
