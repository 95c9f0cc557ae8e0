//! The client, and the path that every call takes.

use std::sync::Arc;
use std::time::Duration;

use ferrod_proto::ApiError;
use http::uri::PathAndQuery;
use prost::Message;
use tokio::time::Instant;
use tonic::client::Grpc;
use tonic::metadata::MetadataValue;
use tonic::{Code, Request, Status, Streaming};
use tonic_prost::ProstCodec;

use crate::config::DEFAULT_SEND_BYTES_MAX;
use crate::connection::Connection;
use crate::method::{Method, Repeat};
use crate::pool::Pool;
use crate::progress::{Attempt, CallProgress};
use crate::retry::{ATTEMPTS_MAX, NEW_TOKENS_MAX, RetryDecision, Rounds};
use crate::token::{Login, Token};
use crate::{Config, Error};

/// Sent with every call. Servers count their clients by this version.
const CLIENT_API_VERSION: &str = "3.7";

/// A handle on a cluster. Clones share connections and token.
#[derive(Clone)]
pub struct Client {
    shared: Arc<ClientState>,
    call_timeout: Option<Duration>,
    require_leader: bool,
    /// False for the request for a token.
    sends_token: bool,
}

pub(crate) struct ClientState {
    pub(crate) config: Config,
    pub(crate) pool: Pool,
    pub(crate) login: Arc<Login>,
}

impl Client {
    /// Prepares connections to all endpoints. They are opened when the first call needs them.
    ///
    /// With a name and password, requests a token within the dial timeout. If the cluster has no
    /// authentication, there is no token, which is no error. Must be called inside a tokio runtime.
    ///
    /// # Errors
    /// [`Error::NoEndpoint`], [`Error::Endpoint`] or [`Error::MessageLimits`] for an invalid
    /// configuration, and any error of the request for a token.
    pub async fn connect(config: Config) -> Result<Client, Error> {
        // As in the official client, the default is not compared, so that a small limit for
        // responses needs no other flag.
        let is_default = config.send_bytes_max == DEFAULT_SEND_BYTES_MAX;
        if !is_default && config.send_bytes_max > config.recv_bytes_max {
            let (recv, send) = (config.recv_bytes_max, config.send_bytes_max);
            return Err(Error::MessageLimits { recv, send });
        }
        let pool = Pool::new(&config)?;
        let (call_timeout, require_leader) = (config.call_timeout, config.require_leader);
        let shared = Arc::new(ClientState {
            config,
            pool,
            login: Arc::default(),
        });
        let client = Client {
            shared,
            call_timeout,
            require_leader,
            sends_token: true,
        };
        client.log_in().await?;
        Ok(client)
    }

    /// Returns a client that shares the connections and has another limit for whole calls.
    pub fn with_call_timeout(&self, call_timeout: Option<Duration>) -> Client {
        Client {
            call_timeout,
            ..self.clone()
        }
    }

    /// Returns a client that shares the connections and sets whether members without a leader must
    /// refuse at once.
    pub fn with_require_leader(&self, require_leader: bool) -> Client {
        Client {
            require_leader,
            ..self.clone()
        }
    }

    /// Returns a client with the same settings and token that shares no connection with this one.
    /// Its connections are opened when its first call needs them. On each, a server can send at
    /// most `unread_bytes_max` bytes that no caller has read.
    pub fn with_own_connections(&self, unread_bytes_max: u32) -> Client {
        let shared = ClientState {
            config: self.shared.config.clone(),
            pool: self.shared.pool.without_connections(unread_bytes_max),
            login: self.shared.login.clone(),
        };
        Client {
            shared: Arc::new(shared),
            ..self.clone()
        }
    }

    /// Returns a client for the request for a token, which needs none and has a limit of its own.
    pub(crate) fn for_login(&self) -> Client {
        Client {
            sends_token: false,
            ..self.with_call_timeout(self.shared.config.dial_limit())
        }
    }

    pub(crate) fn shared(&self) -> &ClientState {
        &self.shared
    }

    /// Calls a unary method within the call timeout, and retries as the method allows.
    pub(crate) async fn unary<Q, R>(&self, method: Method<Q, R>, message: Q) -> Result<R, Error>
    where
        Q: Message + Clone + 'static,
        R: Message + Default + 'static,
    {
        self.check_size(&message)?;
        let deadline = self.call_timeout.map(|timeout| Instant::now() + timeout);
        let mut progress = CallProgress::default();
        let attempts = self.attempts(method.repeat, &mut progress, |connection, token| {
            let request = self.request(message.clone(), deadline, token);
            let mut grpc = self.grpc(connection);
            async move {
                let path = PathAndQuery::from_static(method.path);
                let codec = ProstCodec::<Q, R>::default();
                Ok(grpc.unary(request, path, codec).await?.into_inner())
            }
        });
        let Some(deadline) = deadline else {
            return attempts.await;
        };
        match tokio::time::timeout_at(deadline, attempts).await {
            // The server knows the deadline too, and may notice it first.
            Ok(Err(Error::Status {
                code: Code::DeadlineExceeded,
                ..
            })) => Err(Error::DeadlineExceeded { last: None }),
            Ok(outcome) => outcome,
            Err(_) => Err(self.timed_out(progress)),
        }
    }

    /// Calls a method that answers with a stream. The call timeout does not apply. `limit` is the
    /// time until the response begins.
    pub(crate) async fn server_stream<Q, R>(
        &self,
        method: Method<Q, R>,
        message: Q,
        limit: Option<Duration>,
    ) -> Result<Streaming<R>, Error>
    where
        Q: Message + Clone + 'static,
        R: Message + Default + 'static,
    {
        self.check_size(&message)?;
        let open = |connection, token: &Token| {
            let request = self.request(message.clone(), None, token);
            let mut grpc = self.grpc(connection);
            async move {
                let path = PathAndQuery::from_static(method.path);
                let codec = ProstCodec::<Q, R>::default();
                let response = grpc.server_streaming(request, path, codec).await?;
                Ok(response.into_inner())
            }
        };
        let mut progress = CallProgress::default();
        let attempts = self.attempts(method.repeat, &mut progress, open);
        let Some(limit) = limit else {
            return attempts.await;
        };
        let outcome = tokio::time::timeout(limit, attempts).await;
        outcome.unwrap_or_else(|_| Err(self.timed_out(progress)))
    }

    /// The error for a call that has taken too long.
    fn timed_out(&self, progress: CallProgress) -> Error {
        let pool = &self.shared.pool;
        if let Some(attempt) = progress.attempt.filter(Attempt::is_hopeless) {
            pool.abandon(&attempt.connection);
        }
        let last = progress.failure.or_else(|| pool.failure());
        Error::DeadlineExceeded {
            last: last.map(Box::new),
        }
    }

    /// Runs attempts until one succeeds or the failure is final.
    pub(crate) async fn attempts<T, F>(
        &self,
        repeat: Repeat,
        progress: &mut CallProgress,
        attempt: impl Fn(Connection, &Token) -> F,
    ) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Status>>,
    {
        let pool = &self.shared.pool;
        let mut rounds = Rounds::new(pool.len());
        let (mut refused, mut new_tokens) = (0, 0);
        loop {
            progress.attempt = None;
            let connection = pool.connection().await;
            progress.attempt = Some(Attempt::on(connection.clone()));
            let token = self.token();
            let status = match attempt(connection, &token).await {
                Ok(answer) => return Ok(answer),
                Err(status) => status,
            };
            let decision = RetryDecision::of(&status, repeat, pool.len());
            let is_repeated = match decision {
                RetryDecision::Unsent => true,
                RetryDecision::Again => {
                    refused += 1;
                    refused < ATTEMPTS_MAX
                }
                RetryDecision::OldRevision if self.recovers_from(ApiError::AuthOldRevision) => {
                    refused += 1;
                    if self.sends_token {
                        match self.replace_token(&token).await {
                            Ok(_) | Err(Error::DeadlineExceeded { .. }) => {}
                            Err(error) => return Err(error),
                        }
                    }
                    refused < ATTEMPTS_MAX
                }
                RetryDecision::NewToken if self.sends_token && new_tokens < NEW_TOKENS_MAX => {
                    match self.replace_token(&token).await {
                        // The login has taken longer than the dial timeout, which is no limit for
                        // the call. Streams have none at all.
                        Err(Error::DeadlineExceeded { .. }) => true,
                        replaced => {
                            new_tokens += 1;
                            replaced?
                        }
                    }
                }
                RetryDecision::OldRevision | RetryDecision::NewToken | RetryDecision::Final => {
                    false
                }
            };
            if !is_repeated {
                return Err(status.into());
            }
            progress.failure = Some(status);
            tokio::time::sleep(rounds.pause(decision)).await;
        }
    }

    /// Adds the metadata that every call carries.
    pub(crate) fn request<Q>(
        &self,
        message: Q,
        deadline: Option<Instant>,
        token: &Token,
    ) -> Request<Q> {
        let mut request = Request::new(message);
        if let Some(deadline) = deadline {
            request.set_timeout(deadline.saturating_duration_since(Instant::now()));
        }
        let metadata = request.metadata_mut();
        metadata.insert(
            "client-api-version",
            MetadataValue::from_static(CLIENT_API_VERSION),
        );
        if self.require_leader {
            metadata.insert("hasleader", MetadataValue::from_static("true"));
        }
        if let Some(token) = token.text.clone().filter(|_| self.sends_token) {
            metadata.insert("token", token);
        }
        request
    }

    /// A gRPC client on this connection.
    pub(crate) fn grpc(&self, connection: Connection) -> Grpc<Connection> {
        let origin = connection.origin();
        Grpc::with_origin(connection, origin)
            .max_decoding_message_size(self.shared.config.recv_bytes_max)
    }

    /// Refuses a message that is too large to send, with the text of Go's gRPC library.
    pub(crate) fn check_size(&self, message: &impl Message) -> Result<(), Error> {
        let (bytes, max) = (message.encoded_len(), self.shared.config.send_bytes_max);
        if bytes <= max {
            return Ok(());
        }
        let text = format!("trying to send message larger than max ({bytes} vs. {max})");
        Err(Error::Status {
            code: tonic::Code::ResourceExhausted,
            text,
        })
    }
}

impl std::fmt::Debug for Client {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let endpoints = &self.shared.config.endpoints;
        f.debug_struct("Client")
            .field("endpoints", endpoints)
            .finish_non_exhaustive()
    }
}
