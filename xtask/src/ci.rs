//! `cargo xtask ci`: the tests that each change must pass. They take up to 45 minutes on two cores,
//! without any cache.
//!
//! The workspace is compiled twice: once for the tests, the simulator and the end-to-end suites,
//! and once for the lints. Suites that mostly wait run in parallel with those that compute.
//! `cargo xtask nightly` runs everything at length, and the suites for which there is no time here.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use crate::cache::Cache;
use crate::suites::{Runner, Suite, xtask};
use crate::{check, e2e, shell};

/// Seeds of the simulator. They are few, because this build is not optimised.
const SEEDS: &str = "--seeds=0..12";

/// The scenarios of the suite `cluster`, without those that repeat a fault at the other kind of
/// member.
const SCENARIOS: [&str; 15] = [
    "leader-killed",
    "all-killed",
    "leader-paused",
    "leader-unplugged",
    "leader-alone",
    "leader-unheard",
    "leader-slow-disk",
    "late",
    "broken",
    "follower-throttled",
    "follower-half-open",
    "two-of-five-killed",
    "deaths",
    "far-behind",
    "leases-cut-off",
];

/// Arguments of `cargo xtask` that install the tools for these suites.
const TOOLS: [&str; 9] = [
    "install",
    "etcd",
    "python",
    "node",
    "go",
    "judge",
    "etcd-client",
    "browser",
    "prometheus",
];

/// Runs all suites, even if one fails, and prints their times. A suite that could not run is named,
/// and stops no change: without a connection to GitHub, none could pass.
///
/// # Errors
/// If the workspace does not compile, or a suite fails.
pub(crate) fn run(root: &Path) -> Result<()> {
    let cache = Cache::find(root)?;
    if let Some(cache) = &cache
        && cache.restore()?
    {
        println!("using what the registries' crates were compiled to earlier");
    }
    let runner = Runner::new(shell::target(root).join("ci"))?;
    runner.run(vec![vec![
        Suite::new("rules", xtask(root, &["rules"])),
        Suite::new("compile", e2e::build(root)),
    ]]);
    if runner.has_failed() {
        return runner.finish().map(drop);
    }
    let e2e = |name: &str, args: &[&str]| {
        let mut program = e2e::program(root);
        program.args(args);
        Suite::new(name, program)
    };
    runner.run(vec![
        vec![
            // The command that the README recommends.
            Suite::new("cargo test --workspace", tests(root)),
            Suite::new("clippy", check::clippy(root)),
            Suite::new("simulated clusters", simulator(root)),
            // The tools are installed by now.
            e2e("ferroctl on ferrod", &["ferroctl", "--only-on-ferrod"]),
            e2e("backups", &["backups"]),
            e2e("mishaps", &["mishaps", "--seeds=3"]),
            Suite::new("packages", packages(root)),
        ],
        vec![
            Suite::new("install tools", xtask(root, &TOOLS)),
            Suite::new("advisories", xtask(root, &["advisories"])),
            Suite::new("records of releases", xtask(root, &["records"])),
            e2e("differential", &["differential"]),
            e2e("same log", &["same-log", "--quick", "--requests=1000"]),
            e2e("mixed clusters", &["mixed"]),
            e2e("JSON gateway", &["gateway"]),
            e2e("etcdctl on ferrod", &["etcdctl"]),
            e2e("locks and mirrors", &["interop"]),
            e2e("foreign clients", &["clients"]),
            Suite::new("cluster", cluster(root)),
            e2e("failover", &["failover"]),
            e2e("members", &["members", "--members=3"]),
            e2e(
                "members file",
                &[
                    "members-file",
                    "--only=lost-disk,old-majority,stranger,refused-starts",
                ],
            ),
            e2e(
                "life cycle",
                &["life-cycle", "--seeds=1", "--without=upgrade"],
            ),
            e2e("beside etcd", &["beside-etcd"]),
            e2e("dashboard", &["dashboard"]),
            e2e("manual", &["manual"]),
            e2e("failpoints", &["failpoints"]),
            e2e("data from etcd", &["from-etcd"]),
            e2e("conversions", &["in-place", "--only=round-trips,refusals"]),
            e2e("certificates", &["tls"]),
            e2e("server names", &["server-names"]),
            e2e("pods", &["pods"]),
        ],
    ]);
    if let Some(cache) = &cache {
        cache.store()?;
    }
    let not_run = runner.finish()?;
    if !not_run.is_empty() {
        println!("NOT RUN: {}", not_run.join(", "));
    }
    Ok(())
}

fn tests(root: &Path) -> Command {
    let mut test = shell::cargo(root);
    test.args(["test", "--workspace", "--no-fail-fast"]);
    test
}

/// All packages with programs that are not optimised, which takes seconds. `cargo xtask nightly`
/// builds and installs the real ones.
fn packages(root: &Path) -> Command {
    let mut package = xtask(root, &["package", "chart", "deb", "image"]);
    package
        .arg("--programs")
        .arg(shell::target(root).join("debug"));
    package
}

fn cluster(root: &Path) -> Command {
    let mut cluster = e2e::program(root);
    let scenarios = SCENARIOS.map(|name| format!("--scenario={name}"));
    cluster.arg("cluster").args(scenarios);
    cluster
}

fn simulator(root: &Path) -> Command {
    let mut sim = Command::new(shell::target(root).join("debug/sim"));
    sim.args(["--failed-before", SEEDS, "--jobs=1"]);
    sim
}
