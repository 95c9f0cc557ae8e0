//! A command line client, and its commands that go on until they are told to end.

use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};

/// How long anything may take; far more than it needs.
pub(super) const PATIENCE: Duration = Duration::from_secs(30);

/// A client with the endpoint that it talks to.
#[derive(Debug)]
pub(super) struct Tool {
    program: PathBuf,
    endpoint: String,
}

/// A command that goes on.
#[derive(Debug)]
pub(super) struct Running {
    child: Child,
    lines: Receiver<String>,
}

impl Tool {
    pub(super) fn new(program: &Path, endpoint: &str) -> Tool {
        Tool {
            program: program.to_owned(),
            endpoint: endpoint.to_owned(),
        }
    }

    fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command
            .arg(format!("--endpoints={}", self.endpoint))
            .args(args)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        command
    }

    /// Runs a command that ends by itself, and returns its output.
    pub(super) fn output(&self, args: &[&str]) -> Result<String> {
        self.output_with(args, "")
    }

    pub(super) fn output_with(&self, args: &[&str], input: &str) -> Result<String> {
        let mut child = self.command(args).spawn()?;
        let mut stdin = child.stdin.take().context("stdin is piped")?;
        stdin.write_all(input.as_bytes())?;
        drop(stdin);
        let done = child.wait_with_output()?;
        ensure!(done.status.success(), "{args:?}: {}", done.status);
        Ok(String::from_utf8_lossy(&done.stdout).into_owned())
    }

    pub(super) fn start(&self, args: &[&str]) -> Result<Running> {
        Running::start(self.command(args))
    }
}

impl Running {
    /// Starts any program whose output is piped.
    pub(super) fn start(mut command: Command) -> Result<Running> {
        let mut child = command.spawn()?;
        let stdout = child.stdout.take().context("stdout is piped")?;
        let (sender, lines) = channel();
        std::thread::spawn(move || {
            for line in BufReader::new(stdout).lines().map_while(Result::ok) {
                if sender.send(line).is_err() {
                    return;
                }
            }
        });
        Ok(Running { child, lines })
    }

    /// The next line of output.
    pub(super) fn line(&mut self) -> Result<String> {
        self.lines.recv_timeout(PATIENCE).context("no output")
    }

    pub(super) fn is_silent(&self) -> bool {
        self.lines.try_recv().is_err()
    }

    /// Sends a signal, and returns the exit code.
    pub(super) fn end(mut self, signal: Signal) -> Result<Option<i32>> {
        let pid = Pid::from_child(&self.child);
        kill_process(pid, signal)?;
        Ok(self.child.wait()?.code())
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // It has usually ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
