//! Operations in which a real etcd is a member for a while, and leads.

use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result};
use ferrod_datadir::layout;
use ferrod_harness::clock::poll;
use ferrod_harness::member_files::member_dir;
use ferrod_harness::{PATIENCE, Program, binaries};

use super::{Operator, ferroctl};

/// A conversion that has not been seen at work within this time is over.
const CONVERSION_LIMIT: Duration = Duration::from_secs(1);

impl Operator {
    /// A member is converted to etcd and back. Both conversions are killed once.
    pub(super) async fn etcd_in_place(&mut self, member: usize, choice: u8) -> Result<()> {
        self.end_hold().await?;
        // A member that is killed before its first flush cannot be converted. A backup flushes.
        let mut backup = self.client(member).await?.snapshot().await?;
        while backup.next().await?.is_some() {}
        let bystanders = self.begin_bystanders().await?;
        self.cluster.kill(member)?;
        let dir = self.cluster.setup(member).data_dir();
        let words = [
            "migrate".to_owned(),
            "--to-etcd=3.7".to_owned(),
            format!("--data-dir={}", dir.display()),
        ];
        let mut tool = Command::new(binaries::ferroctl()?)
            .args(&words)
            .stdout(Stdio::null())
            .spawn()?;
        self.wait_into_conversion(member, choice).await;
        tool.kill().and_then(|()| tool.wait())?;
        ferroctl(words.into()).await?;
        self.set_program(member, &self.etcd()?);
        self.cluster.restart(member).await?;
        self.end_bystanders(bystanders).await?;
        self.lead(member, choice).await?;

        let bystanders = self.begin_bystanders().await?;
        self.cluster.kill(member)?;
        self.set_program(member, &self.ferrod());
        self.cluster.spawn(member)?;
        self.wait_into_conversion(member, choice).await;
        self.cluster.kill(member)?;
        self.cluster.restart(member).await?;
        self.end_bystanders(bystanders).await
    }

    /// An etcd joins as a learner, is promoted, and is removed again.
    pub(super) async fn etcd_joins(&mut self, through: usize, choice: u8) -> Result<()> {
        self.end_hold().await?;
        self.add_with(through, true, Some(self.etcd()?)).await?;
        let etcd = self.cluster.members().len() - 1;
        self.lead(etcd, choice).await?;
        // A proposal for a leader that is about to leave may be lost.
        self.move_leader(through).await?;
        self.remove(etcd, through).await.map(drop)
    }

    fn etcd(&self) -> Result<Program> {
        Ok(self.program.clone().binary(binaries::etcd("etcd")?))
    }

    /// No etcd can be a member while a flag holds the level.
    async fn end_hold(&mut self) -> Result<()> {
        if std::mem::take(&mut self.is_held) {
            self.cluster.kill_all()?;
            let ferrod = self.ferrod();
            self.cluster
                .configure(|_, setup| setup.program(ferrod.clone()));
            self.cluster.start_all().await?;
        }
        for member in self.cluster.members() {
            let level = poll(PATIENCE, async || {
                let level = self
                    .cluster
                    .metric(member, "ferrod_server_cluster_level")
                    .await
                    .ok()?;
                (level >= ferrod_store::ClusterLevel::ETCD_PEERS.0.into()).then_some(())
            });
            level.await.context("the level does not rise")?;
        }
        self.wait_for_leader().await
    }

    /// Returns a moment after a conversion has begun.
    async fn wait_into_conversion(&self, member: usize, choice: u8) {
        let mark = member_dir(self.cluster.setup(member)).join(layout::CONVERTING);
        let begun = async {
            while !mark.exists() {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        let _or_is_over = tokio::time::timeout(CONVERSION_LIMIT, begun).await;
        tokio::time::sleep(Duration::from_micros(200) * choice.into()).await;
    }

    /// Writes, compares and uses the bucket while this etcd leads.
    async fn lead(&mut self, member: usize, choice: u8) -> Result<()> {
        self.move_leader(member).await?;
        self.write_and_check(choice).await?;
        self.use_bucket_beside(member, choice).await
    }
}
