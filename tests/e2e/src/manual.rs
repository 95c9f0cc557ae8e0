//! Runs the commands in the pages of the manual, by the scripts in `tests/manual/`.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use ferrod_harness::binaries::{self, workspace};
use ferrod_harness::parallel::side_by_side;
use ferrod_harness::programs::text;
use ferrod_harness::{Cases, alone};

/// The pages whose commands are all run by another suite.
const ELSEWHERE: [(&str, &str); 6] = [
    ("directories", "clients"),
    ("helm", "users"),
    ("http", "clients"),
    ("kv", "clients"),
    ("locks", "interop"),
    ("rook", "users"),
];

/// How many pages run at a time; they mostly wait.
const JOBS: usize = 2;

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// The pages, such as `clusters`, or `drill`; all pages if none is given
    pub pages: Vec<String>,
}

/// Runs the script of each page.
///
/// # Errors
/// If a page with commands has no test, or a command does not do what the page says.
pub fn run(options: &Options) -> Result<()> {
    let programs = tempfile::tempdir()?;
    for (name, program) in [
        ("ferrod", binaries::ferrod()?),
        ("ferroctl", binaries::ferroctl()?),
        ("e2e", std::env::current_exe()?),
        ("etcd", binaries::etcd("etcd")?),
        ("etcdctl", binaries::etcd("etcdctl")?),
        ("etcdutl", binaries::etcd("etcdutl")?),
    ] {
        std::os::unix::fs::symlink(std::path::absolute(program)?, programs.path().join(name))?;
    }
    let path = format!("{}:{}", programs.path().display(), std::env::var("PATH")?);
    let pages = match options.pages.is_empty() {
        true => pages_with_scripts()?,
        false => options.pages.clone(),
    };
    alone()?;
    let cases = Cases::default();
    side_by_side(&pages, JOBS, |page| {
        cases.run(page, || {
            let mut bash = Command::new("setpriv");
            // The time is also up when this program is killed.
            bash.args(["--pdeathsig=ALRM", "timeout", "--signal=KILL", "900"]);
            bash.arg("bash").arg(script(page));
            let output = bash.env("PATH", &path).output().context("start bash")?;
            ensure!(
                output.status.success(),
                "{}\n{}",
                output.status,
                text(&output)
            );
            Ok(())
        });
    });
    cases.finish()
}

fn script(page: &str) -> PathBuf {
    workspace().join(format!("tests/manual/{page}.sh"))
}

/// The pages that have commands, unless another suite runs them.
fn pages_with_scripts() -> Result<Vec<String>> {
    let mut files = vec![workspace().join("README.md")];
    for entry in std::fs::read_dir(workspace().join("docs"))? {
        files.push(entry?.path());
    }
    let mut pages = Vec::new();
    for file in files.iter().filter(|file| file.is_file()) {
        let (name, text) = (name_of(file), std::fs::read_to_string(file)?);
        if ELSEWHERE.iter().any(|(page, _)| *page == name) {
            continue;
        }
        for language in ["console", "bash", "shell"] {
            ensure!(
                !text.contains(&format!("```{language}")),
                "{name}: only blocks of `sh` are run"
            );
        }
        if text.contains("```sh\n") {
            ensure!(
                script(&name).is_file(),
                "no test runs the commands in {name}"
            );
            pages.push(name);
        }
    }
    pages.sort();
    Ok(pages)
}

fn name_of(page: &Path) -> String {
    let name = page.file_stem().unwrap_or_default();
    name.to_string_lossy().to_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_page_with_commands_has_a_test() {
        assert!(
            pages_with_scripts()
                .unwrap()
                .contains(&"clusters".to_owned())
        );
    }
}
