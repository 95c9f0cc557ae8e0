//! `ferroctl` as a process, with a terminal or without.

use std::fs::File;
use std::io::{Read as _, Write as _};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::PATIENCE;
use ferrod_harness::clock::poll;
use ferrod_harness::programs::text;
use rustix::fs::{Mode, OFlags};
use rustix::process::{Pid, Signal, kill_process};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};

/// Limit for a command with a million keys.
const LIMIT: Duration = Duration::from_secs(1200);

/// A command that has ended.
pub(super) struct Ended {
    code: Option<i32>,
    pub(super) printed: String,
}

impl Ended {
    pub(super) async fn without_terminal(mut command: Command) -> Result<Ended> {
        let output = tokio::task::spawn_blocking(move || command.stdin(Stdio::null()).output());
        let output = output.await??;
        Ok(Ended {
            code: output.status.code(),
            printed: text(&output),
        })
    }

    /// Checks the exit code, and that each of the texts was printed.
    pub(super) fn check(&self, code: i32, texts: &[&str]) -> Result<()> {
        let Ended { printed, .. } = self;
        ensure!(self.code == Some(code), "code {:?}: {printed}", self.code);
        for text in texts {
            ensure!(printed.contains(text), "{text:?} is not in: {printed}");
        }
        Ok(())
    }
}

/// A command that runs on a terminal. Dropping it kills the process.
pub(super) struct Run {
    child: Child,
    keyboard: File,
    /// A thread shares it until the process has closed the terminal.
    screen: Arc<Mutex<Vec<u8>>>,
}

impl Run {
    pub(super) fn start(mut command: Command) -> Result<Run> {
        // Processes of other tests must not inherit either side.
        let terminal = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC)?;
        grantpt(&terminal)?;
        unlockpt(&terminal)?;
        let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC;
        let side = rustix::fs::open(ptsname(&terminal, Vec::new())?, flags, Mode::empty())?;
        command.stdin(side.try_clone()?).stdout(side.try_clone()?);
        let run = Run {
            child: command.stderr(side).spawn()?,
            keyboard: File::from(terminal),
            screen: Arc::default(),
        };
        let (mut terminal, screen) = (run.keyboard.try_clone()?, run.screen.clone());
        std::thread::spawn(move || {
            let mut buffer = [0; 4096];
            // Linux reports the end as an error.
            while let Ok(len @ 1..) = terminal.read(&mut buffer) {
                let mut screen = screen.lock().expect("no thread has panicked");
                screen.extend_from_slice(&buffer[..len]);
            }
        });
        Ok(run)
    }

    /// Starts a command, and waits until it has compared the keys and asks.
    pub(super) async fn until_question(command: Command) -> Result<Run> {
        let run = Run::start(command)?;
        let asks = || run.shown().ends_with("[y/N] ");
        poll(PATIENCE, async || (run.is_over() || asks()).then_some(())).await;
        ensure!(asks(), "no question: {}", run.shown());
        Ok(run)
    }

    pub(super) fn pid(&self) -> u32 {
        self.child.id()
    }

    fn shown(&self) -> String {
        let screen = self.screen.lock().expect("no thread has panicked");
        String::from_utf8_lossy(&screen).replace("\r\n", "\n")
    }

    pub(super) fn is_over(&self) -> bool {
        Arc::strong_count(&self.screen) == 1
    }

    pub(super) fn type_line(&mut self, line: &str) -> Result<()> {
        Ok(writeln!(self.keyboard, "{line}")?)
    }

    /// Sends the signal of Ctrl-C.
    pub(super) fn interrupt(&self) -> Result<()> {
        Ok(kill_process(Pid::from_child(&self.child), Signal::INT)?)
    }

    pub(super) async fn answer(mut self, line: &str) -> Result<Ended> {
        self.type_line(line)?;
        self.end().await
    }

    pub(super) async fn end(mut self) -> Result<Ended> {
        let over = poll(LIMIT, async || self.is_over().then_some(())).await;
        over.with_context(|| format!("it runs on: {}", self.shown()))?;
        Ok(Ended {
            code: self.child.wait()?.code(),
            printed: self.shown(),
        })
    }
}

impl Drop for Run {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
