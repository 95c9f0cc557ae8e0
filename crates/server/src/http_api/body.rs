//! Reads the bodies of HTTP requests.

use std::time::Duration;

use bytes::Bytes;
use ferrod_http::DrainedBody;
use http::{Request, Response, StatusCode};
use http_body::Body;
use http_body_util::{BodyExt, Limited};

use ferrod_grpc::internal::InProcessClient;
use ferrod_grpc::internal::TooManyUnfinished;
use ferrod_grpc::internal::reply::{self, ReplyBody};

/// Limit of the time for a whole body. A client that needs longer holds a connection for nothing.
const PATIENCE: Duration = Duration::from_secs(5 * 60);

/// Reads the whole body.
///
/// # Errors
/// The response, if the body has more than `bytes_max` bytes, or does not end.
pub(super) async fn read(
    client: &InProcessClient,
    request: Request<DrainedBody>,
    bytes_max: usize,
) -> Result<Request<Bytes>, Box<Response<ReplyBody>>> {
    let (parts, body) = request.into_parts();
    if body.is_end_stream() {
        return Ok(Request::from_parts(parts, Bytes::new()));
    }
    let refuse = |status, text: &'static str| {
        let refusal = ferrod_http::reply::text(status, text);
        Err(Box::new(reply::page(refusal)))
    };
    let too_large = "the request is too large\n";
    // The client may have announced the size, and wait before it sends the body.
    if body.size_hint().lower() > bytes_max as u64 {
        return refuse(StatusCode::PAYLOAD_TOO_LARGE, too_large);
    }
    let body = client.unfinished().body(body);
    let whole = Limited::new(body, bytes_max).collect();
    match tokio::time::timeout(PATIENCE, whole).await {
        Ok(Ok(whole)) => Ok(Request::from_parts(parts, whole.to_bytes())),
        Ok(Err(error)) if error.is::<http_body_util::LengthLimitError>() => {
            refuse(StatusCode::PAYLOAD_TOO_LARGE, too_large)
        }
        Ok(Err(error)) if error.is::<TooManyUnfinished>() => refuse(
            StatusCode::SERVICE_UNAVAILABLE,
            "too many unfinished requests\n",
        ),
        Ok(Err(_)) => refuse(StatusCode::BAD_REQUEST, "the request ended early\n"),
        Err(_) => refuse(
            StatusCode::REQUEST_TIMEOUT,
            "the request did not end in time\n",
        ),
    }
}
