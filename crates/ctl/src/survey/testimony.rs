//! Brings the answers of one endpoint into the form in which a member of this release gives them.

use ferrod_client::proto::{Member, StatusResponse};
use ferrod_dashboard::internal::{
    Alarm, Failure, FailureKind, MemberEntry, Overview, Program, Report,
};

use super::{Answers, flags};
use crate::sample::{Sample, label};

/// With fewer syncs, the percentile would be a single one.
const SYNCS_MIN: f64 = 200.0;

/// The cluster as one member sees it.
pub(super) struct Testimony {
    pub(super) view: Overview,
    /// Why the members lack their URLs, if they do.
    pub(super) call_error: Option<String>,
}

impl Testimony {
    pub(super) fn of(answers: &Answers) -> Result<Testimony, Failure> {
        let mut view = answers.overview.clone().unwrap_or_default();
        if view.cluster.is_none() {
            view.member = member_id(answers).ok_or_else(|| failure(answers))?;
            complete(&mut view, answers);
        }
        Ok(Testimony {
            view,
            call_error: answers.error.clone(),
        })
    }

    /// The row of the member that has answered.
    pub(super) fn own(&self) -> Option<&MemberEntry> {
        self.entry(&self.view.member)
    }

    pub(super) fn entry(&self, id: &str) -> Option<&MemberEntry> {
        self.view.members.iter().find(|member| member.id == id)
    }
}

fn member_id(answers: &Answers) -> Option<String> {
    let header = answers.status.as_ref().and_then(|status| status.header);
    let id = header.map(|header| hex(header.member_id));
    id.or_else(|| Some(answers.overview.as_ref()?.member.clone()))
        .or_else(|| Some(id_in(answers.metrics.as_ref()?)?.to_owned()))
        .filter(|id| !id.is_empty())
}

fn id_in(metrics: &Sample) -> Option<&str> {
    marked(metrics, "etcd_server_id", "server_id").next()
}

/// A label of those series of a metric that are not zero.
fn marked<'a>(
    metrics: &'a Sample,
    metric: &str,
    name: &'a str,
) -> impl Iterator<Item = &'a str> + use<'a> {
    let series = metrics.all(metric).iter().filter(|(_, value)| *value > 0.0);
    series.filter_map(move |(labels, _)| label(labels, name))
}

fn failure(answers: &Answers) -> Failure {
    let (kind, reason) = match ill_health(answers).and_then(|reason| reason.split_once(": ")) {
        Some(("WAITING", reason)) => (FailureKind::Waiting, reason.to_owned()),
        Some(("RECOVERING", reason)) => (
            FailureKind::Waiting,
            format!("it recovers from its peers: {reason}"),
        ),
        _ => (
            FailureKind::NoAnswer,
            answers
                .error
                .clone()
                .unwrap_or_else(|| "it names no member".to_owned()),
        ),
    };
    Failure {
        endpoint: answers.endpoint.clone(),
        kind,
        reason,
    }
}

fn ill_health(answers: &Answers) -> Option<&str> {
    answers.health.as_ref()?.as_ref().err().map(String::as_str)
}

/// Adds what etcd and earlier releases tell only in other ways.
fn complete(view: &mut Overview, answers: &Answers) {
    let id = view.member.clone();
    // Behind a proxy, they may be those of another member.
    let metrics = answers.metrics.as_ref().filter(|it| id_in(it) == Some(&id));
    add_members(view, answers, metrics);
    let header = answers.status.as_ref().and_then(|status| status.header);
    view.cluster = header.map(|header| hex(header.cluster_id));
    view.is_quorum_confirmed = answers.health == Some(Ok(()));
    view.alarms = alarms(answers);

    let own = entry(view, &id);
    let mut report = own.report.take().unwrap_or_default();
    if let Some(metrics) = metrics {
        own.is_learner |= metrics.sum("etcd_server_is_learner") > 0.0;
        own.program = match metrics.all("ferrod_server_recovering") {
            [] => Program::Etcd,
            _ => Program::Ferrod,
        };
        add_metrics(&mut report, metrics, &id);
    }
    if let Some(status) = &answers.status {
        add_status(&mut report, status);
    }
    if let Some(words) = &answers.flags {
        flags::add_to(&mut report, words);
    }
    let reason = ill_health(answers).filter(|reason| !reason.starts_with("ALARM"));
    if reason.is_some_and(|reason| reason.starts_with("RAFT NO LEADER")) {
        report.leader = None;
    }
    report.trouble = reason.filter(|_| report.has_leader()).map(str::to_owned);
    own.version = Some(report.version.clone());
    own.report = Some(report);
}

fn add_members(view: &mut Overview, answers: &Answers, metrics: Option<&Sample>) {
    for listed in answers.list.iter().flat_map(|list| &list.members) {
        let Member {
            id,
            name,
            peer_urls,
            client_urls,
            is_learner,
        } = listed.clone();
        let member = entry(view, &hex(id));
        (member.name, member.is_learner) = (name, is_learner);
        (member.peer_urls, member.client_urls) = (peer_urls, client_urls);
    }
    let peers = |metric| {
        metrics
            .into_iter()
            .flat_map(move |it| marked(it, metric, "Remote"))
    };
    if view.members.is_empty() {
        for id in peers("etcd_network_known_peers") {
            entry(view, id);
        }
    }
    if view.members.is_empty() {
        view.list_error = Some(answers.error.clone().unwrap_or_default());
    }
    for member in &mut view.members {
        member.is_connected |= peers("etcd_network_active_peers").any(|id| id == member.id);
    }
}

/// The row of a member, which is added if there is none.
fn entry<'a>(view: &'a mut Overview, id: &str) -> &'a mut MemberEntry {
    let found = view.members.iter().position(|member| member.id == id);
    let idx = found.unwrap_or_else(|| {
        view.members.push(MemberEntry {
            id: id.to_owned(),
            ..MemberEntry::default()
        });
        view.members.len() - 1
    });
    &mut view.members[idx]
}

fn add_metrics(report: &mut Report, metrics: &Sample, id: &str) {
    let number = |name| metrics.sum(name) as u64;
    if number("etcd_server_is_leader") > 0 {
        report.leader = Some(id.to_owned());
    } else if number("etcd_server_has_leader") > 0 {
        report.leader.get_or_insert_default();
    }
    report.version = marked(metrics, "etcd_server_version", "server_version")
        .take(1)
        .collect();
    // etcd exits if its disk is full.
    report.is_disk_full = Some(number("ferrod_disk_full") > 0);
    report.is_certificate_outdated = number("ferrod_server_tls_files_outdated") > 0;
    report.level = number("ferrod_server_cluster_level") as u32;
    report.supported_level = number("ferrod_server_supported_level") as u32;
    report.committed = number("etcd_server_proposals_committed_total");
    report.applied = number("etcd_server_proposals_applied_total");
    report.db_bytes = number("etcd_mvcc_db_total_size_in_bytes");
    report.db_used_bytes = number("etcd_mvcc_db_total_size_in_use_in_bytes");
    report.quota_bytes = metrics.sum("etcd_server_quota_backend_bytes") as i64;
    if report.supported_level == 0
        && metrics.sum("etcd_disk_wal_fsync_duration_seconds_count") >= SYNCS_MIN
    {
        // Each bucket begins at half of its upper bound.
        let bound = metrics.p99_since_start("etcd_disk_wal_fsync_duration_seconds");
        report.sync_micros_since_start = bound.map(|seconds| (seconds * 1e6 / 2.0) as u64);
    }
}

fn add_status(report: &mut Report, status: &StatusResponse) {
    report.version.clone_from(&status.version);
    report.leader = (status.leader != 0).then(|| hex(status.leader));
    report.term = status.raft_term;
    report.committed = status.raft_index;
    report.applied = status.raft_applied_index;
    report.db_bytes = status.db_size.unsigned_abs();
    report.db_used_bytes = status.db_size_in_use.unsigned_abs();
    if status.db_size_quota != 0 {
        report.quota_bytes = status.db_size_quota;
    }
}

/// The call that lists alarms would write to the log, and their metric does not survive a restart.
fn alarms(answers: &Answers) -> Vec<Alarm> {
    let in_status = |error: &String| {
        let (member, kind) = error.split_once("alarm:")?;
        let id = member
            .strip_prefix("memberID:")
            .and_then(|id| id.trim().parse().ok());
        Some(Alarm {
            member: hex(id.unwrap_or(0)),
            kind: kind.trim().to_owned(),
        })
    };
    let Some(status) = &answers.status else {
        let kind = ill_health(answers).and_then(|reason| reason.strip_prefix("ALARM "));
        return Vec::from_iter(kind.map(|kind| Alarm {
            member: String::new(),
            kind: kind.to_owned(),
        }));
    };
    status.errors.iter().filter_map(in_status).collect()
}

fn hex(id: u64) -> String {
    format!("{id:x}")
}
