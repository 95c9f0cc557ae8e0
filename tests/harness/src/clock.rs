//! The only module of the tests that reads the clock or waits.
//!
//! Times are measured and reported, but never asserted. Waiting always means polling with a
//! deadline.

use std::time::{Duration, Instant};

/// The current moment.
#[expect(
    clippy::disallowed_methods,
    reason = "tests of whole processes live in real time"
)]
pub fn now() -> Instant {
    Instant::now()
}

/// Calls `probe` every few milliseconds until it gives a value or `limit` has passed.
pub async fn poll<T>(limit: Duration, mut probe: impl AsyncFnMut() -> Option<T>) -> Option<T> {
    let deadline = now() + limit;
    loop {
        if let Some(value) = probe().await {
            return Some(value);
        }
        if now() >= deadline {
            return None;
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}
