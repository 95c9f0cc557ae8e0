//! Runs etcd's own checker of histories, from its robustness tests, which
//! `cargo xtask install judge` builds.
//!
//! Our checker knows all requests and is fast. etcd's is independent of it: it searches for a valid
//! order instead of trusting the revisions.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use ferrod_harness::check::Timeline;
use ferrod_harness::check::history::Operation;
use ferrod_harness::check::report;
use ferrod_harness::check::watch::Subscription;
use serde_json::Value;

/// etcd's checker, and the results so far.
pub(super) struct Foreign {
    program: PathBuf,
    /// Whether it has found a deliberate mistake.
    pub(super) proved: bool,
}

impl Foreign {
    pub(super) fn find() -> Result<Foreign> {
        Ok(Foreign {
            program: ferrod_harness::binaries::installed("judge", "judge")?,
            proved: false,
        })
    }

    /// Runs the checker on a report. The first report is checked again with an error in it, which
    /// must be found.
    ///
    /// covers: C-01, C-12
    pub(super) fn judge(&mut self, report: &Path) -> Result<()> {
        println!("{}", self.ask(report, false)?);
        if !self.proved {
            let spoilt = tempfile::tempdir()?;
            spoil(report, spoilt.path())?;
            let verdict = self.ask(spoilt.path(), true)?;
            println!("{verdict} (one event was taken away)");
            self.proved = true;
        }
        Ok(())
    }

    fn ask(&self, report: &Path, guilty: bool) -> Result<String> {
        let mut ask = Command::new(&self.program);
        if guilty {
            ask.arg("-guilty");
        }
        let output = ask.arg(report).output().context("ask etcd's judge")?;
        let said = String::from_utf8_lossy(&output.stdout);
        let said = said.lines().last().unwrap_or_default().to_owned();
        if !output.status.success() {
            let complaint = String::from_utf8_lossy(&output.stderr);
            bail!("{said} {}: {}", output.status, complaint.trim());
        }
        Ok(format!("         {said}"))
    }
}

/// Writes a report to an empty folder, and removes earlier content.
pub(super) fn write(
    folder: &Path,
    operations: &[Operation],
    subscriptions: &[Subscription],
    timeline: &Timeline,
) -> Result<()> {
    if folder.exists() {
        std::fs::remove_dir_all(folder)?;
    }
    std::fs::create_dir_all(folder)?;
    report::write(folder, operations, subscriptions, timeline)
        .with_context(|| format!("write the report {}", folder.display()))
}

/// Copies a report without one event in the middle of a watch.
fn spoil(report: &Path, to: &Path) -> Result<()> {
    let mut spoilt = false;
    for entry in std::fs::read_dir(report)? {
        let entry = entry?;
        if !entry.file_type()?.is_dir() {
            std::fs::copy(entry.path(), to.join(entry.file_name()))?;
            continue;
        }
        let folder = to.join(entry.file_name());
        std::fs::create_dir_all(&folder)?;
        for file in std::fs::read_dir(entry.path())? {
            let file = file?;
            let mut text = std::fs::read_to_string(file.path())?;
            if file.file_name() == "watch.json" && !spoilt {
                let watches: Result<Vec<Value>, _> =
                    text.lines().map(serde_json::from_str).collect();
                let mut watches = watches?;
                spoilt = watches.iter_mut().any(take_event_away);
                let lines = watches.iter().map(|watch| format!("{watch}\n"));
                text = lines.collect();
            }
            std::fs::write(folder.join(file.file_name()), text)?;
        }
    }
    ensure!(spoilt, "no watch heard of three changes");
    Ok(())
}

/// Takes the second of three responses with events away.
fn take_event_away(watch: &mut Value) -> bool {
    let Some(responses) = watch["Responses"].as_array_mut() else {
        return false;
    };
    let with_events: Vec<usize> = (0..responses.len())
        .filter(|n| responses[*n]["Events"].is_array())
        .collect();
    match with_events[..] {
        [_, second, _, ..] => {
            responses.remove(second);
            true
        }
        _ => false,
    }
}
