//! The dashboard in a real browser, on a cluster of three members.
//!
//! `tests/browser` has the tests. They also look for what an accessibility checker finds, for
//! requests to other hosts, and for errors in the browser's console.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use ferrod_harness::binaries::{target_dir, workspace};
use ferrod_harness::clock::poll;
use ferrod_harness::pages;
use ferrod_harness::{Cluster, PATIENCE, Program, run_test};
use serde_json::Value;

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// The server under test; ferrod if not given
    #[arg(long)]
    pub subject: Option<PathBuf>,
    /// Keys in one level
    #[arg(long, default_value_t = 20_000)]
    pub keys: u32,
    /// Writes the screenshots of the documentation into this folder
    #[arg(long)]
    pub screenshots: Option<PathBuf>,
}

/// Runs the tests of the page's modules, and then those in the browser.
///
/// # Errors
/// If a test fails, or the browser is not installed.
pub fn run(options: &Options) -> Result<()> {
    let source = workspace().join("tests/browser");
    call(
        Command::new("node")
            .arg("--test")
            .arg(source.join("modules.test.js")),
    )?;

    // The program is run from beside its packages, where it finds them.
    let tools = target_dir().join("tools/browser");
    let program = tools.join("browser.js");
    std::fs::copy(source.join("browser.js"), &program)
        .with_context(|| format!("{}: run `cargo xtask install browser`", tools.display()))?;
    let server = Program::under_test(options.subject.as_deref())?;
    run_test(async |folder| {
        let cluster = Cluster::start(server, folder, 3).await?;
        let urls = cluster
            .members()
            .map(|member| cluster.setup(member).endpoint());
        let mut browser = Command::new("node");
        browser
            .arg(&program)
            .arg(urls.collect::<Vec<_>>().join(","))
            .arg(options.keys.to_string());
        if let Some(screenshots) = &options.screenshots {
            browser.arg(std::path::absolute(screenshots)?);
        }
        // Nothing else runs on this thread.
        call(&mut browser)
    })
}

/// Checks what each member of a cluster reports about the others.
///
/// # Errors
/// If a report is missing or wrong.
pub fn members_report(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(binary, folder, 3).await?;
        let leader = cluster.leader().await?;
        let client = cluster.client(leader).await?;
        for number in 0..20 {
            client.put(format!("key{number}"), "value").await?;
        }
        for member in cluster.members() {
            let reports = reports_of(&cluster.setup(member).endpoint()).await?;
            ensure!(reports.iter().all(Value::is_object), "{reports:?}");
            let leaders: Vec<&Value> = reports.iter().map(|report| &report["leader"]).collect();
            ensure!(
                leaders.windows(2).all(|pair| pair[0] == pair[1]),
                "{leaders:?}"
            );
            let measured = reports
                .iter()
                .filter_map(|report| report["latencies"].as_object());
            let names: BTreeSet<&str> = measured.flatten().map(|(name, _)| name.as_str()).collect();
            let replicated = names.iter().filter(|name| name.starts_with("replicate "));
            ensure!(
                names.contains("commit") && replicated.count() == 2,
                "{names:?}"
            );
        }
        cluster.kill(leader)?;
        let other = cluster.setup((leader + 1) % 3).endpoint();
        let dead = async || {
            let reports = reports_of(&other).await.ok()?;
            (reports.iter().filter(|report| report.is_null()).count() == 1).then_some(())
        };
        poll(PATIENCE, dead).await.context("a dead member reports")
    })
}

/// The reports of all members, as this one collects them.
async fn reports_of(url: &str) -> Result<Vec<Value>> {
    let page = pages::get(url, "/dashboard/members?after=0").await?;
    let answer: Value = serde_json::from_slice(&page.body)?;
    let members = answer["members"].as_array().context("members")?;
    Ok(members
        .iter()
        .map(|member| member["report"].clone())
        .collect())
}

fn call(command: &mut Command) -> Result<()> {
    let program = Path::new(command.get_program()).display().to_string();
    let status = command
        .status()
        .with_context(|| format!("start {program}"))?;
    ensure!(status.success(), "{program} ended with {status}");
    Ok(())
}
