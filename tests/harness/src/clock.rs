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
pub async fn poll<T>(limit: Duration, probe: impl AsyncFnMut() -> Option<T>) -> Option<T> {
    poll_every(Duration::from_millis(5), limit, probe).await
}

/// The same ten times a second, for a probe that costs much or an event that takes seconds.
pub async fn poll_slowly<T>(limit: Duration, probe: impl AsyncFnMut() -> Option<T>) -> Option<T> {
    poll_every(Duration::from_millis(100), limit, probe).await
}

async fn poll_every<T>(
    pause: Duration,
    limit: Duration,
    mut probe: impl AsyncFnMut() -> Option<T>,
) -> Option<T> {
    let deadline = now() + limit;
    loop {
        if let Some(value) = probe().await {
            return Some(value);
        }
        if now() >= deadline {
            return None;
        }
        tokio::time::sleep(pause).await;
    }
}
