//! Runs the examples of a page in `docs/`, so that they stay true.

use std::process::Command;

use anyhow::{Context, Result, ensure};

/// The address in the examples.
const ADDRESS: &str = "localhost:2379";

/// Runs the commands in the console blocks of a page against a fresh member, and compares what they
/// print. Returns their number.
///
/// # Errors
/// If one prints something else.
pub fn run_page(page: &str, endpoint: &str) -> Result<usize> {
    let path = ferrod_harness::binaries::workspace()
        .join("docs")
        .join(page);
    let text = std::fs::read_to_string(&path)?;
    let address = endpoint.strip_prefix("http://").context("an http URL")?;
    let mut count = 0;
    for block in text.split("```console\n").skip(1) {
        let block = block.split("```").next().unwrap_or("");
        for example in block.split("$ ").skip(1) {
            let (command, wanted) = example.split_once('\n').unwrap_or((example, ""));
            let output = Command::new("sh")
                .args(["-c", &command.replace(ADDRESS, address)])
                .output()?;
            let printed = String::from_utf8_lossy(&output.stdout).replace(address, ADDRESS);
            let errors = String::from_utf8_lossy(&output.stderr);
            ensure!(
                printed.trim_end() == wanted.trim_end(),
                "{page}: {command}\nwanted {wanted}\n   got {printed}\n{errors}"
            );
            count += 1;
        }
    }
    ensure!(count > 0, "{page} has no examples");
    Ok(count)
}
