//! The output of `doctor`.

use std::io::{self, Write};

use ferrod_dashboard::internal::{Finding, Overview, Severity, findings};
use serde::Serialize;

use super::table::TextTable;
use super::{Printable, Style};
use crate::directories::printable;

/// The findings about a cluster, and on how many of its members they rest.
pub(crate) struct Diagnosis {
    findings: Vec<Finding>,
    members: usize,
    examined: usize,
}

impl Diagnosis {
    pub(crate) fn of(cluster: &Overview) -> Diagnosis {
        Diagnosis {
            findings: findings(cluster),
            members: cluster.members.len(),
            examined: cluster.reports().count(),
        }
    }

    pub(crate) fn count(&self, severity: Severity) -> usize {
        self.findings
            .iter()
            .filter(|it| it.severity == severity)
            .count()
    }
}

/// The first line of a finding. Names and errors in it come from the cluster.
pub(crate) fn headline(finding: &Finding) -> String {
    let severity = finding.severity.to_string().to_uppercase();
    format!(
        "{severity} {}: {}",
        finding.id,
        printable(finding.summary.as_bytes())
    )
}

fn counted(count: usize, noun: &str) -> String {
    match count {
        0 => format!("no {noun}s"),
        1 => format!("1 {noun}"),
        _ => format!("{count} {noun}s"),
    }
}

impl Printable for Diagnosis {
    fn simple(&self, _: &Style, out: &mut dyn Write) -> io::Result<()> {
        for finding in &self.findings {
            let advice = printable(finding.advice.as_bytes());
            writeln!(out, "{}\n  {advice}\n", headline(finding))?;
        }
        let part = if self.examined < self.members {
            format!("{} of ", self.examined)
        } else {
            String::new()
        };
        let members = counted(self.members, "member");
        let problems = counted(self.count(Severity::Problem), "problem");
        let warnings = counted(self.count(Severity::Warning), "warning");
        writeln!(out, "Examined {part}{members}: {problems}, {warnings}.")
    }

    fn json(&self, _: &Style) -> impl Serialize {
        &self.findings
    }

    fn table(&self) -> Option<TextTable> {
        let row = |it: &Finding| {
            let cells = [
                &it.severity.to_string(),
                &it.id.to_string(),
                &it.member,
                &it.summary,
            ];
            cells.map(|cell| printable(cell.as_bytes())).into()
        };
        Some(TextTable::new(
            &["severity", "id", "member", "summary"],
            self.findings.iter().map(row),
        ))
    }
}
