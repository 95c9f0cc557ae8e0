//! Operations that begin with a cluster of etcd or of the last release.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};

use super::{Operator, ferroctl, restore_words};
use crate::binaries;
use crate::upgrade::HOLD;

impl Operator {
    pub(super) async fn migrate(&mut self) -> Result<()> {
        self.serve_backup(&binaries::etcd("etcd")?, &binaries::etcd("etcdutl")?)
            .await?;
        for member in self.cluster.members() {
            self.cluster.stop(member).await?;
        }
        for member in self.cluster.members() {
            let dir = format!(
                "--data-dir={}",
                self.cluster.setup(member).data_dir().display()
            );
            ferroctl(vec!["migrate".to_owned(), dir]).await?;
            let guard = self.cluster.setup(member).data_dir().join("member/snap");
            ensure!(
                guard.is_file(),
                "nothing keeps etcd out of a migrated directory"
            );
        }
        self.cluster
            .configure(|_, setup| setup.program(self.program.clone()));
        self.cluster.start_all().await
    }

    pub(super) async fn upgrade(&mut self, choice: u8) -> Result<()> {
        self.serve_backup(
            &binaries::released("ferrod")?,
            &binaries::released("ferroctl")?,
        )
        .await?;
        let program = match choice % 2 {
            0 => self.program.clone(),
            _ => self.program.clone().flag(HOLD),
        };
        for member in self.cluster.members() {
            self.cluster.stop(member).await?;
            self.cluster
                .configure(|other, setup| match other == member {
                    true => setup.program(program.clone()),
                    false => setup,
                });
            self.cluster.restart(member).await?;
            self.write_and_check(choice).await?;
        }
        Ok(())
    }

    /// Replaces the cluster by three members of another server, whose own tool restores the backup.
    async fn serve_backup(&mut self, server: &Path, tool: &Path) -> Result<()> {
        self.give_up_cluster(3)?;
        let program = self.program.clone().binary(server);
        self.cluster
            .configure(|_, setup| setup.program(program.clone()));
        for member in self.cluster.members() {
            let words = restore_words(&self.backup_file(), self.cluster.setup(member));
            let output = Command::new(tool).args(words).output()?;
            ensure!(
                output.status.success(),
                "{}",
                String::from_utf8_lossy(&output.stderr)
            );
        }
        self.cluster.start_all().await?;
        self.write_and_check(0).await
    }
}
