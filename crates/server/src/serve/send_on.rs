//! Moves the connection of a gRPC client whose call was sent on.
//!
//! An error alone would leave this member a share of the client's calls, or all of them. So the
//! connection ends, and the client's next one fails, as if the member had exited. The client then uses
//! another endpoint, and comes back after its own pause. Operators can connect all the while.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::time::Duration;

use ferrod_proto::internal::UNSENT;
use http::header::USER_AGENT;
use http::{HeaderMap, Response};
use parking_lot::Mutex;
use tokio::time::Instant;

/// A client that wants a new connection asks for it within this time.
const RECONNECT_TIME: Duration = Duration::from_millis(750);
/// The end of a connection must reach the client before the refusal of a call.
const GOAWAY_LEAD: Duration = Duration::from_millis(20);

/// The addresses of the connections that have just been ended, the oldest first.
#[derive(Default)]
pub(super) struct SentOn(Mutex<VecDeque<(Instant, Option<IpAddr>)>>);

impl SentOn {
    pub(super) fn note(&self, address: Option<IpAddr>) {
        self.0.lock().push_back((Instant::now(), address));
    }

    /// Whether any of their clients is still expected back.
    pub(super) fn expects_any(&self) -> bool {
        let (mut ended, now) = (self.0.lock(), Instant::now());
        let old = ended.partition_point(|(at, _)| *at + RECONNECT_TIME < now);
        ended.drain(..old);
        !ended.is_empty()
    }

    /// Whether a new connection takes the place of one of them.
    pub(super) fn take(&self, address: Option<IpAddr>) -> bool {
        let mut ended = self.0.lock();
        let place = ended.iter().position(|(_, of)| *of == address);
        place.and_then(|place| ended.remove(place)).is_some()
    }
}

/// Whether a call comes from one of gRPC's own libraries, but not from etcd's client, as with jetcd.
/// These know nothing of [`UNSENT`], but repeat any call whose stream is refused.
pub(super) fn repeats_refused_streams(headers: &HeaderMap) -> bool {
    let agent = headers
        .get(USER_AGENT)
        .and_then(|agent| agent.to_str().ok());
    agent.is_some_and(|agent| agent.contains("grpc-"))
        && !headers.contains_key("client-api-version")
}

/// Turns a response that sends its client on into the refusal of the stream.
pub(super) async fn refuse_stream<B>(response: Response<B>) -> Result<Response<B>, h2::Error> {
    if response
        .headers()
        .get("grpc-message")
        .is_none_or(|text| text != UNSENT)
    {
        return Ok(response);
    }
    tokio::time::sleep(GOAWAY_LEAD).await;
    Err(h2::Reason::REFUSED_STREAM.into())
}
