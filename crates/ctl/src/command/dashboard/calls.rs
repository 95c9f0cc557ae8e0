//! Makes the calls of the page by gRPC, and answers as the JSON gateway of a member would.

use bytes::Bytes;
use ferrod_client::internal::{call_encoded, stream_encoded};
use ferrod_client::{Client, Code, Error};
use ferrod_dashboard::internal::{usage_json, usage_request};
use ferrod_gateway::{error_body, http_status};
use ferrod_proto::schema::ServiceMethod;
use futures_util::StreamExt as _;
use http::{Response, StatusCode};
use http_body_util::{BodyExt as _, Full, Limited, StreamBody};
use hyper::body::{Frame, Incoming};

use super::{Body, json};

const REQUEST_BYTES_MAX: usize = 64 << 20;

pub(super) async fn call(
    client: &Client,
    method: &'static ServiceMethod,
    body: Incoming,
) -> Result<Response<Body>, Error> {
    let text = Limited::new(body, REQUEST_BYTES_MAX).collect().await;
    let text = text
        .map_err(|error| status(Code::InvalidArgument, error))?
        .to_bytes();
    let mut request = Vec::new();
    ferrod_gateway::decode(method.request, &text, &mut request)
        .map_err(|error| status(Code::InvalidArgument, error))?;
    if !method.streams_responses {
        let response = call_encoded(client, method.path, request.into()).await?;
        return Ok(json(
            StatusCode::OK,
            Full::from(to_json(method, &response)?).boxed_unsync(),
        ));
    }
    // A member that is cut off would keep a watch open, and silent.
    let client = client.with_require_leader(true);
    let responses = stream_encoded(&client, method.path, request.into()).await?;
    let lines = responses.map(move |response| {
        let line = match response.and_then(|response| to_json(method, &response)) {
            Ok(result) => [br#"{"result":"#, &result[..], b"}\n"].concat(),
            Err(error) => [br#"{"error":"#, &describe(&error).1[..], b"}\n"].concat(),
        };
        Ok(Frame::data(Bytes::from(line)))
    });
    Ok(json(StatusCode::OK, StreamBody::new(lines).boxed_unsync()))
}

pub(super) async fn usage(client: &Client, query: Option<&str>) -> Result<Response<Body>, Error> {
    match client.usage_report(usage_request(query)).await {
        Ok(report) => Ok(json(
            StatusCode::OK,
            Full::from(usage_json(&report)).boxed_unsync(),
        )),
        Err(Error::Status {
            code: code @ Code::Unimplemented,
            ..
        }) => Err(status(
            code,
            "Only ferrod counts usage. Name a ferrod member first in --endpoints.",
        )),
        Err(error) => Err(error),
    }
}

pub(super) fn refusal(error: &Error) -> Response<Body> {
    let (status, body) = describe(error);
    json(status, Full::from(body).boxed_unsync())
}

pub(super) fn status(code: Code, text: impl std::fmt::Display) -> Error {
    Error::Status {
        code,
        text: text.to_string(),
    }
}

fn describe(error: &Error) -> (StatusCode, Vec<u8>) {
    let (code, message) = match error {
        Error::Api(error) => (error.code() as i32, error.to_string()),
        Error::Status { code, text } => (*code as i32, text.clone()),
        other => (Code::Unavailable as i32, other.with_cause()),
    };
    (http_status(code), error_body(code, &message))
}

fn to_json(method: &ServiceMethod, response: &[u8]) -> Result<Vec<u8>, Error> {
    let mut text = Vec::new();
    ferrod_gateway::encode(method.response, response, &mut text)
        .map_err(|error| status(Code::Internal, error))?;
    Ok(text)
}
