//! Whether health checks report the member as serving.

use ferrod_proto::health::health_check_response::ServingStatus;
use tokio::sync::watch;

/// What health checks are told: the member is always serving, except during a defragmentation with
/// the feature gate `StopGRPCServiceOnDefrag`.
pub struct ServingState {
    /// The number of running defragmentations.
    pub(crate) defragmentations: watch::Sender<usize>,
    stops: bool,
}

/// A defragmentation during which health checks fail.
pub(crate) struct StoppedService(watch::Sender<usize>);

impl ServingState {
    /// `stops`: whether a defragmentation stops the service.
    pub fn new(stops: bool) -> ServingState {
        ServingState {
            defragmentations: watch::Sender::new(0),
            stops,
        }
    }

    /// Reports the service as stopped until the returned value is dropped, if the feature gate is
    /// on.
    pub(crate) fn stop_for_defragmentation(&self) -> Option<StoppedService> {
        self.stops.then(|| {
            self.defragmentations.send_modify(|running| *running += 1);
            StoppedService(self.defragmentations.clone())
        })
    }

    pub(crate) fn status(&self) -> ServingStatus {
        status(*self.defragmentations.borrow())
    }
}

impl Drop for StoppedService {
    fn drop(&mut self) {
        self.0.send_modify(|running| *running -= 1);
    }
}

pub(crate) fn status(defragmentations: usize) -> ServingStatus {
    match defragmentations {
        0 => ServingStatus::Serving,
        _ => ServingStatus::NotServing,
    }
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
