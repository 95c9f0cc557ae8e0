//! Lets a member that waits for a majority say so on the addresses for clients.
//!
//! etcd accepts no connection until it is ready, so its clients wait or choose another endpoint. A gRPC
//! client takes a finished handshake for readiness, so it gets none here either. Other clients get the
//! pages that tell the state, and their other requests wait.

use std::time::Duration;

use http::Uri;
use tokio::io::Interest;
use tokio::net::TcpStream;
use tokio::sync::watch;

/// The first byte of a TLS handshake. No other protocol begins with it here.
pub(super) const TLS_HANDSHAKE: u8 = 22;
/// Enough for a TLS client hello.
const PEEKED_BYTES: usize = 4096;
/// Interval of looking at a connection that waits. A socket with unread bytes wakes nobody.
const PEEK_INTERVAL: Duration = Duration::from_millis(200);

/// Opens once, when clients may call.
#[derive(Debug, Clone, Default)]
pub(crate) struct StartGate {
    is_open: watch::Sender<bool>,
    /// Whether `/livez` and `/readyz` are answered before, unlike in etcd.
    answers_probes: bool,
}

impl StartGate {
    pub(crate) fn new(answers_probes: bool) -> StartGate {
        StartGate {
            answers_probes,
            ..StartGate::default()
        }
    }

    /// Whether a request must wait.
    pub(super) fn holds(&self, uri: &Uri) -> bool {
        let is_probe = self.answers_probes && (asks_for_liveness(uri) || uri.path() == "/readyz");
        !(self.is_open() || is_probe || tells_state(uri))
    }

    pub(crate) fn open(&self) {
        self.is_open.send_replace(true);
    }

    pub(super) fn is_open(&self) -> bool {
        *self.is_open.borrow()
    }

    pub(super) async fn opened(&self) {
        // This never fails, because `self` owns a sender.
        drop(self.is_open.subscribe().wait_for(|is_open| *is_open).await);
    }

    /// Waits until a connection may get its first byte. Returns `None` if the client has given up.
    pub(super) async fn admit(&self, stream: &TcpStream) -> Option<()> {
        tokio::select! {
            biased;
            () = self.opened() => Some(()),
            found = until_http1(stream) => found,
        }
    }
}

async fn until_http1(stream: &TcpStream) -> Option<()> {
    let mut first = vec![0; PEEKED_BYTES];
    loop {
        let count = stream.peek(&mut first).await.ok()?;
        if speaks_http1(&first[..count]) {
            return Some(());
        }
        if count == 0
            || stream
                .ready(Interest::READABLE)
                .await
                .ok()?
                .is_read_closed()
        {
            return None;
        }
        tokio::time::sleep(PEEK_INTERVAL).await;
    }
}

/// Waits for the first bytes of a client, and tells whether it uses gRPC.
pub(super) async fn speaks_grpc(stream: &TcpStream) -> bool {
    let mut first = vec![0; PEEKED_BYTES];
    match stream.peek(&mut first).await.map(|count| &first[..count]) {
        Ok(first @ [TLS_HANDSHAKE, ..]) => !speaks_http1(first),
        first => first.is_ok_and(|first| first.starts_with(b"PRI ")),
    }
}

/// Whether the first bytes are those of a client that may want a page. With TLS, a gRPC client offers
/// HTTP/2 alone. The name of each protocol follows its length.
fn speaks_http1(first: &[u8]) -> bool {
    let [TLS_HANDSHAKE, _, _, high, low, hello @ ..] = first else {
        return first.starts_with(b"GET ");
    };
    let offers = |name: &[u8]| hello.windows(name.len()).any(|bytes| bytes == name);
    let is_whole = hello.len() >= usize::from(u16::from_be_bytes([*high, *low]));
    offers(b"\x08http/1.1") || (is_whole && !offers(b"\x02h2"))
}

/// Whether this is one of the two usual liveness probes.
pub(crate) fn asks_for_liveness(uri: &Uri) -> bool {
    let is_serializable = uri
        .query()
        .is_some_and(|query| query.contains("serializable=true"));
    uri.path() == "/livez" || (uri.path() == "/health" && is_serializable)
}

/// Whether a page tells that the member waits. Scripts take a success of the others for readiness.
fn tells_state(uri: &Uri) -> bool {
    match uri.path() {
        "/health" => !asks_for_liveness(uri),
        path => path == "/metrics" || crate::http_api::serves_monitoring(path),
    }
}
