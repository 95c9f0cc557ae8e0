//! Writes checkpoints of the key index, so that a start need not read all rows.

use std::sync::Arc;
use std::time::Duration;

use ferrod_env::background;
use ferrod_gotext::GoDuration;
use ferrod_mvcc::CheckpointSpacing;
use ferrod_store::ClusterLevel;

use crate::engine::Engine;

const INTERVAL: Duration = Duration::from_secs(2);
/// After a checkpoint, the pause is this many times as long as it has taken, up to the limit.
const PAUSE_FACTOR: u32 = 50;
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// Deltas go on during a longer pause: after a compaction beyond the newest one, a start needs the
/// next.
const DELTA_PAUSE_MAX: Duration = Duration::from_secs(3);

/// Writes checkpoints once the level of the cluster allows them, after each `bytes` of rows. Runs
/// until it is dropped.
pub async fn keep_checkpoints(engine: Arc<Engine>, bytes: u64) {
    let spacing = CheckpointSpacing {
        bytes,
        ..CheckpointSpacing::default()
    };
    while engine.cluster.level() < ClusterLevel::LARGE_STORES {
        tokio::time::sleep(INTERVAL).await;
    }
    let mut checkpointer = engine.views.checkpointer(spacing);
    let mut next_base = Duration::ZERO;
    loop {
        let began = engine.clock.now();
        let wants_base = began >= next_base;
        let step = background::run("checkpoint", move || match wants_base {
            true => (checkpointer.step(), checkpointer),
            false => (checkpointer.step_without_base(), checkpointer),
        });
        let written;
        (written, checkpointer) = step.await.unwrap_or_else(|| {
            let anew = engine.views.checkpointer(spacing);
            (Ok(false), anew)
        });
        let took = engine.clock.now().saturating_sub(began);
        let pause = match written {
            Ok(false) => INTERVAL,
            Ok(true) => {
                tracing::info!(took = %GoDuration::from(took), "wrote a checkpoint of the key index");
                let pause = (took * PAUSE_FACTOR).clamp(INTERVAL, PAUSE_MAX);
                if wants_base {
                    next_base = began + took + pause;
                }
                pause.min(DELTA_PAUSE_MAX)
            }
            // A defragmentation or a snapshot has replaced the files meanwhile.
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => INTERVAL,
            Err(error) => {
                tracing::warn!(%error, "failed to write a checkpoint of the key index; the next start may take longer");
                PAUSE_MAX
            }
        };
        tokio::time::sleep(pause).await;
    }
}
