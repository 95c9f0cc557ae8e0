//! The standard gRPC health service. It knows only the service with the empty name.

use std::collections::HashMap;

use ferrod_proto::health::health_check_response::ServingStatus;
use ferrod_proto::health::{
    HealthCheckRequest, HealthCheckResponse, HealthListRequest, HealthListResponse,
};
use futures_util::stream;
use http::Response;
use tokio::sync::watch;
use tonic::Status;

use super::dispatch::Call;
use super::reply::{self, ReplyBody};

/// What health checks are told: the member is always serving, except during a defragmentation with
/// the feature gate `StopGRPCServiceOnDefrag`.
pub(crate) struct ServingState {
    /// The number of running defragmentations.
    defragmentations: watch::Sender<usize>,
    stops: bool,
}

/// A defragmentation during which health checks fail.
pub(super) struct StoppedService(watch::Sender<usize>);

impl ServingState {
    /// `stops`: whether a defragmentation stops the service.
    pub(crate) fn new(stops: bool) -> ServingState {
        ServingState {
            defragmentations: watch::Sender::new(0),
            stops,
        }
    }

    /// Reports the service as stopped until the returned value is dropped, if the feature gate is
    /// on.
    pub(super) fn stop_for_defragmentation(&self) -> Option<StoppedService> {
        self.stops.then(|| {
            self.defragmentations.send_modify(|running| *running += 1);
            StoppedService(self.defragmentations.clone())
        })
    }

    fn status(&self) -> ServingStatus {
        status(*self.defragmentations.borrow())
    }
}

impl Drop for StoppedService {
    fn drop(&mut self) {
        self.0.send_modify(|running| *running -= 1);
    }
}

fn status(defragmentations: usize) -> ServingStatus {
    match defragmentations {
        0 => ServingStatus::Serving,
        _ => ServingStatus::NotServing,
    }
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
        Ok(response(call.worker.engine.serving.status()))
    } else {
        Err(Status::not_found("unknown service"))
    }
}

pub(super) async fn list(
    call: &Call,
    _request: HealthListRequest,
) -> Result<HealthListResponse, Status> {
    let status = response(call.worker.engine.serving.status());
    let statuses = HashMap::from([(String::new(), status)]);
    Ok(HealthListResponse { statuses })
}

/// Sends the status, and again each time it changes.
pub(super) fn watch(
    call: Call,
    request: HealthCheckRequest,
) -> Result<Response<ReplyBody>, Status> {
    let is_known = request.service.is_empty();
    let changes = call.worker.engine.serving.defragmentations.subscribe();
    let messages = stream::unfold((changes, None), move |(mut changes, last)| async move {
        loop {
            let status = match is_known {
                true => status(*changes.borrow_and_update()),
                false => ServingStatus::ServiceUnknown,
            };
            if last != Some(status) {
                let message = ferrod_framing::encode_frame(&response(status)).map(Into::into);
                return Some((message, (changes, Some(status))));
            }
            // The sender lives as long as the member.
            changes.changed().await.ok()?;
        }
    });
    Ok(reply::stream(messages, call.worker.stopped()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_with_the_gate_a_defragmentation_stops_the_service() {
        let always_serving = ServingState::new(false);
        let running = always_serving.stop_for_defragmentation();
        assert!(running.is_none());
        assert_eq!(always_serving.status(), ServingStatus::Serving);

        let serving = ServingState::new(true);
        let running = [(), ()].map(|()| serving.stop_for_defragmentation());
        assert_eq!(serving.status(), ServingStatus::NotServing);
        drop(running);
        assert_eq!(serving.status(), ServingStatus::Serving);
    }
}
