//! Whether health checks report the member as serving.

use ferrod_engine::internal::Availability;
use ferrod_proto::health::health_check_response::ServingStatus;
use tokio::sync::watch;

/// What health checks are told: a member that is available serves, except during a defragmentation
/// with the feature gate `StopGRPCServiceOnDefrag`.
pub struct ServingState {
    /// The number of running defragmentations.
    defragmentations: watch::Sender<usize>,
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

    /// Wakes the calls and streams that depend on the availability.
    pub fn note_change(&self) {
        self.defragmentations.send_modify(|_| ());
    }

    /// Changes whenever the status may have.
    pub(crate) fn changes(&self) -> watch::Receiver<usize> {
        self.defragmentations.subscribe()
    }

    pub(crate) fn status(&self, availability: Availability) -> ServingStatus {
        match (availability, *self.defragmentations.borrow()) {
            (Availability::Serving, 0) => ServingStatus::Serving,
            _ => ServingStatus::NotServing,
        }
    }
}

impl Drop for StoppedService {
    fn drop(&mut self) {
        self.0.send_modify(|running| *running -= 1);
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
        assert_eq!(
            always_serving.status(Availability::Serving),
            ServingStatus::Serving
        );

        let serving = ServingState::new(true);
        let running = [(), ()].map(|()| serving.stop_for_defragmentation());
        assert_eq!(
            serving.status(Availability::Serving),
            ServingStatus::NotServing
        );
        drop(running);
        assert_eq!(
            serving.status(Availability::Serving),
            ServingStatus::Serving
        );
    }
}
