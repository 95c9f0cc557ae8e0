//! `cargo xtask bench`: compiles the server and the load generator with optimisations, and runs the
//! benchmark.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use crate::install;
use crate::{package, shell};

/// Passes `args` on to the benchmark.
pub(crate) fn run(root: &Path, args: &[String]) -> Result<()> {
    for package in ["ferrod", "ferroctl", "ferrod-bench"] {
        shell::run(&mut build(root, package))?;
    }
    if args.iter().any(|a| a == "--packaged") {
        package::build_programs(root, &shell::target(root).join("packages/programs"))?;
    }
    let needs_etcd = !args.iter().any(|a| {
        a.starts_with("--peer") || matches!(a.as_str(), "--packaged" | "--help" | "--list")
    });
    if needs_etcd {
        install::ensure(root, "etcd")?;
    }
    if args.iter().any(|a| a.ends_with("seaweedfs")) {
        install::ensure(root, "seaweedfs")?;
    }
    if args.iter().any(|a| a == "sick-member") {
        install::ensure(root, "go")?;
    }
    let programs = shell::target(root).join("release");
    let given = |variable, program| {
        let path = std::env::var_os(variable);
        (variable, path.unwrap_or(programs.join(program).into()))
    };
    shell::run(Command::new(programs.join("bench")).args(args).envs([
        given("FERROD_BIN", "ferrod"),
        given("FERROCTL_BIN", "ferroctl"),
    ]))
}

/// Builds the program of a package as `cargo run --release` does. In a build of several packages,
/// each would get the features that the others need.
fn build(root: &Path, package: &str) -> Command {
    let mut build = shell::cargo(root);
    build.args(["build", "--release", "--package", package]);
    build
}
