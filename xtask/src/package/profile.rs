//! Profile-guided optimisation of the packaged server.
//!
//! At an ordinary rate, each write runs through much code with cold processor caches. A profile lets
//! the compiler put that code together.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;

use super::empty_folder;
use crate::{shell, sim};

/// The benchmark kills its members, so their counters live in mapped files. Those cannot hold values,
/// such as the targets of calls.
const NO_VALUES: &str = "-Cllvm-args=-disable-vp";
const RECORDING: [&str; 3] = [
    "-Cprofile-generate",
    "-Cllvm-args=-runtime-counter-relocation",
    NO_VALUES,
];

/// The arguments of each run of the benchmark.
const TRAINING: [&str; 3] = [
    "kubernetes --only=cpu --runs=1 --seconds=20",
    "kubernetes --only=cpu,list --traffic=1.38 --runs=1 --scale=0.1",
    "--members=1,3 --only=put-many,put-one,put-json,get-serializable,keep-alive,watch --seconds=1 --runs=1 --scale=0.1",
];

/// Builds the server, trains it, and builds it again with the client. `build` takes a package and
/// flags for the compiler, and writes `server`.
pub(super) fn build_trained(
    root: &Path,
    server: &Path,
    build: impl Fn(&str, &[&str]) -> Result<()>,
) -> Result<()> {
    let mut merge = Command::new(profdata(root)?);
    let target = shell::target(root);
    let counters = empty_folder(target.join("packages/counters"))?;
    let profile = target.join("packages/ferrod.profdata");
    build("ferrod", &RECORDING)?;
    let bench = sim::build(root)?.join("bench");
    for args in TRAINING {
        let mut bench = Command::new(&bench);
        bench.args(args.split(' ')).arg("--peer=none");
        bench.env("LLVM_PROFILE_FILE", counters.join("%p%c.profraw"));
        shell::run(bench.env("FERROD_BIN", server))?;
    }
    // Without `--sparse`, functions that the training has not reached would be optimised for size.
    merge.args(["merge", "--sparse", "--output"]);
    shell::run(merge.arg(&profile).arg(&counters))?;
    std::fs::remove_dir_all(counters)?;
    let flags = [&format!("-Cprofile-use={}", profile.display()), NO_VALUES];
    build("ferrod", &flags)?;
    // With other flags, the crates that the two share would be compiled a third time.
    build("ferroctl", &flags)
}

/// The program that merges counters. It must be of the compiler's release.
fn profdata(root: &Path) -> Result<PathBuf> {
    let mut rustc = Command::new("rustc");
    rustc.current_dir(root).args(["--print", "target-libdir"]);
    let libraries = PathBuf::from(shell::output(&mut rustc)?.trim());
    Ok(libraries.with_file_name("bin").join("llvm-profdata"))
}
