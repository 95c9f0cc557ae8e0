//! SeaweedFS as a process: master, volume server, filer and S3 gateway, all on loopback.

use std::fs::File;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};
use tokio::net::TcpStream;

use super::{ACCESS_KEY, BUCKET, SECRET_KEY};
use crate::clock::poll;
use crate::{PATIENCE, binaries, block_on, free_port, pages, without_proxy};

/// It reaches nothing but itself, and needs little disk.
const FLAGS: [&str; 10] = [
    "-ip=127.0.0.1",
    "-ip.bind=127.0.0.1",
    "-master.telemetry=false",
    "-master.peers=none",
    "-master.volumeSizeLimitMB=1024",
    "-volume.max=100",
    "-volume.minFreeSpace=100MiB",
    "-s3",
    "-s3.ip.bind=127.0.0.1",
    "-s3.port.iceberg=0",
];

/// The ports that no test needs to know.
const OTHER_PORTS: [&str; 2] = ["master.port", "volume.port"];

/// Each of them has a port for gRPC, and a socket in `/tmp` that no flag moves.
const SERVICES: [&str; 4] = ["master", "volume", "filer", "s3"];

/// A running SeaweedFS. Dropping it kills the process.
#[derive(Debug)]
pub struct Seaweed {
    child: Child,
    port: u16,
    sockets: Vec<String>,
}

impl Seaweed {
    /// Starts it with its data and `weed.log` in `folder`, and waits until its bucket takes files.
    ///
    /// # Errors
    /// [`NotRun`](crate::not_run::NotRun) if it is not installed, or if it does not start.
    pub fn start(folder: &Path) -> Result<Seaweed> {
        let mut command = Command::new(binaries::installed("seaweedfs", "bin/weed")?);
        std::fs::create_dir_all(folder)?;
        let identities = serde_json::json!({"identities": [{
            "name": "ferrod",
            "credentials": [{"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}],
            "actions": ["Read", "List", "Write"],
        }]});
        std::fs::write(folder.join("s3.json"), identities.to_string())?;
        let (port, filer) = (free_port()?, free_port()?);
        let log = folder.join("weed.log");
        without_proxy(&mut command)
            .current_dir(folder)
            .args(["-logtostderr", "server", "-dir=.", "-s3.config=s3.json"])
            .args(["-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock"])
            .args(FLAGS)
            .args([format!("-s3.port={port}"), format!("-filer.port={filer}")])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(File::create(&log)?);
        for name in OTHER_PORTS {
            command.arg(format!("-{name}={}", free_port()?));
        }
        let mut sockets = Vec::new();
        for service in SERVICES {
            let port = free_port()?;
            command.arg(format!("-{service}.port.grpc={port}"));
            sockets.push(format!("/tmp/seaweedfs-{service}-grpc-{port}.sock"));
        }
        let child = command.spawn().context("start SeaweedFS")?;
        let mut seaweed = Seaweed {
            child,
            port,
            sockets,
        };
        // Not on the runtime of the caller, if it has one.
        let ready = std::thread::scope(|scope| {
            let waiting = scope.spawn(|| block_on(seaweed.make_bucket(filer)));
            waiting.join().expect("waiting does not panic")
        });
        ready.with_context(|| format!("see {}", log.display()))?;
        Ok(seaweed)
    }

    /// The first file in the folder of a bucket makes the bucket and its volumes.
    async fn make_bucket(&mut self, filer: u16) -> Result<()> {
        let filer = format!("http://127.0.0.1:{filer}");
        let path = format!("/buckets/{BUCKET}/first");
        let ready = poll(PATIENCE, async || {
            if !matches!(self.child.try_wait(), Ok(None)) {
                return Some(false);
            }
            // Not a page: the gateway would keep its connection open for two minutes.
            TcpStream::connect(("127.0.0.1", self.port)).await.ok()?;
            let page = pages::ask(&filer, "PUT", &path, b"first").await.ok()?;
            (page.status / 100 == 2).then_some(true)
        });
        ensure!(ready.await == Some(true), "SeaweedFS does not serve");
        Ok(())
    }

    /// A prefix in its bucket, for `--backup-url`.
    pub fn url(&self) -> String {
        super::url()
    }

    /// Where it listens, for `--backup-endpoint`.
    pub fn endpoint(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    /// The variables with its credentials, region and endpoint.
    pub fn env(&self) -> Vec<(String, String)> {
        super::env(&self.endpoint())
    }

    /// The id of the process.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Pauses the process, so that requests hang.
    ///
    /// # Errors
    /// If it cannot be signalled.
    pub fn pause(&self) -> Result<()> {
        Ok(kill_process(Pid::from_child(&self.child), Signal::STOP)?)
    }

    /// Lets a paused process continue.
    ///
    /// # Errors
    /// If it cannot be signalled.
    pub fn resume(&self) -> Result<()> {
        Ok(kill_process(Pid::from_child(&self.child), Signal::CONT)?)
    }
}

impl Drop for Seaweed {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
        for socket in &self.sockets {
            let _ = std::fs::remove_file(socket);
        }
    }
}
