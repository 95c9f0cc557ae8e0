//! The steps by which a surveyed cluster moves to ferrod.

use ferrod_gotext::format_size;

use super::survey::{Survey, SurveyedMember};
use crate::survey::flags::read_flags;

/// Keeps the way back to etcd 3.6 open.
const KEEP_3_6: &str = "--max-cluster-version=3.6";

/// Empty if all members run ferrod.
pub(super) fn of(survey: &Survey) -> Vec<String> {
    let is_ferrod = |member: &&SurveyedMember| {
        member
            .answers
            .as_ref()
            .is_ok_and(|answers| answers.is_ferrod)
    };
    let mut left: Vec<_> = survey
        .members
        .iter()
        .filter(|member| !is_ferrod(member))
        .collect();
    if left.is_empty() {
        return Vec::new();
    }
    // So the leader changes only once.
    left.sort_by_key(|member| Some(member.listed.id) == survey.leader());
    let source = survey
        .answered()
        .find(|(member, _)| !member.listed.is_learner);
    let endpoint = source.map_or("ENDPOINT", |(_, answers)| &answers.endpoint);
    let mut steps = vec![
        format!("Save a backup: ferroctl --endpoints={endpoint} snapshot save before-ferrod.db"),
        format!(
            "Make sure that more than {} is free beside each data directory.",
            format_size(ferrod_migrate::space_needed(survey.largest_database()))
        ),
    ];
    let flags = match survey.cluster_version().as_deref() {
        Some("3.7") => "the same flags".to_owned(),
        _ => format!("the same flags and {KEEP_3_6}"),
    };
    steps.extend(left.into_iter().map(|member| {
        let endpoint = member.listed.client_urls.first().map_or("ENDPOINT", String::as_str);
        let wait = match member.listed.is_learner {
            true => "status",
            false => "health",
        };
        format!(
            "On {}: stop etcd, start ferrod with {flags}, and wait for: ferroctl --endpoints={endpoint} endpoint {wait}",
            member.name()
        )
    }));
    let voters = survey
        .members
        .iter()
        .filter(|member| !member.listed.is_learner)
        .count();
    if voters < 3 {
        steps.insert(2, String::from(
            "Plan for a pause: with fewer than 3 voting members, the cluster has no quorum while one restarts. To avoid it, replace \
             the members instead: member add --learner, start ferrod, member promote, member remove."
        ));
    }
    steps.push(String::from(
        "If a job copies member/snap/db, change it to `snapshot save`: under ferrod that file has no data, and a copy is no backup.",
    ));
    if flags.contains(KEEP_3_6) {
        steps.push(format!("When you no longer need the way back to etcd 3.6, restart each member without {KEEP_3_6}."));
    }
    steps
}

/// How one member returns to etcd, with the directories that the members have.
pub(super) fn way_back(survey: &Survey) -> Option<String> {
    let version = survey
        .cluster_version()
        .filter(|version| ["3.6", "3.7"].contains(&version.as_str()))?;
    let flags = survey
        .answered()
        .filter_map(|(_, answers)| answers.flags.as_deref());
    let configs: Vec<_> = flags.filter_map(|flags| read_flags(flags).ok()?).collect();
    let dirs: Vec<_> = configs
        .iter()
        .map(ferrod_config::Config::directories)
        .collect();
    let common = dirs
        .first()
        .filter(|first| first.data_dir.is_absolute() && dirs.iter().all(|other| other == *first));
    let mut places = common.map_or("--data-dir DIR".to_owned(), |dirs| {
        format!("--data-dir {}", dirs.data_dir.display())
    });
    if dirs.iter().any(|dirs| dirs.wal_dir.is_some()) {
        let wal_dir = common.map_or("WAL_DIR".into(), |dirs| dirs.wal_dir());
        places += &format!(" --wal-dir {}", wal_dir.display());
    }
    Some(format!(
        "To take a member back: stop ferrod, run `ferroctl migrate --to-etcd {version} {places}`, and start etcd."
    ))
}
