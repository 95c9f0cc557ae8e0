//! What speaks against a move, and what the operator should know.

use std::collections::{BTreeMap, BTreeSet};

use ferrod_client::proto::AlarmType;
use ferrod_config::{Config, ProcessInput, Startup, check_peer_release};
use ferrod_gotext::format_size;

use super::survey::{Survey, TrialConversion, minor_version};

/// Flags that must be equal on all members, each with its value. Of `--auth-token`, the paths of
/// the keys may differ.
const SHARED_FLAGS: [(&str, ShowValue); 7] = [
    ("--max-learners", |config| {
        config.cluster.learners_max.to_string()
    }),
    ("--max-request-bytes", |config| {
        config.limits.request_bytes_max.to_string()
    }),
    ("--max-txn-ops", |config| {
        config.limits.txn_ops_max.to_string()
    }),
    ("--heartbeat-interval", |config| {
        config.raft.heartbeat_interval.as_millis().to_string()
    }),
    ("--election-timeout", |config| {
        config.raft.election_timeout.as_millis().to_string()
    }),
    ("--auth-token", |config| {
        config.auth.token.split(',').take(1).collect()
    }),
    ("--auth-token-ttl", |config| {
        config.auth.token_ttl.as_secs().to_string()
    }),
];

type ShowValue = fn(&Config) -> String;

#[derive(Debug, Default)]
pub(super) struct Findings {
    /// Each of them must be solved first.
    pub(super) problems: Vec<String>,
    pub(super) warnings: Vec<String>,
}

impl Findings {
    pub(super) fn of(survey: &Survey) -> Findings {
        let mut findings = Findings::default();
        findings.judge_health(survey);
        findings.judge_versions(survey);
        findings.judge_flags(survey);
        findings.judge_data(survey);
        findings
    }

    fn judge_health(&mut self, survey: &Survey) {
        for member in &survey.members {
            if let Err(reason) = &member.answers {
                let name = member.name();
                self.problems.push(format!(
                    "{name} does not answer ({reason}): start it, or remove it"
                ));
            }
        }
        for alarm in &survey.alarms {
            let kind =
                AlarmType::try_from(alarm.alarm).map_or("unknown", |kind| kind.as_str_name());
            self.problems.push(format!(
                "member {:x} has raised the alarm {kind}: remove its cause, and disarm it",
                alarm.member_id
            ));
        }
    }

    fn judge_versions(&mut self, survey: &Survey) {
        let mut releases: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for (member, answers) in survey.etcds() {
            releases
                .entry(&answers.status.version)
                .or_default()
                .push(member.name());
        }
        let cluster = survey.cluster_version();
        for (release, names) in releases {
            let names = names.join(", ");
            match check_peer_release(release, survey.has_auth) {
                Ok(warning) => self
                    .warnings
                    .extend(warning.map(|text| format!("{names}: {text}"))),
                Err(refusal) => self.problems.push(format!("{names}: {refusal}")),
            }
            if let Some(cluster) = &cluster
                && minor_version(release).as_ref() != Some(cluster)
            {
                self.problems.push(format!(
                    "{names}: etcd {release} runs in a cluster of version {cluster}: first finish the upgrade or the downgrade of etcd"
                ));
            }
        }
    }

    fn judge_flags(&mut self, survey: &Survey) {
        let (mut configs, mut unseen) = (Vec::new(), Vec::new());
        for (member, answers) in survey.answered() {
            match answers.flags.as_deref().map(read_flags) {
                Some(Ok(Some(config))) => configs.push((member.name(), config)),
                Some(Err(refusal)) => {
                    let name = member.name();
                    self.problems
                        .push(format!("ferrod refuses the flags of {name}: {refusal}"));
                }
                Some(Ok(None)) | None => unseen.push(member.name()),
            }
        }
        let defaults = read_flags(&[]).ok().flatten();
        for (flag, show) in SHARED_FLAGS {
            let values = configs
                .iter()
                .map(|(name, config)| (name.clone(), show(config)));
            // A member without the flag may have the value from its environment.
            self.compare(
                flag,
                &values.collect::<Vec<_>>(),
                defaults.as_ref().map(show),
            );
        }
        let reported = survey
            .answered()
            .filter(|(_, answers)| answers.status.db_size_quota != 0);
        let quotas = reported
            .map(|(member, answers)| (member.name(), answers.status.db_size_quota.to_string()));
        self.compare("--quota-backend-bytes", &quotas.collect::<Vec<_>>(), None);
        if !unseen.is_empty() {
            self.warnings.push(format!(
                "the flags of {} cannot be seen from here: check that all members have the same {}",
                unseen.join(", "),
                SHARED_FLAGS.map(|(flag, _)| flag).join(", ")
            ));
        }
    }

    /// Reports a flag whose values differ. If the only other one is `unsure`, they may be equal.
    fn compare(&mut self, flag: &str, values: &[(String, String)], unsure: Option<String>) {
        let mut distinct: BTreeSet<&String> = values.iter().map(|(_, value)| value).collect();
        if distinct.len() < 2 {
            return;
        }
        let listed = values
            .iter()
            .map(|(name, value)| format!("{value} on {name}"));
        let listed = listed.collect::<Vec<_>>().join(", ");
        let text = format!("{flag} must be equal on all members, but is {listed}");
        distinct.retain(|value| Some(*value) != unsure.as_ref());
        match distinct.len() {
            1 => self
                .warnings
                .push(format!("{text}, unless an environment variable sets it")),
            _ => self.problems.push(text),
        }
    }

    /// While an etcd is left, data that are too large for it are no reason to stay with it.
    fn judge_way_back(&mut self, survey: &Survey, quota: Option<u64>) {
        match (&survey.bytes_in_etcd, quota) {
            (Some(Ok(bytes)), Some(quota)) if *bytes >= quota / 10 * 8 => {
                let text = format!(
                    "the data take {} in etcd, and the quota is {}: before an etcd joins or a member goes back, raise \
                     --quota-backend-bytes on all members, or delete keys and compact",
                    format_size(*bytes),
                    format_size(quota)
                );
                match *bytes >= quota && survey.etcds().next().is_none() {
                    true => self.problems.push(text),
                    false => self.warnings.push(text),
                }
            }
            (Some(Err(reason)), _) => self.warnings.push(format!(
                "the size of the data in etcd is not known: {reason}"
            )),
            _ => {}
        }
    }

    fn judge_data(&mut self, survey: &Survey) {
        let quota = survey
            .answered()
            .filter_map(|(_, answers)| answers.quota())
            .min();
        match (&survey.trial, quota) {
            (TrialConversion::Converted(bytes), Some(quota)) if *bytes >= quota / 10 * 8 => {
                let text = format!(
                    "the data take {} in ferrod, and the quota is {}: raise --quota-backend-bytes on all members, or compact the history",
                    format_size(*bytes),
                    format_size(quota)
                );
                match *bytes >= quota {
                    true => self.problems.push(text),
                    false => self.warnings.push(text),
                }
            }
            (TrialConversion::Refused(reason), _) => {
                self.problems
                    .push(format!("ferrod refuses the data: {reason}"));
            }
            (TrialConversion::NotTried(reason), _) => {
                self.warnings
                    .push(format!("the data were not checked: {reason}"));
            }
            _ => {}
        }
        self.judge_way_back(survey, quota);
        self.problems.extend(survey.lack_of_space.clone());
        for role in &survey.ambiguous_roles {
            self.warnings.push(format!(
                "the role {role:?} has more than 12 permissions, some with the same key: do not change it while both programs run"
            ));
        }
    }
}

/// What ferrod would make of a member's command line. `None` if that is not all of its
/// configuration; the error is the message with which ferrod would end.
pub(super) fn read_flags(flags: &[String]) -> Result<Option<Config>, String> {
    let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    let input = ProcessInput {
        // The file is on another machine.
        read_file: |_| Err(std::io::ErrorKind::NotFound.into()),
        ..ProcessInput::from_flags(&flags)
    };
    match Startup::read(&input) {
        Startup::Exit(message) => Err(message.stderr.lines().take(1).collect()),
        Startup::Prepared(start) => Ok(start.outcome.ok()),
    }
}
