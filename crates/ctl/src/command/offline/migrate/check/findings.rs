//! What speaks against a move, and what the operator should know.

use std::collections::BTreeMap;

use ferrod_config::check_peer_release;
use ferrod_dashboard::internal::{FindingId, Severity, findings, flag_differences};
use ferrod_gotext::format_size;

use super::survey::{Survey, TrialConversion, minor_version};
use crate::survey::flags::read_flags;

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

    /// The problems of `doctor`. A move also needs the answers of each member itself.
    fn judge_health(&mut self, survey: &Survey) {
        let mut general = findings(&survey.overview);
        for member in &survey.members {
            if let Err(reason) = &member.answers {
                let name = member.name();
                general.retain(|finding| finding.member != name || finding.id == FindingId::Alarm);
                self.problems.push(format!(
                    "{name} does not answer ({reason}): start it, or remove it"
                ));
            }
        }
        // An etcd member blocks the autopilot, and the move is the remedy.
        general
            .retain(|it| it.severity == Severity::Problem && it.id != FindingId::AutopilotBlocked);
        self.problems.extend(
            general
                .iter()
                .map(|it| format!("{} {}", it.summary, it.advice)),
        );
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
        let mut unseen = Vec::new();
        for (member, answers) in survey.answered() {
            match answers.flags.as_deref().map(read_flags) {
                Some(Ok(Some(_))) => {}
                Some(Err(refusal)) => {
                    let name = member.name();
                    self.problems
                        .push(format!("ferrod refuses the flags of {name}: {refusal}"));
                }
                Some(Ok(None)) | None => unseen.push(member.name()),
            }
        }
        for difference in flag_differences(&survey.overview) {
            match difference.is_certain {
                true => self.problems.push(difference.text),
                false => self.warnings.push(difference.text),
            }
        }
        if !unseen.is_empty() {
            let defaults = read_flags(&[]).into_iter().flatten();
            let shared: Vec<_> = defaults
                .flat_map(|config| config.shared_flags().into_keys())
                .collect();
            self.warnings.push(format!(
                "the flags of {} cannot be seen from here: check that all members have the same {}",
                unseen.join(", "),
                shared.join(", ")
            ));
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
