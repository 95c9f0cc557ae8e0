//! `defrag --data-dir`.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use ferrod_gotext::GoDuration;
use ferrod_mvcc::backend::Backend;
use serde_json::json;
use tokio::time::{Instant, interval};

use super::stopped;
use crate::error::chain;
use crate::session::Session;
use crate::{Error, log_line};

/// How often the progress is shown.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(200);

/// Defragments the database of a stopped member.
pub(in crate::command) async fn run(
    path: &str,
    session: &mut Session<'_, '_>,
) -> Result<(), Error> {
    let failed =
        |reason| Error::Failed(format!("Failed to defragment etcd data[{path}] ({reason})"));
    let begin = Instant::now();
    let dir = stopped::lock(Path::new(path), session.flags.lock_timeout).await;
    let dir = dir.map_err(|error| failed(chain(&error)))?;
    let backend = Arc::new(dir.open_backend().map_err(|error| failed(chain(&error)))?);
    let worker = Arc::clone(&backend);
    let mut work = tokio::task::spawn_blocking(move || worker.defragment());
    let total = backend.sizes().map_or(0, |sizes| sizes.used_bytes);
    let mut progress = session.terminal.progress("defragmented", total);
    let mut ticks = interval(PROGRESS_INTERVAL);
    let outcome = loop {
        tokio::select! {
            outcome = &mut work => break outcome,
            _ = ticks.tick() => {
                progress.set(backend.defrag_progress().bytes_copied);
                // If this process is killed, the member must be able to remove the unfinished copy.
                // An error is reported at the end.
                let _ = dir.keep_owner();
            }
        }
    };
    progress.end();
    outcome
        .map_err(|error| failed(error.to_string()))?
        .map_err(|error| failed(chain(&error)))?;
    dir.keep_owner().map_err(|error| failed(chain(&error)))?;
    let took = GoDuration::from(begin.elapsed()).to_string();
    let fields = [("directory", json!(path)), ("took", json!(took))];
    let line = log_line::console("finished defragmenting directory", &fields);
    Ok(session.terminal.complain(line)?)
}
