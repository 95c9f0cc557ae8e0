//! A proxy as a process.

use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result};

use crate::clock::poll;
use crate::programs::ends;
use crate::{PATIENCE, free_port};

/// A running proxy. Dropping it kills the process.
#[derive(Debug)]
pub struct Proxy {
    child: Child,
    address: String,
}

impl Proxy {
    /// Starts `program`, which is `gateway` or `grpc-proxy`, and waits until it listens.
    pub fn start(
        binary: &Path,
        program: &str,
        members: &[String],
        flags: &[&str],
    ) -> Result<Proxy> {
        let address = format!("127.0.0.1:{}", free_port()?);
        let mut command = Command::new(binary);
        command
            .args([program, "start"])
            .arg(format!("--listen-addr={address}"))
            .arg(format!("--endpoints={}", members.join(",")))
            .args(flags)
            .stdin(Stdio::null())
            .stderr(Stdio::null());
        if program == "grpc-proxy" {
            command.arg(format!("--advertise-client-url={address}"));
        }
        let child = command.spawn();
        let mut proxy = Proxy {
            child: child.with_context(|| format!("start {}", binary.display()))?,
            address,
        };
        let address = proxy.address.clone();
        let mut listens = || {
            let has_ended = proxy.child.try_wait().is_ok_and(|ended| ended.is_some());
            let connected = std::net::TcpStream::connect(&address).is_ok();
            (connected || has_ended).then_some(connected)
        };
        // Not on the runtime of the caller, if it has one.
        let listens = std::thread::scope(|scope| {
            let waiting = scope
                .spawn(|| crate::block_on(async { Ok(poll(PATIENCE, async || listens()).await) }));
            waiting.join().expect("waiting does not panic")
        })?;
        anyhow::ensure!(listens == Some(true), "the {program} does not listen");
        Ok(proxy)
    }

    /// Starts it with flags that it must refuse, and returns what it says.
    pub fn refusal(binary: &Path, program: &str, flags: &[String]) -> Result<String> {
        let output = ends(Command::new(binary).args([program, "start"]).args(flags))?;
        anyhow::ensure!(!output.status.success(), "{flags:?} are accepted");
        Ok(String::from_utf8_lossy(&output.stderr).into_owned())
    }

    /// The URL for clients.
    pub fn endpoint(&self) -> String {
        format!("http://{}", self.address)
    }

    /// The port for clients.
    pub fn port(&self) -> Result<u16> {
        let port = self.address.rsplit(':').next().unwrap_or_default();
        port.parse().context("the address has a port")
    }

    /// The id of the process.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Host and port for clients.
    pub fn address(&self) -> &str {
        &self.address
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
