//! The warning about an entry that takes long to apply.

use std::time::Duration;

use ferrod_gotext::GoDuration;
use ferrod_metrics::Operation;
use ferrod_proto::{ApiError, summary};
use ferrod_store::Answer;

/// Logs an entry with the message and the fields of etcd, by which operators find its client.
#[cold]
pub(super) fn warn(
    payload: &[u8],
    operation: Operation,
    answer: &Result<Answer, ApiError>,
    took: Duration,
    expected: Duration,
) {
    let response = answer
        .as_ref()
        .map(|answer| format!("size:{}", answer.row_bytes()));
    tracing::warn!(
        took = %GoDuration::from(took),
        "expected-duration" = %GoDuration::from(expected),
        prefix = "",
        request = %ferrod_logging::lazy(|| summary::of_entry(payload)),
        response = response.as_deref().unwrap_or_default(),
        error = answer.as_ref().err().map(|error| error.text()),
        ?operation,
        "apply request took too long"
    );
}
