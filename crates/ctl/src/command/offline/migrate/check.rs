//! `migrate --check`: whether a running cluster can move to ferrod one member at a time, and how.
//!
//! It only reads. To the survey and the rules of `doctor`, `survey.rs` and `findings.rs` add what
//! concerns a move, and `steps.rs` words the way.

mod agreement;
mod findings;
mod steps;
mod survey;

use std::fmt::Write as _;
use std::path::Path;

use ferrod_gotext::format_size;

use crate::Error;
use crate::cli::Migrate;
use crate::directories::printable;
use crate::session::Session;
use findings::Findings;
use survey::{Survey, SurveyedMember};

pub(super) async fn run(args: &Migrate, session: &mut Session<'_, '_>) -> Result<(), Error> {
    if !args.words.is_empty() {
        return Err(Error::bad_arguments("migrate --check takes no arguments"));
    }
    let settings = session.settings(&[])?.discovered().await?;
    let data_dir = Some(Path::new(&args.data_dir)).filter(|_| !args.data_dir.is_empty());
    let survey = Survey::take(&settings, data_dir).await?;
    let mut findings = Findings::of(&survey);
    agreement::judge(&survey, &settings, &mut findings).await;
    for line in report(&survey, &findings) {
        // Names, flags and errors come from the cluster.
        session.terminal.say(printable(line.as_bytes()))?;
    }
    match findings.problems.len() {
        0 => Ok(()),
        _ if steps::of(&survey).is_empty() => Err(Error::Failed(
            "this cluster cannot go back to etcd yet".to_owned(),
        )),
        _ => Err(Error::Failed(
            "this cluster cannot move to ferrod yet".to_owned(),
        )),
    }
}

fn report(survey: &Survey, findings: &Findings) -> Vec<String> {
    let version = survey
        .cluster_version()
        .unwrap_or_else(|| "unknown".to_owned());
    let auth = if survey.has_auth {
        "enabled"
    } else {
        "disabled"
    };
    let mut lines = vec![format!(
        "Cluster {:x}: version {version}, authentication {auth}",
        survey.cluster_id
    )];
    lines.extend(survey.members.iter().map(|member| describe(member, survey)));
    if let Some(bytes) = survey.converted_bytes() {
        lines.push(format!("  The data take {} in ferrod.", format_size(bytes)));
    }
    if let Some(Ok(bytes)) = survey.bytes_in_etcd {
        lines.push(format!("  The data take {} in etcd.", format_size(bytes)));
    }
    for (heading, items) in [
        ("Problems:", &findings.problems),
        ("Warnings:", &findings.warnings),
    ] {
        if !items.is_empty() {
            lines.extend([String::new(), heading.to_owned()]);
            lines.extend(items.iter().map(|item| format!("  - {item}")));
        }
    }
    lines.push(String::new());
    let steps = steps::of(survey);
    lines.push(match (findings.problems.is_empty(), steps.is_empty()) {
        (_, true) => "All members run ferrod.".to_owned(),
        (true, false) => "This cluster can move to ferrod:".to_owned(),
        (false, false) => "Solve the problems, and check again. Then:".to_owned(),
    });
    lines.extend(
        (1..)
            .zip(steps)
            .map(|(number, step)| format!("  {number}. {step}")),
    );
    if let Some(back) = steps::way_back(survey) {
        lines.extend([String::new(), back]);
    }
    lines
}

fn describe(member: &SurveyedMember, survey: &Survey) -> String {
    let mut line = format!("  {} ({:x}): ", member.name(), member.listed.id);
    let Ok(answers) = &member.answers else {
        return line + "no answer";
    };
    let status = &answers.status;
    line += &match answers.is_ferrod {
        true => "ferrod".to_owned(),
        false => format!("etcd {}", status.version),
    };
    if survey.leader() == Some(member.listed.id) {
        line += ", leader";
    } else if member.listed.is_learner {
        line += ", learner";
    }
    let _ = write!(line, ", database {}", format_size(answers.database_bytes()));
    if let Some(quota) = answers.quota() {
        let _ = write!(line, ", quota {}", format_size(quota));
    }
    line
}

#[cfg(test)]
mod tests;
