//! ferrod's own service `Timeline`: the revision at a time.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use ferrod_proto::usage::{RevisionAtRequest, RevisionAtResponse};
use tonic::Status;

use super::dispatch::Call;

pub(super) async fn revision_at(
    call: &Call,
    request: RevisionAtRequest,
) -> Result<RevisionAtResponse, Status> {
    let now = micros(call.worker.engine.clock.wall());
    let found = match request.unix_micros {
        future if future > now => Err(None),
        past => {
            let time = UNIX_EPOCH + Duration::from_micros(past.try_into().unwrap_or(0));
            call.worker.services.revision_times.at(time)
        }
    };
    Ok(RevisionAtResponse {
        revision: found.unwrap_or(0),
        next_known_unix_micros: found.err().flatten().map_or(0, micros),
        now_unix_micros: now,
    })
}

fn micros(time: SystemTime) -> i64 {
    let since = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    since.as_micros().try_into().unwrap_or(i64::MAX)
}
