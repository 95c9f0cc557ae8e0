//! Programs that end by themselves.

use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::clock::poll;
use crate::{Setup, block_on};

/// Maximum time until a process that cannot work has ended with an error.
const LIMIT: Duration = Duration::from_secs(30);

/// Runs a command that must end by itself.
pub fn ends(command: &mut Command) -> Result<Output> {
    let mut child = command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
    let ended =
        block_on(async { Ok(poll(LIMIT, async || child.try_wait().ok().flatten()).await) })?;
    if ended.is_none() {
        child.kill()?;
        let output = child.wait_with_output()?;
        anyhow::bail!("it runs on; it said {}", text(&output));
    }
    Ok(child.wait_with_output()?)
}

/// The standard output and error of a process.
pub fn text(output: &Output) -> String {
    let (out, err) = (&output.stdout, &output.stderr);
    format!(
        "{}{}",
        String::from_utf8_lossy(out),
        String::from_utf8_lossy(err)
    )
}

/// Checks that a process ended in failure and named `reason`.
pub fn refuses(output: &Output, reasons: &[&str]) -> Result<()> {
    let text = text(output);
    ensure!(
        !output.status.success(),
        "it ended with {}: {text}",
        output.status
    );
    ensure!(
        !text.contains("panicked at"),
        "a panic is no clear error: {text}"
    );
    let lower = text.to_lowercase();
    ensure!(
        reasons
            .iter()
            .any(|reason| lower.contains(&reason.to_lowercase())),
        "none of {reasons:?} is in {text}"
    );
    Ok(())
}

/// Makes the data directory of a member that does not run yet.
pub fn restore(restorer: &Path, backup: &Path, member: &Setup) -> Result<()> {
    restore_with(restorer, backup, member, &[])
}

/// The same with further flags.
pub fn restore_with(restorer: &Path, backup: &Path, member: &Setup, flags: &[&str]) -> Result<()> {
    let words = restore_words(backup, member);
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    tool(restorer, &[&words, flags].concat()).map(drop)
}

/// The arguments with which ferroctl and etcdutl restore a member.
pub fn restore_words(backup: &Path, member: &Setup) -> Vec<String> {
    let command = ["snapshot", "restore", &backup.to_string_lossy()].map(str::to_owned);
    command.into_iter().chain(member_flags(member)).collect()
}

/// The flags with which a restore makes this member.
pub fn member_flags(member: &Setup) -> [String; 4] {
    [
        format!("--name={}", member.name()),
        format!("--initial-cluster={}", member.initial_cluster()),
        format!("--initial-advertise-peer-urls={}", member.advertised_url()),
        format!("--data-dir={}", member.data_dir().display()),
    ]
}

/// Runs a program that must succeed, and returns its output.
pub fn tool(program: &Path, args: &[&str]) -> Result<String> {
    let output = Command::new(program).args(args).output()?;
    ensure!(
        output.status.success(),
        "{} {args:?}: {}",
        program.display(),
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(String::from_utf8(output.stdout)?)
}

/// Runs a command that must succeed, while the clients of this thread go on.
pub async fn output(mut command: Command) -> Result<String> {
    let words: Vec<_> = command.get_args().map(ToOwned::to_owned).collect();
    let ended = tokio::task::spawn_blocking(move || command.stdin(Stdio::null()).output());
    let ended = ended.await??;
    ensure!(ended.status.success(), "{words:?}: {}", text(&ended));
    Ok(String::from_utf8(ended.stdout)?)
}
