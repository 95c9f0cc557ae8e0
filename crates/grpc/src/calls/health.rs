//! The standard gRPC health service. It knows only the service with the empty name.

use std::collections::HashMap;

use ferrod_proto::health::health_check_response::ServingStatus;
use ferrod_proto::health::{
    HealthCheckRequest, HealthCheckResponse, HealthListRequest, HealthListResponse,
};
use futures_util::stream;
use http::Response;
use tonic::Status;

use super::dispatch::Call;
use super::reply::{self, ReplyBody};

fn status(call: &Call) -> ServingStatus {
    call.worker
        .services
        .serving
        .status(call.worker.engine.availability())
}

fn response(status: ServingStatus) -> HealthCheckResponse {
    HealthCheckResponse {
        status: status as i32,
    }
}

pub(super) async fn check(
    call: &Call,
    request: HealthCheckRequest,
) -> Result<HealthCheckResponse, Status> {
    if request.service.is_empty() {
        Ok(response(status(call)))
    } else {
        Err(Status::not_found("unknown service"))
    }
}

pub(super) async fn list(
    call: &Call,
    _request: HealthListRequest,
) -> Result<HealthListResponse, Status> {
    let status = response(status(call));
    let statuses = HashMap::from([(String::new(), status)]);
    Ok(HealthListResponse { statuses })
}

/// Sends the status, and again each time it changes.
pub(super) fn watch(
    call: Call,
    request: HealthCheckRequest,
) -> Result<Response<ReplyBody>, Status> {
    let is_known = request.service.is_empty();
    let (changes, stopped) = (call.worker.services.serving.changes(), call.end_of_stream());
    let messages = stream::unfold(
        (call, changes, None),
        move |(call, mut changes, last)| async move {
            loop {
                let status = match is_known {
                    true => status(&call),
                    false => ServingStatus::ServiceUnknown,
                };
                if last != Some(status) {
                    let message = ferrod_framing::encode_frame(&response(status)).map(Into::into);
                    return Some((message, (call, changes, Some(status))));
                }
                // The sender lives as long as the member.
                changes.changed().await.ok()?;
            }
        },
    );
    Ok(reply::stream(messages, stopped))
}
