//! Three members change from etcd to ferrod in place and back, one at a time, while clients work and
//! conversions are killed.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result};
use ferrod_datadir::layout;
use ferrod_harness::clock::now;
use ferrod_harness::member_files::member_dir;
use ferrod_harness::{Cluster, Load, PATIENCE, Program, block_on};

use super::foreign::Foreign;
use super::subscribers::Subscribers;
use super::{judge, start_load};
use crate::program_pair::{ProgramPair, succeeds};

/// Writes between two changes.
const WRITES: u64 = 100;
/// How long a conversion may work before it is killed, in microseconds.
const KILL_WITHIN: u64 = 60_000;

/// # Errors
/// The first broken promise; the members' data and logs are kept then.
pub(crate) fn run(pair: &ProgramPair, seed: u64) -> Result<String> {
    let folder = tempfile::tempdir()?;
    let report = folder.path().join("report");
    let judged = block_on(there_and_back(pair, folder.path(), seed, &report)).and_then(|summary| {
        Foreign::find()?
            .judge(&report)
            .map(|()| format!("{summary}; etcd's judge agrees"))
    });
    judged.with_context(|| format!("seed {seed}; data kept in {}", folder.keep().display()))
}

async fn there_and_back(
    pair: &ProgramPair,
    folder: &Path,
    seed: u64,
    report: &Path,
) -> Result<String> {
    let cluster = Cluster::start(pair.etcd.clone(), folder, 3).await?;
    let endpoints = cluster
        .members()
        .map(|member| cluster.setup(member).endpoint());
    let endpoints: Vec<String> = endpoints.collect();
    let mut operator = ConvertingOperator {
        pair,
        load: start_load(&endpoints, seed).await?,
        cluster,
        rng: fastrand::Rng::with_seed(seed),
        interrupted: 0,
    };
    let subscribers = Subscribers::start(&endpoints, seed);
    for member in operator.order() {
        operator
            .move_to_ferrod(member)
            .await
            .with_context(|| format!("member {member} to ferrod"))?;
    }
    // A member that returns to ferrod meets those that have counted its starts.
    let member = operator.rng.usize(0..3);
    operator
        .move_to_etcd(member)
        .await
        .context("the first way back")?;
    operator
        .move_to_ferrod(member)
        .await
        .context("the return to ferrod")?;
    for member in operator.order() {
        operator
            .move_to_etcd(member)
            .await
            .with_context(|| format!("member {member} to etcd"))?;
    }
    operator.load.progress(WRITES).await?;
    let longest_gap = operator.load.longest_gap();
    let operations = operator.load.stop().await?;
    let subscriptions = subscribers.stop().await?;
    let mut summary =
        judge::judge(&operator.cluster, &operations, &subscriptions, Some(report)).await?;
    summary.longest_gap = longest_gap;
    Ok(format!(
        "three members went there and back, with {} of 8 kills in the middle of a conversion; {summary}",
        operator.interrupted
    ))
}

struct ConvertingOperator<'p> {
    pair: &'p ProgramPair,
    cluster: Cluster,
    load: Load,
    rng: fastrand::Rng,
    /// How many kills have left a conversion unfinished.
    interrupted: u32,
}

impl ConvertingOperator<'_> {
    fn order(&mut self) -> Vec<usize> {
        let mut members: Vec<usize> = self.cluster.members().collect();
        self.rng.shuffle(&mut members);
        members
    }

    async fn move_to_ferrod(&mut self, member: usize) -> Result<()> {
        self.end(member).await?;
        self.set_program(member, &self.pair.ferrod);
        self.cluster.spawn(member)?;
        let backend = layout::backend_dir(&member_dir(self.cluster.setup(member)));
        self.wait_for_conversion(member, &mut || backend.exists())
            .await?;
        self.cluster.kill(member)?;
        self.count_kill(member);
        // The operator rolls the image back, and etcd goes on as if nothing had happened.
        if self.is_open_to_etcd(member) && self.rng.bool() {
            self.start(member, &self.pair.etcd).await?;
            self.end(member).await?;
        }
        self.start(member, &self.pair.ferrod).await
    }

    async fn move_to_etcd(&mut self, member: usize) -> Result<()> {
        self.end(member).await?;
        let mut command = self.pair.to_etcd(self.cluster.setup(member))?;
        let mut tool = command.stdout(Stdio::null()).spawn()?;
        let mut has_ended = || tool.try_wait().is_ok_and(|status| status.is_some());
        let waited = self.wait_for_conversion(member, &mut has_ended).await;
        tool.kill().and_then(|()| tool.wait())?;
        waited?;
        self.count_kill(member);
        if self.rng.bool() {
            self.start(member, &self.pair.ferrod).await?;
            self.end(member).await?;
        }
        let mut command = self.pair.to_etcd(self.cluster.setup(member))?;
        tokio::task::spawn_blocking(move || succeeds(&mut command)).await??;
        self.start(member, &self.pair.etcd).await
    }

    /// Stops or kills a member, which may lead.
    async fn end(&mut self, member: usize) -> Result<()> {
        self.load.progress(WRITES).await?;
        match self.rng.bool() {
            true => self.cluster.kill(member),
            false => self.cluster.stop(member).await.map(drop),
        }
    }

    /// Starts a member. Half of the time it then leads the others, whatever they run.
    async fn start(&mut self, member: usize, program: &Program) -> Result<()> {
        self.set_program(member, program);
        self.cluster.restart(member).await?;
        self.cluster.wait_writable().await?;
        if self.rng.bool() && self.cluster.leader().await? != member {
            self.cluster.move_leader(member).await?;
        }
        Ok(())
    }

    fn set_program(&mut self, member: usize, program: &Program) {
        self.cluster
            .configure(|other, setup| match other == member {
                true => setup.program(program.clone()),
                false => setup,
            });
    }

    /// Returns at a random moment after a conversion has begun.
    async fn wait_for_conversion(
        &mut self,
        member: usize,
        has_ended: &mut dyn FnMut() -> bool,
    ) -> Result<()> {
        let setup = self.cluster.setup(member);
        let (dir, deadline) = (member_dir(setup), now() + PATIENCE);
        while !dir.join(layout::CONVERTING).exists() && !has_ended() {
            anyhow::ensure!(
                now() < deadline,
                "no conversion begins\n{}",
                setup.log_tail(5)
            );
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        tokio::time::sleep(Duration::from_micros(self.rng.u64(0..KILL_WITHIN))).await;
        Ok(())
    }

    fn count_kill(&mut self, member: usize) {
        let dir = member_dir(self.cluster.setup(member));
        self.interrupted += u32::from(dir.join(layout::CONVERTING).exists());
    }

    fn is_open_to_etcd(&self, member: usize) -> bool {
        let setup = self.cluster.setup(member);
        let is_guarded = setup.data_dir().join(layout::CONVERSION_GUARD).exists();
        let database = layout::etcd_database(&member_dir(setup));
        let is_ours = ferrod_datadir::internal::is_placeholder(&database)
            || ferrod_datadir::internal::has_layout_2(&member_dir(setup));
        !is_guarded && database.is_file() && !is_ours
    }
}
