//! The operations that differ with a members file. With an odd choice, each leader is killed as soon
//! as it has taken a step.

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll_slowly;
use ferrod_harness::programs::output;
use ferrod_harness::{PATIENCE, pages};

use super::{Operation, Operator, Step, restore};

impl Operator {
    pub(super) async fn carry_out_with_file(&mut self, step: Step, member: usize) -> Result<()> {
        let done = tokio::time::timeout(10 * PATIENCE, self.change_members(step, member));
        done.await.context("a member never answers")?
    }

    async fn change_members(&mut self, step: Step, member: usize) -> Result<()> {
        let mut voters = Vec::from_iter(self.cluster.members());
        let mut steps_before = self.count_steps().await;
        match step.operation {
            Operation::AddVoter => {
                let (new, program) = (self.cluster.prepare_joining()?, self.ferrod());
                self.cluster.configure_one(new, |setup| {
                    setup.program(program.clone()).with_members_file()
                });
                voters.push(new);
                self.cluster.list_voters(voters.len())?;
                self.cluster.spawn(new)?;
            }
            Operation::Remove => {
                voters.remove(member);
                self.cluster
                    .distribute(&self.cluster.members_file(voters.len(), voters.clone()))?;
            }
            Operation::Replace => {
                self.cluster.wipe(member)?;
                self.cluster.spawn(member)?;
            }
            Operation::RestoreOnAll => {
                self.restore_for_others_to_join(usize::from(step.choice) % 3)
                    .await?;
                (voters, steps_before) = (self.cluster.members().collect(), Vec::new());
            }
            // A sole member has nobody to give up.
            Operation::ForceNewCluster if voters.len() == 1 => return Ok(()),
            Operation::ForceNewCluster => return self.recover(member).await,
            _ => {
                self.carry_out(step, member).await?;
                return self.adopt_file().await;
            }
        }
        steps_before.resize(self.cluster.members().len(), 0.0);
        self.wait_for_voters(&voters, (step.choice % 2 == 1).then_some(steps_before))
            .await?;
        if step.operation == Operation::Remove {
            self.cluster.forget(member);
        }
        self.cluster.start_all().await
    }

    /// Gives a restored, migrated or upgraded cluster the flag by a rolling restart.
    async fn adopt_file(&mut self) -> Result<()> {
        if !self.cluster.setup(0).has_members_file() {
            self.cluster.configure(|_, setup| setup.with_members_file());
            self.cluster.list_voters(self.cluster.members().len())?;
            for member in self.cluster.members() {
                self.restart_after(member, |_| Ok(())).await?;
            }
        }
        Ok(())
    }

    async fn restore_for_others_to_join(&mut self, member: usize) -> Result<()> {
        self.give_up_cluster(3)?;
        self.cluster.configure(|_, setup| setup.with_members_file());
        self.cluster.list_voters(3)?;
        self.cluster
            .members()
            .try_for_each(|member| self.cluster.spawn(member))?;
        let alone = self.cluster.setup(member).clone().others(Vec::new());
        restore(&self.backup_file(), &alone, &[]).await
    }

    async fn recover(&mut self, survivor: usize) -> Result<()> {
        let mut lost = Vec::new();
        for member in self
            .cluster
            .members()
            .rev()
            .filter(|member| *member != survivor)
        {
            lost.push(self.cluster.setup(member).name().to_owned());
            self.cluster.forget(member);
        }
        let lost = format!("--lost={}", lost.join(","));
        let mut command = self
            .cluster
            .cluster_command(0, &["recover", &lost, "--yes"])?;
        command.args(self.certificates.ferroctl_flags());
        let said = output(command).await?;
        let revision = said
            .rsplit("is at revision ")
            .next()
            .and_then(|rest| rest.split(',').next());
        self.contents
            .note_recovery(revision.unwrap_or_default().parse()?)?;
        self.cluster.list_voters(1)
    }

    /// Meanwhile kills each member whose count of steps exceeds its entry in `kill_above`.
    async fn wait_for_voters(
        &mut self,
        voters: &[usize],
        mut kill_above: Option<Vec<f64>>,
    ) -> Result<()> {
        let mut kills = 0;
        // Each new leader waits for seconds before it promotes.
        let ended = poll_slowly(2 * PATIENCE, async || {
            let is_done = self.check_voters(voters).await.is_ok();
            let Some(counts) = &mut kill_above else {
                return is_done.then_some(Ok(()));
            };
            match self.kill_after_step(counts).await {
                Ok(false) => (is_done && kills > 0).then_some(Ok(())),
                Ok(true) => {
                    kills += 1;
                    None
                }
                Err(error) => Some(Err(error)),
            }
        });
        let ended = ended.await;
        self.check_voters(voters).await?;
        ended.context("no leader has counted a step")?
    }

    /// Returns whether a member has taken another step, and was restarted for it.
    async fn kill_after_step(&mut self, counts: &mut [f64]) -> Result<bool> {
        let now = self.count_steps().await;
        let Some(member) = self
            .cluster
            .members()
            .find(|member| now[*member] > counts[*member])
        else {
            return Ok(false);
        };
        counts[member] = 0.0;
        self.cluster.kill(member)?;
        self.cluster.spawn(member)?;
        Ok(true)
    }

    /// The steps that each member has taken since its start.
    async fn count_steps(&self) -> Vec<f64> {
        let mut counts = Vec::new();
        for member in self.cluster.members() {
            let count = self.cluster.metric(member, "ferrod_autopilot_steps_total");
            counts.push(count.await.unwrap_or(0.0));
        }
        counts
    }

    async fn check_voters(&self, voters: &[usize]) -> Result<()> {
        // This is answered at once, whereas a login would wait through the steps.
        for &voter in voters {
            let page = pages::get(&self.cluster.setup(voter).endpoint(), "/readyz").await?;
            ensure!(page.status == 200, "member {voter}: {}", page.text());
        }
        let listed = self
            .client(voters[0])
            .await?
            .member_list(true)
            .await?
            .members;
        let is_right = listed.len() == voters.len() && listed.iter().all(|row| !row.is_learner);
        ensure!(is_right, "the members are {listed:x?}");
        Ok(())
    }
}
