//! Reads all rows once a day, slowly. Neither a start nor a comparison reads those of a large store.

use std::sync::Arc;
use std::time::Duration;

use ferrod_env::{Random as _, background};
use ferrod_mvcc::Revision;

use crate::engine::Engine;

const PERIOD: Duration = Duration::from_secs(24 * 3600);
const INTERVAL: Duration = Duration::from_secs(10);
/// With this step, a store of up to 70 GB takes less than the period.
const STEP_BYTES_MIN: u64 = 8 << 20;

/// Verifies the rows, and lets the member recover if one is damaged. Runs until it is dropped.
pub async fn scrub(engine: Arc<Engine>) {
    let mut passes = tokio::time::interval(PERIOD);
    passes.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    // A member that never runs for a whole pass must not always verify the same rows.
    let chance = engine.random.next_u64() % engine.views.load().revision().unsigned_abs();
    let main = chance.cast_signed();
    let mut next = Some(Revision { main, sub: 0 });
    loop {
        while let Some(from) = next {
            tokio::time::sleep(INTERVAL).await;
            let used = engine.views.sizes().map_or(0, |sizes| sizes.used_bytes);
            let bytes = STEP_BYTES_MIN.max(used / (PERIOD.as_secs() / INTERVAL.as_secs()));
            let mut reader = engine.views.reader();
            let step = background::run("scrub", move || reader.scrub(from, bytes as usize));
            next = step.await.unwrap_or(Ok(next)).unwrap_or_else(|error| {
                let text = ferrod_logging::error_chain(&error);
                tracing::error!(error = text, "failed to verify the rows of the database");
                engine.recovery.check_error(&error);
                None
            });
        }
        passes.tick().await;
        next = Some(Revision::default());
    }
}
