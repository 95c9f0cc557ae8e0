//! A process without data waits until the leader adds it, an operator founds a cluster with it, or a
//! restore fills its directory. It holds no lock, and stores its id only with its log.

use std::time::Duration;

use ferrod_config::ids::ClusterId;
use ferrod_config::{Config, InitialMember};
use ferrod_datadir::internal::{finish_setting_aside, is_vacant};
use ferrod_datadir::layout;
use ferrod_env::{Random as _, RealRandom};
use ferrod_node::MemberId;
use ferrod_peer::internal::Waiter;
use ferrod_replica::internal::autopilot::{Joining, check_join};

use super::agent::{Agent, Stage};
use super::forcing;
use super::round::{Round, Surveyor};
use crate::error::Error;
use crate::member::join::{self, NewMember};
use crate::member::listeners::Listeners;
use crate::member::recovery::unavailable::Notice;

/// Pause between two rounds while a leader is about to add this process.
const SHORT_PAUSE: Duration = Duration::from_millis(200);
const PAUSE: Duration = Duration::from_millis(500);

/// Returns who this process is to become, or `None` as soon as its directories have data.
///
/// # Errors
/// If the directories cannot be read.
pub(in crate::member) async fn for_identity(
    agent: &Agent,
    listeners: &Listeners,
) -> Result<Option<NewMember>, Error> {
    let config = &agent.config;
    finish_setting_aside(&config.directories())?;
    if !is_vacant(&config.directories())? {
        return Ok(None);
    }
    forcing::unmark(config)?;
    agent.enter(Stage::Empty(MemberId(draw_id()?)));
    let notice = Notice::waiting("this member has no data, and asks the others");
    let _clients = listeners.serve_notice(&notice)?;
    let mut peers = listeners.answer_as(Waiter::Empty)?;
    let new = tokio::select! {
        added = until_added(agent, &notice) => added?,
        () = agent.ordered() => Some(founder(agent)?),
    };
    peers.shutdown().await;
    agent.enter(Stage::Closed(None));
    agent.forget_order();
    let new = new.filter(|_| is_vacant(&config.directories()).unwrap_or(false));
    if new.is_some() {
        join::forget_other_cluster(config)?;
    }
    Ok(new)
}

async fn until_added(agent: &Agent, notice: &Notice) -> Result<Option<NewMember>, Error> {
    let surveyor = Surveyor::new(agent);
    while !is_filled(&agent.config)? {
        let round = surveyor.ask_everybody().await;
        match check_join(&round.survey) {
            Joining::Wait => {}
            Joining::DrawAgain => agent.enter(Stage::Empty(MemberId(draw_id()?))),
            Joining::Start { url, cluster } => {
                tracing::info!("told-by" = url, "the leader has added this member");
                return Ok(Some(NewMember {
                    cluster: ClusterId(cluster),
                    local: round.survey.own.id,
                    first: Vec::new(),
                }));
            }
        }
        let reason = format!("this member has no data, and {}", explain(agent, &round));
        if notice.update(&reason) {
            let others = round
                .describe()
                .into_iter()
                .map(|it| format!("{}: {}", it.name, it.standing));
            tracing::warn!(
                reason,
                members = Vec::from_iter(others).join(" | "),
                "waiting without data"
            );
        }
        let is_listed = round
            .survey
            .listing
            .members
            .contains_key(&agent.config.name);
        let is_due = is_listed && matches!(round.leader(), Some((_, _, None)));
        tokio::time::sleep(if is_due { SHORT_PAUSE } else { PAUSE }).await;
    }
    tracing::info!("the data directory has been filled");
    Ok(None)
}

/// A restore puts a separate log in its place before the rest.
fn is_filled(config: &Config) -> Result<bool, Error> {
    Ok(!is_vacant(&config.directories())?
        && (config.member_dir().exists() || !layout::built_member_dir(&config.data_dir).exists()))
}

fn founder(agent: &Agent) -> Result<NewMember, Error> {
    let (config, local) = (&agent.config, MemberId(draw_id()?));
    tracing::info!("an operator founds a new cluster with this member");
    let listed = agent.file.get().members.get(&config.name).cloned();
    Ok(NewMember {
        cluster: ClusterId(draw_id()?),
        local,
        first: vec![InitialMember {
            id: local,
            name: config.name.clone(),
            peer_urls: listed.map_or_else(|| config.advertise_peer_urls.clone(), |url| vec![url]),
        }],
    })
}

fn draw_id() -> Result<u64, Error> {
    let random =
        RealRandom::new().map_err(|source| Error::system("draw a random number", source))?;
    Ok(random.next_u64().max(1))
}

/// Continues "this member has no data, and".
fn explain(agent: &Agent, round: &Round) -> String {
    let (name, listing) = (&agent.config.name, &round.survey.listing);
    if let Some(error) = agent.file.error() {
        return format!("an invalid {error}");
    }
    let Some(url) = listing.members.get(name) else {
        return format!(
            "the members file does not list {name}: add it on all machines, or stop this process"
        );
    };
    if let Some((leader, _, remark)) = round.leader() {
        let differs = (leader.digest != listing.digest).then_some("their members files differ");
        let cause = remark
            .or(differs)
            .unwrap_or("if that takes long, run `ferroctl doctor`");
        return format!("waits for the leader {} to add it: {cause}", leader.name);
    }
    if let Some(other) = round.survey.unmanaged.first() {
        return format!("is not added while {other} runs without --members-file");
    }
    if round
        .listed()
        .any(|(_, standing)| standing.is_some_and(|it| it.data.is_some()))
    {
        return format!(
            "its cluster has no leader: start the other members, or if a majority is lost for good, run `ferroctl cluster recover --endpoints={url}`"
        );
    }
    let silent = round.listed().filter(|(_, standing)| standing.is_none());
    let others = match Vec::from_iter(silent.map(|(name, _)| name)).join(", ") {
        silent if silent.is_empty() => "neither has any other".to_owned(),
        silent => format!("waits for an answer of {silent}"),
    };
    format!(
        "{others}: for a new cluster, run `ferroctl cluster init --endpoints={url}`; if there was one, mount its volumes or restore a backup on one member"
    )
}
