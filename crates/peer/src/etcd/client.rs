//! Requests over HTTP/1.1, on connections that are used again.

use std::time::Duration;

use bytes::Bytes;
use ferrod_config::MemberUrl;
use http::{Response, request};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::client::conn::http1::SendRequest;
use parking_lot::Mutex;
use tonic::body::Body;

use crate::encryption::PeerDialer;

/// Limit of the connections that are kept.
pub(super) const CONNECTIONS_MAX: usize = 16;

/// Limit of the size of a response, unless a caller expects more.
pub(super) const RESPONSE_BYTES_MAX: usize = 4 << 20;

/// While a new connection takes longer, a request looks this often for one that has become idle.
const SLOW_DIAL: Duration = Duration::from_millis(500);

/// Sends requests to etcds. None is ever repeated.
pub(super) struct EtcdClient {
    dialer: PeerDialer,
    /// Connections without a request, the one that was used last at the end.
    idle: Mutex<Vec<(MemberUrl, SendRequest<Body>)>>,
}

impl EtcdClient {
    pub(super) fn new(dialer: PeerDialer) -> EtcdClient {
        EtcdClient {
            dialer,
            idle: Mutex::default(),
        }
    }

    /// Sends a request, and returns the whole response with any status.
    ///
    /// # Errors
    /// The reason, for the log.
    pub(super) async fn send(
        &self,
        url: &MemberUrl,
        request: request::Builder,
        body: impl Into<Bytes>,
        response_bytes_max: usize,
    ) -> Result<Response<Bytes>, String> {
        let request = request.body(Body::new(Full::new(body.into())));
        let request = request.map_err(|error| error.to_string())?;
        let mut connection = self.connection(url).await?;
        let response = connection.send_request(request).await;
        let (parts, body) = response
            .map_err(|error| ferrod_tls::describe_chain(&error))?
            .into_parts();
        let body = Limited::new(body, response_bytes_max).collect().await;
        let body = body.map_err(|error| error.to_string())?.to_bytes();
        let mut idle = self.idle.lock();
        if idle.len() == CONNECTIONS_MAX {
            idle.remove(0);
        }
        idle.push((url.clone(), connection));
        Ok(Response::from_parts(parts, body))
    }

    async fn connection(&self, url: &MemberUrl) -> Result<SendRequest<Body>, String> {
        let mut dialing = std::pin::pin!(self.dialer.connect_http1(url));
        loop {
            while let Some(mut connection) = self.take_idle(url) {
                if connection.ready().await.is_ok() {
                    return Ok(connection);
                }
            }
            if let Ok(connection) = tokio::time::timeout(SLOW_DIAL, &mut dialing).await {
                return connection.map_err(|error| format!("connect to {url}: {error}"));
            }
        }
    }

    fn take_idle(&self, url: &MemberUrl) -> Option<SendRequest<Body>> {
        let mut idle = self.idle.lock();
        let position = idle.iter().rposition(|(to, _)| to == url)?;
        Some(idle.remove(position).1)
    }
}

/// Describes a response with an unexpected status, for the log.
pub(super) fn describe(response: &Response<Bytes>) -> String {
    const TEXT_BYTES_MAX: usize = 200;
    let text = &response.body()[..response.body().len().min(TEXT_BYTES_MAX)];
    let text = String::from_utf8_lossy(text);
    format!("status {}: {:?}", response.status(), text.trim_end())
}
