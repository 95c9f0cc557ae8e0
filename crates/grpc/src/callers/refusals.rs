//! Tells the log who is refused, since no label of a metric may come from a client.

use std::net::IpAddr;
use std::time::Duration;

use ferrod_proto::ApiError;
use parking_lot::Mutex;
use tonic::{Code, Status};

use super::{Callers, Cost, OTHERS};

const LOG_INTERVAL: Duration = Duration::from_secs(60);
/// How often refusals are looked for while there have been none.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The refusals of all runtimes that are not logged yet.
#[derive(Debug, Default)]
pub(crate) struct Refusals(Callers);

impl Refusals {
    pub(crate) fn count(&self, name: &str, address: Option<IpAddr>, prefix: &[u8]) {
        let one = Cost {
            requests: 1,
            ..Cost::default()
        };
        self.0.count(name, address, prefix, &one);
    }

    /// Logs the most refused flow, at most once a minute. Never returns.
    pub(crate) async fn log(&self) {
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let recent = Callers(Mutex::new(std::mem::take(&mut *self.0.0.lock())));
            let rows = Callers::report([&recent].into_iter());
            let Some(most) = rows.iter().find(|row| row.caller != OTHERS) else {
                continue;
            };
            tracing::warn!(
                client = most.caller,
                prefix = %most.prefix.escape_ascii(),
                refused = most.requests,
                "refused-in-all" = rows.iter().map(|row| row.requests).sum::<u64>(),
                "refused requests to protect other clients"
            );
            tokio::time::sleep(LOG_INTERVAL - CHECK_INTERVAL).await;
        }
    }
}

/// Whether a call was refused because the member is overloaded, or by a quota that raises no alarm.
pub(crate) fn is_refusal(status: &Status) -> bool {
    status.message() == ApiError::TooManyRequests.text()
        || (status.code() == Code::ResourceExhausted && status.message().contains("quota exceeded"))
}
