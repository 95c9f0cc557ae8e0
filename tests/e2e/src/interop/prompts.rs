//! What a terminal shows while a command asks for a password.

use std::fs::File;
use std::io::{Read, Write};
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use rustix::termios::{LocalModes, tcgetattr};

use super::wait;

const PASSWORD: &str = "not to be seen";

/// Runs a command on a terminal, types the password after each prompt, and returns all that the
/// terminal shows.
///
/// The command has no endpoint, so it ends after the prompts.
///
/// # Errors
/// When the terminal shows the password, or the command does not prompt.
pub(super) fn transcript(client: &Path, args: &[&str], prompts: &[&str]) -> Result<String> {
    let terminal = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY)?;
    grantpt(&terminal)?;
    unlockpt(&terminal)?;
    let name = ptsname(&terminal, Vec::new())?;
    let side = File::options()
        .read(true)
        .write(true)
        .open(name.to_str()?)?;
    let mut command = Command::new(client);
    command
        .arg("--endpoints=")
        .args(args)
        .stdin(side.try_clone()?)
        .stdout(side.try_clone()?)
        .stderr(side);
    let mut child = command.spawn()?;
    // It holds the other side of the terminal, which must be closed before the output can end.
    drop(command);
    let mut terminal = File::from(terminal);
    let mut shown = String::new();
    for prompt in prompts {
        while !shown.ends_with(prompt) {
            let goes_on = read(&mut terminal, &mut shown);
            ensure!(goes_on, "no prompt {prompt:?}: {shown}");
        }
        // etcdctl prompts before it switches off the echo.
        wait(|| is_hidden(&terminal).then_some(()))?.context("the terminal shows what is typed")?;
        writeln!(terminal, "{PASSWORD}")?;
    }
    while read(&mut terminal, &mut shown) {}
    child.wait().context("the command has ended")?;
    ensure!(!shown.contains(PASSWORD), "the password is shown: {shown}");
    Ok(shown)
}

fn is_hidden(terminal: &File) -> bool {
    tcgetattr(terminal).is_ok_and(|modes| !modes.local_modes.contains(LocalModes::ECHO))
}

/// Adds what the terminal shows next. Returns `false` at the end, which Linux reports as an error.
fn read(terminal: &mut File, shown: &mut String) -> bool {
    let mut buffer = [0; 1024];
    let len = terminal.read(&mut buffer).unwrap_or(0);
    shown.push_str(&String::from_utf8_lossy(&buffer[..len]));
    len > 0
}
