//! What the dashboard shows about all members, apart from what it gets from the API.
//!
//! A browser reaches only the member that has served the page, so this member asks the others. As
//! with `/metrics`, which has the same numbers, no login is needed.

mod backup;
mod quotas;
mod report;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ferrod_env::steps::{self, Work};
use ferrod_http::reply::{self, Reply};
use ferrod_metrics::{SLOT_SECONDS, bucket_bounds};
use ferrod_node::MemberId;
use ferrod_proto::peer::{
    PeerResponse, ReportRequest, ReportResponse, peer_request, peer_response,
};
use ferrod_requests::{Peers, RequestError};
use ferrod_tls::ServerTls;
use http::header::CACHE_CONTROL;
use http::{HeaderValue, Method, Request, StatusCode};
use parking_lot::Mutex;
use serde::Serialize;
use serde_json::Value;

use ferrod_engine::Engine;
pub(crate) use quotas::memory_limits_in;
use report::MemberReport;

/// The path of the reports. Everything else below `/dashboard` is a file of the page.
const MEMBERS: &str = "/dashboard/members";

/// All dashboards that ask within this time get the same answer.
const FRESH: Duration = Duration::from_millis(900);
/// Timeout for the report of another member.
const TIMEOUT: Duration = Duration::from_millis(500);

/// Collects the reports of all members.
#[derive(Default)]
pub(crate) struct MemberReports {
    /// A client for each other member, which keeps its connection.
    clients: Mutex<BTreeMap<MemberId, Arc<dyn Peers>>>,
    latest: tokio::sync::Mutex<Option<Collected>>,
}

/// An encoded response, for dashboards that already have the same time slots.
struct Collected {
    at: Duration,
    after: u64,
    json: Bytes,
}

#[derive(Serialize)]
struct ClusterOverview {
    /// This member.
    member: String,
    /// Seconds since 1970.
    time: i64,
    slot_seconds: u64,
    /// Upper bounds of the buckets of all latencies.
    bounds_micros: Vec<u32>,
    members: Vec<MemberEntry>,
    /// The features that wait for the last etcd to leave.
    waiting: &'static [&'static str],
}

#[derive(Serialize)]
struct MemberEntry {
    id: String,
    name: String,
    /// `ferrod`, `etcd` or `unknown`, and the version of etcd that it is or matches.
    program: &'static str,
    version: Option<String>,
    is_connected: bool,
    /// When it was last found to have the same hash as this member, in seconds since 1970.
    equal_at: Option<i64>,
    /// Null if the member does not answer, as an etcd never does.
    report: Option<Value>,
}

/// Answers a request for a path below `/dashboard`.
pub(crate) async fn answer<B>(
    engine: &Engine,
    reports: &MemberReports,
    request: &Request<B>,
) -> Reply {
    if request.method() != Method::GET {
        return reply::only_get();
    }
    let path = request.uri().path();
    if path != MEMBERS {
        return ferrod_dashboard::file(path).unwrap_or_else(reply::not_found);
    }
    let after = request.uri().query().and_then(|q| q.strip_prefix("after="));
    let after = after.and_then(|after| after.parse().ok()).unwrap_or(0);
    let json = reports.collect(engine, after).await;
    let mut reply = reply::reply(StatusCode::OK, reply::JSON, json);
    let no_store = HeaderValue::from_static("no-store");
    reply.headers_mut().insert(CACHE_CONTROL, no_store);
    reply
}

/// Answers another member that collects reports.
pub(crate) fn answer_report_request(
    engine: &Engine,
    request: ReportRequest,
) -> Result<PeerResponse, RequestError> {
    let json = MemberReport::of(engine, request.after).to_json();
    let response = ReportResponse {
        json: json.to_string().into(),
    };
    Ok(PeerResponse {
        content: Some(peer_response::Content::Report(response)),
    })
}

/// Asks another member for its report, with the latencies of the slots after this one.
pub(crate) async fn request_report(client: &dyn Peers, id: MemberId, after: u64) -> Option<Value> {
    let request = peer_request::Content::Report(ReportRequest { after });
    let response = client.call(id, request).await.ok()?;
    let Some(peer_response::Content::Report(report)) = response.content else {
        return None;
    };
    serde_json::from_slice(&report.json).ok()
}

impl MemberReports {
    /// The reports of all members, with the latencies of the slots after this one.
    async fn collect(&self, engine: &Engine, after: u64) -> Bytes {
        // Other requests wait meanwhile, and then get the same answer.
        let mut latest = self.latest.lock().await;
        let now = engine.clock.now();
        if let Some(latest) = &*latest
            && latest.after == after
            && now.saturating_sub(latest.at) < FRESH
        {
            return latest.json.clone();
        }
        steps::turn(Work::Report).await;
        let cluster = engine.cluster.load();
        let entries = cluster.members.present.values().map(async |member| {
            let id = MemberId(member.id);
            let program = engine.program_of(id);
            MemberEntry {
                id: id.to_string(),
                name: member.name.clone(),
                program: program.name,
                version: program.version,
                is_connected: id == engine.member || engine.peers.active_since(id).is_some(),
                equal_at: program.equal_at,
                report: match id == engine.member {
                    true => Some(MemberReport::of(engine, after).to_json()),
                    false => self.request(engine, id, after).await,
                },
            }
        });
        let answer = ClusterOverview {
            member: engine.member.to_string(),
            time: engine.unix_seconds(),
            slot_seconds: SLOT_SECONDS,
            bounds_micros: bucket_bounds().collect(),
            members: futures_util::future::join_all(entries).await,
            waiting: engine.waiting_features(),
        };
        let json = serde_json::to_vec(&answer).expect("all names are strings");
        let json = Bytes::from(json);
        *latest = Some(Collected {
            at: now,
            after,
            json: json.clone(),
        });
        json
    }

    async fn request(&self, engine: &Engine, id: MemberId, after: u64) -> Option<Value> {
        // A member that is not connected would only cost the timeout.
        engine.peers.active_since(id)?;
        request_report(&*self.client(engine, id), id, after).await
    }

    fn client(&self, engine: &Engine, id: MemberId) -> Arc<dyn Peers> {
        let mut clients = self.clients.lock();
        let new = || engine.peers.with_own_connection(TIMEOUT);
        clients.entry(id).or_insert_with(new).clone()
    }
}

/// Keeps the time of the latencies, and the metric of the certificates. Never returns.
pub(crate) async fn keep_time(engine: Arc<Engine>, tls: Vec<Arc<ServerTls>>) {
    loop {
        let now = engine.unix_seconds().cast_unsigned();
        engine.metrics.latency.set_time(now);
        let expiry = tls.iter().map(|tls| tls.not_after()).min();
        let metric = &engine.metrics.server.tls_certificate_expiry;
        metric.set(expiry.unwrap_or(0));
        tokio::time::sleep(Duration::from_secs(SLOT_SECONDS - now % SLOT_SECONDS)).await;
    }
}
