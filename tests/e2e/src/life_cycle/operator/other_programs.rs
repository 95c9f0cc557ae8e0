//! Operations that begin with a cluster of etcd or of the last release.

use std::path::Path;

use anyhow::{Result, ensure};
use ferrod_harness::HOLD;
use ferrod_harness::Program;
use ferrod_harness::binaries;
use ferrod_harness::programs::restore;

use super::{Operator, ferroctl};

impl Operator {
    pub(super) async fn migrate(&mut self) -> Result<()> {
        self.serve_backup(&binaries::etcd("etcd")?, &binaries::etcd("etcdutl")?, 3)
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
            let guard = self.cluster.setup(member).data_dir().join("member/snap/db");
            ensure!(
                ferrod_datadir::internal::is_placeholder(&guard),
                "nothing keeps etcd out of a migrated directory"
            );
        }
        let ferrod = self.ferrod();
        self.cluster
            .configure(|_, setup| setup.program(ferrod.clone()));
        self.cluster.start_all().await
    }

    /// If the level is held, one member is rolled back and upgraded again.
    pub(super) async fn upgrade(&mut self, choice: u8) -> Result<()> {
        let released = binaries::installed("ferrod-beta", "ferrod")?;
        self.serve_backup(
            &released,
            &binaries::installed("ferrod-beta", "ferroctl")?,
            3,
        )
        .await?;
        let is_held = choice % 2 == 1;
        self.is_held = is_held;
        let program = match is_held {
            true => self.ferrod().flag(HOLD),
            false => self.ferrod(),
        };
        for member in self.cluster.members() {
            self.replace_program(member, &program, choice).await?;
        }
        if is_held {
            let member = usize::from(choice) % self.cluster.members().len();
            let old = self.program.clone().binary(&released);
            self.replace_program(member, &old, choice).await?;
            self.replace_program(member, &program, choice).await?;
        }
        Ok(())
    }

    /// Half of the choices kill the member, so that the other program finds entries to replay.
    async fn replace_program(
        &mut self,
        member: usize,
        program: &Program,
        choice: u8,
    ) -> Result<()> {
        let bystanders = self.begin_bystanders().await?;
        if choice % 4 < 2 {
            self.cluster.stop(member).await?;
        } else {
            self.cluster.kill(member)?;
        }
        self.set_program(member, program);
        self.cluster.restart(member).await?;
        self.end_bystanders(bystanders).await?;
        self.write_and_check(choice).await
    }

    /// Replaces the cluster by members of another server, whose own tool restores the backup.
    pub(in crate::life_cycle) async fn serve_backup(
        &mut self,
        server: &Path,
        tool: &Path,
        members: usize,
    ) -> Result<()> {
        self.give_up_cluster(members)?;
        let program = self.program.clone().binary(server);
        self.cluster
            .configure(|_, setup| setup.program(program.clone()));
        for member in self.cluster.members() {
            restore(tool, &self.backup_file(), self.cluster.setup(member))?;
        }
        self.cluster.start_all().await?;
        self.write_and_check(0).await
    }
}
