//! `cargo xtask nightly`: runs all tests at length. Suites run one after the other, so that they do
//! not disturb each other's timing. It takes hours.
//!
//! It begins with builds that `cargo xtask ci` leaves out: the optimised programs for users, and
//! each crate on its own. All suites then run on these programs. The simulator runs more seeds,
//! each of them twice, and must find every mutant.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use crate::suites::{Runner, Suite, xtask};
use crate::{e2e, shell, sizes, users};

/// Seeds of simulated clusters.
const SEEDS: &str = "--seeds=0..3000";

/// Names of ignored tests that only measure, or that are part of another test.
const NOT_TESTS: [&str; 4] = [
    "--skip=measure",
    "--skip=child",
    "--skip=speed",
    "--skip=thousands",
];

/// Suites of the program `e2e`, with their arguments.
const SUITES: &[(&str, &[&str])] = &[
    ("differential", &["differential", "--seeds=20"]),
    ("JSON gateway", &["gateway"]),
    ("etcdctl on ferrod", &["etcdctl"]),
    ("ferroctl on both", &["ferroctl"]),
    ("locks and mirrors", &["interop"]),
    ("backups", &["backups", "--seeds=20"]),
    ("disaster drill", &["drill", "--objects=100000"]),
    ("foreign clients", &["clients"]),
    ("judges", &["judges"]),
    ("kills", &["crash", "--rounds=3000"]),
    ("failpoints", &["failpoints"]),
    ("cluster", &["cluster", "--rounds=3"]),
    ("failover", &["failover", "--kills=50"]),
    ("bad neighbours", &["neighbours"]),
    ("upkeep", &["upkeep", "--leases=1000000", "--keys=100000"]),
    ("beside etcd", &["beside-etcd"]),
    ("data from etcd", &["from-etcd", "--seeds=50"]),
    (
        "data from etcd 3.5",
        &["from-etcd", "--seeds=10", "--from-3-5"],
    ),
    ("certificates", &["tls"]),
    ("chains against Go", &["chains", "--chains=20000"]),
    ("server names", &["server-names"]),
    ("silent connections", &["tls", "--silent=50000"]),
    ("dashboard", &["dashboard", "--keys=1000000"]),
    ("members", &["members"]),
    ("life cycle", &["life-cycle"]),
    ("damage", &["damage"]),
    ("discovery", &["discovery"]),
    ("pods", &["pods"]),
    ("operation on etcd", &["operation"]),
    ("proxies", &["proxies"]),
    ("bad input", &["bad-input"]),
];

/// Runs all suites, even if one fails, and prints their times.
///
/// # Errors
/// If a suite fails.
pub(crate) fn run(root: &Path) -> Result<()> {
    let runner = Runner::new(shell::target(root).join("nightly"))?;
    let mut long = shell::cargo(root);
    long.args(["test", "--workspace", "--", "--ignored"])
        .args(NOT_TESTS);
    let mut package = shell::cargo(root);
    package.args([
        "package",
        "--workspace",
        "--exclude=ferrod-tests",
        "--exclude=xtask",
        "--allow-dirty",
    ]);
    let mut suites = vec![
        Suite::new("compile", e2e::build(root)),
        Suite::new("compile for users", sizes::build(root)),
        Suite::new("sizes", xtask(root, &["sizes"])),
        Suite::new("each crate alone", xtask(root, &["deps", "--full"])),
        Suite::new("packages of crates", package),
        Suite::new(
            "packages",
            xtask(root, &["package", "chart", "deb", "image"]),
        ),
        Suite::new("install tools", xtask(root, &["install"])),
        Suite::new("long tests", long),
        Suite::new(
            "simulated clusters",
            xtask(root, &["sim", SEEDS, "--twice"]),
        ),
        Suite::new(
            "mutants",
            xtask(root, &["sim", "--mutants=all", "--minutes=10"]),
        ),
    ];
    let folder = shell::target(root).join("dist");
    let mut add = |name, mut program: Command| {
        program
            .env("FERROD_BIN", folder.join("ferrod"))
            .env("FERROCTL_BIN", folder.join("ferroctl"));
        suites.push(Suite::new(name, program));
    };
    for (name, args) in SUITES {
        let mut program = e2e::program(root);
        program.args(*args);
        add(name, program);
    }
    for (name, _) in users::SOFTWARE {
        add(name, xtask(root, &["users", name]));
    }
    runner.run(vec![suites]);
    runner.finish()
}
