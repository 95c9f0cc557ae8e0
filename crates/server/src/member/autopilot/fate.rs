//! A member with data finds out whether it still belongs to its cluster.

use std::sync::Arc;
use std::time::Duration;

use ferrod_config::Config;
use ferrod_env::RealDisk;
use ferrod_replica::internal::autopilot::{Fate, Roster, StartCheck};

use super::agent::{Agent, Stage};
use super::round::Surveyor;
use super::wire::Question;
use super::{Restart, forcing};
use crate::error::Error;
use crate::member::open::Opened;
use crate::member::start::PAUSE;

const APPLIED_POLL: Duration = Duration::from_millis(2);

/// Lets a member tell its standing and take commands during its `checks`. Returns `None` when it may talk to
/// the others.
///
/// # Errors
/// Those of the checks.
pub(in crate::member) async fn before_raft(
    agent: &Agent,
    opened: &Opened,
    checks: impl Future<Output = Result<Option<Restart>, Error>>,
) -> Result<Option<Restart>, Error> {
    let is_marked = forcing::is_marked(&agent.config)?;
    let _acting = is_marked.then(|| agent.begin_acting());
    while !knows_members(opened) && !opened.engine.is_disk_full() {
        tokio::time::sleep(APPLIED_POLL).await;
    }
    agent.enter(Stage::Opened(Arc::downgrade(&opened.engine)));
    tokio::select! {
        () = agent.ordered() => Ok(Some(Restart::Force)),
        checked = checks => Ok(checked?.or(is_marked.then_some(Restart::Force))),
    }
}

/// The latest changes may be in the log alone. A sole voter commits all of that by itself.
fn knows_members(opened: &Opened) -> bool {
    let engine = &opened.engine;
    if opened.is_replaying() {
        return false;
    }
    let status = engine.node.status();
    let is_alone = Roster::from(&engine.cluster.load().members)
        .voters()
        .eq([engine.member]);
    !is_alone
        || status.recovering
        || (status.applied > opened.committed_at_start() && status.applied == status.last)
}

/// Waits until a member is removed whose damaged data are waiting for the others.
pub(in crate::member) async fn removed_while_damaged(agent: &Agent) {
    let identity = ferrod_wal::identify(&RealDisk, &agent.config.wal_dir());
    agent.enter(Stage::Closed(identity.ok().flatten()));
    let surveyor = Surveyor::new(agent);
    while reconsider(&surveyor).await != Some(Restart::SetAside) {
        tokio::time::sleep(PAUSE).await;
    }
}

/// Whether a member that has started must end its run.
pub(super) async fn reconsider(surveyor: &Surveyor<'_>) -> Option<Restart> {
    let mut round = surveyor.ask(Question::LEADER).await;
    round.survey.own.is_acting = false;
    match StartCheck::default().decide(&round.survey) {
        Fate::SetAside { .. } => Some(Restart::SetAside),
        Fate::Hold(hold) if hold.ends_run() => Some(Restart::Again),
        Fate::Hold(_) | Fate::Refuse(_) | Fate::Run => None,
    }
}

/// Makes room for a new member, between two runs.
///
/// # Errors
/// If the files cannot be renamed.
pub(in crate::member) fn set_aside(config: &Config) -> Result<(), Error> {
    let kept = ferrod_datadir::internal::set_aside(&config.directories())?;
    tracing::warn!(
        kept = %kept.display(),
        "set the data of this member aside; delete them when nobody needs them"
    );
    Ok(())
}
