//! The JSON gateway: gRPC calls with JSON texts instead of encoded messages.
//!
//! `ferrod-gateway` converts the messages. A call with one response is answered with its text, and
//! a stream with one line for each response.

mod requests;
mod responses;

use std::error::Error;
use std::time::Duration;

use bytes::Bytes;
use ferrod_gateway::{Metadata, error_body, http_status};
use ferrod_http::clean_path;
use ferrod_http::reply::JSON;
use ferrod_metrics::Rpc;
use ferrod_proto::schema::{MessageType, ServiceMethod};
use futures_util::{StreamExt, stream};
use http::header::{CONTENT_TYPE, WWW_AUTHENTICATE};
use http::{HeaderName, HeaderValue, Request, Response, StatusCode};
use http_body::Body;
use http_body_util::Full;
use tokio::time::timeout;
use tonic::{Code, Status};

use ferrod_grpc::internal::InProcessClient;
use ferrod_grpc::internal::reply::{self, ReplyBody};
use ferrod_grpc::internal::status::deadline_exceeded;
use requests::{JsonRequests, Refusal};
use responses::JsonResponses;

/// The body of a request: from HTTP, or the messages of a WebSocket.
pub(super) trait JsonBody:
    Body<Data = Bytes, Error: Into<Box<dyn Error + Send + Sync>>> + Unpin + Send + 'static
{
}

impl<B> JsonBody for B where
    B: Body<Data = Bytes, Error: Into<Box<dyn Error + Send + Sync>>> + Unpin + Send + 'static
{
}

/// Answers a request to the gateway.
pub(super) async fn answer(
    client: InProcessClient,
    request: Request<impl JsonBody>,
) -> Response<ReplyBody> {
    if let Some(redirect) = clean_path::redirect(&request) {
        return reply::page(redirect);
    }
    let method = ferrod_gateway::method(request.uri().path());
    let Some((method, rpc)) =
        method.and_then(|method| Some((method, Rpc::from_path(method.path)?)))
    else {
        return refuse(&Status::not_found("Not Found"));
    };
    if request.method() != http::Method::POST {
        return refuse(&Status::unimplemented("Method Not Allowed"));
    }
    let (parts, body) = request.into_parts();
    let call = match Metadata::from_headers(&parts.headers) {
        Ok(metadata) => GatewayCall {
            client,
            method,
            rpc,
            metadata,
        },
        Err(invalid) => return refuse(&Status::invalid_argument(invalid.to_string())),
    };
    let answered = if method.streams_responses {
        call.stream(body).await
    } else {
        call.unary(body).await
    };
    answered.unwrap_or_else(|status| refuse(&status))
}

/// A gRPC call that a client makes by HTTP.
struct GatewayCall {
    client: InProcessClient,
    method: &'static ServiceMethod,
    rpc: Rpc,
    metadata: Metadata,
}

impl GatewayCall {
    async fn unary(self, body: impl JsonBody) -> Result<Response<ReplyBody>, Status> {
        let bytes_max = self.client.request_bytes_max();
        let body = self.client.unfinished().body(body);
        let request = requests::only(self.method, body, bytes_max).await?;
        // Its buffer is as long as the text was.
        let client = self.client.clone().holding(request.len() / 2);
        let response = client.unary_encoded(self.rpc, &self.metadata.headers, request);
        let response = within(self.metadata.timeout, response).await?;
        let _while_converted = self.client.count_unsent(response.len());
        let text = convert(self.method.response, response).await?;
        let body = Full::from(text);
        Ok(answered(json(StatusCode::OK, ReplyBody::Page(body))))
    }

    async fn stream(self, body: impl JsonBody) -> Result<Response<ReplyBody>, Status> {
        let bytes_max = self.client.request_bytes_max();
        let refusal = Refusal::default();
        let requests = if self.method.streams_requests {
            let unfinished = self.client.unfinished().request();
            JsonRequests::new(self.method, body, bytes_max, unfinished, refusal.clone()).boxed()
        } else {
            let body = self.client.unfinished().body(body);
            let request = requests::only(self.method, body, bytes_max).await?;
            stream::iter([request]).boxed()
        };
        let headers = &self.metadata.headers;
        let mut responses = self.client.stream(self.rpc, headers, requests).await;
        if self.rpc == Rpc::Watch {
            responses = responses.map(|events| events.counting_copies(&self.client));
        }
        let deadline = self.metadata.timeout;
        let mut lines = JsonResponses::new(self.method, responses, refusal, deadline)
            .into_lines()
            .fuse();
        // The first response decides about the status, like that of a unary call.
        let first = lines.next().await;
        let status = first.as_ref().map_or(StatusCode::OK, |line| line.status);
        let lines = stream::iter(first).chain(lines).map(|line| line.text);
        Ok(answered(json(status, ReplyBody::Parts(lines.boxed()))))
    }
}

/// Converts a response to its JSON text.
async fn convert(message: &'static MessageType, encoded: Bytes) -> Result<Vec<u8>, Status> {
    let len = encoded.len();
    let convert = move || {
        let mut text = Vec::with_capacity(len * 3 / 2 + 128);
        ferrod_gateway::encode(message, &encoded, &mut text)
            .map_err(|error| Status::internal(error.to_string()))?;
        Ok(text)
    };
    super::convert(len, convert).await?
}

/// Waits for a call, at most for the timeout of the client.
async fn within<T>(
    limit: Option<Duration>,
    call: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    match limit {
        Some(limit) => timeout(limit, call)
            .await
            .unwrap_or_else(|_| Err(deadline_exceeded())),
        None => call.await,
    }
}

/// Responds with an error.
pub(super) fn refuse(status: &Status) -> Response<ReplyBody> {
    let body = error_body(status.code() as i32, status.message());
    let body = ReplyBody::Page(Full::from(body));
    let mut response = json(http_status(status.code() as i32), body);
    if status.code() == Code::Unauthenticated
        && let Ok(message) = HeaderValue::from_str(status.message())
    {
        response.headers_mut().insert(WWW_AUTHENTICATE, message);
    }
    response
}

/// Adds the header of the gRPC response, as etcd's gateway does.
fn answered(mut response: Response<ReplyBody>) -> Response<ReplyBody> {
    let name = HeaderName::from_static("grpc-metadata-content-type");
    let grpc = HeaderValue::from_static("application/grpc");
    response.headers_mut().insert(name, grpc);
    response
}

fn json(status: StatusCode, body: ReplyBody) -> Response<ReplyBody> {
    let mut response = Response::new(body);
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, JSON);
    response
}
