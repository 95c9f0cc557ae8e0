//! `defrag`: of running members, or of the files of a stopped one.

use ferrod_gotext::GoDuration;
use tokio::time::Instant;

use super::endpoint::endpoints;
use super::offline;
use crate::cli::Defrag;
use crate::names::ETCDUTL;
use crate::session::Session;
use crate::{Error, help};

pub(super) async fn run(args: Defrag, session: &mut Session<'_, '_>) -> Result<(), Error> {
    match &args.data_dir {
        Some(path) => offline::defrag(path, session).await,
        None if session.program == ETCDUTL => Err(Error::Syntax {
            message: "required flag(s) \"data-dir\" not set".into(),
            usage: help::usage(&session.line.path),
        }),
        None => online(args, session).await,
    }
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
                session.explain(&endpoint, &error).await?;
                session.terminal.complain(format_args!(
                    "Failed to defragment etcd member[{endpoint}]. took {took}. ({error})\n"
                ))?;
            }
        }
    }
    if failed { Err(Error::Reported) } else { Ok(()) }
}
