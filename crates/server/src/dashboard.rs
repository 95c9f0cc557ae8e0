//! What the dashboard shows about all members, apart from what it gets from the API.
//!
//! A browser reaches only the member that has served the page, so this member asks the others. As
//! with `/metrics`, which has the same numbers, no login is needed.

mod activity;
mod backup;
mod quotas;
mod report;
mod set_aside;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ferrod_dashboard::internal::{
    Alarm, MemberEntry, OVERVIEW_PATH, Overview, Program, Report, known_slot, overview_json,
    stale_slot,
};
use ferrod_env::steps::{self, Work};
use ferrod_http::reply::{self, Reply};
use ferrod_metrics::{SLOT_SECONDS, bucket_bounds};
use ferrod_node::MemberId;
use ferrod_proto::etcdserverpb::AlarmType;
use ferrod_proto::peer::{ReportRequest, peer_request, peer_response};
use ferrod_requests::Peers;
use ferrod_store::{Alarms, Member};
use http::header::CACHE_CONTROL;
use http::{HeaderValue, Method, Request, StatusCode};
use parking_lot::Mutex;

use ferrod_engine::Engine;
pub(crate) use quotas::memory_limits_in;
pub(crate) use report::Reporter;

/// All dashboards that ask within this time get the same answer.
const FRESH: Duration = Duration::from_millis(900);
/// Timeout for the report of another member.
const TIMEOUT: Duration = Duration::from_millis(500);

/// Collects the reports of all members.
pub(crate) struct MemberReports {
    pub(crate) own: Arc<Reporter>,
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
    if path != OVERVIEW_PATH {
        return ferrod_dashboard::file(path).unwrap_or_else(reply::not_found);
    }
    let after = known_slot(request.uri().query());
    let json = reports.collect(engine, after).await;
    let mut reply = reply::reply(StatusCode::OK, reply::JSON, json);
    let no_store = HeaderValue::from_static("no-store");
    reply.headers_mut().insert(CACHE_CONTROL, no_store);
    reply
}

/// Asks another member for its report, with the latencies of the slots after this one.
pub(crate) async fn request_report(client: &dyn Peers, id: MemberId, after: u64) -> Option<Report> {
    let request = peer_request::Content::Report(ReportRequest { after });
    let response = client.call(id, request).await.ok()?;
    let Some(peer_response::Content::Report(report)) = response.content else {
        return None;
    };
    serde_json::from_slice(&report.json).ok()
}

impl MemberReports {
    pub(crate) fn new(own: Arc<Reporter>) -> MemberReports {
        MemberReports {
            own,
            clients: Mutex::default(),
            latest: tokio::sync::Mutex::default(),
        }
    }

    /// The reports of all members, with the latencies of the slots after this one.
    async fn collect(&self, engine: &Engine, after: u64) -> Bytes {
        let (asked, stale) = (engine.clock.now(), stale_slot(engine.unix_seconds()));
        // An open page has the recent slots. Anyone else, such as `ferroctl doctor`, may ask only once,
        // and must see the effect of the command before.
        let age_max = if after > stale { FRESH } else { Duration::ZERO };
        // Other requests wait meanwhile, and then get the same answer.
        let mut latest = self.latest.lock().await;
        let now = engine.clock.now();
        if let Some(latest) = &*latest
            && latest.after == after
            && asked.saturating_sub(latest.at) <= age_max
        {
            return latest.json.clone();
        }
        steps::turn(Work::Report).await;
        let overview = self.overview(engine, after.min(stale)).await;
        let json = Bytes::from(overview_json(overview, after, None));
        *latest = Some(Collected {
            at: now,
            after,
            json: json.clone(),
        });
        json
    }

    async fn overview(&self, engine: &Engine, after: u64) -> Overview {
        let cluster = engine.cluster.load();
        let entries = cluster
            .members
            .present
            .values()
            .map(|member| self.entry(engine, member, after));
        let members = futures_util::future::join_all(entries).await;
        let alarms = cluster
            .alarms
            .list(AlarmType::None as i32)
            .into_iter()
            .map(|alarm| Alarm {
                member: MemberId(alarm.member_id).to_string(),
                kind: Alarms::name(&alarm),
            });
        Overview {
            cluster: Some(format!("{:x}", engine.cluster_id.0)),
            member: engine.member.to_string(),
            time: engine.unix_seconds(),
            slot_seconds: SLOT_SECONDS,
            bounds_micros: bucket_bounds().collect(),
            members,
            alarms: alarms.collect(),
            waiting: engine
                .waiting_features()
                .iter()
                .map(ToString::to_string)
                .collect(),
            ..Overview::default()
        }
    }

    async fn entry(&self, engine: &Engine, member: &Member, after: u64) -> MemberEntry {
        let id = MemberId(member.id);
        let program = engine.program_of(id);
        MemberEntry {
            id: id.to_string(),
            name: member.name.clone(),
            is_learner: member.is_learner,
            client_urls: member.client_urls.clone(),
            peer_urls: member.peer_urls.clone(),
            program: match program.name {
                "ferrod" => Program::Ferrod,
                "etcd" => Program::Etcd,
                _ => Program::Unknown,
            },
            version: program.version,
            is_connected: id == engine.member || engine.peers.active_since(id).is_some(),
            equal_at: program.equal_at,
            report: match id == engine.member {
                true => Some(self.own.report(engine, after)),
                false => self.request(engine, id, after).await,
            },
            failure: None,
        }
    }

    async fn request(&self, engine: &Engine, id: MemberId, after: u64) -> Option<Report> {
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
