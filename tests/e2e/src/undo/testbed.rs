//! A cluster, and what the scenarios do with it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use bytes::Bytes;
use ferrod_client::proto::{CompactionRequest, PutRequest};
use ferrod_client::txn::{self, Txn};
use ferrod_client::{Client, Config, KeyRange};
use ferrod_harness::{Cluster, PATIENCE, Program, run_test};

use super::run::{Ended, Run};

/// The value and the lease of each key.
pub(super) type Content = BTreeMap<Bytes, (Bytes, i64)>;

/// A server, which is ferrod or etcd, and `ferroctl`.
#[derive(Debug, Clone)]
pub struct Programs {
    pub(super) server: Program,
    ctl: PathBuf,
}

impl Programs {
    /// Names the programs.
    pub fn new(server: Program, ctl: impl Into<PathBuf>) -> Programs {
        let ctl = ctl.into();
        Programs { server, ctl }
    }

    pub(super) fn with_flag(&self, flag: impl Into<String>) -> Programs {
        Programs::new(self.server.clone().flag(flag), &self.ctl)
    }

    /// Runs a scenario on a new member.
    pub(super) fn test(&self, scenario: impl AsyncFnOnce(&Testbed) -> Result<()>) -> Result<()> {
        run_test(async |folder| scenario(&self.start(folder, 1).await?).await)
    }

    /// Starts a cluster of this number of members.
    pub(super) async fn start(&self, folder: &Path, members: usize) -> Result<Testbed> {
        let cluster = Cluster::start(self.server.clone(), folder, members).await?;
        let config = Config {
            call_timeout: Some(PATIENCE),
            ..Config::new(endpoints(&cluster))
        };
        Ok(Testbed {
            client: Client::connect(config).await?,
            ctl: self.ctl.clone(),
            cluster,
        })
    }
}

/// A cluster that runs.
pub(super) struct Testbed {
    pub(super) cluster: Cluster,
    pub(super) client: Client,
    ctl: PathBuf,
}

impl Testbed {
    /// `ferroctl undo` with the words of a line, at this endpoint.
    pub(super) fn command_at(&self, endpoint: &str, line: &str) -> Command {
        let mut command = Command::new(&self.ctl);
        // A loaded machine must not fail a command.
        command.args(["--dial-timeout=60s", "--command-timeout=60s"]);
        command.args(["--endpoints", endpoint, "undo"]);
        command.args(line.split_whitespace());
        command
    }

    pub(super) fn command(&self, line: &str) -> Command {
        self.command_at(&endpoints(&self.cluster).join(","), line)
    }

    /// Runs `ferroctl undo` as a script does.
    pub(super) async fn undo(&self, line: &str) -> Result<Ended> {
        Ended::without_terminal(self.command(line)).await
    }

    /// Runs `ferroctl undo` on a terminal, until it asks.
    pub(super) async fn undo_until_question(&self, line: &str) -> Result<Run> {
        Run::until_question(self.command(line)).await
    }

    pub(super) async fn revision(&self) -> Result<i64> {
        let found = self.client.get(KeyRange::single("any")).await?;
        Ok(found.header.unwrap_or_default().revision)
    }

    /// Gives the same value to the keys `PREFIX0000000` and so on.
    pub(super) async fn fill(&self, prefix: &str, count: usize, value: &str) -> Result<()> {
        let value = Bytes::from(value.to_owned());
        for first in (0..count).step_by(128) {
            let numbers = first..count.min(first + 128);
            let puts = numbers.map(|number| txn::put(numbered(prefix, number), value.clone()));
            self.client.txn(Txn::default().then(puts)).await?;
        }
        Ok(())
    }

    pub(super) async fn put_leased(&self, key: &str, value: &str, lease: i64) -> Result<()> {
        let request = PutRequest {
            key: key.to_owned().into(),
            value: value.to_owned().into(),
            lease,
            ..PutRequest::default()
        };
        self.client.put_request(request).await?;
        Ok(())
    }

    /// Grants a lease that outlasts each scenario.
    pub(super) async fn grant(&self) -> Result<i64> {
        Ok(self.client.lease_grant(3600, 0).await?.id)
    }

    pub(super) async fn delete(&self, prefix: &'static str) -> Result<()> {
        self.client.delete(KeyRange::prefix(prefix)).await?;
        Ok(())
    }

    /// Discards all history.
    pub(super) async fn compact(&self) -> Result<()> {
        let request = CompactionRequest {
            revision: self.revision().await?,
            physical: true,
        };
        self.client.compact(request).await?;
        Ok(())
    }

    pub(super) async fn content(&self) -> Result<Content> {
        let all = self.client.get(KeyRange::all()).await?.kvs.into_iter();
        Ok(all.map(|kv| (kv.key, (kv.value, kv.lease))).collect())
    }

    /// Checks that the member has exactly these keys.
    pub(super) async fn check(&self, expected: &Content) -> Result<()> {
        let found = self.content().await?;
        let mut keys = expected.keys().chain(found.keys());
        let wrong = keys.find(|key| expected.get(*key) != found.get(*key));
        let describe = |content: &Content| {
            let (value, lease) = content.get(wrong?)?;
            Some((value.slice(..value.len().min(40)), *lease))
        };
        ensure!(
            wrong.is_none(),
            "{wrong:?} has {:?} instead of {:?}",
            describe(&found),
            describe(expected)
        );
        Ok(())
    }
}

fn endpoints(cluster: &Cluster) -> Vec<String> {
    let endpoint = |member| cluster.setup(member).endpoint();
    cluster.members().map(endpoint).collect()
}

pub(super) fn numbered(prefix: &str, number: usize) -> String {
    format!("{prefix}{number:07}")
}

/// The content with these keys, values and leases.
pub(super) fn content(keys: &[(&'static str, &'static str, i64)]) -> Content {
    let entry = |(key, value, lease): &(&'static str, &'static str, i64)| {
        (Bytes::from(*key), (Bytes::from(*value), *lease))
    };
    keys.iter().map(entry).collect()
}
