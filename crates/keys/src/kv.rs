//! Values as they are, for scripts: `GET /kv/config/url` answers the bytes of the key
//! `/config/url`, and `PUT` takes them.
//!
//! | Request | Response |
//! |---|---|
//! | `GET`, `HEAD` | the value, and its revision as `ETag` |
//! | `GET ?revision=N` | the value at that revision |
//! | `GET ?prefix` | the names that begin with this one, one a line |
//! | `GET ?watch`, `?watch=N` | a line for each change, from now on or from revision N on; with `&prefix`, for all such names |
//! | `PUT` | 201 if the key is new, else 204 |
//! | `DELETE` | 204, or 404 if there is no such key |
//!
//! `If-Match` with a revision makes a write conditional, and `If-None-Match: *` only creates.
//! Otherwise the response is 412.

mod changes;
mod name;
mod preconditions;

use bytes::Bytes;
use ferrod_proto::etcdserverpb::response_op::Response as OpResponse;
use ferrod_proto::etcdserverpb::{PutRequest, RangeRequest, TxnRequest, TxnResponse};
use ferrod_proto::mvccpb::KeyValue;
use ferrod_proto::{ApiError, Code};
use http::header::{ETAG, IF_NONE_MATCH};
use http::{HeaderValue, Method, Request, Response, StatusCode};

use crate::calls::{CallError, V3Calls};
use crate::requests::{delete, one, put, read};
use crate::responses::{BYTES, HttpBody, PLAIN, only, response, without_body};
use name::{Query, encode, shown};
use preconditions::Precondition;

/// Answers a request whose path begins with `/kv`.
pub async fn answer<C: V3Calls>(calls: &C, request: Request<Bytes>) -> Response<HttpBody> {
    let response = match try_answer(calls, &request).await {
        Ok(response) => response,
        Err(KvError::Refused(status, text)) => refuse(status, &text),
        Err(KvError::Call(error)) => refuse(status_of(&error), &error.text),
    };
    match *request.method() {
        Method::HEAD => without_body(response),
        _ => response,
    }
}

/// Why a request has failed.
enum KvError {
    Refused(StatusCode, String),
    Call(CallError),
}

impl From<CallError> for KvError {
    fn from(error: CallError) -> KvError {
        KvError::Call(error)
    }
}

impl KvError {
    fn invalid(text: impl Into<String>) -> KvError {
        KvError::Refused(StatusCode::BAD_REQUEST, text.into())
    }

    fn missing(key: &[u8]) -> KvError {
        KvError::Refused(
            StatusCode::NOT_FOUND,
            format!("{} does not exist", shown(key)),
        )
    }
}

fn refuse(status: StatusCode, text: &str) -> Response<HttpBody> {
    response(status, PLAIN, format!("{text}\n"))
}

async fn try_answer<C: V3Calls>(
    calls: &C,
    request: &Request<Bytes>,
) -> Result<Response<HttpBody>, KvError> {
    let is_read = [Method::GET, Method::HEAD].contains(request.method());
    let query = match is_read {
        true => Query::parse(request.uri().query())?,
        false => Query::none(request.uri().query())?,
    };
    let path = request.uri().path();
    let key = name::key(path.strip_prefix("/kv").unwrap_or(path), query.prefix)?;
    match *request.method() {
        Method::GET | Method::HEAD if query.watch.is_some() => {
            changes::stream(calls, key, &query).await
        }
        Method::GET | Method::HEAD if query.prefix => names(calls, key).await,
        Method::GET | Method::HEAD => get(calls, key, &query, request).await,
        Method::PUT => write(calls, key, request).await,
        Method::DELETE => remove(calls, key, request).await,
        _ => Ok(only("GET,HEAD,PUT,DELETE")),
    }
}

async fn get<C: V3Calls>(
    calls: &C,
    key: Bytes,
    query: &Query,
    request: &Request<Bytes>,
) -> Result<Response<HttpBody>, KvError> {
    let range = RangeRequest {
        revision: query.revision,
        ..one(key.clone())
    };
    let mut found = calls.range(range).await?;
    let found = found.kvs.pop().ok_or_else(|| KvError::missing(&key))?;
    let etag = etag(found.mod_revision);
    let known = request.headers().get(IF_NONE_MATCH);
    let (status, body) = match known == Some(&etag) {
        true => (StatusCode::NOT_MODIFIED, Bytes::new()),
        false => (StatusCode::OK, found.value),
    };
    let mut response = response(status, BYTES, HttpBody::Full(body));
    response.headers_mut().insert(ETAG, etag);
    Ok(response)
}

/// Lists names.
async fn names<C: V3Calls>(calls: &C, prefix: Bytes) -> Result<Response<HttpBody>, KvError> {
    let request = RangeRequest {
        range_end: name::end_of_prefix(&prefix),
        keys_only: true,
        ..one(prefix)
    };
    let found = calls.range(request).await?.kvs;
    // A short name takes as long as a hundred bytes.
    let bytes = found.iter().map(|kv| kv.key.len().max(100)).sum();
    let lines = calls.convert(bytes, move || lines(&found)).await?;
    Ok(response(StatusCode::OK, PLAIN, lines))
}

/// A line for each name, encoded so that it can follow `/kv` in a URL. Markers of directories are
/// left out.
fn lines(found: &[KeyValue]) -> String {
    let mut lines = String::new();
    for kv in found.iter().filter(|kv| !kv.key.ends_with(b"/")) {
        lines.push_str(&encode(&kv.key));
        lines.push('\n');
    }
    lines
}

async fn write<C: V3Calls>(
    calls: &C,
    key: Bytes,
    request: &Request<Bytes>,
) -> Result<Response<HttpBody>, KvError> {
    let put = put(PutRequest {
        key: key.clone(),
        value: request.body().clone(),
        ..PutRequest::default()
    });
    let precondition = Precondition::of(request.headers())?;
    let txn = match precondition {
        None => TxnRequest {
            // The count tells whether the key is new.
            success: vec![
                read(RangeRequest {
                    count_only: true,
                    ..one(key)
                }),
                put,
            ],
            ..TxnRequest::default()
        },
        Some(precondition) => precondition.txn(&key, put),
    };
    let written = calls.txn(txn).await?;
    let first = written.responses.first();
    let is_new = match (
        precondition,
        first.and_then(|first| first.response.as_ref()),
    ) {
        (None, Some(OpResponse::ResponseRange(found))) => found.count == 0,
        (None, _) => false,
        (Some(precondition), _) => {
            precondition.check(&written)?;
            precondition == Precondition::IsMissing
        }
    };
    let status = match is_new {
        true => StatusCode::CREATED,
        false => StatusCode::NO_CONTENT,
    };
    Ok(changed(status, &written))
}

async fn remove<C: V3Calls>(
    calls: &C,
    key: Bytes,
    request: &Request<Bytes>,
) -> Result<Response<HttpBody>, KvError> {
    let delete = delete(key.clone());
    let precondition = Precondition::of(request.headers())?;
    let txn = match precondition {
        None => TxnRequest {
            success: vec![delete],
            ..TxnRequest::default()
        },
        Some(precondition) => precondition.txn(&key, delete),
    };
    let written = calls.txn(txn).await?;
    if let Some(precondition) = precondition {
        precondition.check(&written)?;
    }
    let first = written.responses.first();
    let is_deleted = matches!(
        first.and_then(|first| first.response.as_ref()),
        Some(OpResponse::ResponseDeleteRange(deleted)) if deleted.deleted > 0
    );
    match is_deleted {
        true => Ok(changed(StatusCode::NO_CONTENT, &written)),
        false => Err(KvError::missing(&key)),
    }
}

fn changed(status: StatusCode, written: &TxnResponse) -> Response<HttpBody> {
    let mut response = response(status, PLAIN, "");
    let revision = written.header.map_or(0, |header| header.revision);
    response.headers_mut().insert(ETAG, etag(revision));
    response
}

/// A revision in quotes, as `If-Match` takes it.
fn etag(revision: i64) -> HeaderValue {
    HeaderValue::try_from(format!("\"{revision}\"")).expect("digits are valid in a header")
}

fn status_of(error: &CallError) -> StatusCode {
    match error.code {
        _ if error.is_too_large() => StatusCode::PAYLOAD_TOO_LARGE,
        _ if error.is(ApiError::NoSpace) || error.is_over_quota() => {
            StatusCode::INSUFFICIENT_STORAGE
        }
        _ if error.is_unauthenticated() => StatusCode::UNAUTHORIZED,
        _ if error.is(ApiError::FutureRevision) => StatusCode::BAD_REQUEST,
        Code::InvalidArgument => StatusCode::BAD_REQUEST,
        Code::PermissionDenied => StatusCode::FORBIDDEN,
        Code::OutOfRange => StatusCode::GONE,
        Code::Unavailable | Code::DeadlineExceeded | Code::Canceled | Code::FailedPrecondition => {
            StatusCode::SERVICE_UNAVAILABLE
        }
        // Too many requests, whose code travels as unknown.
        _ if error.is(ApiError::TooManyRequests) => StatusCode::TOO_MANY_REQUESTS,
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    }
}
