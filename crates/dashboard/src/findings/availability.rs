//! Whether the cluster and each of its members serve, and whether that could be seen.

use super::{Finding, FindingId as Id, names};
use crate::overview::{Alarm, Failure, FailureKind, MemberEntry, Overview, Program};
use crate::report::Report;

pub(super) fn judge(cluster: &Overview) -> Vec<Finding> {
    if cluster.reports().next().is_none() {
        return vec![without_reports(&cluster.other_endpoints)];
    }
    let mut found = Vec::from_iter(quorum(cluster));
    found.extend(cluster.alarms.iter().map(|raised| alarm(cluster, raised)));
    found.extend(cluster.other_endpoints.iter().map(other_endpoint));
    found.extend(cluster.list_error.iter().map(|error| {
        Id::NotExamined.problem(
            format!("The list of members could not be read ({error})."),
            "Name a voter in `--endpoints`, and log in with `--user` if the cluster has authentication.",
        )
    }));
    for member in &cluster.members {
        let finding = match &member.report {
            Some(report) => answering(cluster, member, report),
            None if member.is_up() => Some(only_connected(member)),
            None => Some(down(cluster, member)),
        };
        let all = finding.into_iter().chain(differing(cluster, member));
        found.extend(all.map(|finding| finding.about(member)));
    }
    found
}

fn without_reports(failures: &[Failure]) -> Finding {
    // A process that waits has asked the others, and knows what to do.
    if let Some(Failure {
        endpoint, reason, ..
    }) = failures.iter().find(|it| it.kind == FailureKind::Waiting)
    {
        return Id::NoQuorum.problem(
            format!("None of these endpoints serves, and the process at {endpoint} waits."),
            format!("It says: {reason}. If other members run, add them to `--endpoints`."),
        );
    }
    let reasons: Vec<_> = failures.iter().map(Failure::to_string).collect();
    let reasons = reasons.join("; ");
    Id::NotExamined.problem(
        format!("No member answers, so nothing is known about the cluster ({reasons})."),
        "Check that the members run, that `--endpoints` names their client URLs, and that `--cacert`, `--cert` and `--key` are \
         right and have not expired. An etcd member that has restarted is silent until a majority runs.",
    )
}

fn quorum(cluster: &Overview) -> Option<Finding> {
    if cluster.has_quorum() {
        return None;
    }
    let (up, voters) = (cluster.voters_up(), cluster.voters().count());
    if up >= cluster.majority() {
        return Some(Id::NoQuorum.problem(
            "There is no leader, so nothing can be written.",
            "An election takes a few seconds. If this lasts, check that a majority of the members runs and that they reach each \
             other's peer URLs; their logs name the connections that fail.",
        ));
    }
    Some(Id::NoQuorum.problem(
        format!("No quorum: {up} of {voters} voters can be reached, but a majority of the members must run."),
        way_to_quorum(cluster),
    ))
}

fn way_to_quorum(cluster: &Overview) -> String {
    let missing = || cluster.voters().filter(|member| !member.is_up());
    let names = names(missing());
    if cluster.members.iter().all(MemberEntry::is_unstarted) {
        return format!(
            "This new cluster waits for a majority. Start {names}, and check that the members reach each other's peer URLs."
        );
    }
    let remedy = match missing().any(MemberEntry::is_waiting) {
        true => format!(
            "Start {names} with their data, or see in their logs what they wait for; check that the volumes are mounted."
        ),
        false => format!(
            "Start {names}, or repair the network; members that are only cut off may still serve."
        ),
    };
    let last_resort = match cluster.has_members_file() {
        true => {
            let url = cluster
                .reports()
                .find_map(|(member, _)| member.peer_urls.first());
            let url = url.map_or("PEER_URL", String::as_str);
            format!("`ferroctl cluster recover --endpoints={url}` shows how to go on without them")
        }
        false => "restart one survivor with `--force-new-cluster`, as docs/disaster.md describes"
            .to_owned(),
    };
    format!("{remedy} Only if their data are lost for good: {last_resort}.")
}

fn alarm(cluster: &Overview, alarm: &Alarm) -> Finding {
    let (name, kind) = (cluster.name_of(&alarm.member), alarm.kind.as_str());
    let has_etcd = cluster
        .members
        .iter()
        .any(|it| it.program != Program::Ferrod);
    let has_room = cluster.members.iter().all(|member| {
        member.report.as_ref().is_some_and(|report| {
            report.is_disk_full == Some(false)
                && u64::try_from(report.quota_bytes)
                    .is_ok_and(|quota| report.db_used_bytes < quota / 2)
        })
    });
    let remedy = match kind {
        "NOSPACE" if has_etcd => {
            "Delete keys, compact the history (docs/space.md), and run `ferroctl defrag --cluster`; or raise `--quota-backend-bytes`."
        }
        "NOSPACE" if has_room => {
            "There is room again. Check that what filled the database has stopped."
        }
        "NOSPACE" => {
            "`ferroctl usage` shows what fills the database. Delete keys and compact the history (docs/space.md), or raise \
             `--quota-backend-bytes`."
        }
        "CORRUPT" => {
            "The data of the members differ. Save a backup of each, and replace the wrong one (docs/consistency.md)."
        }
        _ => "The log of the member names the cause; remove it.",
    };
    let whose = if name.is_empty() { "" } else { " for " };
    Finding {
        member: name.to_owned(),
        ..Id::Alarm.problem(
            format!("The alarm {kind} is raised{whose}{name}, so all members refuse writes."),
            format!("{remedy} Then run `ferroctl alarm disarm`."),
        )
    }
}

fn other_endpoint(failure: &Failure) -> Finding {
    let Failure {
        endpoint, reason, ..
    } = failure;
    match failure.kind {
        FailureKind::NoAnswer => Id::EndpointDown.warning(
            format!("{endpoint} does not answer ({reason})."),
            "Unless it belongs to a member that is down, correct `--endpoints`, here and in your clients.",
        ),
        FailureKind::Waiting => Id::Waiting.warning(
            format!("The process at {endpoint} waits ({reason})."),
            "If this lasts, see its log, and check that the members file lists it and is the same everywhere.",
        ),
        FailureKind::Stranger => Id::ForeignEndpoint.problem(
            format!("{endpoint} does not belong to this cluster: {reason}."),
            "Clients with these endpoints see different data. Examine each endpoint alone, and take the wrong one out of service.",
        ),
    }
}

/// The worst that is to say about a member with a report.
fn answering(cluster: &Overview, member: &MemberEntry, report: &Report) -> Option<Finding> {
    let name = member.name();
    if report.is_disk_full == Some(true) {
        return Some(Id::DiskFull.problem(
            format!("The disk of {name} is full. Writes need a majority with room."),
            "Free or add space on its volume; it continues without a restart. Unless it has fallen behind, you can also delete keys, compact and defragment.",
        ));
    }
    if let Some(trouble) = &report.trouble {
        let (what, advice) = trouble.split_once("; ").unwrap_or((trouble, "see its log"));
        return Some(
            Id::NotServing.problem(format!("{name} does not serve: {what}."), sentence(advice)),
        );
    }
    if !report.has_leader() && cluster.has_quorum() {
        return Some(Id::MemberDown.problem(
            format!("{name} runs, but is cut off from the leader."),
            "Check the network and the peer certificates between them; its log names the connections that fail.",
        ));
    }
    if report.is_disk_full.is_none() {
        return Some(Id::NotExamined.warning(
            format!("{name} was examined only in part; a full disk would not show."),
            "Run `ferroctl doctor` with a URL among the `--endpoints` at which this member serves `/metrics`.",
        ));
    }
    let failure = member
        .failure
        .as_ref()
        .filter(|it| !it.endpoint.is_empty())?;
    Some(Id::EndpointDown.warning(
        format!("{name} answers its peers, but not this client ({failure})."),
        "If clients connect from here, check its `--advertise-client-urls`, its certificate and the firewall.",
    ))
}

fn only_connected(member: &MemberEntry) -> Finding {
    let name = member.name();
    match &member.failure {
        Some(failure) => Id::NotExamined.problem(
            format!("{name} is connected to its peers, but could not be examined ({failure})."),
            "Add a URL of it that can be reached from here to `--endpoints`. With authentication, `--user` finds the URLs of all members.",
        ),
        None if member.program != Program::Etcd => Id::NotExamined.warning(
            format!("{name} is connected, but has not reported in time."),
            "It may be overloaded, or hang. `ferroctl doctor` waits longer for it.",
        ),
        None => Id::NotExamined.warning(
            format!("{name} runs etcd, so this member only knows that it is connected."),
            "`ferroctl doctor` and `ferroctl dashboard` examine etcd members too.",
        ),
    }
}

fn down(cluster: &Overview, member: &MemberEntry) -> Finding {
    let (name, id) = (member.name(), &member.id);
    let is_waiting = member.is_waiting();
    let state = match () {
        () if is_waiting => "waits, and takes no part",
        () if member.is_unstarted() => "has not started yet",
        () => "does not answer",
    };
    let is_last = !member.is_learner && cluster.voters_up() == cluster.majority();
    let risk = if is_last {
        " If one more voter fails, the cluster stops."
    } else {
        ""
    };
    let check = match is_waiting {
        true => {
            "Its log and its `/health` say why. Keep its data, and check that its volume is mounted."
        }
        false if member.is_unstarted() => {
            "Unless it is just joining, start it, or check its log and the network."
        }
        false => "Start it, or check its log and the network.",
    };
    // No change of the members succeeds without a quorum.
    let replacement = match (cluster.has_quorum(), cluster.has_members_file()) {
(false, _) => String::new(),
_ if is_waiting => String::new(),
        (true, true) => " If its disk is lost, it rejoins with an empty one. If its machine is lost, list another in the members file.".to_owned(),
        (true, false) => format!(" If its data are lost, run `ferroctl member remove {id}`, and add it again with an empty directory."),
    };
    let tried = member.failure.as_ref().filter(|it| !it.endpoint.is_empty());
    let tried = tried
        .map(|failure| format!(" ({failure})"))
        .unwrap_or_default();
    Id::MemberDown.problem(
        format!("{name} {state}.{risk}"),
        format!("{check}{replacement}{tried}"),
    )
}

fn sentence(clause: &str) -> String {
    let mut chars = clause.chars();
    let first = chars.next().map(|first| first.to_ascii_uppercase());
    first.into_iter().chain(chars).chain(['.']).collect()
}

fn differing(cluster: &Overview, member: &MemberEntry) -> Option<Finding> {
    let (witness, _) = cluster
        .reports()
        .find(|(_, report)| report.differing_etcds.contains(&member.id))?;
    Some(Id::DataDiffer.problem(
        format!(
            "The keys of {} differ from those of {}.",
            member.name(),
            witness.name()
        ),
        "Save a backup of each, and replace the wrong one (docs/consistency.md).",
    ))
}
