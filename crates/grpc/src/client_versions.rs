//! Counts the versions of clients, so that administrators find old ones before an upgrade.

use ferrod_metrics::{IntCounter, Metrics, Rpc, RpcKind};
use http::HeaderValue;
use parking_lot::Mutex;

/// Limit of versions whose counters are kept. Clients may send any text.
const KEPT_MAX: usize = 16;
/// Longer versions are not kept.
const KEPT_BYTES_MAX: usize = 64;

/// Counts calls by the version of the client. Keeps the counters of known versions, because finding
/// them by their labels is slow.
#[derive(Default)]
pub(crate) struct ClientVersions {
    seen: Mutex<Vec<KnownVersion>>,
}

struct KnownVersion {
    version: Option<Box<[u8]>>,
    kind: CallKind,
    calls: IntCounter,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum CallKind {
    Unary,
    Stream,
}

impl ClientVersions {
    /// Counts a call.
    pub(crate) fn count(&self, metrics: &Metrics, rpc: Rpc, version: Option<&HeaderValue>) {
        let kind = match rpc.kind() {
            RpcKind::Unary => CallKind::Unary,
            RpcKind::ServerStream | RpcKind::BidiStream => CallKind::Stream,
        };
        let version = version.map(HeaderValue::as_bytes);
        let mut seen = self.seen.lock();
        let is_it = |seen: &&KnownVersion| seen.kind == kind && seen.version.as_deref() == version;
        if let Some(seen) = seen.iter().find(is_it) {
            return seen.calls.inc();
        }
        let text = version.and_then(|version| std::str::from_utf8(version).ok());
        let requests = &metrics.server.client_requests;
        let calls = requests.counter(kind == CallKind::Stream, text);
        calls.inc();
        if seen.len() < KEPT_MAX && version.is_none_or(|version| version.len() <= KEPT_BYTES_MAX) {
            seen.push(KnownVersion {
                version: version.map(Box::from),
                kind,
                calls,
            });
        }
    }
}
