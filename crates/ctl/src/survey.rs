//! Asks all members of a cluster about their state, for `doctor`, `top`, `dashboard` and `migrate --check`.
//!
//! It must work when little else does, so it relies on the HTTP pages, which need neither a login nor a
//! quorum. `answers.rs` asks one endpoint, `testimony.rs` brings what it says into one form, and
//! `merge.rs` makes one overview of all.

mod answers;
#[cfg_attr(not(feature = "offline"), path = "survey/without_flags.rs")]
pub(crate) mod flags;
mod merge;
mod testimony;

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use ferrod_client::Client;
use ferrod_dashboard::internal::{Failure, Overview, stale_slot};
use futures_util::future::join_all;
use tokio::sync::Mutex;

use crate::session::Settings;
pub(crate) use answers::Answers;
use testimony::Testimony;

/// The given endpoints name the members, and those may know of newer ones.
const ROUNDS_MAX: usize = 3;
/// By so much the clock of a member may be behind ours without loss of its latencies.
const CLOCK_SKEW_SECONDS: i64 = 300;
/// Time for each answer where a survey is repeated, unless `--command-timeout` is given.
const LIVE_TIMEOUT: Duration = Duration::from_secs(2);

/// Takes surveys, and keeps its logins between them.
pub(crate) struct Surveyor {
    settings: Settings,
    /// Whether to ask for status and command line even if a member's own overview says enough.
    asks_all: bool,
    clients: Mutex<BTreeMap<String, Client>>,
    /// Where members last answered, in case that all given endpoints fail.
    last_endpoints: Mutex<Vec<String>>,
}

/// What a cluster has answered.
pub(crate) struct Survey {
    pub(crate) overview: Overview,
    /// The answers of the members, with their ids, in the order in which they were asked.
    answers: Vec<(String, Answers)>,
}

/// The outcome of asking one endpoint.
struct Visit {
    /// 0 for the endpoints that the user has named.
    round: usize,
    endpoint: String,
    outcome: Result<Testimony, Failure>,
}

impl Surveyor {
    pub(crate) fn new(settings: Settings) -> Surveyor {
        Surveyor {
            settings,
            asks_all: false,
            clients: Mutex::default(),
            last_endpoints: Mutex::default(),
        }
    }

    /// One for a display, which a hanging member must not hold up for long.
    pub(crate) fn live(mut settings: Settings) -> Surveyor {
        settings.timeout = settings.given_timeout.unwrap_or(LIVE_TIMEOUT);
        Surveyor::new(settings)
    }

    /// One that asks each member all questions.
    pub(crate) fn thorough(settings: Settings) -> Surveyor {
        Surveyor {
            asks_all: true,
            ..Surveyor::new(settings)
        }
    }

    /// A survey with the latencies that the rules need.
    pub(crate) async fn survey(&self) -> Survey {
        self.survey_after(u64::MAX).await
    }

    /// A survey that also has all slots after this one.
    pub(crate) async fn survey_after(&self, slot: u64) -> Survey {
        let now = unix_seconds().cast_signed();
        let slot = slot.min(stale_slot(now - CLOCK_SKEW_SECONDS));
        let given = self.settings.endpoints.iter();
        let mut endpoints: Vec<_> = given.map(|it| it.trim().to_owned()).collect();
        let (mut visits, mut answers) = (Vec::new(), Vec::new());
        for round in 0..ROUNDS_MAX {
            let asked = join_all(endpoints.iter().map(|endpoint| self.ask(endpoint, slot))).await;
            visits.extend(asked.iter().map(|answers| Visit::of(round, answers)));
            answers.extend(asked);
            if round == 0 && visits.iter().all(|visit| visit.outcome.is_err()) {
                let last = self.last_endpoints.lock().await.clone().into_iter();
                endpoints = last.filter(|it| !endpoints.contains(it)).collect();
            } else {
                endpoints = merge::unvisited(&visits);
            }
        }
        let survey = Survey::new(&visits, answers, now);
        if !survey.answers.is_empty() {
            let answered = survey.answers.iter().map(|(_, it)| it.endpoint.clone());
            *self.last_endpoints.lock().await = answered.collect();
        }
        survey
    }

    /// A client for one endpoint, which is logged in.
    pub(crate) async fn client(&self, endpoint: &str) -> Result<Client, ferrod_client::Error> {
        if let Some(client) = self.clients.lock().await.get(endpoint) {
            return Ok(client.clone());
        }
        let client = self.settings.connect_to(endpoint).await?;
        self.clients
            .lock()
            .await
            .insert(endpoint.to_owned(), client.clone());
        Ok(client)
    }
}

impl Visit {
    fn of(round: usize, answers: &Answers) -> Visit {
        Visit {
            round,
            endpoint: answers.endpoint.clone(),
            outcome: Testimony::of(answers),
        }
    }
}

impl Survey {
    fn new(visits: &[Visit], answers: Vec<Answers>, now: i64) -> Survey {
        let overview = merge::overview(visits, now);
        let of_member = |(visit, answers): (&Visit, Answers)| {
            Some((merge::member_at(visit, &overview)?.to_owned(), answers))
        };
        let answers = visits.iter().zip(answers).filter_map(of_member).collect();
        Survey { overview, answers }
    }

    /// The survey of endpoints that have answered this.
    #[cfg(test)]
    pub(crate) fn of(answers: Vec<Answers>) -> Survey {
        let visits: Vec<_> = answers.iter().map(|it| Visit::of(0, it)).collect();
        Survey::new(&visits, answers, 0)
    }

    /// The answers of the member with this id, if possible from an endpoint that serves calls.
    pub(crate) fn answers_of(&self, id: &str) -> Option<&Answers> {
        let own = self.answers.iter().filter(|(member, _)| member == id);
        own.map(|(_, answers)| answers)
            .min_by_key(|answers| answers.status.is_none())
    }

    /// The first endpoint of a voter that serves, or else of any member that answers.
    pub(crate) fn best_endpoint(&self) -> Option<&str> {
        let serves = |id: &str| {
            let mut reports = self.overview.reports();
            reports.any(|(member, report)| {
                member.id == id
                    && !member.is_learner
                    && report.has_leader()
                    && report.trouble.is_none()
            })
        };
        let best = self.answers.iter().min_by_key(|(id, _)| !serves(id));
        best.map(|(_, answers)| answers.endpoint.as_str())
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "a command line tool is not simulated"
)]
pub(crate) fn unix_seconds() -> u64 {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    since.unwrap_or_default().as_secs()
}

#[cfg(test)]
mod tests;
