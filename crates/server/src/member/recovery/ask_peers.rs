//! Asks the other members how this one can recover.

use std::time::Duration;

use ferrod_config::Config;
use ferrod_config::ids::ClusterId;
use ferrod_datadir::DataDir;
use ferrod_node::{ConfirmedLeader, LogIndex, MemberId, RecoveryPlan, Term, VoterStatus};
use ferrod_peer::PeerDialer;
use ferrod_peer::internal::Waiter;
use ferrod_proto::peer::{RecoverRequest, peer_request, peer_response};
use ferrod_recovery::ReplacementPlan;
use ferrod_store::Member;
use ferrod_wal::Identity;

use super::ANSWER_TIMEOUT;
use super::local_evidence::LocalEvidence;
use super::quarantine::free_number;
use crate::error::Error;
use crate::member::join;
use crate::member::listeners::Listeners;

/// Pause between two rounds of requests.
const ROUND_PAUSE: Duration = Duration::from_secs(1);
/// If rounds fail for the same reason, it is logged again after this number of them.
const ROUNDS_PER_LOG_LINE: u32 = 30;
/// Timeout for the list of members.
const MEMBERS_TIMEOUT: Duration = Duration::from_secs(2);

/// Asks the other members until they have answered how this one can recover. Meanwhile it answers
/// their requests with the fact that it is recovering, too.
///
/// # Errors
/// If the identity of this member is lost, or another member runs etcd.
pub(super) async fn until_answered(
    config: &Config,
    dir: &DataDir,
    listeners: &Listeners,
) -> Result<ReplacementPlan, Error> {
    let evidence = LocalEvidence::gather(config, dir, true);
    let identity = evidence.identity.ok_or_else(|| {
        Error::Start(format!(
            "the identity of the log in {} is lost, so this member cannot recover: {}",
            dir.wal.display(),
            how_to_replace(config)
        ))
    })?;
    let _waiting = listeners.answer_as(Waiter::Recovering(identity))?;
    let mut logged = (String::new(), 0);
    loop {
        refuse_etcd(config, listeners.dialer(), &evidence).await?;
        let obstacle = match ask_round(listeners.dialer(), &evidence, identity).await {
            Ok(RecoveryPlan { floor, until }) => {
                return Ok(ReplacementPlan {
                    cluster: identity.cluster,
                    member: identity.member,
                    term: floor.max(evidence.term).0,
                    until: until.0,
                    number: free_number(dir),
                    aside: false,
                });
            }
            Err(obstacle) => obstacle,
        };
        let (reason, advice) = obstacle.explain(config);
        if logged.0 != reason || logged.1 >= ROUNDS_PER_LOG_LINE {
            tracing::warn!(
                reason,
                advice,
                "cannot recover yet; nothing was changed so far"
            );
            logged = (reason, 0);
        }
        logged.1 += 1;
        tokio::time::sleep(ROUND_PAUSE).await;
    }
}

/// Why a round of requests has led to no plan.
enum Obstacle {
    /// Members or a leader are missing, and may come.
    Unanswered(String),
    /// This member is not in the cluster any more.
    Removed(u64),
    /// Too many voters are damaged for the others to elect a leader. These have answered as intact.
    NoIntactMajority(Vec<String>),
}

impl Obstacle {
    /// The reason, and what the operator can do.
    fn explain(self, config: &Config) -> (String, String) {
        let last_resort = config.directories().last_resort();
        let (reason, by_hand) = match self {
            Obstacle::Unanswered(reason) => (
                reason,
                format!(
                    "start all other members, and remove those that are lost with `ferroctl member remove`; without a quorum, go on \
                     with an intact member or a backup; {last_resort}"
                ),
            ),
            Obstacle::Removed(id) => (
                format!("member {id:x} is not in the cluster any more"),
                "run `ferroctl member add`, and start this member with a new directory".to_owned(),
            ),
            Obstacle::NoIntactMajority(intact) => (
                "too many voters have damaged or outdated data, so waiting cannot help".to_owned(),
                format!(
                    "stop all members, start {} once with --force-new-cluster, and add the others again with new directories. \
                     Keep the old ones, which may have later writes; {last_resort}",
                    intact.join(" or ")
                ),
            ),
        };
        let with_file = "start all other members; if a majority is lost or damaged, run `ferroctl cluster recover`";
        match config.members_file {
            Some(_) => (reason, format!("{with_file}; {last_resort}")),
            None => (reason, by_hand),
        }
    }
}

fn how_to_replace(config: &Config) -> String {
    format!(
        "if the others have a quorum, remove it from its cluster and add it again with a new directory; {}",
        config.directories().last_resort()
    )
}

/// An etcd tells no term, and as a leader it never forgets what a member has acknowledged.
async fn refuse_etcd(
    config: &Config,
    dialer: &PeerDialer,
    evidence: &LocalEvidence,
) -> Result<(), Error> {
    let asked = evidence
        .urls
        .iter()
        .map(|url| dialer.is_etcd(url, MEMBERS_TIMEOUT));
    let answers = futures_util::future::join_all(asked).await;
    match evidence
        .urls
        .iter()
        .zip(answers)
        .find(|(_, is_etcd)| *is_etcd)
    {
        Some((url, _)) => Err(Error::Start(format!(
            "this member is damaged, and cannot recover from its peers while one of them runs etcd ({url}): {}",
            how_to_replace(config)
        ))),
        None => Ok(()),
    }
}

/// Asks for the list of members, and then all of them.
async fn ask_round(
    dialer: &PeerDialer,
    evidence: &LocalEvidence,
    identity: Identity,
) -> Result<RecoveryPlan, Obstacle> {
    let cluster = ClusterId(identity.cluster);
    let asked = evidence
        .urls
        .iter()
        .map(|url| join::ask(dialer, url, MEMBERS_TIMEOUT));
    let answers = futures_util::future::join_all(asked).await;
    let mut answers = answers.into_iter().flatten();
    let running = answers
        .find(|running| running.cluster == cluster)
        .ok_or_else(|| {
            Obstacle::Unanswered("no intact member of the cluster answers".to_owned())
        })?;
    let local = identity.member;
    if !running.members.iter().any(|member| member.id == local) {
        return Err(Obstacle::Removed(local));
    }
    let others = running.members.iter().filter(|m| m.id != local);
    let mut answers = ask_all(dialer, cluster, others.clone(), local).await;
    let waiting = answers.waiting;
    if !waiting.is_empty() {
        // The other answers may be from before the last run of a waiting member had ended, so they
        // are asked again.
        let others = others.filter(|member| !waiting.contains(&MemberId(member.id)));
        answers = ask_all(dialer, cluster, others, local).await;
    }
    let plan = RecoveryPlan::from_answers(MemberId(local), &waiting, &answers.statuses);
    if plan.is_ok() && !waiting.is_empty() {
        tracing::info!(?waiting, "others are damaged too and wait");
    }
    plan.map_err(|reason| {
        let voters = running.members.iter().filter(|member| !member.is_learner);
        let is_damaged =
            |member: &&Member| member.id == local || waiting.contains(&MemberId(member.id));
        let is_hopeless = 2 * voters.clone().filter(is_damaged).count() >= voters.clone().count();
        let intact = voters.filter(|member| {
            answers
                .statuses
                .iter()
                .any(|status| status.member.0 == member.id)
        });
        let intact: Vec<_> = intact
            .map(|member| format!("member {} ({:x})", member.name, member.id))
            .collect();
        match is_hopeless && !intact.is_empty() {
            true => Obstacle::NoIntactMajority(intact),
            false => Obstacle::Unanswered(reason.to_string()),
        }
    })
}

/// The answers of the other members.
#[derive(Default)]
struct Answers {
    statuses: Vec<VoterStatus>,
    /// Members that are recovering, too, and have no log.
    waiting: Vec<MemberId>,
}

/// Asks members concurrently. Those that do not answer are missing in the result.
async fn ask_all(
    dialer: &PeerDialer,
    cluster: ClusterId,
    members: impl Iterator<Item = &Member>,
    local: u64,
) -> Answers {
    let asked = members.map(async |member| {
        let answer = ask_one(dialer, cluster, member, local).await;
        (MemberId(member.id), answer)
    });
    let mut answers = Answers::default();
    for (member, answer) in futures_util::future::join_all(asked).await {
        match answer {
            Some(peer_response::Content::Recover(status)) => answers.statuses.push(VoterStatus {
                member,
                term: Term(status.term),
                removals: status.removals,
                confirmed: status.confirmed.map(|confirmed| ConfirmedLeader {
                    last: LogIndex(confirmed.last),
                    voters: confirmed.voters.into_iter().map(MemberId).collect(),
                }),
            }),
            Some(peer_response::Content::AlsoRecovering(_)) => answers.waiting.push(member),
            _ => {}
        }
    }
    answers
}

async fn ask_one(
    dialer: &PeerDialer,
    cluster: ClusterId,
    of: &Member,
    local: u64,
) -> Option<peer_response::Content> {
    let content = peer_request::Content::Recover(RecoverRequest {
        member: local,
        last: 0,
    });
    let id = MemberId(of.id);
    let asking = dialer.request(cluster, id, &of.peer_urls, content, ANSWER_TIMEOUT);
    match asking.await {
        Ok(response) => response.content,
        Err(error) => {
            tracing::info!("remote-peer-id" = %id, %error, "a member has not answered the recovery request");
            None
        }
    }
}
