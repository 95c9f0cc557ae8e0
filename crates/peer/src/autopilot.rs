//! Carries the requests of processes that have a members file: each a `POST` of JSON below
//! `/autopilot/`.
//!
//! Unlike calls, they name no cluster and no member, and need no log. An etcd, and a ferrod without
//! the file, answer that there is no such page.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ferrod_config::MemberUrl;
use ferrod_http::reply::{self, JSON, Reply};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use http::{Method, Request, StatusCode, header};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1::SendRequest;
use parking_lot::Mutex;
use tokio::time::timeout;
use tonic::body::Body;
use tonic::codegen::StdError;

use crate::encryption::PeerDialer;
use crate::fetch::{PAGE_BYTES_MAX, host};

const PREFIX: &str = "/autopilot/";
const REQUEST_BYTES_MAX: usize = 64 << 10;
/// A request goes on for this long after its caller has given up, so that the next one finds a
/// connection even if DNS or the handshake is slow.
const GRACE: Duration = Duration::from_secs(4);

/// Answers the request with this name and body, or says why it is malformed.
pub type AutopilotHandler =
    Arc<dyn Fn(String, Bytes) -> BoxFuture<'static, Result<String, String>> + Send + Sync>;

/// Why there is no answer.
#[derive(Debug, thiserror::Error)]
pub enum Unanswered {
    /// Something answers, but does not know the request.
    #[error("it runs without --members-file")]
    Unmanaged,
    /// Any other cause.
    #[error("{0}")]
    Silent(String),
}

/// Sends such requests, and keeps one connection to each URL.
pub struct AutopilotClient {
    dialer: PeerDialer,
    connections: Mutex<BTreeMap<String, Arc<tokio::sync::Mutex<Connection>>>>,
}

type Connection = Option<SendRequest<Body>>;

impl AutopilotClient {
    /// A client without connections.
    #[must_use]
    pub fn new(dialer: PeerDialer) -> AutopilotClient {
        AutopilotClient {
            dialer,
            connections: Mutex::default(),
        }
    }

    /// Closes the connection to a URL, which may lead elsewhere next time.
    pub fn disconnect(&self, url: &str) {
        self.connections.lock().remove(url);
    }

    /// Sends a request, after any earlier one to this URL. If a kept connection fails, it is sent again.
    ///
    /// # Errors
    /// [`Unanswered`].
    pub async fn ask(
        &self,
        url: &str,
        name: &'static str,
        body: Bytes,
        limit: Duration,
    ) -> Result<Bytes, Unanswered> {
        let connection = self
            .connections
            .lock()
            .entry(url.to_owned())
            .or_default()
            .clone();
        let url = MemberUrl::parse(url).map_err(|error| Unanswered::Silent(error.to_string()))?;
        let post = Post { url, name, body };
        let dialer = self.dialer.clone();
        let asking = async move {
            let mut connection = connection.lock_owned().await;
            let task =
                async move { timeout(limit + GRACE, post.send(&dialer, &mut connection)).await };
            tokio::spawn(task.boxed()).await.ok()?.ok()
        };
        match timeout(limit, asking).await.ok().flatten() {
            Some(Ok((StatusCode::OK, body))) => Ok(body),
            Some(Ok((StatusCode::NOT_FOUND, _))) => Err(Unanswered::Unmanaged),
            Some(Ok((status, _))) => Err(Unanswered::Silent(format!("status {status}"))),
            Some(Err(error)) => Err(Unanswered::Silent(ferrod_tls::describe_chain(&*error))),
            None => Err(Unanswered::Silent(format!("no response within {limit:?}"))),
        }
    }
}

struct Post {
    url: MemberUrl,
    name: &'static str,
    body: Bytes,
}

impl Post {
    /// Keeps the connection only after a complete response.
    async fn send(
        &self,
        dialer: &PeerDialer,
        kept: &mut Connection,
    ) -> Result<(StatusCode, Bytes), StdError> {
        if let Some(mut sender) = kept.take()
            && let Ok(response) = self.send_on(&mut sender).await
        {
            *kept = Some(sender);
            return Ok(response);
        }
        let mut sender = dialer.connect_http1(&self.url).await?;
        let response = self.send_on(&mut sender).await?;
        *kept = Some(sender);
        Ok(response)
    }

    async fn send_on(
        &self,
        sender: &mut SendRequest<Body>,
    ) -> Result<(StatusCode, Bytes), StdError> {
        let request = Request::post(format!("{PREFIX}{}", self.name))
            .header(header::HOST, host(&self.url))
            .body(Body::new(Full::new(self.body.clone())))?;
        sender.ready().await?;
        let (parts, body) = sender.send_request(request).await?.into_parts();
        let body = Limited::new(body, PAGE_BYTES_MAX).collect().await?;
        Ok((parts.status, body.to_bytes()))
    }
}

/// The name of a request for the handler; `None` for any other request.
pub(crate) fn name(request: &Request<Incoming>) -> Option<String> {
    request.uri().path().strip_prefix(PREFIX).map(str::to_owned)
}

pub(crate) async fn answer(
    handler: AutopilotHandler,
    name: String,
    request: Request<Incoming>,
) -> Reply {
    if request.method() != Method::POST {
        return reply::only("POST");
    }
    // Any web page can make a browser send a `POST`.
    if request.headers().contains_key(header::ORIGIN) {
        return reply::text(StatusCode::FORBIDDEN, "not for browsers\n");
    }
    let body = Limited::new(request.into_body(), REQUEST_BYTES_MAX)
        .collect()
        .await;
    let answer = match body.map_err(|error| error.to_string()) {
        Ok(body) => handler(name, body.to_bytes()).await,
        Err(error) => Err(error),
    };
    match answer {
        Ok(json) => reply::reply(StatusCode::OK, JSON, json),
        Err(error) => reply::text(StatusCode::BAD_REQUEST, error + "\n"),
    }
}
