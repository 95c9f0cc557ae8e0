//! Azurite, the emulator of Azure Blob Storage, as a process on loopback with one container.

use std::fs::File;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, ensure};
use aws_lc_rs::hmac;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use rustix::process::{Pid, Signal, kill_process};

use crate::clock::poll;
use crate::s3::SECRET_KEY;
use crate::{PATIENCE, binaries, block_on, free_port, pages, without_proxy};

const ACCOUNT: &str = "ferrodtest";
const CONTAINER: &str = "ferrod";

/// A running Azurite. Dropping it kills the process.
#[derive(Debug)]
pub struct Azurite {
    child: Child,
    endpoint: String,
}

impl Azurite {
    /// Starts it with its data and `azurite.log` in `folder`, and makes the container.
    ///
    /// # Errors
    /// [`NotRun`](crate::not_run::NotRun) if it is not installed, or if it does not start.
    pub fn start(folder: &Path) -> Result<Azurite> {
        let mut command = Command::new(binaries::installed(
            "azurite",
            "node_modules/.bin/azurite-blob",
        )?);
        std::fs::create_dir_all(folder)?;
        let (port, log) = (free_port()?, folder.join("azurite.log"));
        let output = File::create(&log)?;
        without_proxy(&mut command)
            .current_dir(folder)
            .args(["--blobHost", "127.0.0.1", "--blobPort", &port.to_string()])
            .args(["--disableTelemetry", "--skipApiVersionCheck"])
            .env("AZURITE_ACCOUNTS", format!("{ACCOUNT}:{}", key()))
            .stdin(Stdio::null())
            .stdout(output.try_clone()?)
            .stderr(output);
        let mut azurite = Azurite {
            child: command.spawn().context("start Azurite")?,
            endpoint: format!("http://127.0.0.1:{port}"),
        };
        // Not on the runtime of the caller, if it has one.
        let ready = std::thread::scope(|scope| {
            let waiting = scope.spawn(|| block_on(azurite.make_container()));
            waiting.join().expect("waiting does not panic")
        });
        ready.with_context(|| format!("see {}", log.display()))?;
        Ok(azurite)
    }

    async fn make_container(&mut self) -> Result<()> {
        let (path, version) = (format!("/{ACCOUNT}/{CONTAINER}"), "x-ms-version:2023-11-03");
        // The method, and then eleven standard headers that this request does not have.
        let empty = "\n".repeat(11);
        let signed = format!("PUT\n{empty}{version}\n/{ACCOUNT}{path}\nrestype:container");
        let key = hmac::Key::new(hmac::HMAC_SHA256, SECRET_KEY.as_bytes());
        let signature = BASE64_STANDARD.encode(hmac::sign(&key, signed.as_bytes()));
        let headers = format!("{version}\r\nauthorization: SharedKey {ACCOUNT}:{signature}\r\n");
        let target = format!("{path}?restype=container");
        let answer = poll(PATIENCE, async || {
            let answer = pages::ask_with(&self.endpoint, "PUT", &target, &headers, b"").await;
            let has_ended = !matches!(self.child.try_wait(), Ok(None));
            (answer.is_ok() || has_ended).then_some(answer)
        });
        let answer = answer.await.context("Azurite does not serve")??;
        ensure!(answer.status == 201, "no container: {}", answer.text());
        Ok(())
    }

    /// A prefix in its container, for `--backup-url`.
    pub fn url(&self) -> String {
        format!("az://{CONTAINER}/backups")
    }

    /// The variables with its credentials and endpoint.
    pub fn env(&self) -> Vec<(String, String)> {
        let (key, endpoint) = (key(), &self.endpoint);
        let string =
            format!("AccountName={ACCOUNT};AccountKey={key};BlobEndpoint={endpoint}/{ACCOUNT}");
        // They would win if the tests had inherited them.
        let inherited = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
        let emptied = inherited
            .filter(|name| name.starts_with("AZURE_"))
            .map(|name| (name, String::new()));
        let own = [
            ("AZURE_STORAGE_CONNECTION_STRING".to_owned(), string),
            ("NO_PROXY".to_owned(), "127.0.0.1".to_owned()),
        ];
        emptied.chain(own).collect()
    }

    /// Pauses the process, so that requests hang, or lets it continue.
    ///
    /// # Errors
    /// If it cannot be signalled.
    pub fn set_paused(&self, is_paused: bool) -> Result<()> {
        let signal = if is_paused {
            Signal::STOP
        } else {
            Signal::CONT
        };
        Ok(kill_process(Pid::from_child(&self.child), signal)?)
    }
}

impl Drop for Azurite {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn key() -> String {
    BASE64_STANDARD.encode(SECRET_KEY)
}
