//! `/v2/stats`: what this member has done for v2 clients, and the state of the cluster.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll};
use std::time::SystemTime;

use bytes::Bytes;
use futures_util::Stream;
use http::{Method, Response, StatusCode};
use serde_json::{Map, Value, json};

use super::in_order::FileNumbers;
use super::members::{failed, message};
use super::node::V2Action;
use crate::calls::V3Calls;
use crate::responses::{HttpBody, HttpBodyParts, JSON, not_found, only, response};

/// Counts the requests of v2 clients to this member.
#[derive(Debug)]
pub struct V2Statistics {
    started: SystemTime,
    /// Successful and failed requests, by the row of `COUNTED`.
    counts: [[AtomicU64; 2]; COUNTED.len()],
    watchers: Arc<AtomicU64>,
    pub(super) numbers: FileNumbers,
}

/// The counted actions, with etcd's names of their successes and failures.
const COUNTED: [(V2Action, [&str; 2]); 7] = [
    (V2Action::Get, ["getsSuccess", "getsFail"]),
    (V2Action::Set, ["setsSuccess", "setsFail"]),
    (V2Action::Delete, ["deleteSuccess", "deleteFail"]),
    (V2Action::Update, ["updateSuccess", "updateFail"]),
    (V2Action::Create, ["createSuccess", "createFail"]),
    (
        V2Action::CompareAndSwap,
        ["compareAndSwapSuccess", "compareAndSwapFail"],
    ),
    (
        V2Action::CompareAndDelete,
        ["compareAndDeleteSuccess", "compareAndDeleteFail"],
    ),
];

impl V2Statistics {
    /// `started` is the time at which the member was started.
    #[must_use]
    pub fn new(started: SystemTime) -> V2Statistics {
        V2Statistics {
            started,
            counts: Default::default(),
            watchers: Arc::default(),
            numbers: FileNumbers::default(),
        }
    }

    pub(super) fn count(&self, action: V2Action, is_success: bool) {
        let row = COUNTED.iter().position(|(counted, _)| *counted == action);
        if let Some(row) = row {
            self.counts[row][usize::from(!is_success)].fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Counts a client that waits, until the response is dropped.
    pub(super) fn count_watcher(&self, events: HttpBodyParts) -> HttpBodyParts {
        self.watchers.fetch_add(1, Ordering::Relaxed);
        Box::pin(CountedWatcher {
            events,
            watchers: self.watchers.clone(),
        })
    }

    fn store(&self) -> Value {
        let mut counts = Map::new();
        for ((_, names), row) in COUNTED.iter().zip(&self.counts) {
            for (name, count) in names.iter().zip(row) {
                counts.insert((*name).to_owned(), count.load(Ordering::Relaxed).into());
            }
        }
        let watchers = self.watchers.load(Ordering::Relaxed);
        counts.insert("watchers".to_owned(), watchers.into());
        counts.into()
    }
}

struct CountedWatcher {
    events: HttpBodyParts,
    watchers: Arc<AtomicU64>,
}

impl Stream for CountedWatcher {
    type Item = Bytes;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Bytes>> {
        self.events.as_mut().poll_next(cx)
    }
}

impl Drop for CountedWatcher {
    fn drop(&mut self) {
        self.watchers.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Answers a request below `/v2/stats`.
pub(super) async fn page<C: V3Calls>(
    calls: &C,
    statistics: &V2Statistics,
    page: &str,
    method: &Method,
) -> Response<HttpBody> {
    let member = calls.member();
    let leader = format!("{:x}", member.leader);
    let body = match page {
        "/store" | "/self" | "/leader" if method != Method::GET => return only("GET"),
        "/store" => statistics.store(),
        "/leader" if member.leader != member.member_id => {
            return message(StatusCode::FORBIDDEN, "not current leader");
        }
        "/leader" => json!({ "leader": leader }),
        "/self" => {
            let members = match calls.members().await {
                Ok(response) => response.members,
                Err(error) => return failed(&error, ""),
            };
            let own = members.iter().find(|other| other.id == member.member_id);
            let state = match member.leader == member.member_id {
                true => "StateLeader",
                false => "StateFollower",
            };
            let started = jiff::Timestamp::try_from(statistics.started);
            json!({
                "name": own.map_or("", |own| &own.name),
                "id": format!("{:x}", member.member_id),
                "state": state,
                "startTime": started.map(|started| started.to_string()).unwrap_or_default(),
                "leaderInfo": { "leader": leader },
            })
        }
        _ => return not_found(),
    };
    response(StatusCode::OK, JSON, body.to_string())
}
