//! The HTTP pages of a member that recovers or waits before its log runs. They only say why it is not
//! available, and tell Prometheus that an alert is due.

use std::sync::Arc;
use std::time::Duration;

use ferrod_http::listener::{Acceptor, is_temporary};
use ferrod_http::reply::{Reply, reply, text};
use ferrod_http::{ByteStream, Handshakes, serve_http1};
use ferrod_tls::ServerTls;
use futures_util::FutureExt as _;
use http::{HeaderValue, Request, StatusCode, Uri};
use hyper::body::Incoming;
use parking_lot::Mutex;
use tokio::net::TcpStream;

use crate::serve::asks_for_liveness;

/// Limit of unfinished TLS handshakes. Only probes and scrapes get anything here.
const HANDSHAKES_MAX: usize = 1024;
const EXHAUSTED_PAUSE: Duration = Duration::from_millis(100);

/// The only metric that is known without a log. Prometheus would discard a page with an error.
const METRICS: &str = "\
# HELP ferrod_server_recovering 1 while this member recovers from its peers, because its data were damaged.
# TYPE ferrod_server_recovering gauge
ferrod_server_recovering 1
";

/// Why the member is not available. Clones share the reason.
#[derive(Clone)]
pub(in crate::member) struct Notice {
    is_recovering: bool,
    reason: Arc<Mutex<String>>,
}

impl Notice {
    pub(in crate::member) fn recovering(reason: &str) -> Notice {
        Notice {
            is_recovering: true,
            ..Notice::waiting(reason)
        }
    }

    pub(in crate::member) fn waiting(reason: &str) -> Notice {
        Notice {
            is_recovering: false,
            reason: Arc::new(Mutex::new(reason.to_owned())),
        }
    }

    /// Returns whether the reason is a new one.
    pub(in crate::member) fn update(&self, reason: &str) -> bool {
        std::mem::replace(&mut *self.reason.lock(), reason.to_owned()) != reason
    }
}

/// Answers requests until the future is dropped, or the listening socket fails.
pub(in crate::member) async fn serve(
    listener: Acceptor,
    tls: Option<Arc<ServerTls>>,
    notice: Notice,
) {
    let handshakes =
        tls.map(|tls| Arc::new(Handshakes::new(tls, HANDSHAKES_MAX, "client").preferring_http1()));
    loop {
        match listener.accept().await {
            Ok((stream, _)) => {
                let task = answer(stream, handshakes.clone(), notice.clone());
                tokio::spawn(task.boxed());
            }
            Err(error) if is_temporary(&error) => tokio::time::sleep(EXHAUSTED_PAUSE).await,
            Err(_) => return,
        }
    }
}

async fn answer(stream: TcpStream, handshakes: Option<Arc<Handshakes>>, notice: Notice) {
    let stream: Box<dyn ByteStream> = match handshakes {
        None => Box::new(stream),
        Some(handshakes) => match handshakes.accept(stream).await {
            Some(stream) => Box::new(stream),
            None => return,
        },
    };
    let answer =
        move |request: Request<Incoming>| std::future::ready(page(request.uri(), &notice)).boxed();
    serve_http1(stream, Arc::new(answer)).await;
}

fn waiting_metrics(reason: &str) -> String {
    let label = reason
        .replace('"', "'")
        .replace(|c: char| c == '\\' || c.is_control(), " ");
    format!(
        "# TYPE ferrod_server_writes_refused gauge\nferrod_server_writes_refused{{cause=\"waiting\",reason=\"{label}\"}} 1\n"
    )
}

fn page(uri: &Uri, notice: &Notice) -> Reply {
    let reason = notice.reason.lock().clone();
    let (state, heading, metrics) = match notice.is_recovering {
        true => (
            "RECOVERING",
            "this member is recovering from its peers",
            METRICS.to_owned(),
        ),
        false => ("WAITING", "waiting", waiting_metrics(&reason)),
    };
    match uri.path() {
        // The process works, and must not be restarted while it waits for the other members.
        "/livez" => text(StatusCode::OK, "ok\n"),
        "/health" if asks_for_liveness(uri) => {
            text(StatusCode::OK, r#"{"health":"true","reason":""}"#)
        }
        "/metrics" => {
            let format = HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");
            reply(StatusCode::OK, format, metrics)
        }
        "/health" => {
            let reason = serde_json::Value::from(format!("{state}: {reason}"));
            let body = format!("{{\"health\":\"false\",\"reason\":{reason}}}\n");
            text(StatusCode::SERVICE_UNAVAILABLE, body)
        }
        _ => {
            let body = format!("{heading}: {reason}\n");
            text(StatusCode::SERVICE_UNAVAILABLE, body)
        }
    }
}

#[cfg(test)]
mod tests {
    use ferrod_metrics::{Metrics, MetricsOptions};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;

    async fn get(path: &str) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let serving = tokio::spawn(serve(
            Acceptor::from(listener),
            None,
            Notice::recovering("corrupt \"data\""),
        ));
        let mut stream = TcpStream::connect(address).await.unwrap();
        let request = format!("GET {path} HTTP/1.1\r\nHost: x\r\n\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.unwrap();
        serving.abort();
        answer
    }

    /// covers: D-02, P-KV-06
    #[tokio::test]
    async fn it_is_live_and_says_why_it_is_not_available() {
        let health = get("/health").await;
        assert!(health.starts_with("HTTP/1.1 503 "), "{health}");
        let body = r#"{"health":"false","reason":"RECOVERING: corrupt \"data\""}"#;
        assert!(health.contains(body), "{health}");
        assert!(get("/readyz").await.starts_with("HTTP/1.1 503 "));
        for path in ["/livez", "/health?serializable=true"] {
            assert!(get(path).await.starts_with("HTTP/1.1 200 "));
        }
        assert!(get("/").await.contains("is recovering"));
    }

    #[tokio::test]
    async fn prometheus_learns_that_it_is_recovering() {
        let page = get("/metrics").await;
        assert!(page.starts_with("HTTP/1.1 200 "), "{page}");
        assert!(page.ends_with(METRICS), "{page}");
        // A member with a log has the same lines.
        let metrics = Metrics::new(MetricsOptions::default());
        metrics.server.recovering.set(1);
        assert!(metrics.text().contains(METRICS));
    }
}
