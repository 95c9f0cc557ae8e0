//! `defrag`: of running members, or of the files of a stopped one.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use ferrod_gotext::GoDuration;
use ferrod_mvcc::backend::Backend;
use serde_json::json;
use tokio::time::{Instant, interval};

use super::endpoint::endpoints;
use crate::cli::Defrag;
use crate::data_dir::StoppedMember;
use crate::error::chain;
use crate::program::ETCDUTL;
use crate::session::Session;
use crate::{Error, help, log_line};

/// How often the progress is shown.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(200);

pub(super) async fn run(args: Defrag, session: &mut Session<'_, '_>) -> Result<(), Error> {
    match &args.data_dir {
        Some(path) => offline(path, session).await,
        None if session.program == ETCDUTL => Err(Error::Syntax {
            message: "required flag(s) \"data-dir\" not set".into(),
            usage: help::usage(&session.line.path),
        }),
        None => online(args, session).await,
    }
}

/// Defragments the database of a stopped member.
async fn offline(path: &str, session: &mut Session<'_, '_>) -> Result<(), Error> {
    let failed =
        |reason| Error::Failed(format!("Failed to defragment etcd data[{path}] ({reason})"));
    let begin = Instant::now();
    let dir = StoppedMember::lock(Path::new(path), session.flags.lock_timeout).await;
    let dir = dir.map_err(failed)?;
    let backend = Arc::new(dir.open_backend().map_err(failed)?);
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
    dir.keep_owner().map_err(failed)?;
    let took = GoDuration::from(begin.elapsed()).to_string();
    let fields = [("directory", json!(path)), ("took", json!(took))];
    let line = log_line::console("finished defragmenting directory", &fields);
    Ok(session.terminal.complain(line)?)
}

/// Defragments the member behind each endpoint, one after the other.
async fn online(args: Defrag, session: &mut Session<'_, '_>) -> Result<(), Error> {
    let settings = session.settings(&[])?;
    let mut failed = false;
    for endpoint in endpoints(&settings, args.cluster).await? {
        let client = settings.client_of(&endpoint).await?;
        let begin = Instant::now();
        let outcome = client.defragment().await;
        let took = GoDuration::from(begin.elapsed());
        match outcome {
            Ok(_) => session.terminal.say(format_args!(
                "Finished defragmenting etcd member[{endpoint}]. took {took}"
            ))?,
            Err(error) => {
                failed = true;
                session.explain(&endpoint, &error)?;
                session.terminal.complain(format_args!(
                    "Failed to defragment etcd member[{endpoint}]. took {took}. ({error})\n"
                ))?;
            }
        }
    }
    if failed { Err(Error::Reported) } else { Ok(()) }
}
