//! The pages for monitoring.
//!
//! | Path | Content |
//! |---|---|
//! | `/metrics` | metrics of a member |
//! | `/proxy/metrics` | metrics of the proxy |
//! | `/health` | whether a linearizable read works |
//! | `/proxy/health` | the same, and whether watches work |

use std::sync::Arc;
use std::time::Duration;

use ferrod_client::proto::WatchCreateRequest;
use ferrod_client::{Client, Error, KeyRange};
use ferrod_http::process_sample;
use ferrod_http::reply::{self, Reply};
use ferrod_metrics::Metrics;
use ferrod_proto::ApiError;
use http::{HeaderValue, Method, Request, StatusCode};
use tokio::time::timeout;

use super::member_page;
use super::upstream::Upstream;

const READ_TIMEOUT: Duration = Duration::from_secs(1);
const WATCH_TIMEOUT: Duration = Duration::from_secs(3);

/// The key that is read to see whether reads work. It need not exist.
const KEY: &str = "a";

const METRICS: HeaderValue = HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");

/// The pages for monitoring.
pub(super) struct Pages {
    metrics: Arc<Metrics>,
    upstream: Upstream,
}

impl Pages {
    pub(super) fn new(metrics: Arc<Metrics>, upstream: Upstream) -> Pages {
        Pages { metrics, upstream }
    }

    pub(super) async fn answer<B>(&self, request: &Request<B>) -> Reply {
        let path = request.uri().path();
        match path {
            "/metrics" | "/proxy/metrics" | "/health" | "/proxy/health" => {}
            _ => return reply::not_found(),
        }
        if request.method() != Method::GET {
            return reply::only_get();
        }
        match path {
            "/metrics" => self.metrics_of_member().await,
            "/proxy/metrics" => self.own_metrics(),
            path => {
                let client = self.upstream.client();
                let mut health = read(&client).await;
                if health.is_ok() && path == "/proxy/health" {
                    health = watch(&client).await;
                }
                show(&health)
            }
        }
    }

    async fn metrics_of_member(&self) -> Reply {
        match member_page::get(self.upstream.config(), "/metrics").await {
            Ok(page) => reply::reply(StatusCode::OK, METRICS, page),
            Err(error) => {
                tracing::warn!(error, "failed to read the metrics of a member");
                reply::text(StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n"))
            }
        }
    }

    fn own_metrics(&self) -> Reply {
        if let Some(sample) = process_sample() {
            self.metrics.process.set(&sample);
        }
        reply::reply(StatusCode::OK, METRICS, self.metrics.text())
    }
}

/// Whether a linearizable read works. That the proxy has no permission proves it, too.
async fn read(client: &Client) -> Result<(), String> {
    let client = client.with_call_timeout(Some(READ_TIMEOUT));
    match client.get(KeyRange::single(KEY)).await {
        Ok(_) | Err(Error::Api(ApiError::PermissionDenied | ApiError::UserNameIsEmpty)) => Ok(()),
        Err(error) => Err(format!("GET ERROR:{}", error.with_cause())),
    }
}

/// Whether a watch is served.
async fn watch(client: &Client) -> Result<(), String> {
    let mut watcher = client.watch(WatchCreateRequest {
        key: KEY.into(),
        ..WatchCreateRequest::default()
    });
    watcher.handle().request_progress().await;
    let answered = timeout(WATCH_TIMEOUT, watcher.next()).await;
    answered.map(drop).map_err(|_| "WATCH TIMEOUT".to_owned())
}

fn show(health: &Result<(), String>) -> Reply {
    let (status, reason) = match health {
        Ok(()) => (StatusCode::OK, ""),
        Err(reason) => (StatusCode::SERVICE_UNAVAILABLE, reason.as_str()),
    };
    let health = health.is_ok().to_string();
    let body = serde_json::json!({"health": health, "reason": reason});
    reply::reply(status, reply::PLAIN, body.to_string())
}
