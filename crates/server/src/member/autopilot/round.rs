//! Asks all listed processes, and all members, for their standings.

use std::collections::{BTreeMap, BTreeSet};

use ferrod_backup::internal::BUCKET_TIMEOUT;
use ferrod_peer::internal::{AutopilotClient, Unanswered};
use ferrod_recovery::internal::Doubt;
use ferrod_replica::internal::autopilot::{Holdings, Standing, Survey};
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join_all};

use super::agent::Agent;
use super::forcing;
use super::wire::{self, Answer, Question, ReportedMember, StandingRequest};
use crate::error::Error;

/// Limit of the URLs of one round, since answers can name further ones.
const URLS_MAX: usize = 128;

/// Asks for one task, and keeps its connections.
pub(in crate::member) struct Surveyor<'a> {
    agent: &'a Agent,
    client: AutopilotClient,
}

/// The answers to one question.
pub(super) struct Round {
    pub(super) survey: Survey,
    own_remark: Option<String>,
    /// For each URL that was asked: the remark in its answer, or why there is none.
    remarks: BTreeMap<String, Option<String>>,
}

impl Surveyor<'_> {
    pub(in crate::member) fn new(agent: &Agent) -> Surveyor<'_> {
        Surveyor {
            agent,
            client: agent.client(),
        }
    }

    /// Asks those whom this process knows.
    pub(super) fn ask(&self, question: Question) -> BoxFuture<'_, Round> {
        let asking = async move {
            let listing = self.agent.file.listing();
            let (own, own_remark) = self.agent.standing(question).await;
            let own = Standing {
                digest: listing.digest,
                ..own
            };
            let mut round = Round {
                survey: Survey::new(listing, own),
                own_remark,
                remarks: BTreeMap::new(),
            };
            self.ask_rest(&mut round, question).await;
            round
        };
        asking.boxed()
    }

    /// Here, a command that is only being checked does not count.
    pub(in crate::member) async fn ask_for_start(&self) -> Result<Survey, Error> {
        let mut survey = self.ask(Question::LEADER).await.survey;
        survey.own.is_acting = forcing::is_marked(&self.agent.config)?;
        Ok(survey)
    }

    /// Also asks the members that only the others know.
    pub(super) async fn ask_everybody(&self) -> Round {
        let mut round = self.ask(Question::LEADER).await;
        while self.ask_rest(&mut round, Question::LEADER).await {}
        round
    }

    /// Returns whether anybody was left to ask.
    async fn ask_rest(&self, round: &mut Round, question: Question) -> bool {
        let mut urls = round.survey.urls();
        if round.survey.own.data.is_none() {
            urls.extend(self.agent.take_caller());
        }
        let mut urls = Vec::from_iter(urls);
        urls.retain(|url| !round.remarks.contains_key(url));
        urls.truncate(URLS_MAX - round.remarks.len());
        let request = StandingRequest {
            question,
            unlisted_caller: unlisted_caller(&round.survey),
        };
        let answers = join_all(urls.iter().map(|url| self.ask_one(url, &request))).await;
        for (url, answer) in urls.iter().zip(answers) {
            round.add(url, answer);
            // DNS may have led to somebody else, and may be right next time.
            let is_expected = round
                .survey
                .at(url)
                .is_some_and(|it| it.digest == round.survey.listing.digest);
            if round.survey.answers.contains_key(url) && !is_expected {
                self.client.disconnect(url);
            }
        }
        !urls.is_empty()
    }

    async fn ask_one(&self, url: &str, request: &StandingRequest) -> Result<Answer, Unanswered> {
        let question = request.question;
        let limit = self.agent.answer_timeout() * (1 + u32::from(question.leader))
            + BUCKET_TIMEOUT * u32::from(question.backups);
        let body = self
            .client
            .ask(url, "standing", wire::encode(request).into(), limit)
            .await?;
        wire::decode(&body).map_err(Unanswered::Silent)
    }
}

impl Round {
    /// The leader that confirms itself, with its remark.
    pub(super) fn leader(&self) -> Option<(&Standing, &Holdings, Option<&str>)> {
        self.urls().into_iter().find_map(|url| {
            let standing = self.survey.at(url)?;
            let data = standing
                .data
                .as_ref()
                .filter(|data| data.leader == Some(standing.id))?;
            Some((standing, data, self.remark(url)))
        })
    }

    /// The listed names, with who answers for each.
    pub(super) fn listed(&self) -> impl Iterator<Item = (&str, Option<&Standing>)> {
        let members = self.survey.listing.members.iter();
        members.map(|(name, url)| (name.as_str(), self.survey.at(url)))
    }

    /// A sentence for each listed URL at which a process with another name answers.
    pub(super) fn misnamed(&self) -> Vec<String> {
        let sentence = |(name, url): (&String, &String)| {
            let other = self
                .survey
                .answers
                .get(url)
                .filter(|other| &other.name != name)?;
            Some(format!(
                "{} answers at {url}, which is listed for {name}",
                other.name
            ))
        };
        self.survey
            .listing
            .members
            .iter()
            .filter_map(sentence)
            .collect()
    }

    /// A row for each URL, by name.
    pub(super) fn describe(&self) -> Vec<ReportedMember> {
        let row = |url: &String| {
            let (survey, answer) = (&self.survey, self.survey.answers.get(url));
            let listed = survey
                .listing
                .members
                .iter()
                .find(|(_, listed)| *listed == url);
            let name = listed.map(|(name, _)| name).or(answer.map(|it| &it.name));
            let state = match (survey.at(url), answer) {
                (Some(it), _) if it.digest == survey.listing.digest => describe(it),
                (Some(it), _) => describe(it) + "; its members file differs",
                (None, Some(other)) => format!("silent; {} answers there", other.name),
                (None, None) if survey.unmanaged.contains(url) => "unknown".to_owned(),
                (None, None) => "silent".to_owned(),
            };
            ReportedMember {
                name: name.map_or("(not listed)", String::as_str).to_owned(),
                url: url.clone(),
                standing: state
                    + &self
                        .remark(url)
                        .map_or_else(String::new, |remark| format!("; {remark}")),
            }
        };
        let mut rows: Vec<_> = self.urls().into_iter().map(row).collect();
        rows.sort_by(|one, other| one.name.cmp(&other.name));
        rows
    }

    fn urls(&self) -> BTreeSet<&String> {
        self.survey
            .listing
            .members
            .values()
            .chain(self.remarks.keys())
            .collect()
    }

    fn remark(&self, url: &str) -> Option<&str> {
        self.remarks.get(url).unwrap_or(&self.own_remark).as_deref()
    }

    fn add(&mut self, url: &str, answer: Result<Answer, Unanswered>) {
        let remark = match answer.map(Answer::into_parts) {
            Ok((standing, remark)) => {
                self.survey.answers.insert(url.to_owned(), standing);
                remark
            }
            Err(error) => {
                if let Unanswered::Unmanaged = error {
                    self.survey.unmanaged.insert(url.to_owned());
                }
                Some(error.to_string())
            }
        };
        self.remarks.insert(url.to_owned(), remark);
    }
}

fn unlisted_caller(survey: &Survey) -> Option<(u64, String)> {
    let own = survey
        .own
        .data
        .as_ref()?
        .roster
        .present
        .get(&survey.own.id)?;
    let is_listed = survey
        .listing
        .members
        .values()
        .any(|url| own.peer_urls.contains(url));
    let url = own.peer_urls.first().filter(|_| !is_listed)?;
    Some((survey.listing.digest, url.clone()))
}

fn describe(standing: &Standing) -> String {
    let Some(data) = &standing.data else {
        return "empty".to_owned();
    };
    if data.cluster == 0 {
        return "its data are unusable".to_owned();
    }
    let owner = data.roster.present.get(&standing.id).map(|own| &own.name);
    let misplaced = match owner.filter(|owner| !owner.is_empty() && **owner != standing.name) {
        Some(owner) => format!("it has the data directory of {owner}, so check its volume first; "),
        None => String::new(),
    };
    let role = match data.roster.present.get(&standing.id) {
        _ if data.leader == Some(standing.id) => "leader",
        Some(own) if own.is_learner => "learner",
        Some(_) => "voter",
        None => "member",
    };
    let who = format!(
        "{misplaced}{role} {} of cluster {:x}",
        standing.id, data.cluster
    );
    match Doubt::ALL
        .into_iter()
        .find(|doubt| data.condition.has(*doubt))
    {
        Some(doubt) if !data.is_sound() => format!("{who} {doubt}"),
        _ => format!(
            "{who}, term {}, index {}, revision {}",
            data.last_term.0, data.last_index.0, data.revision
        ),
    }
}

#[cfg(test)]
mod tests {
    use ferrod_replica::internal::autopilot::RosterEntry;

    use super::*;

    #[test]
    fn swapped_urls_and_directories_are_named() {
        let mut standing = Standing {
            name: "m2".to_owned(),
            ..Standing::default()
        };
        let mut data = Holdings {
            cluster: 1,
            ..Holdings::default()
        };
        let entry = RosterEntry {
            name: "m3".to_owned(),
            ..RosterEntry::default()
        };
        data.roster.present.insert(standing.id, entry);
        standing.data = Some(data);
        assert!(describe(&standing).starts_with("it has the data directory of m3"));
        let mut round = Round {
            survey: Survey::default(),
            own_remark: None,
            remarks: BTreeMap::new(),
        };
        round
            .survey
            .listing
            .members
            .insert("m1".to_owned(), "u".to_owned());
        round.add("u", Ok(Answer::new(standing, None)));
        assert_eq!(
            round.misnamed(),
            ["m2 answers at u, which is listed for m1"]
        );
    }
}
