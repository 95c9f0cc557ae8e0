//! A member with data finds out whether it still belongs to its cluster.

use std::sync::Arc;
use std::time::Duration;

use ferrod_config::Config;
use ferrod_datadir::internal::is_half;
use ferrod_env::RealDisk;
use ferrod_node::MemberId;
use ferrod_peer::internal::Waiter;
use ferrod_replica::internal::autopilot::{Fate, Hold, Roster, StartCheck};
use ferrod_wal::Identity;

use super::agent::{Agent, Stage};
use super::round::Surveyor;
use super::wire::Question;
use super::{Restart, forcing};
use crate::error::Error;
use crate::member::listeners::Listeners;
use crate::member::open::Opened;
use crate::member::recovery::unavailable::Notice;
use crate::member::twin;

const PAUSE: Duration = Duration::from_millis(500);
const APPLIED_POLL: Duration = Duration::from_millis(2);
const REMOVED: &str =
    "this member was removed, and keeps its data until a leader with --members-file confirms that";

/// Returns `None` when the member may talk to the others. `cause` is why the last run has ended.
///
/// # Errors
/// If the log fails, or a socket cannot be duplicated.
pub(in crate::member) async fn before_raft(
    agent: &Agent,
    opened: &Opened,
    listeners: &Listeners,
    cause: Option<Restart>,
) -> Result<Option<Restart>, Error> {
    let is_marked = forcing::is_marked(&agent.config)?;
    let _acting = is_marked.then(|| agent.begin_acting());
    while !knows_members(opened) && !opened.engine.is_disk_full() {
        tokio::time::sleep(APPLIED_POLL).await;
    }
    agent.enter(Stage::Opened(Arc::downgrade(&opened.engine)));
    let checks = async {
        let mut peers = listeners.answer_as(Waiter::Undecided(opened.identity()))?;
        let decided = decide(agent, listeners, cause).await?;
        peers.shutdown().await;
        if decided.is_some() || is_marked {
            return Ok(decided.or(Some(Restart::Force)));
        }
        twin::refuse(&agent.config, opened, listeners)
            .await
            .map(|()| None)
    };
    tokio::select! {
    () = agent.ordered() => Ok(Some(Restart::Force)),
    checked = checks => checked,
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

async fn decide(
    agent: &Agent,
    listeners: &Listeners,
    cause: Option<Restart>,
) -> Result<Option<Restart>, Error> {
    let (surveyor, mut check) = (Surveyor::new(agent), StartCheck::default());
    let (notice, mut clients) = (Notice::waiting(""), None);
    loop {
        let mut round = surveyor.ask(Question::LEADER).await;
        // A command that is only being checked does not count here.
        round.survey.own.is_acting = forcing::is_marked(&agent.config)?;
        let reason = match check.decide(&round.survey) {
            Fate::SetAside { .. } => return Ok(Some(Restart::SetAside)),
            Fate::Hold(hold) => hold.to_string(),
            Fate::Run if cause == Some(Restart::Removed) && round.leader().is_none() => {
                REMOVED.to_owned()
            }
            Fate::Run => return Ok(None),
        };
        if notice.update(&reason) {
            tracing::warn!(reason, "waiting before taking part in the cluster");
        }
        // Not earlier, because clients of a member that merely restarts should wait, not fail.
        if clients.is_none() {
            clients = Some(listeners.serve_notice(&notice)?);
        }
        tokio::time::sleep(PAUSE).await;
    }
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

/// Waits while one of the member's two volumes is empty. Returns whether the other is to be set aside.
///
/// # Errors
/// If the directories cannot be read.
pub(in crate::member) async fn gives_up_half(
    agent: &Agent,
    listeners: &Listeners,
) -> Result<bool, Error> {
    let dirs = agent.config.directories();
    if !is_half(&dirs)? {
        return Ok(false);
    }
    let completed = async {
        while is_half(&dirs)? {
            tokio::time::sleep(PAUSE).await;
        }
        Ok(false)
    };
    let reason = format!(
        "only one of {} and {} has data: mount the other volume, or start the other members, which then replace this one; {}",
        dirs.backend_dir().display(),
        dirs.wal_dir().display(),
        dirs.last_resort()
    );
    let log = ferrod_wal::identify(&RealDisk, &dirs.wal_dir())
        .ok()
        .flatten();
    tokio::select! {
        completed = completed => completed,
        found = until_dispensable(agent, listeners, &reason, log) => found.map(|()| true),
    }
}

/// Waits until the cluster has a quorum without this member, whose data are unusable.
///
/// # Errors
/// If its `log` is that of another member, because of a wrong `--wal-dir`.
pub(in crate::member) async fn until_dispensable(
    agent: &Agent,
    listeners: &Listeners,
    reason: &str,
    log: Option<Identity>,
) -> Result<(), Error> {
    tracing::warn!(
        reason,
        "this member cannot use its data, and sets them aside once the others have a leader"
    );
    agent.enter(Stage::Closed(None));
    let _serving = (
        listeners.serve_notice(&Notice::waiting(reason))?,
        listeners.answer_as(Waiter::Empty)?,
    );
    let surveyor = Surveyor::new(agent);
    loop {
        let round = surveyor.ask(Question::LEADER).await;
        if let Some((leader, data, _)) = round.leader()
            && leader.digest == round.survey.listing.digest
        {
            let is_foreign = |log: &Identity| {
                let owner = data.roster.present.get(&MemberId(log.member));
                log.cluster != data.cluster
                    || owner.is_some_and(|it| !it.name.is_empty() && it.name != agent.config.name)
            };
            return match log.filter(is_foreign) {
                Some(log) => Err(Error::Start(format!(
                    "the log in {} belongs to {log}: each member needs a --wal-dir of its own",
                    agent.config.wal_dir().display()
                ))),
                None => Ok(()),
            };
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Whether a member that has started must end its run.
pub(super) async fn reconsider(surveyor: &Surveyor<'_>) -> Option<Restart> {
    let mut round = surveyor.ask(Question::LEADER).await;
    round.survey.own.is_acting = false;
    match StartCheck::default().decide(&round.survey) {
        Fate::SetAside { .. } => Some(Restart::SetAside),
        Fate::Hold(Hold::Outdated(_)) => Some(Restart::Outdated),
        Fate::Hold(_) | Fate::Run => None,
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
