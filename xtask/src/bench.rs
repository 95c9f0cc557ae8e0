//! `cargo xtask bench`: compiles the server and the load generator with optimisations, and runs the
//! benchmark.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use crate::install::{self, Tool};
use crate::shell;

/// Passes `args` on to the benchmark.
pub(crate) fn run(root: &Path, args: &[String]) -> Result<()> {
    // Separate builds: in a common one, cargo would also enable failpoints in the server, because
    // the tests need them.
    for program in [
        ["--package=ferrod", "--bin=ferrod"],
        ["--package=ferroctl", "--bin=ferroctl"],
        ["--package=ferrod-bench", "--bin=bench"],
    ] {
        let mut build = shell::cargo(root);
        shell::run(
            build
                .args(["build", "--profile=dist", "--quiet"])
                .args(program),
        )?;
    }
    let needs_etcd = !args
        .iter()
        .any(|a| a.starts_with("--peer") || a == "--help" || a == "--list");
    if needs_etcd {
        install::ensure(root, Tool::Etcd)?;
    }
    let programs = shell::target(root).join("dist");
    let given = |variable, program| {
        let path = std::env::var_os(variable);
        (variable, path.unwrap_or(programs.join(program).into()))
    };
    shell::run(Command::new(programs.join("bench")).args(args).envs([
        given("FERROD_BIN", "ferrod"),
        given("FERROCTL_BIN", "ferroctl"),
    ]))
}
