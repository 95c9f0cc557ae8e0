//! HTTP interfaces over the gRPC services, on the addresses for clients.
//!
//! The beginning of the path chooses the interface. All of them use the key space only through
//! [`InProcessClient`], so the same rules apply as for gRPC calls. Pages about the member itself,
//! such as `/health`, are in `ferrod-http`.

mod basic_auth;
mod body;
mod gateway;
mod keys;
mod member_routes;
mod origins;
mod state;
mod usage;
pub(crate) mod web_socket;

use std::sync::Arc;

use ferrod_config::Config;
use ferrod_http::DrainedBody;
use ferrod_metrics::Rpc;
use http::{Request, Response};
use tonic::Status;

use crate::dashboard;
use ferrod_grpc::internal::InProcessClient;
use ferrod_grpc::internal::dispatch::{TIMELINE_PATH, USAGE_PATH, WRITE_FULL_PATH, WRITERS_PATH};
use ferrod_grpc::internal::reply::{self, ReplyBody};
pub(crate) use origins::{ByDefault, Origins};
pub(crate) use state::HttpState;

/// An HTTP interface.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Interface {
    /// The JSON form of the gRPC API.
    Gateway,
    /// etcd's v2 API.
    V2,
    /// Values as they are.
    Kv,
    /// Who fills the store, and who calls this member.
    Usage,
    /// The page for browsers, which calls the other interfaces.
    Dashboard,
}

impl Interface {
    fn from_path(path: &str) -> Option<Interface> {
        match path.strip_prefix('/')?.split('/').next()? {
            "v3" | "v3beta" => Some(Interface::Gateway),
            "v2" => Some(Interface::V2),
            "kv" => Some(Interface::Kv),
            "usage" if path == "/usage" => Some(Interface::Usage),
            "dashboard" => Some(Interface::Dashboard),
            _ => None,
        }
    }
}

/// The interfaces that the configuration enables.
pub(crate) struct Interfaces {
    gateway: bool,
    v2: bool,
    kv: bool,
}

impl Interfaces {
    pub(crate) fn new(config: &Config) -> Interfaces {
        Interfaces {
            gateway: config.web.gateway,
            v2: config.web.v2,
            kv: config.serves_kv(),
        }
    }

    /// Whether a path belongs to one of them.
    pub(crate) fn serve(&self, path: &str) -> bool {
        match Interface::from_path(path) {
            Some(Interface::Gateway | Interface::Usage) => self.gateway,
            Some(Interface::V2) => self.v2,
            Some(Interface::Kv) => self.kv,
            Some(Interface::Dashboard) => true,
            None => false,
        }
    }
}

/// Which pages of other origins may send this request by default; `None` if it cannot lead to keys,
/// so that all may send it.
pub(crate) fn foreign_pages<B>(request: &Request<B>) -> Option<ByDefault> {
    let path = request.uri().path();
    match Interface::from_path(path) {
        Some(Interface::Gateway) if !web_socket::is_requested(request) => Some(ByDefault::All),
        Some(Interface::Gateway | Interface::V2 | Interface::Kv | Interface::Usage) => {
            Some(ByDefault::None)
        }
        Some(Interface::Dashboard) => None,
        // A browser asks before it sends a gRPC call, which it can do over TLS.
        None if [USAGE_PATH, TIMELINE_PATH, WRITE_FULL_PATH, WRITERS_PATH].contains(&path) => {
            Some(ByDefault::None)
        }
        None => Rpc::from_path(path).map(|_| ByDefault::None),
    }
}

/// Whether a path belongs to an interface that is available on the addresses for monitoring, too.
pub(crate) fn serves_monitoring(path: &str) -> bool {
    // Without the other interfaces, the page shows only latencies.
    Interface::from_path(path) == Some(Interface::Dashboard)
}

/// Answers a request whose path belongs to an interface.
pub(crate) async fn answer(
    mut client: InProcessClient,
    state: &Arc<HttpState>,
    request: Request<DrainedBody>,
) -> Response<ReplyBody> {
    let _listing = client.begin_response();
    // Boxed, because otherwise each gRPC call would need as much memory.
    match Interface::from_path(request.uri().path()) {
        Some(Interface::Gateway) => Box::pin(gateway::answer(client, request)).await,
        Some(Interface::V2) => Box::pin(keys::v2(client, state, request)).await,
        Some(Interface::Kv) => Box::pin(keys::kv(client, state, request)).await,
        Some(Interface::Usage) => Box::pin(usage::answer(client, state, request)).await,
        Some(Interface::Dashboard) => {
            reply::page(dashboard::answer(client.engine(), &state.reports, &request).await)
        }
        None => reply::page(ferrod_http::reply::not_found()),
    }
}

/// Converts about `bytes` of data. Other clients of this thread do not wait for a long conversion.
///
/// # Errors
/// `Internal` if the conversion panics, or the member stops before it begins.
async fn convert<R: Send + 'static>(
    bytes: usize,
    conversion: impl FnOnce() -> R + Send + 'static,
) -> Result<R, Status> {
    let converted = ferrod_env::steps::compute(bytes, conversion).await;
    converted.ok_or_else(|| Status::internal("the conversion has not ended"))
}
