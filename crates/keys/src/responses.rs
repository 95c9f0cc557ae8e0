//! HTTP responses.

use std::pin::Pin;

use bytes::Bytes;
use futures_util::Stream;
use http::header::{ALLOW, CONTENT_LENGTH, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use http::{HeaderValue, Response, StatusCode};

/// The parts of a body, which are sent as they come.
pub type HttpBodyParts = Pin<Box<dyn Stream<Item = Bytes> + Send>>;

/// The body of a response.
pub enum HttpBody {
    /// A complete body.
    Full(Bytes),
    /// A body that grows, such as the events of a watch.
    Parts(HttpBodyParts),
}

impl From<&'static str> for HttpBody {
    fn from(text: &'static str) -> HttpBody {
        HttpBody::Full(text.into())
    }
}

impl From<String> for HttpBody {
    fn from(text: String) -> HttpBody {
        HttpBody::Full(text.into())
    }
}

pub(crate) const PLAIN: &str = "text/plain; charset=utf-8";
pub(crate) const JSON: &str = "application/json";
pub(crate) const BYTES: &str = "application/octet-stream";

/// A response that browsers must not interpret as another type: users can store HTML in keys and
/// values.
pub(crate) fn response(
    status: StatusCode,
    content_type: &'static str,
    body: impl Into<HttpBody>,
) -> Response<HttpBody> {
    let mut response = Response::new(body.into());
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    let nosniff = HeaderValue::from_static("nosniff");
    headers.insert(X_CONTENT_TYPE_OPTIONS, nosniff);
    response
}

/// Turns the response to a `GET` into that to a `HEAD`, which has only the length of the body.
pub(crate) fn without_body(mut response: Response<HttpBody>) -> Response<HttpBody> {
    if let HttpBody::Full(body) = response.body_mut() {
        let length = std::mem::take(body).len();
        if response.status() != StatusCode::NOT_MODIFIED {
            response.headers_mut().insert(CONTENT_LENGTH, length.into());
        }
    }
    response
}

/// The response to a path that does not exist.
pub(crate) fn not_found() -> Response<HttpBody> {
    response(StatusCode::NOT_FOUND, PLAIN, "404 page not found\n")
}

/// The response to a method that is not in the list.
pub(crate) fn only(methods: &'static str) -> Response<HttpBody> {
    let status = StatusCode::METHOD_NOT_ALLOWED;
    let mut response = response(status, PLAIN, "Method Not Allowed\n");
    let methods = HeaderValue::from_static(methods);
    response.headers_mut().insert(ALLOW, methods);
    response
}
