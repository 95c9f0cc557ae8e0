//! The loop that keeps a lease alive.

use std::time::Duration;

use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::{LeaseKeepAliveRequest, LeaseKeepAliveResponse};
use http::uri::PathAndQuery;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status, Streaming};
use tonic_prost::ProstCodec;

use crate::method::Method;
use crate::progress::CallProgress;
use crate::token::{Token, token_refusal};
use crate::{Client, Error};

const KEEP_ALIVE: Method<LeaseKeepAliveRequest, LeaseKeepAliveResponse> =
    Method::repeatable("/etcdserverpb.Lease/LeaseKeepAlive");

/// Pause before a broken stream is opened again.
const RECONNECT_PAUSE: Duration = Duration::from_millis(500);

/// Renews one lease, each time after a third of its TTL.
///
/// There is no background task: the lease is renewed only while [`KeepAlive::next`] is awaited, so
/// call it in a task of its own.
pub struct KeepAlive {
    client: Client,
    id: i64,
    stream: Option<OpenStream>,
    /// When the next renewal is due.
    due: Instant,
    /// When the lease expires without another renewal; `None` if that is not known.
    lives_until: Option<Instant>,
    ended: bool,
}

struct OpenStream {
    requests: mpsc::Sender<LeaseKeepAliveRequest>,
    responses: Streaming<LeaseKeepAliveResponse>,
}

impl KeepAlive {
    pub(crate) fn new(client: Client, id: i64) -> KeepAlive {
        let client = client.with_require_leader(true);
        KeepAlive {
            client,
            id,
            stream: None,
            due: Instant::now(),
            lives_until: None,
            ended: false,
        }
    }

    /// Sets when the lease expires without a renewal. Otherwise this is not known before the first
    /// response.
    #[must_use]
    pub fn expiring_at(self, expiry: Instant) -> KeepAlive {
        KeepAlive {
            lives_until: Some(expiry),
            ..self
        }
    }

    /// Waits until a renewal is due, sends it, and returns the response, or `None` if the lease no
    /// longer exists.
    ///
    /// Broken streams are reopened. While it is known that the lease exists, the renewal is
    /// repeated after any error, as in the official client. Cancel safe: the future may be dropped
    /// and `next` called again.
    ///
    /// # Errors
    /// If it is not known when the lease expires: an error that retrying cannot fix, for instance a
    /// missing permission. After an error there are no more responses.
    pub async fn next(&mut self) -> Result<Option<LeaseKeepAliveResponse>, Error> {
        loop {
            if self.ended || self.lives_until.is_some_and(|end| end <= Instant::now()) {
                return Ok(None);
            }
            tokio::time::sleep_until(self.due).await;
            let began = Instant::now();
            match self.renew_while_alive().await {
                Ok(response) if response.ttl <= 0 => self.ended = true,
                Ok(response) => return Ok(Some(self.renewed(response, began))),
                Err(error) if self.lives_until.is_none() && is_final(&error) => {
                    self.ended = true;
                    return Err(error);
                }
                Err(_) => {
                    self.stream = None;
                    self.due = Instant::now() + RECONNECT_PAUSE;
                }
            }
        }
    }

    /// Renews the lease once, immediately.
    ///
    /// # Errors
    /// [`ApiError::LeaseNotFound`] if the lease does not exist, and those of [`KeepAlive::next`].
    pub async fn once(mut self) -> Result<LeaseKeepAliveResponse, Error> {
        match self.next().await? {
            Some(response) => Ok(response),
            None => Err(Error::Api(ApiError::LeaseNotFound)),
        }
    }

    /// The TTL counts from the request: the server may have renewed the lease long before its
    /// response arrived.
    fn renewed(
        &mut self,
        response: LeaseKeepAliveResponse,
        began: Instant,
    ) -> LeaseKeepAliveResponse {
        let ttl = Duration::from_secs(response.ttl.unsigned_abs());
        self.due = began + ttl / 3;
        self.lives_until = Some(began + ttl);
        response
    }

    /// Stops waiting for a silent server once the lease must have expired.
    async fn renew_while_alive(&mut self) -> Result<LeaseKeepAliveResponse, Error> {
        match self.lives_until {
            None => self.renew().await,
            Some(end) => match tokio::time::timeout_at(end, self.renew()).await {
                Ok(outcome) => outcome,
                Err(_) => Ok(LeaseKeepAliveResponse {
                    id: self.id,
                    ..Default::default()
                }),
            },
        }
    }

    async fn renew(&mut self) -> Result<LeaseKeepAliveResponse, Error> {
        let request = LeaseKeepAliveRequest { id: self.id };
        // Taken out, so that the response to a cancelled call is not mistaken for that to the next
        // one.
        let (open, response) = match self.stream.take() {
            Some(mut open) => {
                let response = open.renew(request).await;
                (open, response.map_err(without_refused_token)?)
            }
            None => self.open(request).await?,
        };
        self.stream = Some(open);
        Ok(response)
    }

    /// Opens the stream, and waits for the response to its first request: servers send nothing
    /// before it, and may refuse the token then.
    async fn open(
        &self,
        first: LeaseKeepAliveRequest,
    ) -> Result<(OpenStream, LeaseKeepAliveResponse), Error> {
        let client = &self.client;
        let attempt = |connection, token: &Token| {
            let (requests, outgoing) = mpsc::channel(1);
            let request = client.request(ReceiverStream::new(outgoing), None, token);
            // The channel has room for one, and this is the first.
            let _ = requests.try_send(first);
            let mut grpc = client.grpc(connection);
            async move {
                let path = PathAndQuery::from_static(KEEP_ALIVE.path);
                let codec = ProstCodec::<LeaseKeepAliveRequest, LeaseKeepAliveResponse>::default();
                let responses = grpc.streaming(request, path, codec).await?.into_inner();
                let mut open = OpenStream {
                    requests,
                    responses,
                };
                let response = open.response().await?;
                Ok((open, response))
            }
        };
        client
            .attempts(KEEP_ALIVE.repeat, &mut CallProgress::default(), attempt)
            .await
    }
}

impl OpenStream {
    async fn renew(
        &mut self,
        request: LeaseKeepAliveRequest,
    ) -> Result<LeaseKeepAliveResponse, Status> {
        self.requests.send(request).await.map_err(|_| closed())?;
        self.response().await
    }

    async fn response(&mut self) -> Result<LeaseKeepAliveResponse, Status> {
        self.responses.message().await?.ok_or_else(closed)
    }
}

/// A token may expire while the stream is open. The next stream gets a new one.
fn without_refused_token(status: Status) -> Status {
    if token_refusal(status.message()).is_some() {
        return closed();
    }
    status
}

fn closed() -> Status {
    Status::unavailable("keep-alive stream closed")
}

/// Whether a new stream would return the same error.
fn is_final(error: &Error) -> bool {
    !matches!(
        error.code(),
        Some(
            Code::Unavailable
                | Code::Internal
                | Code::Unknown
                | Code::Cancelled
                | Code::ResourceExhausted
        )
    )
}
