//! How the cluster is set up: its voters, flags, level and members file.

use std::collections::{BTreeMap, BTreeSet};

use super::{Finding, FindingId as Id, names};
use crate::overview::{MemberEntry, Overview, Program};
use crate::report::{AutopilotReport, Report};

/// So much overwritten history is worth compacting.
const NEGLECTED_REVISIONS: u64 = 10_000;

/// A flag that must be equal on all members, and is not.
#[derive(Debug)]
pub struct FlagDifference {
    /// Names the flag and its values.
    pub text: String,
    /// False if environment variables, which cannot be seen, may make the values equal.
    pub is_certain: bool,
}

pub(super) fn judge(cluster: &Overview) -> Vec<Finding> {
    let differences = flag_differences(cluster)
        .into_iter()
        .chain(prefix_rules(cluster));
    let mut found = Vec::from_iter(differences.map(|difference| {
        Id::DifferingFlags.warning(
            difference.text + ".",
            "Give all members the same value, and restart them one at a time.",
        )
    }));
    // Nobody should change these while a member is missing.
    if cluster.has_quorum()
        && cluster.list_error.is_none()
        && cluster.members.iter().all(MemberEntry::is_up)
    {
        found.extend(
            missing_voters(cluster)
                .or_else(|| differences_to_file(cluster))
                .or_else(|| even_voters(cluster)),
        );
        found.extend(held_level(cluster));
    }
    found.extend(replaced(cluster));
    found.extend(no_compaction(cluster));
    for (member, report) in cluster.reports() {
        if let Some(autopilot) = &report.autopilot {
            let own = [blocked(autopilot), invalid_file(member, autopilot)];
            found.extend(
                own.into_iter()
                    .flatten()
                    .map(|finding| finding.about(member)),
            );
        }
    }
    found
}

/// The flags of etcd in which the members differ.
pub fn flag_differences(cluster: &Overview) -> Vec<FlagDifference> {
    let flags: BTreeSet<_> = cluster
        .reports()
        .flat_map(|(_, report)| report.flags.keys())
        .collect();
    let quota = compare(cluster, "--quota-backend-bytes", |report| {
        (report.quota_bytes != 0).then(|| report.quota_bytes.to_string())
    });
    let differences = flags
        .into_iter()
        .filter_map(|flag| compare(cluster, flag, |report| report.flags.get(flag).cloned()));
    differences.chain(quota).collect()
}

/// A member that has no such flag lets all writes pass, so it counts as one without rules.
fn prefix_rules(cluster: &Overview) -> Option<FlagDifference> {
    compare(cluster, "--quota-prefix-bytes", |report| {
        let rules = report.quotas.as_ref().map(|quotas| quotas.rules.as_str());
        Some(
            rules
                .filter(|rules| !rules.is_empty())
                .unwrap_or("not set")
                .to_owned(),
        )
    })
}

fn compare(
    cluster: &Overview,
    flag: &str,
    value_of: impl Fn(&Report) -> Option<String>,
) -> Option<FlagDifference> {
    let (mut members, mut certain) = (BTreeMap::<_, Vec<_>>::new(), BTreeSet::new());
    for (member, report) in cluster.reports() {
        let Some(value) = value_of(report) else {
            continue;
        };
        if !report.assumed_flags.iter().any(|assumed| assumed == flag) {
            certain.insert(value.clone());
        }
        members.entry(value).or_default().push(member);
    }
    if members.len() < 2 {
        return None;
    }
    let values = members
        .into_iter()
        .map(|(value, members)| format!("{value} on {}", names(members.into_iter())));
    let values = values.collect::<Vec<_>>().join("; ");
    let is_certain = certain.len() > 1;
    let doubt = if is_certain {
        ""
    } else {
        ", unless an environment variable sets it"
    };
    let text = format!("{flag} must be equal on all members, but is {values}{doubt}");
    Some(FlagDifference { text, is_certain })
}

/// Those that `cluster recover` has removed are no members, so no other rule misses them.
fn missing_voters(cluster: &Overview) -> Option<Finding> {
    let files = || {
        cluster
            .reports()
            .filter_map(|(_, report)| report.autopilot.as_ref())
    };
    let (present, wanted) = (
        cluster.members.len(),
        files().map(|file| file.voters).min()?,
    );
    (present < wanted && files().all(|file| file.blocked.is_none())).then(|| {
        Id::MemberDown.problem(
            format!("The members file asks for {wanted} voters, but the cluster has only {}.", names(cluster.members.iter())),
            "Start the other listed members, or list new machines in their place. They join automatically.",
        )
    })
}

fn leading(cluster: &Overview) -> Option<&Report> {
    cluster
        .reports()
        .find_map(|(member, report)| (report.leader.as_ref() == Some(&member.id)).then_some(report))
}

fn differences_to_file(cluster: &Overview) -> Option<Finding> {
    let file = leading(cluster)?
        .autopilot
        .as_ref()
        .filter(|file| !file.differences.is_empty())?;
    Some(Id::MembersDiffer.warning(
        format!("The cluster differs from its members file: {}.", file.differences.join("; ")),
        "If this lasts, start the listed members, and check their URLs. A voter leaves only when it is unlisted and enough others vote.",
    ))
}

fn replaced(cluster: &Overview) -> Option<Finding> {
    const ADVICE: &str = "Unless you meant that, find out why its data were gone before you restart another: check that the volume \
        is mounted, and in fstab.";
    let files = cluster
        .reports()
        .filter_map(|(_, report)| report.autopilot.as_ref());
    let replaced = BTreeSet::from_iter(
        files
            .flat_map(|file| &file.replaced)
            .map(|(id, name)| (name.as_str(), id)),
    );
    let names = Vec::from_iter(replaced.iter().map(|(name, _)| *name)).join(", ");
    match replaced.len() {
        0 => None,
        1 => Some(Id::Replaced.warning(format!("{names} was replaced in the last day."), ADVICE)),
        _ => Some(Id::Replaced.problem(
            format!("One member after another was replaced in the last day: {names}."),
            ADVICE,
        )),
    }
}

fn no_compaction(cluster: &Overview) -> Option<Finding> {
    let revisions = leading(cluster)?.neglected_revisions;
    (revisions >= NEGLECTED_REVISIONS).then(|| Id::NoCompaction.warning(
        format!("Nobody compacts the history, which has at least {revisions} overwritten revisions."),
        "It grows until the quota stops all writes. Set `--auto-compaction-retention` (docs/sizing.md).",
    ))
}

fn even_voters(cluster: &Overview) -> Option<Finding> {
    let voters = cluster.voters().count();
    let advice = match cluster.has_members_file() {
        true => {
            "Unless members are still joining or leaving, set `voters` in the members file to an odd number."
        }
        false => "Add or remove a voter.",
    };
    (voters > 0 && voters.is_multiple_of(2)).then(|| {
        Id::EvenVoters.warning(
            format!(
                "{voters} voters survive no more failures than {} would.",
                voters - 1
            ),
            advice,
        )
    })
}

fn held_level(cluster: &Overview) -> Option<Finding> {
    let level = cluster.reports().map(|(_, report)| report.level).max()?;
    let supported = cluster
        .reports()
        .map(|(_, report)| report.supported_level)
        .max()?;
    if level >= supported {
        return None;
    }
    let older = names(cluster.members.iter().filter(|member| {
        member.program == Program::Etcd
            || member
                .report
                .as_ref()
                .is_some_and(|report| report.supported_level < supported)
    }));
    let page = match cluster.members.iter().any(|it| it.program == Program::Etcd) {
        true => "docs/moving-from-etcd.md",
        false => "docs/upgrading.md",
    };
    let advice = match older.is_empty() {
        true => {
            "When you no longer need a rollback, remove `--max-cluster-level` from all members."
                .to_owned()
        }
        false => format!(
            "It rises once you have upgraded {older} to the release of ferrod that the others run ({page})."
        ),
    };
    Some(Id::HeldLevel.warning(
        format!("The cluster level is held at {level} of {supported}, so newer features are off."),
        advice,
    ))
}

fn blocked(autopilot: &AutopilotReport) -> Option<Finding> {
    let (reason, explanation) = autopilot.blocked.as_ref()?;
    let summary = format!(
        "The leader does not add or replace members ({}).",
        reason.replace(['_', '-'], " ")
    );
    Some(Id::AutopilotBlocked.problem(summary, format!("It says: {explanation}.")))
}

fn invalid_file(member: &MemberEntry, autopilot: &AutopilotReport) -> Option<Finding> {
    let error = autopilot.file_error.as_ref()?;
    Some(Id::MembersFile.warning(
        format!(
            "The members file of {} is invalid, so the last valid one since its start stays in force.",
            member.name()
        ),
        format!("Correct it: {error}."),
    ))
}
