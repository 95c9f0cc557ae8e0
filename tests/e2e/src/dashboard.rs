//! The dashboard in a real browser, and `ferroctl doctor`, on clusters of three members.
//!
//! `tests/browser` has the tests. They also look for what an accessibility checker finds, for
//! requests to other hosts, and for errors in the browser's console.

mod doctor;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use ferrod_harness::binaries::{self, target_dir, workspace};
use ferrod_harness::certificates::Certificates;
use ferrod_harness::clock::poll;
use ferrod_harness::pages;
use ferrod_harness::s3::{Condition, S3Server, SECRET_KEY};
use ferrod_harness::{Cluster, PATIENCE, Program, run_test};
use serde_json::Value;

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Keys in one level
    #[arg(long, default_value_t = 20_000)]
    pub keys: u32,
    /// Writes the screenshots of the documentation into this folder
    #[arg(long)]
    pub screenshots: Option<PathBuf>,
    /// Also lets `doctor` examine members of release 0.1.0
    #[arg(long)]
    pub released: bool,
}

/// Runs the tests of the page's modules and eslint, then those of `doctor` and in the browser.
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

    // These files are run from beside their packages, where they find them.
    for file in ["browser.js", "driver.js", "eslint.config.js", "incident.js"] {
        std::fs::copy(source.join(file), tool(file))
            .context("run `cargo xtask install browser`")?;
    }
    let mut eslint = Command::new(tool("node_modules/.bin/eslint"));
    eslint
        .current_dir(workspace())
        .args(["--max-warnings=0", "--config"]);
    call(eslint.arg(tool("eslint.config.js")))?;

    let server = Program::ferrod()?;
    let screenshots = options
        .screenshots
        .as_ref()
        .map(std::path::absolute)
        .transpose()?;
    // They mostly wait.
    std::thread::scope(|scope| {
        let others = scope.spawn(|| {
            doctor::run(&server, options.released)?;
            incident(server.clone(), screenshots.as_deref())
        });
        let used = daily_use(server.clone(), options.keys, screenshots.as_deref());
        others.join().expect("tests return their errors").and(used)
    })
}

fn tool(name: &str) -> PathBuf {
    target_dir().join("tools/browser").join(name)
}

/// A cluster that demands client certificates falls apart, seen through `ferroctl dashboard`.
fn incident(server: Program, screenshots: Option<&Path>) -> Result<()> {
    let certificates = Certificates::new()?;
    let files = &certificates.files;
    let server = server
        .clients_over_tls()
        .flag("--client-cert-auth")
        .flag("--enable-grpc-gateway=false")
        .flag(format!("--trusted-ca-file={}", files.ca.display()))
        .flag(format!("--cert-file={}", files.server.cert.display()))
        .flag(format!("--key-file={}", files.server.key.display()));
    run_test(async |folder| {
        let mut cluster = Cluster::new(server, folder, 3)?;
        cluster.start_all().await?;
        let urls = [0, 1, 2].map(|member| cluster.setup(member).endpoint());
        let pids = [cluster.process(0)?.pid(), cluster.process(1)?.pid()];
        call(
            Command::new("node")
                .arg(tool("incident.js"))
                .arg(binaries::ferroctl()?)
                .args(pids.map(|pid| pid.to_string()))
                .args(screenshots)
                .env("ETCDCTL_ENDPOINTS", urls.join(","))
                .env("ETCDCTL_CACERT", &files.ca)
                .env("ETCDCTL_CERT", &files.client.cert)
                .env("ETCDCTL_KEY", &files.client.key),
        )
    })
}

fn daily_use(server: Program, keys: u32, screenshots: Option<&Path>) -> Result<()> {
    run_test(async |folder| {
        let server = server.flag(format!("--backup-url=file://{}/bucket", folder.display()));
        let cluster = Cluster::start(server, folder, 3).await?;
        let urls = cluster
            .members()
            .map(|member| cluster.setup(member).endpoint());
        let mut browser = Command::new("node");
        browser
            .arg(tool("browser.js"))
            .arg(urls.collect::<Vec<_>>().join(","))
            .arg(keys.to_string())
            .args(screenshots);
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
            let has_backup = |report: &Value| !report["continuous_backup"].is_null();
            ensure!(!reports.iter().any(has_backup), "{reports:?}");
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

/// Checks that every member shows the window, the lag and the last error of the one that ships.
///
/// # Errors
/// If a member does not come to show them, or shows a secret.
pub fn backup_report(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let bucket = S3Server::start(&folder.join("bucket"))?;
        let mut program = Program::new(binary).flag(format!("--backup-url={}", bucket.url()));
        for (name, value) in bucket.env() {
            program = program.variable(name, value);
        }
        let cluster = Cluster::start(program, folder, 3).await?;
        let first = cluster.put(0, "key", "1").await?;
        let has_window = |backup: &Value, end: i64| {
            let times = ["start_time", "end_time", "full_time"];
            backup["end_revision"] == end
                && (1..=end).any(|start| backup["start_revision"] == start)
                && times.iter().all(|time| backup[time].as_i64() > Some(0))
        };
        let is_complete = |backup: &Value, end| {
            has_window(backup, end)
                && backup["lag_seconds"] == 0.0
                && backup["error_cause"].is_null()
        };
        all_show(&cluster, |backup| is_complete(backup, first)).await?;

        bucket.set(Condition::ReadOnly)?;
        let second = cluster.put(0, "key", "2").await?;
        all_show(&cluster, |backup| {
            let error = backup["error"].as_str();
            has_window(backup, first)
                && backup["lag_seconds"].as_f64() > Some(0.0)
                && backup["error_cause"] == "denied"
                && backup["error_time"].as_i64() > Some(0)
                && error.is_some_and(|error| !error.contains(SECRET_KEY))
        })
        .await?;

        bucket.set(Condition::Healthy)?;
        all_show(&cluster, |backup| {
            is_complete(backup, second) && backup["error"].is_string()
        })
        .await
    })
}

/// Waits until each member knows of exactly one that ships, whose report is as wanted.
async fn all_show(cluster: &Cluster, is_wanted: impl Fn(&Value) -> bool) -> Result<()> {
    for member in cluster.members() {
        let mut shipping = Vec::new();
        let shown = poll(PATIENCE, async || {
            let reports = reports_of(&cluster.setup(member).endpoint()).await.ok()?;
            let backups = reports.iter().map(|report| &report["continuous_backup"]);
            let backups = backups.filter(|backup| backup["is_shipping"] == true);
            shipping = backups.cloned().collect();
            matches!(&shipping[..], [only] if is_wanted(only)).then_some(())
        });
        let shown = shown.await;
        shown.with_context(|| format!("member {member} shows {shipping:?}"))?;
    }
    Ok(())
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
