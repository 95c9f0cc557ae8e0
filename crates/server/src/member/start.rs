//! The one loop in which a process waits before it takes part in raft. [`StartCheck`] decides.

use std::time::Duration;

use ferrod_peer::internal::Waiter;
use ferrod_replica::internal::autopilot::{Directory, Fate, StartCheck};

use super::autopilot::{Agent, Restart, Surveyor};
use super::listeners::Listeners;
use super::recovery::unavailable::Notice;
use crate::error::Error;

pub(super) const PAUSE: Duration = Duration::from_millis(500);
/// A longer look may be waiting for a process that asks this one too, as the other half of a swap does.
const QUICK: Duration = Duration::from_millis(1500);

/// Returns `None` when the process may go on. `look` examines the directory in each round, and returns `None`
/// if that has changed so much that the start must begin again.
///
/// # Errors
/// If the start is refused.
pub(super) async fn until_decided(
    listeners: &Listeners,
    agent: Option<&Agent>,
    waiter: Waiter,
    mut look: impl AsyncFnMut() -> Result<Option<Directory>, Error>,
) -> Result<Option<Restart>, Error> {
    let (surveyor, mut check) = (agent.map(Surveyor::new), StartCheck::default());
    let (notice, mut clients) = (Notice::waiting(""), None);
    // Without a members file, peers that call during a quick start had better wait in the socket's queue.
    let mut peers = agent.map(|_| listeners.answer_as(waiter)).transpose()?;
    let mut answer = || {
        if peers.is_none() {
            peers = Some(listeners.answer_as(waiter)?);
        }
        Ok::<_, Error>(())
    };
    let end = loop {
        let mut looking = std::pin::pin!(look());
        let directory = match tokio::time::timeout(QUICK, &mut looking).await {
            Ok(directory) => directory?,
            Err(_) => {
                answer()?;
                looking.await?
            }
        };
        let Some(directory) = directory else {
            break Some(Restart::Again);
        };
        let survey = match &surveyor {
            Some(surveyor) => Some(surveyor.ask_for_start().await?),
            None => None,
        };
        let reason = match check.judge(directory, survey.as_ref()) {
            Fate::Run => break None,
            Fate::SetAside { .. } => break Some(Restart::SetAside),
            Fate::Refuse(reason) => return Err(Error::Start(reason)),
            Fate::Hold(hold) => hold.to_string(),
        };
        answer()?;
        agent.inspect(|agent| agent.note_held());
        if notice.update(&reason) {
            tracing::warn!(reason, "waiting before taking part in the cluster");
        }
        // Not earlier, because clients of a member that merely restarts should wait, not fail.
        if clients.is_none() {
            clients = Some(listeners.serve_notice(&notice)?);
        }
        tokio::time::sleep(PAUSE).await;
    };
    peers.unwrap_or_default().shutdown().await;
    Ok(end)
}
