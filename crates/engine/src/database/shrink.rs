//! Defragments the database: on request, and by itself when its file is mostly empty.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ferrod_env::background;
use ferrod_gotext::{GoDuration, format_size};
use ferrod_mvcc::backend::Sizes;

use crate::engine::Engine;

/// Less free space is not worth a copy.
const FREE_BYTES_MIN: u64 = 32 << 20;
/// With a small quota, this fraction of it is.
const QUOTA_SHARE: u64 = 64;
/// More than the few commits after a copy leave free.
const FREE_BYTES_FLOOR: u64 = 256 << 10;
/// Sizes that are looked at during the wait.
const SAMPLES: u32 = 20;
const FAILURE_PAUSE: Duration = Duration::from_secs(600);

/// Defragments whenever half of the file has been free for `wait`. So it copies less than was freed,
/// and the ups and downs between two compactions cause no copy. The second member waits twice as long,
/// and so on, so that they do not all copy at once. Runs until it is dropped.
pub async fn shrink(engine: Arc<Engine>, wait: Duration) {
    let share = engine.limits.quota_bytes.map(|quota| quota / QUOTA_SHARE);
    let free_min = share.map_or(FREE_BYTES_MIN, |share| {
        share.clamp(FREE_BYTES_FLOOR, FREE_BYTES_MIN)
    });
    let is_sparse = |sizes: Sizes| {
        let free = sizes.allocated_bytes.saturating_sub(sizes.used_bytes);
        free >= sizes.used_bytes.max(free_min)
    };
    let mut sparse_samples = 0;
    loop {
        tokio::time::sleep((wait / SAMPLES).max(Duration::from_millis(10))).await;
        // The rows of a compaction that are still there would be copied in vain.
        let is_deleting = engine.views.compaction_finished() < engine.views.load().compacted();
        let is_busy = engine.state().defragmentations.load(Ordering::Relaxed) > 0;
        sparse_samples = match engine.backend.sizes().is_ok_and(is_sparse) && !is_busy {
            true => sparse_samples + 1,
            false => 0,
        };
        let earlier_members = engine
            .cluster
            .load()
            .members
            .present
            .range(..engine.member.0)
            .count();
        if sparse_samples <= SAMPLES * (1 + earlier_members as u32) || is_deleting {
            continue;
        }
        sparse_samples = 0;
        tracing::info!("most of the database file is free; shrinking it");
        let of_thread = engine.clone();
        if let Some(Err(error)) = background::run("shrink", move || defragment(&of_thread)).await {
            let text = ferrod_logging::error_chain(&error);
            tracing::warn!(error = text, "failed to shrink the database file");
            engine.recovery.check_error(&error);
            tokio::time::sleep(FAILURE_PAUSE).await;
        }
    }
}

/// Copies the database into a packed file. This blocks, and the member serves meanwhile.
///
/// # Errors
/// If the copy cannot be written, or a row is damaged.
pub fn defragment(engine: &Engine) -> Result<(), ferrod_mvcc::Error> {
    let disk = &engine.metrics.disk;
    let running = &engine.state().defragmentations;
    running.fetch_add(1, Ordering::Relaxed);
    disk.defrag_inflight.inc();
    let timer = disk.backend_defrag_duration_seconds.start_timer();
    let done = defragment_and_log(engine);
    timer.observe_duration();
    disk.defrag_inflight.dec();
    running.fetch_sub(1, Ordering::Relaxed);
    done
}

/// Defragments the backend, with the messages and the fields of etcd, which tools search for.
fn defragment_and_log(engine: &Engine) -> Result<(), ferrod_mvcc::Error> {
    tracing::info!("starting defragment");
    let (began, before) = (engine.clock.now(), engine.backend.sizes()?);
    tracing::info!(
        "current-db-size-bytes" = before.allocated_bytes,
        "current-db-size" = format_size(before.allocated_bytes),
        "current-db-size-in-use-bytes" = before.used_bytes,
        "current-db-size-in-use" = format_size(before.used_bytes),
        "defragmenting"
    );
    engine.backend.defragment()?;
    let after = engine.backend.sizes()?;
    tracing::info!(
        "current-db-size-bytes-diff" = after.allocated_bytes.cast_signed() - before.allocated_bytes.cast_signed(),
        "current-db-size-bytes" = after.allocated_bytes,
        "current-db-size" = format_size(after.allocated_bytes),
        "current-db-size-in-use-bytes-diff" = after.used_bytes.cast_signed() - before.used_bytes.cast_signed(),
        "current-db-size-in-use-bytes" = after.used_bytes,
        "current-db-size-in-use" = format_size(after.used_bytes),
        took = %GoDuration::from(engine.clock.now().saturating_sub(began)),
        "finished defragmenting directory"
    );
    tracing::info!("finished defragment");
    Ok(())
}
