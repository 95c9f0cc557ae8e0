//! The callers of the last second, as members of ferrod count them.

use std::collections::BTreeMap;

use bytes::Bytes;
use ferrod_client::Client;
use ferrod_client::proto::usage::{CallerReport, UsageRequest};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use super::TIMEOUT;
use super::writes::{Hottest, directory_name};
use crate::callers::Callers;
use crate::session::Settings;

/// The members that report their callers, with their last reports.
pub(super) struct Reports {
    members: Vec<(String, Client, Option<Callers>)>,
    /// The endpoints to which there is no connection.
    unreachable: Vec<String>,
    at: Instant,
}

impl Reports {
    /// Returns `None` if no member reports to this user, like those of etcd.
    pub(super) async fn begin(settings: &Settings, endpoints: &[String]) -> Option<Reports> {
        let (mut members, mut unreachable) = (Vec::new(), Vec::new());
        for endpoint in endpoints {
            match timeout(TIMEOUT, settings.connect_to(endpoint)).await {
                Ok(Ok(client)) => members.push((endpoint.clone(), client, None)),
                _ => unreachable.push(endpoint.clone()),
            }
        }
        let at = Instant::now();
        let mut reports = Reports {
            members,
            unreachable,
            at,
        };
        reports.rates().await;
        reports
            .members
            .iter()
            .any(|(.., last)| last.is_some())
            .then_some(reports)
    }

    /// What was counted in each second since the last call.
    pub(super) async fn rates(&mut self) -> CallerRates {
        let mut asking = JoinSet::new();
        for (at, (_, client, _)) in self.members.iter().enumerate() {
            let client = client.clone();
            asking.spawn(async move {
                (
                    at,
                    timeout(TIMEOUT, client.usage_report(UsageRequest::default())).await,
                )
            });
        }
        let began = std::mem::replace(&mut self.at, Instant::now());
        let mut counted = Callers::default();
        for (at, report) in asking.join_all().await {
            let last = &mut self.members[at].2;
            let before = last.take();
            if let Ok(Ok(report)) = report {
                let now = last.insert(Callers::default());
                now.add(report.callers);
                counted.add(before.into_iter().flat_map(|before| now.since(before)));
            }
        }
        let silent = self.members.iter().filter(|(.., last)| last.is_none());
        let silent = silent.map(|(endpoint, ..)| endpoint);
        CallerRates {
            missing: silent.chain(&self.unreachable).cloned().collect(),
            rows: counted.sorted(),
            seconds: (self.at - began).as_secs_f64().max(0.001),
        }
    }
}

/// The work of callers within some time.
#[derive(Debug, Default)]
pub(super) struct CallerRates {
    pub(super) rows: Vec<CallerReport>,
    pub(super) seconds: f64,
    /// The endpoints that have not reported theirs.
    pub(super) missing: Vec<String>,
}

impl CallerRates {
    pub(super) fn written_most(&self) -> Hottest {
        let mut writes: BTreeMap<&Bytes, f64> = BTreeMap::new();
        for row in self.rows.iter().filter(|row| row.writes > 0) {
            *writes.entry(&row.prefix).or_default() += row.writes as f64 / self.seconds;
        }
        let named = writes
            .into_iter()
            .map(|(prefix, rate)| (directory_name(prefix), rate));
        let mut named: Vec<_> = named.collect();
        named.sort_by(|(_, a), (_, b)| b.total_cmp(a));
        Hottest::Directories(named)
    }
}
