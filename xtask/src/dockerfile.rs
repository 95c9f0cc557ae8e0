//! `cargo xtask dockerfile`: executes the first stage of the Dockerfile in a fresh Debian root,
//! without a container engine, and starts the programs that it has built.

mod debian;
mod stage;

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::shell;
use debian::DebianRoot;
use stage::{Stage, Step};

/// What the programs in the image are called, and how they tell their version.
const PROGRAMS: [(&str, &str); 5] = [
    ("ferrod", "--version"),
    ("etcd", "--version"),
    ("ferroctl", "version"),
    ("etcdctl", "version"),
    ("etcdutl", "version"),
];

/// Executes the stage in `target/dockerfile`, which is kept if a step fails.
///
/// # Errors
/// If a step fails, or a program does not start. [`NotRun`](crate::not_run::NotRun) if no Debian
/// root can be made here.
pub(crate) fn run(root: &Path, dockerfile: &Path, variables: &[(&str, &str)]) -> Result<()> {
    let stage = Stage::read(&std::fs::read_to_string(root.join(dockerfile))?)?;
    let folder = shell::target(root).join("dockerfile");
    let debian = DebianRoot::create(&folder, &stage.release)?;
    let mut working_dir = "/";
    for step in &stage.steps {
        match step {
            Step::Run(line) => shell::run(
                debian
                    .shell(working_dir, line)
                    .envs(variables.iter().copied()),
            )?,
            Step::WorkingDir(path) => {
                std::fs::create_dir_all(debian.path(path))?;
                working_dir = path;
            }
            Step::CopyContext => copy_context(root, &debian.path(working_dir))?,
        }
    }
    for path in &stage.results {
        ensure!(debian.path(path).exists(), "the stage has not made {path}");
    }
    for (name, argument) in PROGRAMS {
        // Among the files of the image alone, where a program that needs a library cannot start.
        let mut alone = Command::new("unshare");
        alone.arg("--root").arg(debian.path(&stage.results[0]));
        shell::run(alone.args([&format!("/usr/local/bin/{name}"), argument]))?;
    }
    Ok(std::fs::remove_dir_all(folder)?)
}

/// Copies the repository, without the names in the Dockerfile's list of ignored files.
fn copy_context(root: &Path, to: &Path) -> Result<()> {
    let ignored = std::fs::read_to_string(root.join("deploy/Dockerfile.dockerignore"))?;
    let mut copy = Command::new("cp");
    copy.arg("--archive");
    for entry in std::fs::read_dir(root)? {
        let entry = entry?;
        if !ignored.lines().any(|name| entry.file_name() == name) {
            copy.arg(entry.path());
        }
    }
    shell::output(copy.arg(to)).context("copy the source")?;
    Ok(())
}
