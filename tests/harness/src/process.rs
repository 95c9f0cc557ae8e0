//! A server as a process. Starts any program that takes etcd's flags, and can stop, kill and pause
//! it.
//!
//! [`Program`] is what several members have in common, [`Setup`] is all that one member needs, and
//! [`Member`] is its process.

mod program;
mod setup;

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ExitStatus, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};

use crate::clock::now;
pub use program::Program;
pub use setup::Setup;

/// The log message of a member that accepts clients. Other tools wait for the same text.
const READY: &str = "ready to serve client requests";

/// How long a start may take; a member that replays a long log needs some of it.
const START_LIMIT: Duration = Duration::from_secs(120);

/// How long a process may take to end. This is much longer than necessary.
const END_LIMIT: Duration = Duration::from_secs(60);

impl Setup {
    /// Starts the member and waits until it serves.
    ///
    /// # Errors
    /// When it ends or stays silent instead; the message carries the end of its log.
    pub fn start(&self) -> Result<Member> {
        self.spawn()?.wait()
    }

    /// Starts the member without waiting: one of several serves only when others run, too.
    ///
    /// # Errors
    /// When the process cannot be started.
    pub fn spawn(&self) -> Result<Member> {
        let mut child = self
            .command()
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .with_context(|| format!("start {}", self.program.binary.display()))?;
        let stderr = child.stderr.take().context("stderr is piped")?;
        let log = std::fs::OpenOptions::new()
            .create(true)
            .append(true)
            .open(self.log_path())?;
        let (ready, copying) = follow(stderr, log);
        let setup = self.clone();
        Ok(Member {
            setup,
            child,
            ready: Some(ready),
            copying,
        })
    }
}

/// The process of a member, which may not serve yet; dropping it kills the process.
#[derive(Debug)]
pub struct Member {
    setup: Setup,
    child: Child,
    /// Gets a message when the member serves. `None` after [`Member::wait`].
    ready: Option<Receiver<()>>,
    /// Is disconnected when the whole log has been copied.
    copying: Receiver<()>,
}

impl Member {
    /// The setup with which the member was started, and can be started again.
    pub fn setup(&self) -> &Setup {
        &self.setup
    }

    /// The process id, for `/proc`.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Waits until the member serves.
    ///
    /// # Errors
    /// When it ends or stays silent instead; the message carries the end of its log.
    pub fn wait(mut self) -> Result<Self> {
        let Some(ready) = self.ready.take() else {
            return Ok(self);
        };
        let binary = self.setup.program.binary.display();
        let log = || self.setup.log_tail(8);
        match ready.recv_timeout(START_LIMIT) {
            Ok(()) => Ok(self),
            Err(RecvTimeoutError::Disconnected) => {
                bail!("{binary} ended while starting\n{}", log())
            }
            Err(RecvTimeoutError::Timeout) => {
                bail!("{binary} did not serve within {START_LIMIT:?}\n{}", log())
            }
        }
    }

    /// Ends the process with SIGKILL, as a crash does.
    ///
    /// # Errors
    /// When the process cannot be waited for.
    pub fn kill(mut self) -> Result<()> {
        self.child.kill()?;
        self.child.wait()?;
        Ok(())
    }

    /// Sends SIGKILL and does not wait for the end.
    ///
    /// # Errors
    /// When the process cannot be signalled.
    pub fn signal_kill(&mut self) -> Result<()> {
        Ok(self.child.kill()?)
    }

    /// Ends the process with SIGTERM and waits for it.
    ///
    /// # Errors
    /// When the process cannot be signalled or waited for.
    pub fn stop(mut self) -> Result<ExitStatus> {
        self.ask_to_stop()?;
        Ok(self.child.wait()?)
    }

    /// Sends SIGTERM and does not wait.
    ///
    /// # Errors
    /// When the process cannot be signalled.
    pub fn ask_to_stop(&self) -> Result<()> {
        Ok(kill_process(Pid::from_child(&self.child), Signal::TERM)?)
    }

    /// Pauses the process, and waits until it does nothing any more.
    ///
    /// # Errors
    /// If it cannot be signalled, or continues to run.
    pub fn pause(&self) -> Result<()> {
        const LIMIT: Duration = Duration::from_secs(30);
        kill_process(Pid::from_child(&self.child), Signal::STOP)?;
        let deadline = now() + LIMIT;
        while !self.is_paused()? {
            ensure!(now() < deadline, "it does not pause");
            std::thread::park_timeout(Duration::from_millis(1));
        }
        Ok(())
    }

    fn is_paused(&self) -> Result<bool> {
        for task in std::fs::read_dir(format!("/proc/{}/task", self.pid()))? {
            let status = std::fs::read_to_string(task?.path().join("status"))?;
            if !status.contains("State:\tT") {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Lets a paused process continue.
    ///
    /// # Errors
    /// When the process cannot be signalled.
    pub fn resume(&self) -> Result<()> {
        Ok(kill_process(Pid::from_child(&self.child), Signal::CONT)?)
    }

    /// Waits a while for the process to end by itself.
    ///
    /// # Errors
    /// When it runs on.
    pub fn end(mut self) -> Result<ExitStatus> {
        let deadline = now() + END_LIMIT;
        while now() < deadline {
            if let Some(status) = self.child.try_wait()? {
                return Ok(status);
            }
            std::thread::park_timeout(Duration::from_millis(10));
        }
        bail!("it still runs\n{}", self.setup.log_tail(8))
    }

    /// Whether the process still runs.
    pub fn is_running(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        // This only fails if the process has already ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
        // Tests read the last lines next. A launcher may have left a process that holds the pipe.
        let _ = self.copying.recv_timeout(Duration::from_secs(2));
    }
}

/// Copies the log to a file on another thread. The first receiver reports the line which means that
/// the server is ready, and the second is disconnected at the end of the log.
fn follow(
    stderr: impl std::io::Read + Send + 'static,
    mut log: std::fs::File,
) -> (Receiver<()>, Receiver<()>) {
    let (ready, ready_rx) = channel();
    let (copying, copying_rx) = channel();
    std::thread::spawn(move || {
        let _copying = copying;
        let mut ready = Some(ready);
        for line in BufReader::new(stderr).lines() {
            let Ok(line) = line else { return };
            let _ = writeln!(log, "{line}");
            if line.contains(READY)
                && let Some(ready) = ready.take()
            {
                let _ = ready.send(());
            }
        }
    });
    (ready_rx, copying_rx)
}
