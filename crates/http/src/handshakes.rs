//! TLS handshakes with clients, or with other members.
//!
//! A client may open connections and send nothing. So a handshake has a deadline, and there is a
//! limit of unfinished ones. Beyond the limit the oldest is closed, because a working client
//! finishes its handshake quickly.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use ferrod_env::steps::{self, Work};
use ferrod_tls::{ALPN_HTTP2, ServerTls, check_resumed, describe};
use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::rustls::server::Acceptor;
use tokio_rustls::server::TlsStream;

use crate::eager::Eager;
use crate::evicting_limit::EvictingLimit;

/// Limit for a whole handshake, as in etcd.
const DEADLINE: Duration = Duration::from_secs(10);
/// Minimum interval of warnings about failed handshakes, which any client can cause.
const WARNING_INTERVAL: Duration = Duration::from_secs(1);

/// The TLS handshakes of one listening socket.
pub struct Handshakes {
    tls: Arc<ServerTls>,
    /// `client` or `peer`, for the log.
    endpoint: &'static str,
    prefers_http1: bool,
    unfinished: EvictingLimit,
    warnings: Mutex<Warnings>,
}

#[derive(Default)]
struct Warnings {
    last: Option<Instant>,
    /// Failures since then that were not logged.
    silent: u64,
}

impl Handshakes {
    /// At most `max` handshakes may be unfinished. `endpoint` says in the log what is connected to:
    /// `client` or `peer`.
    #[must_use]
    pub fn new(tls: Arc<ServerTls>, max: usize, endpoint: &'static str) -> Handshakes {
        Handshakes {
            tls,
            endpoint,
            prefers_http1: false,
            unfinished: EvictingLimit::new(max),
            warnings: Mutex::default(),
        }
    }

    /// For a socket that is served by [`serve_http1`](crate::serve_http1). Browsers and curl would
    /// otherwise agree on HTTP/2.
    #[doc(hidden)]
    #[must_use]
    pub fn preferring_http1(self) -> Handshakes {
        Handshakes {
            prefers_http1: true,
            ..self
        }
    }

    /// Does the handshake. `None` if it fails, which is logged.
    pub async fn accept(&self, stream: TcpStream) -> Option<TlsStream<Eager>> {
        let remote = stream.peer_addr();
        let unfinished = self.unfinished.enter();
        let handshake = timeout(DEADLINE, self.shake_hands(stream));
        let result = tokio::select! {
            biased;
            result = handshake => result.unwrap_or_else(|_| Err(Failure::silent("tls: handshake timed out"))),
            () = unfinished.evicted() => Err(Failure::silent("too many unfinished TLS handshakes")),
        };
        match result {
            Ok(stream) => Some(stream),
            Err(failure) => {
                let remote = remote.map(|remote| remote.to_string());
                self.report(&remote.unwrap_or_default(), &failure);
                None
            }
        }
    }

    async fn shake_hands(&self, stream: TcpStream) -> Result<TlsStream<Eager>, Failure> {
        // A silent client costs no more than a socket and a task.
        stream.readable().await?;
        let hello = LazyConfigAcceptor::new(Acceptor::default(), Eager::accepted(stream)).await?;
        steps::turn(Work::Handshake).await;
        let mut config = match hello.io.has_hidden_name() {
            true => self.tls.config_for_hidden_name(&hello.client_hello()),
            false => self.tls.config_for(&hello.client_hello()),
        };
        if self.prefers_http1 {
            let protocols = &mut Arc::make_mut(&mut config).alpn_protocols;
            protocols.sort_by_key(|protocol| protocol == ALPN_HTTP2);
        }
        let stream = hello.into_stream(config).await?;
        check_resumed(stream.get_ref().1).map_err(|error| Failure {
            text: error.to_string(),
            is_silent: false,
        })?;
        Ok(stream)
    }

    fn report(&self, remote: &str, failure: &Failure) {
        let (error, endpoint) = (&failure.text, self.endpoint);
        if failure.is_silent {
            tracing::debug!("remote-addr" = remote, %error, "rejected connection on {endpoint} endpoint");
            return;
        }
        let mut warnings = self.warnings.lock();
        if warnings
            .last
            .is_some_and(|last| last.elapsed() < WARNING_INTERVAL)
        {
            warnings.silent += 1;
            return;
        }
        let silent = std::mem::take(&mut warnings.silent);
        warnings.last = Some(Instant::now());
        tracing::warn!(
            "remote-addr" = remote, %error, "not-logged" = silent,
            "rejected connection on {endpoint} endpoint"
        );
    }
}

/// Why a handshake failed.
struct Failure {
    text: String,
    /// Whether the client has disconnected or sent nothing, which needs no attention.
    is_silent: bool,
}

impl Failure {
    fn silent(text: &str) -> Failure {
        Failure {
            text: text.to_owned(),
            is_silent: true,
        }
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Failure {
        let cause = error.get_ref().and_then(|cause| cause.downcast_ref());
        Failure {
            text: cause.map_or_else(|| error.to_string(), describe),
            is_silent: cause.is_none(),
        }
    }
}
