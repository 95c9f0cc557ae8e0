//! Runs the commands in a page of the documentation.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use ferrod_harness::binaries;

/// Runs each block of commands in order, and compares the output with the block of text behind it,
/// if there is one. Words in capital letters in that text stand for anything.
///
/// # Errors
/// When a command fails, or prints something else.
pub(super) fn run(page: &str, client: &Path, endpoint: &str) -> Result<()> {
    let path = binaries::workspace().join(page);
    let text = std::fs::read_to_string(&path).context(page.to_owned())?;
    // The page calls the client by its name.
    let folder = tempfile::tempdir()?;
    std::os::unix::fs::symlink(std::path::absolute(client)?, folder.path().join("ferroctl"))?;
    let programs = std::env::var("PATH")?;
    let programs = format!("{}:{programs}", folder.path().display());
    let blocks = blocks(&text);
    let mut count = 0;
    for (at, (language, commands)) in blocks.iter().enumerate() {
        if *language != "sh" {
            continue;
        }
        let mut shell = Command::new("sh");
        shell
            .args(["-euc", commands])
            .env("PATH", &programs)
            .env("ETCDCTL_ENDPOINTS", endpoint);
        let done = shell.output()?;
        let output = String::from_utf8_lossy(&done.stdout);
        let errors = String::from_utf8_lossy(&done.stderr);
        ensure!(done.status.success(), "{page}: {commands}{output}{errors}");
        if let Some(("text", expected)) = blocks.get(at + 1) {
            ensure!(
                is_like(&output, expected),
                "{page}: {commands}expected {expected}got {output}"
            );
        }
        count += 1;
    }
    ensure!(count > 0, "{page} has no commands");
    println!("{page}: {count} examples work");
    Ok(())
}

/// The language and the lines of each code block.
fn blocks(page: &str) -> Vec<(&str, &str)> {
    let inside = page.split("```").skip(1).step_by(2);
    inside.filter_map(|block| block.split_once('\n')).collect()
}

fn is_like(output: &str, expected: &str) -> bool {
    let is_any = |word: &str| word.len() > 1 && word.bytes().all(|b| b.is_ascii_uppercase());
    let (got, wanted) = (output.split_whitespace(), expected.split_whitespace());
    got.clone().count() == wanted.clone().count()
        && got
            .zip(wanted)
            .all(|(got, wanted)| got == wanted || is_any(wanted))
}
