//! Asks one endpoint. A member of this release says everything in its overview. For etcd and earlier
//! releases, that is pieced together from whichever pages and calls they answer.

use ferrod_client::internal::PageError;
use ferrod_client::proto::{MemberListResponse, StatusResponse};
use ferrod_dashboard::internal::{OVERVIEW_PATH, Overview};
use http::StatusCode;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::time::Instant;

use super::Surveyor;
use crate::sample::Sample;

/// What one endpoint has answered.
#[derive(Default)]
pub(crate) struct Answers {
    pub(crate) endpoint: String,
    pub(crate) overview: Option<Overview>,
    pub(crate) metrics: Option<Sample>,
    /// The verdict of `/health`, with its reason.
    pub(crate) health: Option<Result<(), String>>,
    /// The arguments of its program, from `/debug/vars`.
    pub(crate) flags: Option<Vec<String>>,
    pub(crate) status: Option<StatusResponse>,
    pub(crate) list: Option<MemberListResponse>,
    /// Why there is no connection, or a call has failed.
    pub(crate) error: Option<String>,
}

impl Surveyor {
    pub(super) async fn ask(&self, endpoint: &str, after: u64) -> Answers {
        let mut answers = Answers {
            endpoint: endpoint.to_owned(),
            ..Answers::default()
        };
        let path = format!("{OVERVIEW_PATH}?after={after}");
        match self.settings.fetch_page(endpoint, &path).await {
            Ok((StatusCode::OK, json)) => answers.overview = serde_json::from_str(&json).ok(),
            // A process without a log answers no calls.
            Ok((status @ StatusCode::SERVICE_UNAVAILABLE, _)) => {
                answers.health = self.health(endpoint).await;
                answers.error = Some(status.to_string());
                return answers;
            }
            // The pages may be on another port.
            Ok(_) | Err(PageError::Protocol(_)) => {}
            Err(error) => {
                answers.error = Some(error.to_string());
                return answers;
            }
        }
        if self.asks_all
            || answers
                .overview
                .as_ref()
                .is_none_or(|it| it.cluster.is_none())
        {
            self.ask_the_rest(endpoint, &mut answers).await;
        }
        answers
    }

    async fn ask_the_rest(&self, endpoint: &str, answers: &mut Answers) {
        #[derive(Deserialize)]
        struct Variables {
            cmdline: Vec<String>,
        }
        let calls = async {
            let client = self.client(endpoint).await?;
            answers.status = Some(client.status().await?);
            answers.list = Some(client.member_list(false).await?);
            Ok::<_, ferrod_client::Error>(client)
        };
        let (calls, metrics, health, variables) = tokio::join!(
            calls,
            self.settings.metrics_of(endpoint),
            self.health(endpoint),
            self.json::<Variables>(endpoint, "/debug/vars"),
        );
        answers.metrics = metrics
            .ok()
            .map(|text| Sample::parse(&text, Instant::now()));
        answers.flags = variables
            .ok()
            .flatten()
            .map(|it| it.cmdline.into_iter().skip(1).collect());
        answers.health = match (health, &calls) {
            // Like the page, this needs a quorum.
            (None, Ok(client)) => Some(
                client
                    .member_list(true)
                    .await
                    .map(drop)
                    .map_err(|error| error.to_string()),
            ),
            (health, _) => health,
        };
        answers.error = calls
            .err()
            .map(|error| error.last_failure().unwrap_or_else(|| error.to_string()));
    }

    /// `None` if there is no such page.
    async fn health(&self, endpoint: &str) -> Option<Result<(), String>> {
        #[derive(Deserialize)]
        struct Health {
            health: String,
            #[serde(default)]
            reason: String,
        }
        match self.json::<Health>(endpoint, "/health").await {
            Ok(page) => page.map(|it| {
                if it.health == "true" {
                    Ok(())
                } else {
                    Err(it.reason)
                }
            }),
            Err(PageError::Timeout) => Some(Err("a linearizable read has timed out".to_owned())),
            Err(_) => None,
        }
    }

    async fn json<T: DeserializeOwned>(
        &self,
        endpoint: &str,
        path: &str,
    ) -> Result<Option<T>, PageError> {
        let (_, text) = self.settings.fetch_page(endpoint, path).await?;
        Ok(serde_json::from_str(&text).ok())
    }
}
