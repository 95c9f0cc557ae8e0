//! The server's side of `ferroctl cluster`. Any process finds out who must act, and passes the command
//! on. That one shows itself as acting, and then repeats all checks.

use std::fmt::Display;
use std::sync::Arc;

use bytes::Bytes;
use ferrod_backup::internal::{BUCKET_TIMEOUT, newest_revision};
use ferrod_logging::error_chain;
use ferrod_peer::internal::AutopilotHandler;
use ferrod_replica::internal::autopilot::{
    Founding, RecoveryPlan, Standing, check_init, check_recovery, plan_recovery,
};
use futures_util::FutureExt as _;

use super::agent::Agent;
use super::forcing;
use super::round::{Round, Surveyor};
use super::wire::CommandOutcome::{self, Begun, Done, Growing, Refused, Waiting};
use super::wire::{Answer, Command, CommandReport, Question, StandingRequest, decode, encode};

const BUSY: &str = "another init or recover is under way";

/// Answers the requests to this process.
pub(in crate::member) fn handler(agent: Arc<Agent>) -> AutopilotHandler {
    Arc::new(move |name, body| answer(agent.clone(), name, body).boxed())
}

async fn answer(agent: Arc<Agent>, name: String, body: Bytes) -> Result<String, String> {
    Ok(match name.as_str() {
        "standing" => {
            let request: StandingRequest = decode(&body)?;
            agent.note_caller(request.unlisted_caller);
            let (standing, remark) = agent.standing(request.question).await;
            encode(&Answer::new(standing, remark))
        }
        "init" => encode(&init(&agent, decode(&body)?).boxed().await),
        "recover" => encode(&recover(&agent, decode(&body)?).boxed().await),
        "progress" => encode(&progress(
            &Surveyor::new(&agent).ask(Question::LEADER).await,
        )),
        _ => return Err("unknown request".to_owned()),
    })
}

fn report(round: &Round, outcome: CommandOutcome, message: impl Display) -> CommandReport {
    CommandReport {
        outcome,
        message: message.to_string(),
        members: round.describe(),
    }
}

async fn init(agent: &Agent, command: Command) -> CommandReport {
    let surveyor = Surveyor::new(agent);
    let mut acting = None;
    loop {
        // Buckets may be slow, so they are only read when nothing else is in the way.
        let backups = acting.is_some() && !command.ignore_backups;
        let round = surveyor
            .ask(Question {
                leader: true,
                backups,
            })
            .await;
        match (check_init(&round.survey, !backups), acting) {
            (Ok(Founding::Here), None) => acting = agent.begin_acting(),
            (Ok(Founding::Here), Some(acting)) => {
                agent.order(acting);
                return report(
                    &round,
                    Begun,
                    format!("{} founds a new cluster.", agent.config.name),
                );
            }
            (Ok(Founding::Exists), _) => {
                return report(
                    &round,
                    Done,
                    "The cluster exists already; nothing was changed.",
                );
            }
            (Ok(Founding::Elsewhere { url, .. }), _) => {
                let relayed = relay(agent, &url, "init", command).await;
                return relayed.unwrap_or_else(|error| report(&round, Waiting, error));
            }
            (Err(refusal), _) if refusal.may_pass() => return report(&round, Waiting, refusal),
            (Err(refusal), _) => return report(&round, Refused, refusal),
        }
        if acting.is_none() {
            return report(&round, Waiting, BUSY);
        }
    }
}

async fn recover(agent: &Agent, command: Command) -> CommandReport {
    let surveyor = Surveyor::new(agent);
    if command.is_relayed && command.yes {
        return survive(agent, &surveyor, &command).await;
    }
    let round = surveyor.ask_everybody().await;
    let plan = match plan_recovery(&round.survey) {
        Ok(plan) => plan,
        Err(refusal) => return report(&round, Refused, refusal),
    };
    if !command.yes {
        let text = explain(agent, &round, &plan).await;
        return report(&round, Done, text);
    }
    if let Err(refusal) = plan.check_lost(&command.lost) {
        return report(&round, Refused, refusal);
    }
    if plan.id == round.survey.own.id {
        return survive(agent, &surveyor, &command).await;
    }
    let relayed = relay(agent, &plan.url, "recover", command).await;
    relayed.unwrap_or_else(|error| report(&round, Refused, error))
}

async fn survive(agent: &Agent, surveyor: &Surveyor<'_>, command: &Command) -> CommandReport {
    let acting = agent.begin_acting();
    let round = surveyor.ask_everybody().await;
    let Some(acting) = acting else {
        return report(&round, Refused, BUSY);
    };
    if let Err(refusal) = check_recovery(&round.survey, &command.lost) {
        return report(&round, Refused, refusal);
    }
    let checked = forcing::check_tail(&agent.config, &round.survey.own).await;
    // No wait separates the marker from the order, because the caller may hang up at any wait.
    if let Err(error) = checked.and_then(|()| forcing::mark(&agent.config)) {
        return report(&round, Refused, error_chain(&error));
    }
    agent.order(acting);
    tracing::warn!(lost = ?command.lost, "an operator has chosen this member to go on without the others");
    let warning = plan_recovery(&round.survey)
        .as_ref()
        .map(warning)
        .unwrap_or_default();
    let backup = agent.config.continuous_backup.as_ref().map(|backup| format!(
        "\nThe backup keeps the old history until you run the `ferroctl backup retire` that `ferroctl backup verify {}` prints.", backup.url
    ));
    report(
        &round,
        Begun,
        format!(
            "{} goes on as a cluster of its own.{warning}{}",
            agent.config.name,
            backup.unwrap_or_default()
        ),
    )
}

/// A further line, if the survivor seems outdated.
fn warning(plan: &RecoveryPlan) -> String {
    match plan.set_back.join(", ") {
        names if names.is_empty() => names,
        names => format!(
            "\nWARNING: the survivor may be outdated. The data of {names} are from before a replacement, so newer ones may lie \
             elsewhere on these machines, such as below a mount point."
        ),
    }
}

async fn relay(
    agent: &Agent,
    url: &str,
    name: &'static str,
    command: Command,
) -> Result<CommandReport, String> {
    if command.is_relayed {
        return Err("the members disagree about who must act".to_owned());
    }
    let body = encode(&Command {
        is_relayed: true,
        ..command
    });
    // The other process asks twice, and reads the bucket before it lets the rest do so.
    let limit = 8 * agent.answer_timeout() + 2 * BUCKET_TIMEOUT;
    let response = agent.client().ask(url, name, body.into(), limit).await;
    decode(
        &response
            .map_err(|error| format!("{url} has not answered, and may have begun: {error}"))?,
    )
}

/// What `recover` would do.
async fn explain(agent: &Agent, round: &Round, plan: &RecoveryPlan) -> String {
    let data = round
        .survey
        .at(&plan.url)
        .unwrap_or(&round.survey.own)
        .data
        .as_ref();
    let (cluster, revision) = data.map_or((0, 0), |data| (data.cluster, data.revision));
    let backup = match &agent.config.continuous_backup {
        None => "There is no continuous backup.".to_owned(),
        Some(settings) => match newest_revision(settings, cluster).await {
            Ok(Some((newest, retire))) if newest > revision => format!(
                "The continuous backup is newer: it reaches revision {newest}. `ferroctl backup restore` may lose fewer writes. After a recovery, it keeps them until you run {retire}."
            ),
            Ok(Some((newest, retire))) => {
                format!(
                    "The continuous backup ends at revision {newest}, so it has nothing more. Confirm the recovery there afterwards with {retire}."
                )
            }
            Ok(None) => "The continuous backup has nothing of this cluster.".to_owned(),
            Err(error) => {
                format!("The continuous backup cannot be read, and may have more: {error}")
            }
        },
    };
    let lost = Vec::from_iter(plan.lost.iter().map(String::as_str)).join(",");
    let next = match lost.is_empty() {
        true => "To go on, repeat the command with:\n  --yes".to_owned(),
        false => format!(
            "Make sure that the silent members are off. Then repeat the command with:\n  --lost={lost} --yes"
        ),
    };
    format!(
        "The survivor is {}, at revision {revision}. Writes that it lacks will be lost.{}\n{backup}\nNothing was changed. {next}",
        plan.survivor,
        warning(plan)
    )
}

fn progress(round: &Round) -> CommandReport {
    let Some((leader, data, remark)) = round.leader() else {
        return report(round, Waiting, "there is no leader yet");
    };
    // Until a member has applied its promotion, it refuses clients.
    let votes = |it: &&Standing| {
        data.roster.votes(it.id) && it.data.as_ref().is_some_and(|own| own.roster.votes(it.id))
    };
    let voters = round
        .listed()
        .filter_map(|(_, standing)| standing)
        .filter(votes)
        .count();
    let wanted = round.survey.listing.voters;
    let text = format!(
        "Cluster {:x} is at revision {}, led by {}, with {voters} of {wanted} voters{}",
        data.cluster,
        data.revision,
        leader.name,
        remark.map_or_else(|| ".".to_owned(), |remark| format!(": {remark}"))
    );
    report(round, if voters < wanted { Growing } else { Done }, text)
}
