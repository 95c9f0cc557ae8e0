//! Settings and requests at the edge of what etcd accepts.

use std::process::{Command, Output};

use anyhow::{Result, ensure};
use ferrod_harness::programs::{refuses, text};
use ferrod_harness::{Program, Setup};

use crate::{FERROCTL, FERROD};

fn run(member: &Setup, words: &[&str]) -> Result<Output> {
    let mut command = Command::new(*FERROCTL);
    command.args(["--endpoints", &member.endpoint(), "--command-timeout=60s"]);
    Ok(command.args(words).output()?)
}

#[test]
fn a_way_back_beyond_the_quota_is_refused() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let setup = Setup::new(Program::new(*FERROD), folder.path())?;
    let ferroctl = |words: &[&str]| run(&setup, words);
    let succeeds = |words: &[&str], said: &str| {
        let output = ferroctl(words)?;
        ensure!(
            output.status.success() && text(&output).contains(said),
            "{}",
            text(&output)
        );
        Ok(())
    };
    let member = setup.start()?;
    for _ in 0..30 {
        succeeds(&["put", "key", &"Running, ".repeat(11_000)], "OK")?;
    }
    succeeds(&["migrate", "--check"], "MB in etcd")?;
    member.stop()?;

    let member = setup
        .clone()
        .flag("--quota-backend-bytes=2000000")
        .start()?;
    let advice = ["MB in etcd", "2.0 MB", "--quota-backend-bytes"];
    refuses(&ferroctl(&["migrate", "--check"])?, &advice)?;
    member.stop()?;
    let dir = format!("--data-dir={}", setup.data_dir().display());
    refuses(&ferroctl(&["migrate", "--to-etcd=3.7", &dir])?, &advice)?;
    succeeds(
        &[
            "migrate",
            "--to-etcd=3.7",
            &dir,
            "--quota-backend-bytes=8000000",
        ],
        "of etcd now",
    )
}
