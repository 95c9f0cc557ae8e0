//! What members say about a call that got no answer. One that waits for a majority answers no call, but
//! has metrics.

use std::sync::Arc;
use std::time::Duration;

use ferrod_client::Error as CallError;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use super::Settings;
use crate::sample::Sample;

const TIMEOUT: Duration = Duration::from_millis(500);

/// A sentence for each endpoint whose member says in time why it does not serve.
pub(super) async fn ask(error: &CallError, tried: Option<Settings>) -> Option<String> {
    let settings = tried.filter(|_| matches!(error, CallError::DeadlineExceeded { .. }))?;
    let (settings, mut reading) = (Arc::new(settings), JoinSet::new());
    for endpoint in settings.endpoints.clone() {
        let settings = settings.clone();
        reading.spawn(async move {
            let text = timeout(TIMEOUT, settings.metrics_of(&endpoint))
                .await
                .ok()?
                .ok()?;
            let reason = Sample::parse(&text, Instant::now()).outage()?;
            // The text comes from a server, and goes to a terminal.
            let reason = reason.replace(char::is_control, " ");
            Some(format!(
                "The member at {endpoint} is running, and reports: {reason}."
            ))
        });
    }
    let mut lines: Vec<_> = reading.join_all().await.into_iter().flatten().collect();
    lines.sort();
    (!lines.is_empty()).then(|| lines.join("\n"))
}
