//! A cluster of etcds and one ferrod, with a client for each member.

use std::fmt;
use std::net::TcpListener;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::{Client, Cluster, PATIENCE, Program};
use ferrod_proto::etcdserverpb::{AuthEnableResponse, AuthenticateResponse};
use prost::Message;
use tonic::Status;

use crate::differential::users::{Call, call, enabling, login};

/// The number of the first etcd.
pub(super) const ETCD: usize = 0;
/// The number of the ferrod.
pub(super) const FERROD: usize = 1;

/// The password that `root` always has.
const ROOT_PASSWORD: &str = "one";

/// Without the strict checks, refused changes of the membership reach the log.
const FLAGS: [&str; 3] = [
    "--bcrypt-cost=4",
    "--unsafe-no-fsync",
    "--strict-reconfig-check=false",
];

/// The version of the etcds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Version {
    minor: u32,
    patch: u32,
}

impl Version {
    fn parse(text: &str) -> Option<Version> {
        let (minor, patch) = text.strip_prefix("3.")?.split_once('.')?;
        Some(Version {
            minor: minor.parse().ok()?,
            patch: patch.parse().ok()?,
        })
    }

    pub(super) fn is_3_6(self) -> bool {
        self.minor == 6
    }

    /// Earlier versions check fewer rights, and are not supported with authentication.
    pub(super) fn checks_all_rights(self) -> bool {
        !self.is_3_6() || self.patch >= 11
    }

    /// Earlier versions list a learner as a voter after an update that an etcd has proposed.
    pub(super) fn keeps_updated_learners(self) -> bool {
        !self.is_3_6() || self.patch >= 12
    }

    /// Earlier versions accept the puts of nested transactions despite `NOSPACE`.
    pub(super) fn counts_nested_puts(self) -> bool {
        !self.is_3_6() || self.patch >= 14
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "3.{}.{}", self.minor, self.patch)
    }
}

/// A running cluster.
pub(super) struct Mixed {
    pub(super) cluster: Cluster,
    pub(super) version: Version,
    pub(super) clients: Vec<Client>,
    /// The addresses of learners that never start. Nothing answers there.
    silent: [TcpListener; 2],
}

impl Mixed {
    /// Starts a new cluster, and waits until it has the version of its etcds.
    pub(super) async fn start(
        etcd: &Path,
        folder: &Path,
        members: usize,
        etcd_flags: &[&str],
    ) -> Result<Mixed> {
        let with = |program, flags: &[&str]| flags.iter().copied().fold(program, Program::flag);
        let etcd = with(with(Program::new(etcd), &FLAGS), etcd_flags);
        let ferrod = with(Program::ferrod()?, &FLAGS);
        let mut cluster = Cluster::new(etcd, folder, members)?;
        cluster.configure(|member, setup| match member {
            FERROD => setup.program(ferrod.clone()),
            _ => setup,
        });
        cluster.start_all().await?;
        let version = cluster.status(ETCD).await?.version;
        let version = Version::parse(&version).with_context(|| format!("version {version}"))?;
        let wanted = format!("3.{}.0", version.minor);
        let decided = poll(PATIENCE, async || {
            let status = cluster.status(FERROD).await.ok()?;
            (status.storage_version == wanted).then_some(())
        });
        let tail = || {
            format!(
                "the cluster never has version {wanted}\n{}",
                cluster.log_tail(8)
            )
        };
        decided.await.with_context(tail)?;
        let mut clients = Vec::new();
        for member in cluster.members() {
            clients.push(cluster.client(member).await?);
        }
        let listen = || TcpListener::bind("127.0.0.1:0");
        Ok(Mixed {
            cluster,
            version,
            clients,
            silent: [listen()?, listen()?],
        })
    }

    /// Adds to an error which members have stopped, and the ends of all logs. A member that has
    /// stopped is an error by itself.
    pub(super) fn explain(&mut self, done: Result<()>) -> Result<()> {
        let mut stopped = self.cluster.running();
        stopped.retain(|member| !self.cluster.is_running(*member));
        let all_run = || {
            ensure!(stopped.is_empty(), "a member has stopped");
            Ok(())
        };
        let logs = || {
            format!(
                "stopped members: {stopped:?}\n{}",
                self.cluster.log_tail(10)
            )
        };
        done.and_then(|()| all_run()).with_context(logs)
    }

    /// One of two peer URLs for learners that never start.
    pub(super) fn silent_url(&self, which: usize) -> Result<String> {
        Ok(format!("http://{}", self.silent[which].local_addr()?))
    }

    /// Makes a call, and returns its encoded response.
    pub(super) async fn ask(
        &self,
        member: usize,
        token: Option<&str>,
        call: &Call,
    ) -> Result<Vec<u8>, Status> {
        let asking = self.clients[member].call_any(call.path, call.message.clone(), token);
        let answer = tokio::time::timeout(PATIENCE, asking).await;
        answer.unwrap_or_else(|_| Err(Status::unavailable("no answer")))
    }

    /// Makes a call that must fail with these words.
    pub(super) async fn refuses(
        &self,
        member: usize,
        token: Option<&str>,
        call: &Call,
        words: &str,
    ) -> Result<()> {
        let answer = self.ask(member, token, call).await;
        ensure!(
            answer.as_ref().is_err_and(|e| e.message().contains(words)),
            "{} at member {member} is not refused with {words:?}: {answer:?}",
            call.path
        );
        Ok(())
    }

    /// Returns a token once all members know it.
    pub(super) async fn log_in(&self, member: usize, name: &str) -> Result<String, Status> {
        let response = self.ask(member, None, &login(name, ROOT_PASSWORD)).await?;
        self.catch_up().await;
        let response = AuthenticateResponse::decode(&response[..]);
        Ok(response.map_err(|e| Status::unknown(e.to_string()))?.token)
    }

    /// Waits until all members have applied what is committed. A login does that before anything
    /// else, also if it fails.
    pub(super) async fn catch_up(&self) {
        let login = login("anonymous", "");
        for member in 0..self.clients.len() {
            let _refused = self.ask(member, None, &login).await;
        }
    }

    /// Enables authentication, with the users `root` and `ann`, and returns the token of `root`.
    pub(super) async fn enable_users(&self, member: usize) -> Result<String> {
        let mut token = None;
        for call in enabling() {
            // The users may exist.
            let _refused = self.ask(member, token.as_deref(), &call).await;
            if call.path.ends_with("/AuthEnable") {
                token = Some(self.log_in(member, "root").await?);
            }
        }
        token.context("authentication was enabled")
    }

    /// Disables authentication, if it is enabled.
    pub(super) async fn disable_users(&self) -> Result<()> {
        match self.log_in(ETCD, "root").await {
            Err(status) if status.message().contains("authentication is not enabled") => {}
            token => {
                let disable = call("/etcdserverpb.Auth/AuthDisable", ());
                self.ask(ETCD, Some(&token?), &disable).await?;
            }
        }
        self.catch_up().await;
        Ok(())
    }
}

/// The revision in a response. All have their header in the same place.
pub(super) fn revision_in(response: &[u8]) -> i64 {
    let header = AuthEnableResponse::decode(response).ok();
    let header = header.and_then(|response| response.header);
    header.map_or(0, |header| header.revision)
}
