//! The gRPC methods and HTTP paths that a running member and a proxy answer.

use std::path::Path;

use anyhow::Result;
use ferrod_harness::pages;
use ferrod_harness::proxy::Proxy;
use ferrod_harness::{Client, Setup};
use ferrod_metrics::Rpc;
use tonic::Code;

use super::Lines;

/// Requests to the URL for clients, in an order in which all succeed.
const CLIENT_PAGES: &[&str] = &[
    "GET /health",
    "GET /usage",
    "GET /livez",
    "GET /livez/serializable_read",
    "GET /readyz",
    "GET /readyz/data_corruption",
    "GET /readyz/linearizable_read",
    "GET /readyz/non_learner",
    "GET /readyz/serializable_read",
    "GET /metrics",
    "GET /version",
    "GET /debug/vars",
    "GET /debug/pprof/",
    "GET /dashboard",
    "GET /dashboard/members",
    "PUT /kv/key",
    "GET /kv/key",
    "HEAD /kv/key",
    "DELETE /kv/key",
    "PUT /v2/keys/key",
    "GET /v2/keys/key",
    "HEAD /v2/keys/key",
    "DELETE /v2/keys/key",
    "POST /v2/keys/queue",
    "GET /v2/machines",
    "GET /v2/members",
    "GET /v2/stats/leader",
    "GET /v2/stats/self",
    "GET /v2/stats/store",
];

const PEER_PAGES: &[&str] = &[
    "GET /downgrade/enabled",
    "GET /members",
    "GET /raft/probing",
    "GET /version",
];

const PROXY_PAGES: &[&str] = &[
    "GET /health",
    "GET /metrics",
    "GET /proxy/health",
    "GET /proxy/metrics",
];

/// Neither JSON nor protobuf, so that no call has an effect.
const MALFORMED: &[u8] = b"\xff";

/// Lines such as `route grpc /etcdserverpb.KV/Put` and `route client GET /health`.
pub(super) async fn offered(ferrod: &Path, member: &Setup) -> Result<Lines> {
    let mut lines = Lines::new();
    let endpoint = member.endpoint();
    let proxy = Proxy::start(ferrod, "grpc-proxy", &[member.endpoint()], &[])?;
    for (place, url, requests) in [
        ("client", &endpoint, CLIENT_PAGES),
        ("peer", &member.peer_url(), PEER_PAGES),
        ("proxy", &proxy.endpoint(), PROXY_PAGES),
    ] {
        for request in requests {
            let (method, path) = request.split_once(' ').unwrap_or_default();
            if pages::ask(url, method, path, b"").await?.status < 300 {
                lines.insert(format!("route {place} {request}"));
            }
        }
    }
    for (path, _) in ferrod_gateway::paths() {
        for path in [path.replacen("/v3/", "/v3beta/", 1), path] {
            let status = pages::post(&endpoint, &path, MALFORMED).await?.status;
            if ![404, 405, 501].contains(&status) {
                lines.insert(format!("route client POST {path}"));
            }
        }
    }
    let client = Client::connect(&endpoint).await?;
    for rpc in Rpc::ALL {
        let path = format!("/{}/{}", rpc.service(), rpc.method());
        let outcome = client.stream_any(&path, MALFORMED.into(), None).await;
        if !outcome.is_err_and(|status| status.code() == Code::Unimplemented) {
            lines.insert(format!("route grpc {path}"));
        }
    }
    Ok(lines)
}
