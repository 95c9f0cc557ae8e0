//! The parts of the nightly run, and their suites.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use crate::deps::UNPUBLISHED;
use crate::install::{self, ETCD_PEERS, Tool};
use crate::suites::{Suite, xtask};
use crate::{bench, e2e, fuzz, shell, users};

/// Seeds of simulated clusters. Each runs twice, and a run takes 0.3 to 0.5 s of one core.
const SEEDS: usize = 10_000;
const SEEDS_PER_PART: usize = 4_000;

/// Two fuzz targets run at a time, for ten minutes.
const TARGETS_PER_PART: usize = 6;

/// Names of ignored tests that only measure, or that are part of another test.
const NOT_TESTS: [&str; 4] = ["measure", "child", "speed", "thousands"];

/// Names of the ignored tests of log and database. The others are a part of their own.
const STORAGE_TESTS: [&str; 3] = [
    "no_flipped_bit",
    "agrees_with_the_model",
    "every_synced_batch",
];

/// The name of a suite of the program `e2e`, and its arguments.
type EndToEnd = (&'static str, &'static str);

/// The parts that consist of such suites.
const END_TO_END: &[(&str, &[EndToEnd])] = &[
    (
        "etcd",
        &[
            ("differential", "differential --seeds=20"),
            ("JSON gateway", "gateway"),
            ("etcdctl on ferrod", "etcdctl"),
            ("ferroctl on both", "ferroctl"),
            ("locks and mirrors", "interop"),
            ("foreign clients", "clients"),
            ("beside etcd", "beside-etcd"),
            ("operation on etcd", "operation"),
        ],
    ),
    ("judges", &[("judges", "judges")]),
    (
        "data",
        &[
            ("backups", "backups --seeds=20"),
            ("disaster drill", "drill --objects=100000"),
            ("data from etcd", "from-etcd --seeds=50"),
            ("data from etcd 3.5", "from-etcd --seeds=10 --from-3-5"),
            ("conversions in place", "in-place"),
            ("damage", "damage"),
            ("kills while shrinking", "shrink-kills"),
        ],
    ),
    (
        "bucket",
        &[
            ("any revision on S3", "any-revision --large --seeds=24"),
            (
                "any revision in files",
                "any-revision --storage=file --seed=101 --seeds=12",
            ),
            ("undo", "undo"),
        ],
    ),
    ("kills", &[("kills", "crash --rounds=3000")]),
    (
        "cluster",
        &[
            ("failpoints", "failpoints"),
            ("cluster", "cluster --rounds=3"),
            ("failover", "failover --kills=50"),
            ("resets", "resets"),
            ("members", "members"),
            ("discovery", "discovery"),
            ("pods", "pods"),
            ("manual", "manual"),
        ],
    ),
    (
        "cluster-long",
        &[
            (
                "deaths in a snapshot",
                "cluster --scenario=far-behind-deaths",
            ),
            ("a broken snapshot", "cluster --scenario=far-behind-cut"),
            ("lease checkpoints", "cluster --scenario=leases-recorded"),
        ],
    ),
    (
        "load",
        &[
            ("bad neighbours", "neighbours"),
            ("amplification", "amplification"),
            ("upkeep", "upkeep --leases=1000000 --keys=100000"),
            ("dashboard", "dashboard --keys=1000000"),
            ("proxies", "proxies"),
            ("bad input", "bad-input"),
        ],
    ),
    (
        "tls",
        &[
            ("certificates", "tls"),
            ("chains against Go", "chains --chains=20000"),
            ("server names", "server-names"),
            ("silent connections", "tls --silent=50000"),
        ],
    ),
];

/// The suites that run with each release of etcd that can be a peer.
const MIXED: &[EndToEnd] = &[
    ("mixed clusters", "mixed"),
    ("conversions in place", "in-place"),
    // A million with the four releases.
    ("same log", "same-log --requests=250000"),
    ("faults with one etcd", "cluster --etcds=1 --rounds=2"),
    ("faults with two etcds", "cluster --etcds=2 --rounds=2"),
];

/// Runs only with the newest patch of each minor version: etcd's tests take the step from ferrod to
/// an etcd 3.7 with a lower patch number for a downgrade.
const MIXED_JUDGES: EndToEnd = ("judges of mixed versions", "judges");

/// The parts whose one suite needs tools that the others do not.
const WITH_TOOL: [(&str, &str, EndToEnd); 14] = [
    (
        "bucket-azurite",
        "azurite",
        (
            "any revision on Azurite",
            "any-revision --storage=azurite --large --seed=301 --seeds=12",
        ),
    ),
    (
        "bucket-seaweedfs",
        "seaweedfs",
        (
            "any revision on SeaweedFS",
            "any-revision --storage=seaweedfs --large --seed=201 --seeds=12",
        ),
    ),
    ("life-cycle", "released", ("life cycle", "life-cycle")),
    (
        "members-file",
        "newest-release",
        ("members file", "members-file"),
    ),
    (
        "life-cycle-with-file",
        "released",
        (
            "life cycle with a file",
            "life-cycle --members-file --seeds=10",
        ),
    ),
    (
        "upgrade",
        "released newest-release",
        ("rolling upgrade", "upgrade"),
    ),
    (
        "mishaps-1",
        "newest-release prometheus",
        ("each mishap alone", "mishaps --each --jobs=12"),
    ),
    (
        "mishaps-2",
        "newest-release prometheus",
        ("mishaps together", "mishaps --seeds=180 --jobs=12"),
    ),
    (
        "mishaps-3",
        "newest-release prometheus",
        (
            "mishaps together",
            "mishaps --seed=181 --seeds=180 --jobs=12",
        ),
    ),
    (
        "mishaps-4",
        "prometheus",
        (
            "each mishap of the bucket",
            "mishaps --bucket --each --jobs=8",
        ),
    ),
    (
        "mishaps-5",
        "prometheus",
        (
            "mishaps of the bucket",
            "mishaps --bucket --seeds=100 --jobs=8",
        ),
    ),
    (
        "mishaps-6",
        "newest-release prometheus",
        (
            "mishaps with a file",
            "mishaps --members-file --seeds=120 --jobs=12",
        ),
    ),
    (
        "doctor",
        "newest-release",
        ("doctor beside the newest release", "dashboard --released"),
    ),
    ("v2", "etcd-3.4", ("beside etcd 3.4", "beside-v2 --seeds=8")),
];

/// Suites that run under one name.
#[derive(Debug)]
pub(super) struct Part {
    pub(super) name: String,
    /// Stages run one after the other, and the lanes of a stage side by side.
    pub(super) stages: Vec<Vec<Vec<Suite>>>,
}

impl Part {
    fn new(name: impl Into<String>, suites: Vec<Suite>) -> Part {
        Part {
            name: name.into(),
            stages: vec![vec![suites]],
        }
    }

    /// A part that needs the programs and the tools. After the parts `build` and `tools`, their
    /// steps take seconds.
    fn on_programs(root: &Path, name: &str, suites: Vec<Suite>) -> Part {
        let commands = vec![
            e2e::build(root),
            bench::build(root, "ferrod"),
            bench::build(root, "ferroctl"),
            xtask(root, &["install"]),
        ];
        let prepare = Suite {
            name: "prepare".to_owned(),
            commands,
        };
        Part::new(name, std::iter::once(prepare).chain(suites).collect())
    }
}

/// All parts, in the order in which they run.
pub(super) fn all(root: &Path) -> Result<Vec<Part>> {
    let mut parts = builds(root);
    parts.extend(long_tests(root));
    parts.extend(simulator(root));
    parts.extend(fuzzing(root)?);
    for (name, suites) in END_TO_END {
        let suites = suites.iter().map(|suite| end_to_end(root, suite));
        parts.push(Part::on_programs(root, name, suites.collect()));
    }
    for (name, tools, suite) in WITH_TOOL {
        let mut suite = end_to_end(root, &suite);
        // Without the tool the suite ends here, as not run.
        let mut install = xtask(root, &["install"]);
        install.args(tools.split(' '));
        suite.commands.insert(0, install);
        parts.push(Part::on_programs(root, name, vec![suite]));
    }
    parts.extend(ETCD_PEERS.map(|version| mixed(root, version)));
    parts.extend(software(root));
    Ok(parts)
}

fn builds(root: &Path) -> Vec<Part> {
    let task = |name: &str, args: &[&str]| Suite::new(name, xtask(root, args));
    let mut package = shell::cargo(root);
    package.args(["package", "--workspace", "--allow-dirty"]);
    package.args(UNPUBLISHED.map(|name| format!("--exclude={name}")));
    let build = vec![
        Suite::new("compile", e2e::build(root)),
        Suite::new("compile ferrod", bench::build(root, "ferrod")),
        Suite::new("compile ferroctl", bench::build(root, "ferroctl")),
    ];
    let crates = vec![
        task("advisories", &["advisories"]),
        task("each crate alone", &["deps", "--full"]),
        Suite::new("packages of crates", package),
    ];
    let packages = vec![task("packages", &["package", "chart", "deb", "image"])];
    vec![
        Part::new("build", build),
        Part::new("tools", vec![task("install tools", &["install"])]),
        Part::new("crates", crates),
        Part::new("interfaces", vec![task("interfaces", &["interfaces"])]),
        Part::new("packages", packages),
        Part::new(
            "install",
            vec![
                task("cargo install", &["installation", "programs"]),
                task("a program outside", &["installation", "library"]),
            ],
        ),
        Part::new("dockerfile", vec![task("Dockerfile", &["dockerfile"])]),
    ]
}

fn long_tests(root: &Path) -> [Part; 2] {
    let part = |name: &str, only: &[&str], skipped: &[&str]| {
        let mut test = shell::cargo(root);
        test.args(["test", "--workspace", "--no-fail-fast", "--", "--ignored"]);
        let skipped = NOT_TESTS.iter().chain(skipped);
        test.args(only)
            .args(skipped.map(|name| format!("--skip={name}")));
        Part::new(name, vec![Suite::new("long tests", test)])
    };
    [
        part("tests-storage", &STORAGE_TESTS, &[]),
        part("tests-others", &[], &STORAGE_TESTS),
    ]
}

fn simulator(root: &Path) -> Vec<Part> {
    let mut parts = Vec::new();
    for (number, low) in (1..).zip((0..SEEDS).step_by(SEEDS_PER_PART)) {
        let seeds = format!("{low}..{}", SEEDS.min(low + SEEDS_PER_PART));
        let sim = xtask(root, &["sim", "--twice", &format!("--seeds={seeds}")]);
        let suite = Suite::new(&format!("seeds {seeds}"), sim);
        parts.push(Part::new(format!("sim-{number}"), vec![suite]));
    }
    let mutants = xtask(root, &["sim", "--mutants=all", "--minutes=10"]);
    parts.push(Part::new("mutants", vec![Suite::new("mutants", mutants)]));
    parts
}

fn fuzzing(root: &Path) -> Result<Vec<Part>> {
    let targets = fuzz::targets(root)?;
    let part = |(number, targets): (usize, &[String])| {
        let compile = Suite::new("compile", xtask(root, &["fuzz"]));
        let suite = |name: &String| Suite::new(name, xtask(root, &["fuzz", name, "--minutes=10"]));
        let lanes = targets.chunks(targets.len().div_ceil(2));
        let lanes = lanes.map(|lane| lane.iter().map(suite).collect());
        Part {
            name: format!("fuzz-{number}"),
            stages: vec![vec![vec![compile]], lanes.collect()],
        }
    };
    Ok((1..)
        .zip(targets.chunks(TARGETS_PER_PART))
        .map(part)
        .collect())
}

/// Clusters of ferrod and one release of etcd.
fn mixed(root: &Path, version: &str) -> Part {
    let etcd = install::folder(root, Tool::EtcdPeers)
        .join(version)
        .join("etcd");
    let minor = version.trim_end_matches(|c: char| c.is_ascii_digit());
    let newest = ETCD_PEERS.into_iter().rfind(|peer| peer.starts_with(minor));
    let judges = (newest == Some(version)).then_some(&MIXED_JUDGES);
    let suites = MIXED.iter().chain(judges).map(|suite| {
        let mut suite = end_to_end(root, suite);
        for command in &mut suite.commands {
            command.arg("--etcd").arg(&etcd);
        }
        suite
            .commands
            .insert(0, xtask(root, &["install", "etcd-peers"]));
        suite
    });
    Part::on_programs(root, &format!("mixed-{version}"), suites.collect())
}

/// Each software is compiled or downloaded first, which takes longer than its scenario.
fn software(root: &Path) -> impl Iterator<Item = Part> {
    (1..)
        .zip(users::SOFTWARE.chunks(3))
        .map(|(number, software)| {
            let suites = software.iter().map(|(name, _)| {
                Suite::new(name, with_programs(root, xtask(root, &["users", name])))
            });
            Part::on_programs(root, &format!("users-{number}"), suites.collect())
        })
}

fn end_to_end(root: &Path, (name, args): &EndToEnd) -> Suite {
    let mut program = e2e::program(root);
    program.args(args.split(' '));
    Suite::new(name, with_programs(root, program))
}

/// Lets a suite test the programs for users.
fn with_programs(root: &Path, mut suite: Command) -> Command {
    let folder = shell::target(root).join("release");
    suite
        .env("FERROD_BIN", folder.join("ferrod"))
        .env("FERROCTL_BIN", folder.join("ferroctl"));
    suite
}
