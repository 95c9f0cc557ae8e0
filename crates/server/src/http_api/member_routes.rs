//! Limits of the routes below `/v2/members`. Their requests are small, and their errors
//! quote them.

use bytes::Bytes;
use ferrod_keys::HttpBody;
use ferrod_logging::shortened;
use http::Response;
use serde_json::Value;

/// Limit of a body, which has at most the URLs of one member.
pub(super) const BODY_BYTES_MAX: usize = 64 << 10;
/// Limit of the message of an error.
const MESSAGE_BYTES_MAX: usize = 512;

/// Whether a path below `/v2` is one of them.
pub(super) fn contain(path: &str) -> bool {
    path.starts_with("/v2/members")
}

/// The same response, with only the beginning of a long message.
pub(super) fn with_short_message(response: Response<HttpBody>) -> Response<HttpBody> {
    if response.status().is_success() {
        return response;
    }
    response.map(|body| match body {
        HttpBody::Full(json) => HttpBody::Full(shorten(&json).unwrap_or(json)),
        parts @ HttpBody::Parts(_) => parts,
    })
}

fn shorten(json: &[u8]) -> Option<Bytes> {
    let mut error: Value = serde_json::from_slice(json).ok()?;
    let message = error.get_mut("message")?;
    let long = message
        .as_str()
        .filter(|text| text.len() > MESSAGE_BYTES_MAX)?;
    *message = shortened(long, MESSAGE_BYTES_MAX).into();
    Some(error.to_string().into())
}
