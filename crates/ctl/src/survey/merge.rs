//! Makes one overview of what all endpoints have said.
//!
//! The first endpoint that answers decides which cluster is meant, and the best informed of its members
//! who belongs to it.

use ferrod_dashboard::internal::{
    Failure, FailureKind, MemberEntry, Overview, Report, SLOT_SECONDS,
};

use super::Visit;
use super::testimony::Testimony;

pub(super) fn overview(visits: &[Visit], now: i64) -> Overview {
    let witnesses = witnesses(visits);
    let mut overview = witnesses
        .first()
        .map(|(_, best)| best.view.clone())
        .unwrap_or_default();
    let views = || witnesses.iter().map(|(_, witness)| &witness.view);
    overview.is_quorum_confirmed = views().any(|view| view.is_quorum_confirmed);
    (overview.time, overview.slot_seconds) = (now, SLOT_SECONDS);
    // An etcd member has none of these.
    if let Some(view) = views().find(|view| view.time > 0) {
        overview.time = view.time;
        overview.bounds_micros.clone_from(&view.bounds_micros);
        overview.waiting.clone_from(&view.waiting);
    }
    for member in &mut overview.members {
        complete(member, &witnesses);
        if !witnesses.iter().any(|(_, it)| it.view.member == member.id) {
            member.failure = Some(failure_of(member, visits, witnesses[0].1));
        }
    }
    let given = visits.iter().filter(|visit| visit.round == 0);
    overview.other_endpoints = given
        .filter_map(|visit| other_endpoint(visit, &overview))
        .collect();
    overview
        .members
        .sort_by(|one, other| one.name().cmp(other.name()));
    overview
}

/// The client URLs that have not been tried, of the members that have not answered.
pub(super) fn unvisited(visits: &[Visit]) -> Vec<String> {
    let witnesses = witnesses(visits);
    let members = witnesses
        .iter()
        .take(1)
        .flat_map(|(_, best)| &best.view.members);
    let silent =
        members.filter(|member| !witnesses.iter().any(|(_, it)| it.view.member == member.id));
    let urls = silent.flat_map(|member| &member.client_urls);
    urls.filter(|url| !visits.iter().any(|visit| is_at(visit, url)))
        .cloned()
        .collect()
}

/// The id of the member of this cluster that has answered a visit.
pub(super) fn member_at<'a>(visit: &'a Visit, cluster: &Overview) -> Option<&'a str> {
    let view = &visit.outcome.as_ref().ok()?.view;
    (is_same_cluster(view, cluster) && lists(cluster, &view.member)).then_some(&view.member)
}

/// The answers from the cluster with their rounds, the best informed first.
fn witnesses(visits: &[Visit]) -> Vec<(usize, &Testimony)> {
    let mut all: Vec<_> = visits
        .iter()
        .filter_map(|visit| Some((visit.round, visit.outcome.as_ref().ok()?)))
        .collect();
    if let Some(&(_, first)) = all.first() {
        all.retain(|(_, witness)| is_same_cluster(&witness.view, &first.view));
    }
    all.sort_by_key(|(_, witness)| {
        let report = witness.own().and_then(|own| own.report.as_ref());
        let has_urls = witness.own().is_some_and(|own| !own.peer_urls.is_empty());
        let has_list = witness.view.list_error.is_none();
        std::cmp::Reverse(report.map(|it| (has_list, has_urls, it.has_leader(), it.applied)))
    });
    all
}

/// Without a login, etcd does not tell the id of its cluster.
fn is_same_cluster(one: &Overview, other: &Overview) -> bool {
    match (&one.cluster, &other.cluster) {
        (Some(one), Some(other)) => one == other,
        _ => lists(one, &other.member) || lists(other, &one.member),
    }
}

fn lists(view: &Overview, id: &str) -> bool {
    view.members.iter().any(|member| member.id == id)
}

/// Adds the best report about a member.
fn complete(member: &mut MemberEntry, witnesses: &[(usize, &Testimony)]) {
    let seen = witnesses
        .iter()
        .filter_map(|(round, it)| Some((*round, it.entry(&member.id)?)));
    let is_connected = seen.clone().any(|(.., entry)| entry.is_connected);
    let reports = seen.filter_map(|(round, entry)| Some((round, entry, entry.report.as_ref()?)));
    // The first complete one, because the reports in one overview were taken together, which shows
    // who lags. Those of earlier releases are complete only at first hand.
    let best = reports
        .min_by_key(|(.., report)| (report.release.is_none(), report.is_disk_full.is_none()));
    member.is_connected = is_connected;
    if let Some((round, entry, report)) = best {
        member.program = entry.program;
        member.is_learner |= entry.is_learner && member.peer_urls.is_empty();
        member.version = Some(report.version.clone());
        if member.name.is_empty() {
            member.name.clone_from(&report.name);
        }
        member.report = Some(Report {
            round,
            ..report.clone()
        });
    }
}

fn failure_of(member: &MemberEntry, visits: &[Visit], best: &Testimony) -> Failure {
    let tried = visits
        .iter()
        .find(|visit| member.client_urls.iter().any(|url| is_at(visit, url)));
    tried.map(failure_at).unwrap_or_else(|| Failure {
        endpoint: String::new(),
        kind: FailureKind::NoAnswer,
        reason: match &best.call_error {
            Some(error) => format!("its URL is not known: {error}"),
            None => "it has no client URL".to_owned(),
        },
    })
}

fn failure_at(visit: &Visit) -> Failure {
    let view = match &visit.outcome {
        Ok(testimony) => &testimony.view,
        Err(failure) => return failure.clone(),
    };
    let cluster = view.cluster.as_ref().map(|id| format!(" of cluster {id}"));
    Failure {
        endpoint: visit.endpoint.clone(),
        kind: FailureKind::Stranger,
        reason: format!(
            "member {}{} answers there",
            view.member,
            cluster.unwrap_or_default()
        ),
    }
}

/// What is wrong with an endpoint that the user has named, unless the row of a member says it.
fn other_endpoint(visit: &Visit, cluster: &Overview) -> Option<Failure> {
    let failure = failure_at(visit);
    let is_explained = match visit.outcome {
        Ok(_) => member_at(visit, cluster).is_some() || cluster.list_error.is_some(),
        Err(_) => cluster
            .members
            .iter()
            .any(|member| member.failure.as_ref() == Some(&failure)),
    };
    (!is_explained).then_some(failure)
}

/// An endpoint may lack the scheme.
fn is_at(visit: &Visit, url: &str) -> bool {
    let endpoint = visit.endpoint.trim_end_matches('/');
    url == endpoint
        || url
            .split_once("://")
            .is_some_and(|(_, rest)| rest == endpoint)
}
